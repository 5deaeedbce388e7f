// What a repository keeps of the record of a restore drill. Fields are copied by name, so that a new one stays out.
import path from 'node:path';
import { z } from 'zod';
import { OWN_CHECK_PREFIX } from '../../../model/drill-names.ts';
import {
  type DrillRecord,
  drillRecordSchema,
  reportEventSchema,
  reportHostSchema,
  restoreSchema,
} from '../../../model/drill-record.ts';

/** More would not fit on a report, and an object of the history has to stay small. */
const MOST_EVENTS = 500;
/** Variables whose value is a plain word, and then the program. Any other beginning may be a part of a secret. */
const PROGRAM = /^\s*(?:\w+=[\w./:,-]*\s+)*([\w./+-]+)(?:\s|$)/;

export const PLACE = restoreSchema.shape.place;

export const DRILL_EVIDENCE = z.object({
  ...drillRecordSchema.pick({
    verdict: true,
    title: true,
    seed: true,
    nodes: true,
    service: true,
    environment: true,
    startedAt: true,
    durationMs: true,
    rtoMs: true,
    rpoMs: true,
    objectives: true,
    controls: true,
  }).shape,
  label: z.string().nullable(),
  ...restoreSchema.pick({ point: true, keys: true }).shape,
  sha256: z.string().nullable(),
  cut: z.object({ isProven: z.boolean(), allowed: z.array(z.string()) }).nullable(),
  isClean: z.boolean(),
  hosts: z.array(reportHostSchema.omit({ found: true })),
  events: z.array(reportEventSchema.omit({ detail: true })),
});

export type DrillEvidence = z.output<typeof DRILL_EVIDENCE>;

export function toDrillEvidence(record: DrillRecord): DrillEvidence {
  const { restore, hosts = [], events = [] } = record;
  // The schema drops every field that it does not name.
  return DRILL_EVIDENCE.parse({
    ...record,
    label: record.cluster?.id ?? null,
    point: restore?.point ?? 'latest',
    keys: restore?.keys ?? null,
    sha256: restore?.snapshot?.sha256 ?? null,
    cut: restore?.cut ?? null,
    isClean: restore?.cleanUp.isDone ?? false,
    hosts,
    events: hideCommands(events.slice(-MOST_EVENTS), 'what'),
  });
}

/** Names each check of the operator's by its number and its program, as in `own check 2: curl`. */
export function hideCommands<Key extends string, Row extends Record<Key, string>>(
  rows: readonly Row[],
  key: Key,
): Row[] {
  let number = 0;
  return rows.map((row) => {
    if (!row[key].startsWith(OWN_CHECK_PREFIX)) return row;
    const program = PROGRAM.exec(row[key].slice(OWN_CHECK_PREFIX.length))?.[1];
    number += 1;
    return { ...row, [key]: `own check ${number}${program === undefined ? '' : `: ${path.basename(program)}`}` };
  });
}
