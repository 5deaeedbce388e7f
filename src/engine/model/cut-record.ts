// What a restore drill leaves beside its cut, so that any operator can clean up after it. See docs/formats/cases.md.
import { z } from 'zod';
import { MACHINE_MARK } from './change-record.ts';
import { tryParseJson } from './is-record.ts';

const text = z.string().max(4096);
const texts = z.array(text).max(1000).readonly();

/** A target as it was before the drill, when it held no client data. */
const SPARE = z.object({
  host: text,
  /** Release 0.5.0 has recorded only the name. */
  machine: MACHINE_MARK.nullable().default(null),
  dataDir: text,
  wasRunning: z.boolean(),
  /** Whether it had the files that a server creates at its first start. */
  hadFiles: z.boolean(),
  /** The names of the journals of earlier changes, and the paths of the key files in its data directory. */
  journals: texts,
  keyFiles: texts,
});
export type RecordedSpare = z.output<typeof SPARE>;

/** The pattern of the id of a drill. */
export const DRILL_ID = 'drill-[\\d-]{10}-[0-9a-f]{4,16}';

const CUT_RECORD = z.object({
  format: z.literal(1),
  /** The ids of all changes that the drill makes on the targets begin with it. */
  runId: z.string().regex(new RegExp(`^${DRILL_ID}$`)),
  operator: text,
  startedAt: z.iso.datetime(),
  spares: z.array(SPARE).max(100).readonly(),
});
export type CutRecord = z.output<typeof CUT_RECORD>;

/** Returns null for a text that is no such record. */
export function parseCutRecord(stored: string | null): CutRecord | null {
  return CUT_RECORD.safeParse(tryParseJson(stored ?? '')).data ?? null;
}
