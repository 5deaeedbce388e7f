// Up to 0.4.0, the ConfigMap of a StatefulSet held the journal and the plan of a recovery as separate files.
import { z } from 'zod';
import type { ChangeRecord } from '../../model/change-record.ts';
import { tryParseJson } from '../../model/is-record.ts';

const FIRST_LINE = z.object({
  at: z.iso.datetime(),
  runId: z.string(),
  by: z.string(),
  preview: z.object({ summary: z.string(), voters: z.object({ wanted: z.number() }) }),
});

/** Turns those files into the record of today. Undefined if there are none, and null if they are damaged. */
export function convertOldRecord(files: ReadonlyMap<string, string>): ChangeRecord | null | undefined {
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
    updatedAt: first.at,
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
