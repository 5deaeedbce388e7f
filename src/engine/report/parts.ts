import type { ReportPage, ReportTile } from '../model/report-page.ts';

/** Lists the facts that are known, in the order in which they are given. */
export function listFacts(facts: Record<string, string | null | undefined>): ReportPage['facts'] {
  return Object.entries(facts).flatMap(([name, value]) => (value == null ? [] : [{ name, value }]));
}

/** A figure without a limit. */
export function plainTile(name: string, measured: string, ok: boolean | null, note?: string): ReportTile {
  return { name, measured, limit: null, ratio: null, ok, change: null, ...(note === undefined ? {} : { note }) };
}
