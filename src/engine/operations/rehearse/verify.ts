import crypto from 'node:crypto';
import type { MemberId } from '../../model/raft.ts';
import { InspectorError, RefusedError, UnreachableError, UsageError } from '../../errors.ts';
import type { CallOptions, KvAccess, LiveCluster, StateHash } from '../../live/cluster.ts';
import { unlessFailed } from '../../live/failures.ts';
import { type MemberList, toleranceOf, nameOf } from '../../live/member-list.ts';
import type { CheckLine } from '../../model/check-line.ts';
import { bumpedRevision, type RecoveryPlan, shortPlanId } from '../../model/plan.ts';
import type { VerifyReport, RehearsalReport } from '../../model/verify-report.ts';
import { productNamed } from '../../products/index.ts';
import { type Clock, REAL_CLOCK, waitUntil } from '../../system/wait.ts';
import { isPortOpen } from '../../live/probes.ts';
import { unreadChecks } from '../../live/unread-endpoints.ts';
import { hideSecrets } from '../../model/secrets.ts';
import { runShell, type ShellOptions } from '../../system/process.ts';
import { REAL_FILES } from '../../system/file-ops.ts';

/** The state that a rehearsal ended with, before it wrote anything. */
export type RehearsedState = Readonly<Pick<RehearsalReport, 'stateHash' | 'revision' | 'compactRevision'>>;

/** The state that the members reported. */
type FoundState = Required<RehearsedState>;

export const NO_STATE: FoundState = { stateHash: null, revision: null, compactRevision: null };

/** The result of the check, and the state that was found. */
type CheckedState = FoundState & { readonly check: CheckLine };

const NAME = 'state hash';

