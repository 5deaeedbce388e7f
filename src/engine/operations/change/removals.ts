// The record of what `recover clean` has removed. It is kept beside the servers and on the operator's machine, so that
// no undo stops a server and then finds its data gone. docs/formats/cases.md describes it.
import path from 'node:path';
import { z } from 'zod';
import { RefusedError } from '../../errors.ts';
import { printable } from '../../model/control-characters.ts';
import { isRecord, tryParseJson } from '../../model/is-record.ts';
import { showMoment } from '../../model/measure-words.ts';
import type { RecordPlace } from '../../sites/transport.ts';
import { makeDirectories, readSmallFile, replaceDurably } from '../../system/durable.ts';
import { REAL_FILES } from '../../system/file-ops.ts';
import { orElse } from '../../system/or-else.ts';
import { stateDirectory } from '../../system/state-directory.ts';
import { settleAll } from '../../system/parallel.ts';

export const REMOVALS_FILE = 'cleaned.json';
const FORMAT = 1;
const KEPT = 200;
const MAX_BYTES = 8 * 1024 ** 2;

const REMOVAL = z.object({
  at: z.iso.datetime(),
  by: z.string(),
  /** The ids of the changes whose data or settings are gone. */
  changes: z.array(z.string()),
  /** The absolute paths of the cases that are gone. They are recorded only on their own machine. */
  cases: z.array(z.string()),
});
export type Removal = z.output<typeof REMOVAL>;

const REMOVALS = z.object({ format: z.literal(FORMAT), removals: z.array(REMOVAL) });

/** What an undo needs, or the case that a report needs, is gone. */
export class RemovedError extends RefusedError {
  constructor(readonly removal: Removal) {
    super(
      'data-removed',
      describeRemoval(removal),
      'Nothing was changed. To go back to an earlier state, restore a backup',
    );
  }
}

export function describeRemoval({ at, by, cases }: Removal): string {
  const what =
    cases.length === 0
      ? 'the data that this recovery had set aside'
      : `${cases.join(', ')} and the data that it describes`;
  return printable(`${by} removed ${what} with recover clean on ${showMoment(at)}, so it can no longer be undone`);
}

/** Whether the id of a change to a host belongs to a run, or to a change that is a part of it. */
export function isPartOf(changeId: string, id: string): boolean {
  return `${changeId}-`.startsWith(`${id}-`);
}

export function parseRemovals(text: string | undefined): Removal[] {
  return REMOVALS.safeParse(tryParseJson(text ?? '')).data?.removals ?? [];
}

/** @throws {RefusedError} `journal-newer`. A damaged record is begun again. */
function withRemoval(text: string | undefined, removal: Removal, where: string): string {
  const json = tryParseJson(text ?? '');
  if (isRecord(json) && Number(json['format']) > FORMAT)
    throw new RefusedError(
      'journal-newer',
      `${REMOVALS_FILE} (${where}) has a format that only a newer version of this tool reads`,
      'Use the release that has written it',
    );
  return `${JSON.stringify({ format: FORMAT, removals: [...parseRemovals(text), removal].slice(-KEPT) })}\n`;
}

function readOwnFile(): string | undefined {
  const file = path.join(stateDirectory(), REMOVALS_FILE);
  return orElse(() => readSmallFile(REAL_FILES, file, MAX_BYTES)?.toString(), undefined);
}

/** What this user has removed, the latest last. */
export function readOwnRemovals(): Removal[] {
  return parseRemovals(readOwnFile());
}

export function recordOwnRemoval(removal: Removal): void {
  const directory = stateDirectory();
  const text = withRemoval(readOwnFile(), removal, directory);
  makeDirectories(REAL_FILES, directory, 0o700);
  replaceDurably(REAL_FILES, path.join(directory, REMOVALS_FILE), text, 0o600);
}

/** @throws {InspectorError} Unless every place has it. */
export async function recordRemoval(places: readonly RecordPlace[], removal: Removal): Promise<void> {
  await settleAll(
    places.map(async (place) => {
      const text = (await place.read()).get(REMOVALS_FILE);
      await place.write(REMOVALS_FILE, withRemoval(text, { ...removal, cases: [] }, place.name));
    }),
  );
}

/** The removal that has taken data of a run, by the records beside the servers and by this user's. */
export function findRemoval(runId: string | undefined, shared: readonly Removal[] = []): Removal | null {
  if (runId === undefined) return null;
  const found = [...shared, ...readOwnRemovals()].find(({ changes }) => changes.some((id) => isPartOf(id, runId)));
  return found === undefined ? null : { ...found, cases: [] };
}
