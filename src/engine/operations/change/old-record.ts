// Reads the records of earlier releases. See docs/formats/cases.md.
import { z } from 'zod';
import { tryParseJson } from '../../model/is-record.ts';
import type { RecordPlace } from '../../sites/transport.ts';

const FORMAT_1 = z.looseObject({
  format: z.literal(1),
  id: z.string(),
  host: z.string().optional(),
  files: z.record(z.string(), z.string()),
});

/**
 * Turns the copies of format 1 into format 2, and leaves the others as they are. Each has named only its own host, and
 * has held the journal as a file.
 */
export function fromFormat1(stored: readonly { place: RecordPlace; value: unknown }[]): unknown[] {
  const copies = stored.map(({ place, value }) => ({
    value,
    now: place.knownAs?.(),
    old: FORMAT_1.safeParse(value).data,
  }));
  const hostsOf = (id: string) =>
    copies.flatMap(({ now, old }) => {
      // A name that another host has now may have come with the copy of a disk.
      const isTaken = copies.some((other) => other.now !== now && other.now?.name === old?.host);
      return old?.id !== id || old.host === undefined || now === undefined || isTaken ? [] : { ...now, name: old.host };
    });
  return copies.map(({ value, old }) => {
    if (old === undefined) return value;
    const { 'run.ndjson': ofRun, journal = '[]', ...files } = old.files;
    const lines = ofRun?.trimEnd().split('\n').map(tryParseJson) ?? tryParseJson(journal);
    return { ...old, format: 2, generation: 0, call: '', hosts: hostsOf(old.id), lines, files };
  });
}

const FIRST_LINE = z.object({
  at: z.iso.datetime(),
  runId: z.string(),
  by: z.string(),
  preview: z.object({ summary: z.string(), voters: z.object({ wanted: z.number() }) }),
});

/**
 * Up to 0.4.0, the ConfigMap of a StatefulSet held the journal and the plan of a recovery as separate files.
 * @returns A record of format 1. Undefined if there are no such files, and null if they are damaged.
 */
export function fromSeparateFiles(files: ReadonlyMap<string, string>): object | null | undefined {
  const journal = files.get('run.ndjson');
  if (journal === undefined) return undefined;
  const first = FIRST_LINE.safeParse(tryParseJson(journal.split('\n', 1)[0] ?? '')).data;
  if (first === undefined) return null;
  const has = (event: string): boolean => journal.includes(`"event":"${event}"`);
  return {
    format: 1,
    kind: 'recovery',
    command: 'recover run',
    args: [],
    id: first.runId,
    serial: 0,
    replaces: [],
    isOpen: !has('undone') && (has('undoing') || !has('done')),
    operators: [first.by],
    startedAt: first.at,
    intent: first.preview.summary,
    loss: null,
    members: [],
    voters: first.preview.voters.wanted,
    steps: [],
    leaving: [],
    hook: null,
    files: Object.fromEntries(files),
  };
}
