// The operator's own checks that have failed. Only a pass of the same check ends such a failure, or its retirement.
import { scryptSync } from 'node:crypto';
import { z } from 'zod';
import { UsageError } from '../../../errors.ts';
import { OWN_CHECK_PREFIX } from '../../../model/drill-names.ts';
import { showList } from '../../../model/measure-words.ts';
import { hideSecrets } from '../../../model/secrets.ts';
import type { ListedObject, ObjectStore } from '../object-store.ts';
import { readJson, timeInName, writeJson } from '../record.ts';
import { type Attempt, OWN_CHECK } from './attempt.ts';
import { hideCommands } from './objects.ts';

const FOLDER = 'history/check';
const NAME =
  /^history\/check\/([0-9a-f]{8})-(\d{8}T\d{9}Z-[0-9a-f]{8})\.(scheduled|manual)\.(failed|passed|retired)\.json$/;
const LABEL = z.object({ label: z.string() });
/** Stands for the checks of an attempt that has not recorded which they were. */
const UNIDENTIFIED = '00000000';

export interface FailedCheck {
  readonly id: string;
  /** The id of the attempt in which it failed first. */
  readonly attempt: string;
  readonly mode: 'scheduled' | 'manual';
  /** Its number and its program, as in `own check 2: curl`. */
  readonly label: string;
}

export interface CheckResult {
  readonly command: string;
  readonly ok: boolean | null;
}

type Failure = Omit<FailedCheck, 'label'>;

/** The history is not encrypted, and a command may hold a secret, so the digest is short and slow to try. */
export function identifyCheck(command: string): string {
  return scryptSync(hideSecrets(command.trim()), 'raft-inspector check', 4).toString('hex');
}

function nameOf({ id, attempt, mode }: Failure, state: 'failed' | 'passed' | 'retired'): string {
  return `${FOLDER}/${id}-${attempt}.${mode}.${state}.json`;
}

/**
 * An ending names the failure that it ends, so no clock decides.
 * @param scheduled The last scheduled verdict. Versions up to 0.5.0 recorded a failed check only there.
 */
async function listFailures(store: ObjectStore, scheduled: Attempt | null) {
  const all = new Map<string, Failure>();
  const ended = new Set<string>();
  for await (const { name } of store.list(FOLDER)) {
    const [, id, attempt = '', mode, state] = NAME.exec(name) ?? [];
    if (id === undefined) continue;
    const failure: Failure = { id, attempt, mode: mode === 'scheduled' ? mode : 'manual' };
    all.set(nameOf(failure, 'failed'), failure);
    if (state !== 'failed') ended.add(nameOf(failure, 'failed'));
  }
  const checks = scheduled?.content?.checks ?? [];
  if (scheduled !== null && checks.some(({ name, ok, id }) => name === OWN_CHECK && ok === false && id === undefined)) {
    const failure: Failure = { id: UNIDENTIFIED, attempt: scheduled.id, mode: 'scheduled' };
    all.set(nameOf(failure, 'failed'), failure);
  }
  return { all: [...all.values()], open: [...all].flatMap(([name, failure]) => (ended.has(name) ? [] : [failure])) };
}

/** The objects of the old failures that have ended, each failure before its ending. */
export async function* listEndedChecks(store: ObjectStore, beforeMs: number): AsyncGenerator<ListedObject> {
  const open = new Set((await listFailures(store, null)).open.map((failure) => nameOf(failure, 'failed')));
  for await (const object of store.list(FOLDER)) {
    const [, id = UNIDENTIFIED, attempt = ''] = NAME.exec(object.name) ?? [];
    // The failure that has no id is in the record of an attempt, which may stay.
    if (id !== UNIDENTIFIED && !open.has(object.name) && timeInName(attempt) < beforeMs) yield object;
  }
}

export async function readFailedChecks(store: ObjectStore, scheduled: Attempt | null = null): Promise<FailedCheck[]> {
  const failed: FailedCheck[] = [];
  for (const failure of (await listFailures(store, scheduled)).open) {
    const content = await readJson(store, { name: nameOf(failure, 'failed'), schema: LABEL });
    failed.push({ ...failure, label: content?.label ?? 'own check' });
  }
  return failed;
}

/** @param before The failures that were open when the attempt began. It says nothing about later ones. */
export async function recordChecks(
  store: ObjectStore,
  { id: attempt, mode }: Attempt,
  results: readonly CheckResult[],
  before: readonly Failure[],
): Promise<void> {
  if (mode === 'point') return;
  const named = results.map(({ command, ok }) => ({
    id: identifyCheck(command),
    ok,
    label: OWN_CHECK_PREFIX + command,
  }));
  const checks = hideCommands(named, 'label');
  const failed = new Map(checks.filter(({ ok }) => ok === false).map(({ id, label }) => [id, label]));
  const { open } = await listFailures(store, null);
  for (const [id, label] of failed)
    if (!open.some((each) => each.id === id && each.mode === mode))
      await writeJson(store, nameOf({ id, attempt, mode }, 'failed'), { label });
  for (const failure of before)
    if (!failed.has(failure.id) && checks.some(({ id, ok }) => id === failure.id && ok === true))
      await writeJson(store, nameOf(failure, 'passed'), { by: attempt });
}

/** @param words The ids or the commands of checks. @throws {UsageError} If one of them has never failed. */
export async function retireChecks(
  store: ObjectStore,
  words: readonly string[],
  { id: by }: Attempt,
  scheduled: Attempt | null,
): Promise<void> {
  const { all, open } = await listFailures(store, scheduled);
  const ids = words.map((word) => (/^[0-9a-f]{8}$/.test(word) ? word : identifyCheck(word)));
  if (ids.some((id) => !all.some((failure) => failure.id === id)))
    throw new UsageError(
      `--retire-check names no check that has failed in ${store.location}`,
      open.length === 0 ? 'None is failing' : `Give ${showList([...new Set(open.map(({ id }) => id))], 'or')}`,
    );
  for (const failure of open) if (ids.includes(failure.id)) await writeJson(store, nameOf(failure, 'retired'), { by });
}