/** Compares the state of the members with what was planned or rehearsed, and with each other. */
async function checkState(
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
    ...NO_STATE,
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
    stateHash: first.hash,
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
      detail: `state hash ${showHash(first.hash)} at entry ${first.index}: the cluster has accepted writes since`,
    };
  // Without compaction the value is 0 or -1. Plans of earlier versions do not record it.
  const now = Math.max(0, first.compactRevision ?? 0);
  if (compacted === null ? now > 0 : now !== Math.max(0, compacted))
    return {
      ok: null,
      detail: [
        `${shown}: not comparable with the one ${from}, because history is compacted up to revision ${now}`,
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

const CONNECT_MS = 1000;

/**
 * Checks the named endpoints that could not be read. After a recovery, the list often still includes former members,
 * which are expected to be down. A server that listens but cannot be read may be the old cluster.
 */
async function checkEndpoints(
  { cluster, outcome }: RecoveryPlan,
  { unreadEndpoints = [] }: MemberList,
): Promise<CheckLine[]> {
  const former = cluster.members.filter(({ id }) => !outcome.voters.includes(id));
  const formerHosts = former.flatMap(({ addresses }) => addresses.map(hostName));
  const isStopped = await Promise.all(
    unreadEndpoints.map(
      async ({ endpoint }) =>
        formerHosts.includes(hostName(endpoint)) &&
        !(await isPortOpen(withoutScheme(endpoint), AbortSignal.timeout(CONNECT_MS))),
    ),
  );
  const unexpected = unreadEndpoints.filter((_, at) => isStopped[at] !== true);
  if (unexpected.length > 0 || unreadEndpoints.length === 0) return unreadChecks({ unreadEndpoints: unexpected });
  const stopped = unreadEndpoints.map(({ endpoint }) => endpoint).join(', ');
  return [{ name: 'endpoints', ok: true, detail: `the former members do not answer, as planned: ${stopped}` }];
}

function withoutScheme(address: string): string {
  return address.replace(/^https?:\/\/|\/$/gi, '');
}

function hostName(address: string): string {
  return withoutScheme(address).replace(/:\d+$/, '').toLowerCase();
}

const SHOWN_CHARS = 300;

/**
 * Runs an operator's own check in a shell. It passes if the command exits with 0 before the timeout. It inherits the
 * variables that name the real cluster, so drills and rehearsals use `withOperatorChecks`.
 */
export async function operatorCheck(command: string, options: ShellOptions): Promise<CheckLine> {
  const { timeoutMs } = options;
  const result = (ok: boolean, outcome: string): CheckLine => ({
    name: 'check',
    ok,
    detail: `--check ${hideSecrets(command)}: ${outcome}`,
  });
  const ended = await runShell(command, options).catch((error: Error) => error);
  if (ended instanceof Error) return result(false, ended.message);
  const { code, signal, timedOut, output } = ended;
  if (code === 0) return result(true, 'exit 0');
  const outcome = timedOut ? `not done after ${Math.round(timeoutMs / 1000)} s, ended` : (signal ?? `exit ${code}`);
  const tail = output.trim().slice(-SHOWN_CHARS);
  return result(false, tail === '' ? outcome : `${outcome}: ${hideSecrets(tail)}`);
}

/** The prefix of the key that is written, read back and deleted again. */
const VERIFY_PREFIX = 'raft-inspector/verify/';

interface CheckOptions {
  readonly endpoints: readonly string[];
  /** The operator's own commands, in addition to those in the plan. */
  readonly checks?: readonly string[] | undefined;
  readonly checkTimeoutMs?: number | undefined;
}

export interface VerifyOptions extends CheckOptions {
  /** The timeout for all checks together, except the operator's own. */
  readonly timeoutMs: number;
  /** The state after the rehearsal, if there was one. It is more exact than the plan's prediction. */
  readonly rehearsed?: RehearsedState | null;
  /** The data directory, if it is on this machine, for reporting the free space. */
  readonly dataDir?: string | null;
  /** True for a server that no member can have joined, so that any member beyond the planned voters is a failure. */
  readonly isIsolated?: boolean;
  /** Replaces the write of a key, for a product that has none. */
  readonly checkWrite?: ((options: CallOptions) => Promise<CheckLine>) | null | undefined;
  readonly clock?: Clock;
}

/** The report, and the state that was compared. */
export type Verification = VerifyReport & FoundState;

const CALL_MS = 5000;
const CHECK_MS = 60_000;
const GIB = 1024 ** 3;

/**
 * Checks that the running cluster is the planned one, and that it works. Nothing is written until the state has been
 * compared.
 * @throws {UnreachableError} When no member answers in time.
 */
export async function verifyRecovery(
  plan: RecoveryPlan,
  cluster: LiveCluster,
  options: VerifyOptions,
): Promise<Verification> {
  const { timeoutMs, clock = REAL_CLOCK } = options;
  const startedAt = clock.nowMs();
  const left = (): CallOptions => ({
    timeoutMs: Math.max(1, Math.min(CALL_MS, startedAt + timeoutMs - clock.nowMs())),
  });
  const list = await waitForLeader(plan, cluster, timeoutMs, clock);
  const leader = leaderCheck(plan, list);
  const { check: stateCheck, ...state } = await checkState(plan, cluster, list, options.rehearsed ?? null, left);
  const checks: CheckLine[] = [
    leader,
    votersCheck(plan, list, options.isIsolated === true),
    entriesCheck(plan, list),
    stateCheck,
    ...(await revisionChecks(plan, state.revision, cluster, left)),
    await guarded('write', () =>
      leader.ok === false && list.leader !== null
        ? Promise.resolve({ name: 'write', ok: null, detail: 'nothing was written: this is not the planned cluster' })
        : (options.checkWrite?.(left()) ?? writeCheck(shortPlanId(plan), cluster, left)),
    ),
    await guarded('fences', () => fencesCheck(plan, list, cluster, left)),
    await guarded('alarms', () => alarmsCheck(cluster, options.dataDir ?? null, left)),
    ...(await checkEndpoints(plan, list)),
    ...(await runOperatorChecks(plan, options)),
  ];
  const { voters, failuresTolerated } = toleranceOf(list.members);
  return {
    planId: plan.planId,
    verdict: decideVerdict(checks),
    endpoints: [...options.endpoints],
    leader: list.leader,
    term: list.term,
    checks,
    voters,
    failuresTolerated,
    durationMs: Math.round(clock.nowMs() - startedAt),
    ...state,
  };
}

function decideVerdict(checks: readonly CheckLine[]): VerifyReport['verdict'] {
  if (checks.some(({ ok }) => ok === false)) return 'failed';
  return checks.some(({ isUnread }) => isUnread === true) ? 'unverifiable' : 'verified';
}

/** Runs only the operator's own checks, for a cluster that this tool cannot query. */
export async function verifyByChecks(plan: RecoveryPlan, options: CheckOptions): Promise<VerifyReport> {
  const startedAt = performance.now();
  const checks = await runOperatorChecks(plan, options);
  return {
    planId: plan.planId,
    verdict: checks.every((check) => check.ok === true) ? 'verified' : 'failed',
    endpoints: [...options.endpoints],
    leader: null,
    term: null,
    checks,
    voters: null,
    failuresTolerated: null,
    durationMs: Math.round(performance.now() - startedAt),
  };
}

async function runOperatorChecks(plan: RecoveryPlan, options: CheckOptions): Promise<CheckLine[]> {
  const { endpoints, checks = [], checkTimeoutMs: timeoutMs = CHECK_MS } = options;
  const results: CheckLine[] = [];
  for (const command of [...plan.checks, ...checks])
    results.push(await operatorCheck(command, { timeoutMs, env: { RAFT_INSPECTOR_ENDPOINTS: endpoints.join(',') } }));
  return results;
}

/** Waits until a leader has been elected and has committed the planned entries, or until the timeout. */
async function waitForLeader(plan: RecoveryPlan, cluster: LiveCluster, timeoutMs: number, clock: Clock) {
  let last!: MemberList;
  const isReady = async (leftMs: number): Promise<boolean> => {
    last = await cluster.memberList({ timeoutMs: Math.min(CALL_MS, leftMs) });
    if (last.leader === null) return false;
    // Another cluster may never reach the planned entry, so it is reported at once.
    return last.commitIndex >= plan.outcome.lastEntry.index || leaderCheck(plan, last).ok === false;
  };
  const retryOn = (error: unknown): boolean => error instanceof UnreachableError;
  await waitUntil(isReady, { timeoutMs, intervalMs: 100, clock, endsEarly: true, retryOn });
  return last;
}

function leaderCheck({ outcome }: RecoveryPlan, list: MemberList): CheckLine {
  const name = 'leader';
  if (outcome.clusterId !== null && list.clusterId !== outcome.clusterId)
    return { name, ok: false, detail: `cluster ${list.clusterId} answers; the plan is for ${outcome.clusterId}` };
  if (list.leader === null) return { name, ok: false, detail: 'there is no leader' };
  if (list.term <= outcome.termAbove)
    return {
      name,
      ok: false,
      detail: `term ${list.term} is not above ${outcome.termAbove}: it is the old cluster, or the plan was not applied`,
    };
  if (outcome.generation !== null && list.generation !== undefined && list.generation !== outcome.generation)
    return { name, ok: false, detail: `generation ${list.generation} answers; the plan is for ${outcome.generation}` };
  return { name, ok: true, detail: `one leader, term ${list.term} > ${outcome.termAbove}` };
}

function entriesCheck({ outcome }: RecoveryPlan, { commitIndex }: MemberList): CheckLine {
  const planned = outcome.lastEntry.index;
  const name = 'entries';
  if (commitIndex >= planned) return { name, ok: true, detail: `no entry missing, 1-${commitIndex}` };
  return { name, ok: false, detail: `only entries up to ${commitIndex} are committed; the plan goes up to ${planned}` };
}

/** A server that was started on other data, such as the backup, has the old revision. */
async function revisionChecks(
  plan: RecoveryPlan,
  hashed: number | null,
  cluster: LiveCluster,
  left: () => CallOptions,
): Promise<CheckLine[]> {
  const [name, planned] = ['revision', bumpedRevision(plan)];
  if (planned === null) return [];
  // Once a client has written, there is no hash for the planned revision.
  const revision = hashed ?? (cluster.contents && (await unlessFailed(cluster.contents(left()))))?.revision ?? null;
  if (revision === null) return [{ name, ok: null, detail: `revision: not compared with the planned ${planned}` }];
  const ok = revision >= planned;
  return [
    { name, ok, detail: ok ? `revision ${revision}, bumped` : `revision ${revision} is below the planned ${planned}` },
  ];
}

function votersCheck({ outcome }: RecoveryPlan, { members }: MemberList, isIsolated: boolean): CheckLine {
  const name = 'voters';
  const voters = members.filter((member) => member.role === 'voter');
  const named = (ids: readonly MemberId[]): string =>
    ids.map((id) => members.find((member) => member.id === id)?.name ?? id).join(', ');
  const missing = outcome.voters.filter((id) => !voters.some((voter) => voter.id === id));
  if (missing.length > 0)
    return {
      name,
      ok: false,
      detail: `voters: ${named(voters.map((voter) => voter.id)) || 'none'}; planned: ${named(outcome.voters)}`,
    };
  const grown = members.filter((member) => !outcome.voters.includes(member.id)).map((member) => member.id);
  if (isIsolated && grown.length > 0)
    return { name, ok: false, detail: `voters: ${named(outcome.voters)}; not in the plan: ${named(grown)}` };
  return {
    name,
    ok: true,
    detail: `voters: ${named(outcome.voters)}, as planned${grown.length === 0 ? '' : `; since then ${named(grown)}`}`,
  };
}

/** Checks that no old member is still in the cluster and, where that can be tested, that their ids are refused. */
async function fencesCheck(
  { fences, outcome }: RecoveryPlan,
  list: MemberList,
  cluster: LiveCluster,
  left: () => CallOptions,
): Promise<CheckLine> {
  const name = 'fences';
  if (fences.length === 0) return { name, ok: true, detail: 'no old members were left behind' };
  const old = fences
    .map((fence) => fence.member)
    .toSorted()
    .join(', ');
  const back = fences.filter((fence) => fence.id !== null && list.members.some((member) => member.id === fence.id));
  if (back.length > 0) {
    const names = back.map(({ member }) => member).join(', ');
    const areHealthy = back.every(({ id }) => list.members.some((member) => member.id === id && member.healthy));
    if (areHealthy && productNamed(cluster.kind).membership.rejoinsWithOldId)
      return { name, ok: true, detail: `${names} joined again with the same node_id` };
    const are = back.length === 1 ? 'is a member under the old id' : 'are members under their old ids';
    return { name, ok: false, detail: `${names} of the old cluster ${are}` };
  }
  if (fences.some((fence) => fence.id === null))
    return { name, ok: null, detail: `${old}: their old ids are not known` };
  const none = `${old} ${fences.length === 1 ? 'is not a member' : 'are not members'}`;
  // Members refuse all requests from another generation. The leader check has confirmed that this generation runs.
  if (outcome.generation !== null && list.generation === outcome.generation)
    return { name, ok: true, detail: `${none}, generation ${outcome.generation} refuses them` };
  const tried = await Promise.all(
    fences.map(async (fence) => ({
      fence,
      isRefused: (await cluster.refusesMember?.(fence.id ?? '', left())) ?? null,
    })),
  );
  const accepted = tried.filter((each) => each.isRefused === false);
  if (accepted.length > 0)
    return {
      name,
      ok: false,
      detail: `${none}, but ${accepted.map(({ fence }) => fence.member).join(', ')} would be accepted under the old id`,
    };
  if (!tried.every((each) => each.isRefused === true)) return { name, ok: true, detail: none };
  return { name, ok: true, detail: `${none}, ${fences.length === 1 ? 'its id is' : 'their ids are'} refused` };
}

/** Writes a new key, reads it back and deletes it. */
export async function writeCheck(label: string, cluster: LiveCluster, left: () => CallOptions): Promise<CheckLine> {
  const name = 'write';
  const key = Buffer.from(`${VERIFY_PREFIX}${label}-${crypto.randomBytes(4).toString('hex')}`);
  const value = Buffer.from(crypto.randomUUID());
  let kv: KvAccess;
  try {
    kv = cluster.kv();
    await kv.put(key, value, left());
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    await cluster.probe(left());
    return { name, ok: true, detail: 'answered a linearizable request; its state machine has no keys to write' };
  }
  const { found } = await kv.get(key, { level: { kind: 'linearizable' }, ...left() });
  const isRead = found !== null && Buffer.from(found.value).equals(value);
  await kv.delete(key, left());
  if (isRead) return { name, ok: true, detail: 'write accepted and read back' };
  return {
    name,
    ok: false,
    detail: `a write was accepted, but ${found === null ? 'nothing' : 'something else'} was read back`,
  };
}

export async function alarmsCheck(
  cluster: LiveCluster,
  dataDir: string | null,
  left: () => CallOptions,
): Promise<CheckLine> {
  const name = 'alarms';
  const alarms = cluster.alarms === undefined ? [] : await cluster.alarms(left());
  const free = dataDir === null ? null : REAL_FILES.freeBytes(dataDir);
  const space = free === null ? '' : `, ${Math.floor(free / GIB)} GB free`;
  return { name, ok: alarms.length === 0, detail: alarms.length === 0 ? `no alarm${space}` : alarms.join('; ') };
}

/**
 * A check fails if the cluster does not answer or refuses it, because clients would see the same. If the cluster only
 * asks for credentials, nothing is wrong with it, and the check is reported as not made.
 */
export async function guarded(name: string, check: () => Promise<CheckLine>): Promise<CheckLine> {
  try {
    return await check();
  } catch (error) {
    if (error instanceof RefusedError && error.rule === 'not-authorized')
      return {
        name,
        ok: null,
        detail: `${name}: not checked, this needs a user (ETCDCTL_USER=<name>:<password>) or a token (--token-file)`,
        isUnread: true,
      };
    if (error instanceof InspectorError) return { name, ok: false, detail: `${name}: ${error.message}` };
    throw error;
  }
}

/**
 * The next member to add on the way back to the planned size. Returns null if all have been added, or while one is
 * still a learner, because members are added one at a time.
 */
export function nextJoin(plan: RecoveryPlan, list: MemberList): { member: string; address: string } | null {
  if (list.members.some((member) => member.role === 'learner')) return null;
  for (const { member, address } of plan.joins) {
    if (address === undefined) continue;
    const isThere = list.members.some(
      (liveMember) => liveMember.id === member || liveMember.name === member || liveMember.addresses.includes(address),
    );
    if (!isThere) return { member, address };
  }
  return null;
}
