import { AFTER_ALL_KEYS, type Key, type KeyRules, type StoredObject } from '../../disk/keys.ts';
import { RefusedError } from '../../errors.ts';
import { addToGroup, findFirst, groupBy } from '../../model/collections.ts';
import { type Finding, finding } from '../../model/finding.ts';
import type { LogIndex } from '../../model/raft.ts';
import { confirmHistory } from './confirm.ts';
import { type History, HistoryReader, isInDoubt } from './history.ts';
import type { KeySources, Selection } from './key-sources.ts';
import type { KeyChange } from './ledger.ts';
import type { ServerOptions } from './replayed-state.ts';
import type { KeptValue } from '../../sites/paths/value-store.ts';

/** The version of a key that would be put back. Moments count the entries and revisions that changed selected keys. */
export interface Candidate {
  readonly change: KeyChange;
  readonly object: StoredObject | null;
  /** See `FoundObject`. */
  readonly attachment?: KeptValue;
  readonly isLast?: boolean | undefined;
  /** When the key was created, as far as the sources show. */
  readonly createdAt: number;
  /** Whether the sources show a delete of the key before this version. */
  readonly isRecreated: boolean;
  /** When its deletion began, and when it was gone. Null if the sources do not show that. */
  doomedAt: number | null;
  deletedAt: number | null;
  /** As in `KeyChange`. */
  isOwnDelete?: true | undefined;
}

export interface CandidateOptions extends ServerOptions {
  readonly until?: LogIndex | undefined;
}

/**
 * Finds the last version of each selected key, or with `until` the keys that existed at that entry. If a value is only
 * in the log, the product's server is asked to apply the log, because only that shows which requests succeeded.
 */
export async function findCandidates(sources: KeySources, selection: Selection, options: CandidateOptions) {
  const { rules, target } = sources;
  const until = target?.until ?? options.until;
  refuseUnknownEntry(sources, until);
  const reader = await HistoryReader.open(sources, selection);
  const history = await confirmHistory(reader, (each) => findDoubts(each, rules, until), options);
  const candidates = [...chooseVersions(history, rules, until).values()].filter(
    ({ deletedAt }) => until === undefined || deletedAt === null,
  );
  return {
    candidates,
    findings: [...history.findings, ...(candidates.length > 0 ? [] : [explainNoKeys(history, until)])],
  };
}

/**
 * Finds the changes on which the candidates depend, and which no state confirms. What happened to a key before its
 * chosen version does not matter. A request after one that is in doubt was judged by it, and so is in doubt too.
 */
function findDoubts(history: History, rules: KeyRules, until: LogIndex | undefined): KeyChange[] {
  if (!history.changes.some(isInDoubt)) return [];
  const chosen = chooseVersions(history, rules, until);
  const doubts = new Map<Key, KeyChange[]>();
  for (const change of history.changes) {
    const { key, outcome, content, position, end } = change;
    if (position > (until ?? Infinity) || end !== undefined) continue;
    if (chosen.get(key)?.change === change) doubts.set(key, []);
    const own = doubts.get(key);
    if (own === undefined) continue;
    if (isInDoubt(change) || (outcome === 'no-effect' && own.length > 0)) own.push(change);
    // A key that was certainly gone at `until` is not put back, whatever its value was.
    else if (until !== undefined && content === null && outcome !== 'no-effect') own.length = 0;
  }
  return [...doubts.values()].flat();
}

function explainNoKeys({ changes }: History, until: LogIndex | undefined): Finding {
  if (until !== undefined && changes.some(({ content, outcome }) => content !== null && outcome !== 'no-effect'))
    return finding('no-keys', 'error', `the sources show no selected key that existed after entry ${until}`, {
      fix: 'Find the delete with inspect history, and give the entry before it with --until',
    });
  return finding('no-keys', 'error', 'the sources hold no value of any selected key', {
    fix: 'Check the prefix with inspect keys, or add a snapshot from before the delete',
  });
}

function refuseUnknownEntry({ stream, states, repository }: KeySources, until: LogIndex | undefined): void {
  if (until === undefined || (stream.pieceAt(until) ?? stream.pieceAt(until + 1)) !== undefined) return;
  if ([...states, ...(repository?.later ?? [])].some(({ index }) => index === until)) return;
  throw new RefusedError(
    'log-gap',
    `no source shows the keys at entry ${until}`,
    'Add the data directory of a member with --source, or leave out --until',
  );
}

function chooseVersions({ changes }: History, rules: KeyRules, until: LogIndex | undefined): Map<Key, Candidate> {
  const candidates = new Map<Key, Candidate>();
  let moment = 0;
  for (const [at, change] of changes.entries()) {
    const { outcome, position } = change;
    if (!isSameMoment(change, changes[at - 1])) moment++;
    if (outcome === 'no-effect' || change.end !== undefined || position > (until ?? Infinity)) continue;
    noteChange(candidates, change, moment, rules);
  }
  return candidates;
}

/** A delete ends the candidate of its key, and a write replaces it. */
function noteChange(candidates: Map<Key, Candidate>, change: KeyChange, moment: number, rules: KeyRules): void {
  const { key, content } = change;
  const earlier = candidates.get(key);
  const living = earlier?.deletedAt === null ? earlier : undefined;
  const object = (content?.value && rules.objects?.describe(key, content.value.read())) ?? null;
  if (content === null && earlier !== undefined)
    [earlier.deletedAt, earlier.isOwnDelete] = [moment, change.isOwnDelete];
  // An object is marked before it is deleted, and with that mark it would be deleted again.
  else if (object?.deletedAt != null && living !== undefined) living.doomedAt ??= moment;
  else if (content !== null)
    candidates.set(key, {
      change,
      object,
      isRecreated: living?.isRecreated ?? earlier !== undefined,
      createdAt: living?.createdAt ?? moment,
      doomedAt: null,
      deletedAt: null,
    });
}

