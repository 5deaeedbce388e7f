import crypto from 'node:crypto';
import fs from 'node:fs';
import type { MemberId } from '../../raft/core/types.ts';
import { InspectorError, RefusedError, UnreachableError, UsageError } from '../../errors.ts';
import type { CallOptions, KvAccess, LiveCluster } from '../../live/cluster.ts';
import { type MemberList, toleranceOf } from '../../live/member-list.ts';
import type { CheckLine } from '../../model/check-line.ts';
import { bumpedRevision, type RecoveryPlan, shortPlanId } from '../../model/plan.ts';
import type { VerifyReport } from '../../model/verify-report.ts';
import { checkEndpoints } from './endpoint-check.ts';
import { operatorCheck } from './operator-check.ts';
import { lookAtState, type RehearsedState } from './state-check.ts';

/** Keys of the write that is read back; each is deleted again. */
export const VERIFY_PREFIX = 'raft-inspector/verify/';

export interface VerifyOptions {
  /** For the whole of it, the operator's own checks apart. */
  readonly timeoutMs: number;
  readonly endpoints: readonly string[];
  /** What the rehearsal found, where there was one: it knows more than the plan could. */
  readonly rehearsed?: RehearsedState | null;
  /** Commands of the operator's own, besides those of the plan. */
  readonly checks?: readonly string[];
  readonly checkTimeoutMs?: number;
  /** Where its data lies on this machine, for the free space; null: not here. */
  readonly dataDir?: string | null;
  /** True for a server that no member can have joined, so that any member beyond the planned voters is a failure. */
  readonly isIsolated?: boolean;
  readonly nowMs?: () => number;
  readonly pause?: (ms: number) => Promise<void>;
}

/** A verification, and the state that was compared. */
export interface Verification extends VerifyReport {
  readonly stateHash: number | string | null;
  readonly revision: number | null;
  readonly compactRevision: number | null;
}

const POLL_MS = 100;
const ASK_MS = 5000;
const CHECK_MS = 60_000;
const GIB = 1024 ** 3;

/**
 * Looks whether what runs is what was planned, and works: the checks of the plan, in an order in which nothing is
 * written before the state was compared.
 * @throws {UnreachableError} When no member answers in time.
 */
export async function verifyRecovery(
  plan: RecoveryPlan,
  cluster: LiveCluster,
  options: VerifyOptions,
): Promise<Verification> {
  const nowMs = options.nowMs ?? (() => performance.now());
  const startedAt = nowMs();
  const endsAt = startedAt + options.timeoutMs;
  const left = (): CallOptions => ({ timeoutMs: Math.max(1, Math.min(ASK_MS, endsAt - nowMs())) });
  const list = await untilLed(plan, cluster, endsAt, nowMs, options.pause ?? realPause);
  const leader = leaderCheck(plan, list);
  const state = await lookAtState(plan, cluster, list, options.rehearsed ?? null, left);
  const checks: CheckLine[] = [
    leader,
    votersCheck(plan, list, options.isIsolated === true),
    entriesCheck(plan, list),
    state.check,
    ...revisionChecks(plan, state.revision),
    await guarded('write', () =>
      leader.ok === false && list.leader !== null
        ? Promise.resolve({ name: 'write', ok: null, detail: 'nothing was written: this is not the planned cluster' })
        : writeCheck(plan, cluster, left),
    ),
    await guarded('fences', () => fencesCheck(plan, list, cluster, left)),
    await guarded('alarms', () => alarmsCheck(cluster, options.dataDir ?? null, left)),
    ...(await checkEndpoints(plan, list)),
  ];
  for (const command of [...plan.checks, ...(options.checks ?? [])])
    checks.push(
      await operatorCheck(command, { timeoutMs: options.checkTimeoutMs ?? CHECK_MS, endpoints: options.endpoints }),
    );
  const { voters, failuresTolerated } = toleranceOf(list.members);
  return {
    planId: plan.planId,
    verdict: verdictOf(checks),
    endpoints: [...options.endpoints],
    leader: list.leader,
    term: list.term,
    checks,
    voters,
    failuresTolerated,
    durationMs: Math.round(nowMs() - startedAt),
    stateHash: state.hash,
    revision: state.revision,
    compactRevision: state.compactRevision,
  };
}

function verdictOf(checks: readonly CheckLine[]): VerifyReport['verdict'] {
  if (checks.some(({ ok }) => ok === false)) return 'failed';
  return checks.some(({ isUnread }) => isUnread === true) ? 'unverifiable' : 'verified';
}

/** What can be said of a running cluster that this tool cannot query: whether the operator's own checks pass. */
export async function verifyByChecks(
  plan: RecoveryPlan,
  {
    checks: commands,
    endpoints,
    checkTimeoutMs = CHECK_MS,
  }: Pick<VerifyOptions, 'checks' | 'endpoints' | 'checkTimeoutMs'>,
): Promise<VerifyReport> {
  const startedAt = performance.now();
  const checks: CheckLine[] = [];
  for (const command of [...plan.checks, ...(commands ?? [])])
    checks.push(await operatorCheck(command, { timeoutMs: checkTimeoutMs, endpoints }));
  return {
    planId: plan.planId,
    verdict: checks.every((check) => check.ok === true) ? 'verified' : 'failed',
    endpoints: [...endpoints],
    leader: null,
    term: null,
    checks,
    voters: null,
    failuresTolerated: null,
    durationMs: Math.round(performance.now() - startedAt),
  };
}

