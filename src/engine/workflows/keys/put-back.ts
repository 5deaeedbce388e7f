import { type KeyRules, keyToBytes, toKey } from '../../disk/keys.ts';
import { isTransient, unlessFailed } from '../../live/failures.ts';
import type { ObjectAccess, ObjectPlace } from '../../live/objects.ts';
import { type Finding, finding } from '../../model/finding.ts';
import { counted, showList } from '../../model/measure-words.ts';
import { inParallel } from '../../system/parallel.ts';
import { countBatchKeys, inBatches, readKeys } from './batches.ts';
import { type Candidate, findDeletedEarlier, orderCandidates } from './candidates.ts';
import type { Intent, PutBackJournal } from './journal.ts';
import { CALL_MS, type CurrentKey, keyName, READS_AT_ONCE, type Target } from './target.ts';
import { digestValue, type KeptValue, ValueStore } from '../../sites/paths/value-store.ts';
import { InspectorError, RefusedError } from '../../errors.ts';
import { sleep } from '../../system/wait.ts';

const WAVE_PAUSE_MS = 2000;
/** The controllers of Kubernetes react within moments, except for that of namespaces, which waits five seconds. */
const SETTLE_MS = 6000;

/** Only `create` and `overwrite` change the cluster. docs/guide/5-get-data-back.md explains the others. */
export type PutBackAction =
  | 'create'
  | 'overwrite'
  | 'present'
  | 'conflict'
  | 'leased'
  | 'deleted-earlier'
  | 'being-deleted'
  | 'unproven'
  | 'no-place'
  | 'gone';

export interface PlannedKey {
  readonly candidate: Candidate;
  action: PutBackAction;
  /** What an overwrite replaces. */
  readonly replaced?: {
    readonly revision: number;
    readonly value: KeptValue;
    readonly flags: string | undefined;
    /** Set if the cluster keeps that revision, so that the journal need not. */
    readonly isKept: boolean;
  };
}

export interface PutBackChoices {
  readonly overwrite: boolean;
  readonly include: readonly string[];
  readonly overrides: readonly string[];
  /** Whether the journal can encrypt a secret that is replaced. */
  readonly hasRecipient: boolean;
}

export interface PutBackSource {
  readonly rules: Pick<KeyRules, 'objects'>;
  readonly candidates: readonly Candidate[];
  /** The mounts or namespaces that the candidates need. */
  readonly places: readonly ObjectPlace[];
}

function isWritten({ action }: Pick<PlannedKey, 'action'>): boolean {
  return action === 'create' || action === 'overwrite';
}

/**
 * Compares the candidates with the running cluster, and changes nothing.
 * @throws {RefusedError} `namespace-terminating`, `no-recipient`, or as `ObjectAccess.review`.
 */
export async function planPutBack(
  { rules, candidates, places }: PutBackSource,
  target: Target,
  choices: PutBackChoices,
): Promise<{ keys: PlannedKey[]; findings: Finding[] }> {
  const values = new ValueStore();
  const absent = new Set<Candidate>();
  const terminating: string[] = [];
  const missing = await findMissingPlaces(places, target);
  async function planKey([candidate, current]: readonly [Candidate, CurrentKey]): Promise<PlannedKey> {
    const { key } = candidate.change;
    const { found, flags } = current;
    const action = chooseAction(candidate, current, choices);
    if (found === null) absent.add(candidate);
    else if (action !== 'overwrite' && rules.objects?.locate(key)?.role === 'namespace') {
      const { deletedAt = null, name = null } = rules.objects.describe(key, found.value) ?? {};
      if (deletedAt !== null) terminating.push(name ?? key);
    }
    if (found === null || action !== 'overwrite') return { candidate, action };
    const isKept = (await target.objects?.keepsRevision(keyName(key), found.revision)) ?? false;
    return {
      candidate,
      action,
      replaced: { revision: found.revision, value: values.keep(found.value), flags, isKept },
    };
  }
  const ordered = orderCandidates(candidates, rules);
  const placed = ordered.filter(({ change }) => !missing.keys.has(change.key));
  const compared = new Map<Candidate, PlannedKey>();
  const listed = await listExisting(placed, target);
  for (const candidate of placed)
    if (listed.get(candidate) === false) compared.set(candidate, await planKey([candidate, { found: null }]));
  const read = readKeys(
    target,
    placed.filter((candidate) => !compared.has(candidate)),
    describeCandidate,
  );
  for await (const planned of target.objects?.window.each(read, planKey) ?? inParallel(read, READS_AT_ONCE, planKey)) {
    compared.set(planned.candidate, planned);
    target.progress?.(0, 0, `${compared.size} of ${placed.length} keys compared`);
  }
  const keys = ordered.map((candidate): PlannedKey => compared.get(candidate) ?? { candidate, action: 'no-place' });
  const earlier = choices.include.includes('deleted-earlier')
    ? new Set()
    : findDeletedEarlier(candidates, absent, rules);
  for (const planned of keys)
    if (isWritten(planned) && earlier.has(planned.candidate)) planned.action = 'deleted-earlier';
  const isDoomed = ({ candidate }: PlannedKey): boolean =>
    terminating.includes(rules.objects?.locate(candidate.change.key)?.namespace ?? '');
  if (keys.filter(isWritten).some(isDoomed) && !choices.overrides.includes('namespace-terminating'))
    throw new RefusedError(
      'namespace-terminating',
      `the namespace ${showList(terminating)} is still being deleted, and so is anything that is put into it`,
      'Wait until it is gone, and run this again. If its controller is stopped, add --override namespace-terminating',
    );
  const effects =
    target.objects === null ? warnOfControllers(keys) : await reviewObjects(keys, target.objects, choices);
  return { keys, findings: [...missing.findings, ...effects] };
}

