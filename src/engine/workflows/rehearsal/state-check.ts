import { InspectorError, RefusedError } from '../../errors.ts';
import type { CallOptions, LiveCluster, StateHash } from '../../live/cluster.ts';
import { type MemberList, nameOf } from '../../live/member-list.ts';
import type { CheckLine } from '../../model/check-line.ts';
import type { RecoveryPlan } from '../../model/plan.ts';

/** The state that a rehearsal ended with, before it wrote anything. */
export interface RehearsedState {
  readonly stateHash: number | string | null;
  readonly revision: number | null;
  /** The revision up to which history had been compacted, if it is known. */
  readonly compactRevision?: number | null;
}

/** The result of the check, and the state that was found. */
export interface CheckedState {
  readonly check: CheckLine;
  readonly hash: number | string | null;
  readonly revision: number | null;
  readonly compactRevision: number | null;
}

const NAME = 'state hash';

/** Compares the state of the members with what was planned or rehearsed, and with each other. */
export async function checkState(
  plan: RecoveryPlan,
  cluster: LiveCluster,
  list: MemberList,
  rehearsed: RehearsedState | null,
  left: () => CallOptions,
): Promise<CheckedState> {
  const isRehearsed = rehearsed?.stateHash != null;
  const expected = isRehearsed ? rehearsed.stateHash : plan.outcome.stateHash;
  const revision = isRehearsed ? rehearsed.revision : plan.outcome.revision;
  const without = (ok: boolean | null, detail: string, more?: { isUnread: true }): CheckedState => ({
    check: { name: NAME, ok, detail, ...more },
    hash: null,
    revision: null,
    compactRevision: null,
  });
  const unread = (detail: string): CheckedState => without(null, detail, { isUnread: true });
  if (list.leader === null) return without(null, 'state hash: not compared without a leader');
  if (cluster.stateHashes === undefined) return without(null, `state hash: ${cluster.kind} clusters do not report one`);
  let hashes: StateHash[];
  try {
    // The probe returns only after all committed entries are applied. Before that, the hash is not worth comparing.
    await cluster.probe(left());
    hashes = (await cluster.stateHashes(expected === null ? null : revision, left())).map((state) => ({
      ...state,
      member: nameOf(list, state.member),
    }));
  } catch (error) {
    if (error instanceof RefusedError && error.rule === 'compacted')
      return without(null, `state hash: revision ${revision} is compacted by now`);
    if (error instanceof RefusedError && error.rule === 'future-revision')
      return without(false, `revision ${revision} is missing: writes are lost`);
    if (error instanceof RefusedError && error.rule === 'not-authorized')
      return unread('state hash: not compared, this needs a user with the root role (ETCDCTL_USER)');
    if (error instanceof InspectorError) return unread(`state hash: ${error.message}`);
    throw error;
  }
  const [first] = hashes;
  if (first === undefined) return unread('state hash: no member reported one');
  const compacted = (isRehearsed ? rehearsed : plan.outcome).compactRevision ?? null;
  return {
    check: { name: NAME, ...compareHashes(plan, hashes, first, { expected, compacted, isRehearsed }) },
    hash: first.hash,
    revision: first.revision,
    compactRevision: first.compactRevision ?? null,
  };
}

interface Expectation {
  readonly expected: number | string | null;
  /** The revision up to which history had been compacted when the expected hash was computed. */
  readonly compacted: number | null;
  readonly isRehearsed: boolean;
}

function compareHashes(
  plan: RecoveryPlan,
  hashes: readonly StateHash[],
  first: StateHash,
  { expected, compacted, isRehearsed }: Expectation,
): { ok: boolean | null; detail: string } {
  const at = first.revision === null ? '' : ` at revision ${first.revision}`;
  const shown = `state hash ${showHash(first.hash)}${at}`;
  // Each member compacts at its own pace, and a hash does not cover compacted history.
  const comparable = hashes.filter(
    (hash) => hash.index === first.index && hash.compactRevision === first.compactRevision,
  );
  const differing = comparable.filter((hash) => hash.hash !== first.hash);
  if (differing.length > 0)
    return {
      ok: false,
      detail: [
        `state hash: ${first.member} has ${first.hash}${at}`,
        ...differing.map((hash) => `${hash.member} ${hash.hash}`),
      ].join(', '),
    };
  if (expected === null && comparable.length > 1)
    return { ok: true, detail: `${shown}, equal on ${comparable.length} members` };
  if (expected === null) return { ok: null, detail: `${shown}; nothing to compare it with` };
  const from = isRehearsed ? 'rehearsed' : 'planned';
  if (String(first.hash) === String(expected)) return { ok: true, detail: `${shown}, as ${from}` };
  // Without revisions, the hash changes with every write.
  if (hasWrites(plan, first))
    return {
      ok: null,
      detail: `state hash ${showHash(first.hash)} at entry ${first.index}: it has taken writes since`,
    };
  // Without compaction the value is 0 or -1. Plans of earlier versions do not record it.
  const now = Math.max(0, first.compactRevision ?? 0);
  if (compacted === null ? now > 0 : now !== Math.max(0, compacted))
    return {
      ok: null,
      detail: [
        `${shown}: not comparable with the one ${from}, since history is removed up to revision ${now}`,
        ...(compacted === null ? [] : [`and was up to ${Math.max(0, compacted)}`]),
      ].join(' '),
    };
  return { ok: false, detail: `${shown}, ${from} was ${showHash(expected)}` };
}

/**
 * The first entry after the planned ones is the new leader's empty entry. Any further entry may have changed the state.
 */
function hasWrites(plan: RecoveryPlan, { index }: StateHash): boolean {
  return index !== null && index > plan.outcome.lastEntry.index + 1;
}

function showHash(hash: number | string): string {
  return typeof hash === 'string' && hash.length > 16 ? hash.slice(0, 16) : String(hash);
}