/** A server that was just started elects first, and then commits what it holds: both are waited for. */
async function untilLed(
  plan: RecoveryPlan,
  cluster: LiveCluster,
  endsAt: number,
  nowMs: () => number,
  pause: (ms: number) => Promise<void>,
): Promise<MemberList> {
  let last: MemberList | null = null;
  for (;;) {
    try {
      last = await cluster.memberList({ timeoutMs: Math.max(1, Math.min(ASK_MS, endsAt - nowMs())) });
      // Another cluster never gets there: that is reported at once.
      if (
        last.leader !== null &&
        (last.commitIndex >= plan.outcome.lastEntry.index || leaderCheck(plan, last).ok === false)
      )
        return last;
    } catch (error) {
      if (!(error instanceof UnreachableError) || nowMs() + POLL_MS >= endsAt) throw error;
    }
    if (nowMs() + POLL_MS >= endsAt) {
      if (last !== null) return last;
      throw new UnreachableError('no member answered in time', 'Check that the server was started, and read its log');
    }
    await pause(POLL_MS);
  }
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
  const ok = commitIndex >= planned;
  return {
    name: 'entries',
    ok,
    detail: ok
      ? `no entry missing, 1-${commitIndex}`
      : `only entries up to ${commitIndex} are committed; the plan goes up to ${planned}`,
  };
}

/** A server that was started on other data, such as the backup, has the old revision. */
function revisionChecks(plan: RecoveryPlan, revision: number | null): CheckLine[] {
  const [name, planned] = ['revision', bumpedRevision(plan)];
  if (planned === null) return [];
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

/** No old member is a member any more, and none is let in under its old id: tried where that can be tried from here. */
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
  // Vault takes its id from its configuration, and only a node without data can join.
  const follows = ({ id }: (typeof fences)[number]): boolean =>
    list.members.some((member) => member.id === id && member.healthy);
  if (cluster.kind === 'vault' && back.length > 0 && back.every(follows))
    return {
      name,
      ok: true,
      detail: `${back.map(({ member }) => member).join(', ')} joined again with the same node_id`,
    };
  if (back.length > 0)
    return {
      name,
      ok: false,
      detail: [
        `${back.map((fence) => fence.member).join(', ')} of the old cluster`,
        back.length === 1 ? 'is a member under the old id' : 'are members under their old ids',
      ].join(' '),
    };
  if (fences.some((fence) => fence.id === null))
    return { name, ok: null, detail: `${old}: their old ids are not known` };
  const none = `${old} ${fences.length === 1 ? 'is not a member' : 'are not members'}`;
  // Every request of another generation is refused by its members; that this one runs was looked at before.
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
      detail: `${none}, but ${accepted.map(({ fence }) => fence.member).join(', ')} would be let in under the old id`,
    };
  return {
    name,
    ok: true,
    detail: tried.every((each) => each.isRefused === true)
      ? `${none}, ${fences.length === 1 ? 'its id is' : 'their ids are'} refused`
      : none,
  };
}

/** A key of its own is written, read back and deleted. */
async function writeCheck(plan: RecoveryPlan, cluster: LiveCluster, left: () => CallOptions): Promise<CheckLine> {
  const name = 'write';
  const key = Buffer.from(`${VERIFY_PREFIX}${shortPlanId(plan)}-${crypto.randomBytes(4).toString('hex')}`);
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
  return {
    name,
    ok: isRead,
    detail: isRead
      ? 'write accepted and read back'
      : `a write was accepted, but ${found === null ? 'nothing' : 'something else'} was read back`,
  };
}

async function alarmsCheck(cluster: LiveCluster, dataDir: string | null, left: () => CallOptions): Promise<CheckLine> {
  const name = 'alarms';
  const alarms = cluster.alarms === undefined ? [] : await cluster.alarms(left());
  const free = freeBytes(dataDir);
  const space = free === null ? '' : `, ${Math.floor(free / GIB)} GB free`;
  return { name, ok: alarms.length === 0, detail: alarms.length === 0 ? `no alarm${space}` : alarms.join('; ') };
}

function freeBytes(dataDir: string | null): number | null {
  try {
    const { bavail, bsize } = fs.statfsSync(dataDir ?? '');
    return bavail * bsize;
  } catch {
    return null; // not on this machine
  }
}

/**
 * A check that could not be made because the cluster did not answer, or refused, has failed: it is what clients would
 * see. Where it asks who is there, nothing is wrong with it: the check could not be made.
 */
async function guarded(name: string, check: () => Promise<CheckLine>): Promise<CheckLine> {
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

function realPause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}