/** Whether their keys exist, as far as the cluster shows that without a read of each. */
async function listExisting(candidates: readonly Candidate[], { objects }: Target) {
  if (objects === null) return new Map<Candidate, boolean | undefined>();
  const names = candidates.map(({ change }) => keyName(change.key));
  const known = await objects.listExisting(names);
  return new Map(candidates.map((candidate, at) => [candidate, known.get(names[at] as string)]));
}

function describeCandidate({ change: { key, content } }: Candidate) {
  return { key, bytes: content?.value?.bytes };
}

async function findMissingPlaces(places: readonly ObjectPlace[], { objects }: Target) {
  const checked = await Promise.all(places.map(async (place) => (await objects?.checkPlace(place)) ?? null));
  return {
    keys: new Set(places.flatMap(({ keys }, at) => (checked[at] === null ? [] : keys.map(toKey)))),
    findings: checked.filter((each) => each !== null),
  };
}

function reviewObjects(keys: readonly PlannedKey[], objects: ObjectAccess, { hasRecipient }: PutBackChoices) {
  const written = keys.filter(isWritten);
  const unkept = written.filter(({ replaced }) => replaced?.isKept === false).length;
  if (unkept > 0 && !hasRecipient)
    throw new RefusedError(
      'no-recipient',
      `--overwrite would replace ${counted(unkept, 'value')} that the cluster is not known to keep, and the journal may hold such a value only encrypted`,
      'Add --recipient with a public age key. age-keygen -o key.txt makes one, and the undo then takes --identity key.txt',
    );
  const changes = written.map(({ candidate: { change }, action }) => ({
    key: keyName(change.key),
    get value() {
      return (change.content?.value as KeptValue).read();
    },
    isNew: action === 'create',
    version: change.revision,
  }));
  return objects.review(changes, 'restore');
}

function chooseAction(
  { change, object }: Candidate,
  current: CurrentKey,
  { overwrite, include }: PutBackChoices,
): PutBackAction {
  const { content } = change;
  if (isPresent(change, current)) return 'present';
  if (current.isLeased === true || (content?.lease !== null && !include.includes('leased'))) return 'leased';
  if (current.found !== null && !overwrite) return 'conflict';
  if (object?.deletedAt != null) return 'being-deleted';
  const isUnproven = change.outcome === 'unproven' || change.isDoubtful === true;
  if (content?.value == null || (isUnproven && !include.includes('unproven'))) return 'unproven';
  return current.found === null ? 'create' : 'overwrite';
}

function isPresent({ content }: Candidate['change'], { found, flags }: CurrentKey): boolean {
  return found !== null && digestValue(found.value) === content?.value?.digest && flags === content.flags;
}

/** The reasons for which Kubernetes may delete an object again. */
function warnOfControllers(keys: readonly PlannedKey[]): Finding[] {
  const objects = keys.filter(isWritten).flatMap(({ candidate }) => candidate.object ?? []);
  const kept = keys.filter((each) => isWritten(each) || each.action === 'present' || each.action === 'conflict');
  const uids = new Set(kept.map(({ candidate }) => candidate.object?.uid));
  const encrypted = objects.filter(({ isEncrypted }) => isEncrypted).length;
  const orphans = objects.filter(({ owners }) => owners.length > 0 && !owners.some((uid) => uids.has(uid))).length;
  const warn = (isDue: boolean, rule: string, message: string, fix: string): Finding[] =>
    isDue ? [finding(rule, 'warn', message, { fix })] : [];
  return [
    ...warn(
      encrypted > 0,
      'objects-encrypted',
      `the owners and deletion marks of ${counted(encrypted, 'encrypted object')} cannot be read`,
      'Give the last entry before the deletion with --until. The API server needs the same encryption key',
    ),
    ...warn(
      orphans > 0,
      'owners-not-selected',
      `the owners of ${counted(orphans, 'object')} are not among these keys, and Kubernetes deletes an object whose owners are gone`,
      'Put the owners back first, or select everything with --namespace',
    ),
  ];
}