function isSameMoment(change: KeyChange, other: KeyChange | undefined): boolean {
  if (other?.position !== change.position || other.index !== change.index) return false;
  return change.index !== null || other.revision === change.revision;
}

/**
 * Finds the keys that were already gone when their whole folder or namespace was deleted. They were not part of that
 * accident, and somebody probably meant to delete them.
 * @param absent The candidates that the cluster does not have now.
 */
export function findDeletedEarlier(
  all: readonly Candidate[],
  absent: ReadonlySet<Candidate>,
  rules: Pick<KeyRules, 'objects'>,
): Set<Candidate> {
  const lasting = all.filter(({ change }) => change.content?.lease === null);
  const AFTER_SOURCES = Number.MAX_SAFE_INTEGER;
  const endOf = (each: Candidate): number => each.deletedAt ?? (absent.has(each) ? AFTER_SOURCES : Infinity);
  const together = new Map<number, Key[]>();
  const namespaces = new Map<string | null, number>();
  for (const candidate of lasting.filter((each) => endOf(each) < Infinity)) {
    if (candidate.isOwnDelete !== true) addToGroup(together, endOf(candidate), candidate.change.key);
    const place = rules.objects?.locate(candidate.change.key);
    const beganAt =
      candidate.doomedAt ?? (candidate.deletedAt === null && candidate.object?.deletedAt === null ? AFTER_SOURCES : 0);
    if (place?.role === 'namespace') namespaces.set(place.namespace, beganAt);
  }
  const earlier = new Set(
    lasting.filter(
      (each) => endOf(each) < (namespaces.get(rules.objects?.locate(each.change.key)?.namespace ?? null) ?? 0),
    ),
  );
  const sorted = lasting.toSorted((a, b) => (a.change.key < b.change.key ? -1 : 1));
  const sweeps = [...together].filter(([, keys]) => keys.length > 1);
  for (const [folder, own] of groupBy(sweeps, ([, keys]) => keys.reduce(commonFolder))) {
    const [from, to] = [folder, folder + AFTER_ALL_KEYS].map((end) =>
      findFirst(sorted, ({ change }) => change.key >= end),
    );
    const inside = sorted.slice(from, to);
    const lives = inside.map((each) => ({ from: each.createdAt, to: endOf(each) }));
    const emptiedAt = findLastEmpty(
      own.map(([moment]) => moment),
      lives,
    );
    // Kubernetes deletes a namespace object by object, so for its keys only the rule above applies.
    for (const each of inside) if (endOf(each) < emptiedAt && each.object === null) earlier.add(each);
  }
  return earlier;
}

/** The last of the moments that lies within none of the lives, or 0. */
function findLastEmpty(moments: readonly number[], lives: { from: number; to: number }[]): number {
  lives.sort((a, b) => a.from - b.from).reduce((to, life) => (life.to = Math.max(to, life.to)), 0);
  const isEmpty = (moment: number): boolean =>
    (lives[findFirst(lives, ({ from }) => from >= moment) - 1]?.to ?? 0) <= moment;
  return moments.filter(isEmpty).reduce((a, b) => Math.max(a, b), 0);
}

function commonFolder(a: Key, b: Key): Key {
  let length = 0;
  while (length < a.length && a[length] === b[length]) length++;
  return a.slice(0, a.slice(0, length).lastIndexOf('/') + 1);
}

/** Namespaces and definitions come first, and each owner is directly followed by its dependants. */
export function orderCandidates(candidates: readonly Candidate[], rules: Pick<KeyRules, 'objects'>): Candidate[] {
  const rank = ({ change, isLast }: Candidate): number =>
    ['namespace', 'definition', 'object', 'last'].indexOf(
      isLast ? 'last' : (rules.objects?.locate(change.key)?.role ?? 'object'),
    );
  const sorted = candidates
    .map((candidate) => ({ candidate, rank: rank(candidate), key: candidate.change.key }))
    .sort((a, b) => a.rank - b.rank || (a.key < b.key ? -1 : 1))
    .map(({ candidate }) => candidate);
  if (sorted.every(({ object }) => object === null)) return sorted;
  const dependants = new Map(sorted.map(({ object }) => [object?.uid, [] as Candidate[]]));
  const missingOwners = new Map<Candidate, number>();
  for (const candidate of sorted) {
    const owners = (candidate.object?.owners ?? []).filter((uid) => dependants.has(uid));
    missingOwners.set(candidate, owners.length);
    for (const uid of owners) dependants.get(uid)?.push(candidate);
  }
  const ordered = new Set<Candidate>();
  const add = (candidate: Candidate): void => {
    if (ordered.has(candidate) || missingOwners.get(candidate) !== 0) return;
    ordered.add(candidate);
    for (const dependant of dependants.get(candidate.object?.uid) ?? []) {
      missingOwners.set(dependant, (missingOwners.get(dependant) ?? 0) - 1);
      add(dependant);
    }
  };
  sorted.forEach(add);
  // Objects that own each other have no order.
  return [...new Set([...ordered, ...sorted])];
}