/** Writes the planned keys. One that has changed since the plan becomes a conflict. */
export async function putBack(keys: readonly PlannedKey[], target: Target, journal: PutBackJournal): Promise<void> {
  for (const [at, wave] of splitIntoWaves(keys.filter(isWritten)).entries()) {
    if (at > 0) await sleep(WAVE_PAUSE_MS);
    await writeKeys(wave, target, journal);
  }
}

/** Reads the written keys again, and marks those that somebody has deleted since, or has begun to delete. */
export async function markGone(
  keys: readonly PlannedKey[],
  target: Target,
  { objects }: PutBackSource['rules'],
): Promise<void> {
  const written = keys.filter(isWritten);
  if (written.some(({ candidate }) => candidate.object != null)) {
    target.progress?.(0, 0, 'waiting for the controllers to react');
    await sleep(SETTLE_MS);
  }
  const listed = await listExisting(
    written.map(({ candidate }) => candidate),
    target,
  );
  const unlisted = written.filter(({ candidate }) => listed.get(candidate) !== true);
  let done = written.length - unlisted.length;
  for await (const [planned, { found }] of readKeys(target, unlisted, ({ candidate }) =>
    describeCandidate(candidate),
  )) {
    const { change, object } = planned.candidate;
    const now = found && object && objects?.describe(change.key, found.value);
    if (found === null || (now && (now.deletedAt !== null || now.uid !== object?.uid))) planned.action = 'gone';
    target.progress?.(0, 0, `${++done} of ${written.length} keys read again`);
  }
}

/**
 * The garbage collector of Kubernetes remembers the uids of deleted owners. If it sees a Pod before its ReplicaSet, it
 * examines the ReplicaSet, and deletes it because it remembers the Deployment as gone. So an object waits if its owner has
 * an owner too. The others are written together with their owner, whose controller would otherwise replace them.
 */
function splitIntoWaves(ordered: readonly PlannedKey[]): PlannedKey[][] {
  const waves: PlannedKey[][] = [];
  const firstWaveBelow = new Map<string | null, number>();
  for (const planned of ordered) {
    const { uid = null, owners = [] } = planned.candidate.object ?? {};
    const wave = Math.max(0, ...owners.map((owner) => firstWaveBelow.get(owner) ?? 0));
    if (owners.length > 0) firstWaveBelow.set(uid, wave + 1);
    (waves[wave] ??= []).push(planned);
  }
  return waves;
}

async function writeKeys(due: readonly PlannedKey[], target: Target, journal: PutBackJournal): Promise<void> {
  const sizeOf = ({ candidate: { change } }: PlannedKey): number =>
    2 * change.key.length + (change.content?.value?.bytes ?? 0);
  let done = 0;
  for await (const batch of inBatches(due, sizeOf, { mostKeys: countBatchKeys(target) })) {
    await journal.begin(batch.map(toIntent));
    const changes = batch.map(({ candidate: { change, attachment }, replaced }) => ({
      key: keyToBytes(change.key),
      revision: replaced?.revision ?? 0,
      value: (change.content?.value as KeptValue).read(),
      flags: change.content?.flags,
      ...(target.objects && { expected: replaced?.value.read(), attachment: attachment?.read() }),
    }));
    const revisions = await target.kv.changeIf(changes, { timeoutMs: CALL_MS }).catch(async (error: unknown) => {
      // A write without an answer may still take effect, so it stays in doubt.
      const isRejected = error instanceof InspectorError && !isTransient(error);
      const found = isRejected ? await unlessFailed(findChanged(batch, target)) : null;
      if (found !== null) journal.end(found);
      throw error;
    });
    journal.end(
      revisions,
      batch.map(({ candidate }) => target.objects?.stampOf(keyName(candidate.change.key)) ?? null),
    );
    for (const [at, planned] of batch.entries()) if (revisions[at] === null) planned.action = 'conflict';
    done += batch.length;
    target.progress?.(0, 0, `${done} of ${due.length} keys written`);
  }
}

/**
 * What a rejected batch may have written, in the journal's terms: null for a key that is still as the plan found it, and 0 for
 * the others. Otherwise the undo would take a later write of the same value by somebody else for one of this batch.
 */
async function findChanged(batch: readonly PlannedKey[], target: Target): Promise<(0 | null)[]> {
  const results: (0 | null)[] = [];
  for await (const [{ replaced }, { found }] of readKeys(target, batch, ({ candidate }) =>
    describeCandidate(candidate),
  )) {
    const isSame =
      found?.revision === replaced?.revision && (found === null || digestValue(found.value) === replaced?.value.digest);
    results.push(isSame ? null : 0);
  }
  return results;
}

function toIntent({ candidate: { change }, replaced }: PlannedKey): Intent {
  return {
    key: change.key,
    digest: change.content?.value?.digest ?? '',
    replaced:
      replaced === undefined
        ? null
        : replaced.isKept
          ? { revision: replaced.revision }
          : { value: replaced.value.read().toString('base64'), flags: replaced.flags },
  };
}
