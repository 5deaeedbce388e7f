import { findStateDifference } from '../../../cluster/compare-states.ts';
import { hasStaleLeader, refuseStuckLeader } from '../../../cluster/election.ts';
import { provenMember } from '../../../cluster/identify.ts';
import { refuseServingMember } from '../../../cluster/may-stop.ts';
import { findSilentOn } from '../../../cluster/observe.ts';
import { findMember } from '../../../cluster/situation/members.ts';
import { type Health, judgeHealth } from '../../../cluster/verdicts.ts';
import { mayHaveFiles, provenCluster, type ServedCluster } from '../../../cluster/view.ts';
import { CheckFailedError, DriftError, RefusedError } from '../../../errors.ts';
import { findInterruptedSetAside, finishInterruptedChange } from '../../../sites/data.ts';
import { unfinishedJournal } from '../../../sites/data/change.ts';
import { listData } from '../../../sites/data/listing.ts';
import { HostError } from '../../../sites/host.ts';
import type { LiveCluster } from '../../../live/cluster.ts';
import { listWithMajority, markSilent } from '../../../live/confirm-voters.ts';
import { isTransient } from '../../../live/failures.ts';
import { type MemberList, nameOf } from '../../../live/member-list.ts';
import { showList } from '../../../model/measure-words.ts';
import { settleAll } from '../../../system/parallel.ts';
import { REAL_CLOCK, sleep, waitUntil } from '../../../system/wait.ts';
import { findDependents } from '../../../operations/restart/dependents.ts';
import { startServers } from '../../../operations/restart/start-server.ts';
import { Rejoin, type RejoinOutcome } from '../../../operations/rejoin/rejoin.ts';
import { findCutOff } from '../../../operations/observe/links.ts';
import { hostProbes, identifyServers } from '../../../operations/observe/probes.ts';
import { planMembership } from '../../../operations/members/plan.ts';
import { runMembership, waitForMember } from '../../../operations/members/run.ts';
import { withConnection } from '../../../live/with-connection.ts';
import { NO_JOURNAL } from '../../../operations/members/step-journal.ts';
import { evenOutBlocks } from './block-voters.ts';
import { type Course, type HostCourse, hostsWith } from './course.ts';
import { copyBeforeStart, listCopiedHosts, placeOn } from './given-up.ts';
import { joinSideBySide, planTurns } from './join-turns.ts';
import type { Steps } from './steps.ts';
import type { SurveyedHost } from './survey.ts';

const HEAD_START_MS = 45_000;
const SETTLE_MS = 60_000;
/** A new leader has made its first reports after this time. */
const STALE_MS = 15_000;
const FALLS_BEHIND_MS = 30_000;

/** Brings every host of the course into the cluster, and judges the cluster afterwards. */
export async function growCluster(steps: Steps, course: Course): Promise<Health> {
  const joiners = hostsWith(course, 'rejoin', 'join');
  const starters = hostsWith(course, 'start');
  const members = hostsWith(course, 'keep', 'recover', 'restore', 'start');
  // Old members must not disturb the cluster, or serve clients beside it, while they wait for their turn.
  const isRebuilt = hostsWith(course, 'recover', 'restore').length > 0;
  const isDisturbed = steps.journal.rebuild !== null || hostsWith(course, 'keep').length === 0;
  const first = course.hosts.filter(({ stopsFirst }) => stopsFirst).map(({ host }) => host);
  // A member of the cluster that is kept waits for its turn, because the majority may need it.
  const isOutside = (host: SurveyedHost): boolean => provenCluster(host) === null || course.health === null;
  const strays = isRebuilt
    ? []
    : joiners.filter((host) => ((isDisturbed && isOutside(host)) || first.includes(host)) && !isUnderWay(steps, host));
  await settleAll(listCopiedHosts(course).map((host) => copyBeforeStart(steps, host)));
  await steps.stop(strays);
  await evenOutBlocks(steps, course);

  if (course.health !== null) await replaceStaleLeader(steps, members);
  await startMembers(steps, course);
  await withCluster(steps, members, (cluster) => listMembers(cluster));
  steps.noteServing();
  await restartClients(steps, members);

  for (const host of starters) await makeVoter(steps, host, members);
  if (isRebuilt && joiners.length > 1 && joiners.every(mayJoinBesideOthers)) {
    await settleAll(joiners.map((host) => addHost(steps, host, members, { isStopped: true, isAlone: false })));
    return checkMembers(steps, [...members, ...joiners]);
  }
  const joining = joiners.map((host) => {
    const isStopped = isRebuilt || strays.includes(host);
    const { joinsByItself } = host.server.product.membership;
    const { changesSettings } = host.server.host.abilities;
    const state = { isDown: isStopped || !host.isRunning, isUnderWay: isUnderWay(steps, host) };
    return { host, isStopped, joinsByItself, changesSettings, ...state };
  });
  for (const turn of planTurns(joining)) {
    await joinSideBySide(turn, ({ host, isStopped }, earlier, beforeStart) =>
      addHost(steps, host, members, {
        isStopped,
        isAlone: true,
        beforeStart,
        beside: earlier.map((each) => each.host),
      }),
    );
    const added = turn.map(({ host }) => host);
    members.push(...added);
    await restartClients(steps, added);
  }
  return checkMembers(steps, members, starters);
}

/** Under a leader whose reports are out of date, no member would ever be seen to be healthy. */
async function replaceStaleLeader(steps: Steps, members: readonly SurveyedHost[]): Promise<void> {
  const serving = members.filter((host) => provenCluster(host) !== null);
  if (!serving.some((host) => hasStaleLeader((provenCluster(host) as ServedCluster).list))) return;
  await withCluster(steps, serving, async (cluster) => {
    const isFresh = async (): Promise<boolean> => !hasStaleLeader(await listMembers(cluster));
    if (await waitUntil(isFresh, { timeoutMs: STALE_MS, intervalMs: 1000 })) return;
    const list = await listMembers(cluster);
    const successor = serving
      .map((host) => findMember(list, host))
      .find((member) => member?.isLeader === false && member.role === 'voter');
    if (successor === undefined) return;
    const own = serving.find((host) => findMember(list, host)?.isLeader === true) ?? null;
    await steps.take('step-down', own, async () => {
      const { leader } = await steps.gate
        .request((beforeSend) => cluster.transferLeadership(successor.id, { timeoutMs: SETTLE_MS, beforeSend }))
        .catch((error: unknown) => {
          throw own !== null && isTransient(error) ? refuseStuckLeader(own.name) : error;
        });
      return `${nameOf(list, leader)} leads`;
    });
  });
}

/** The members start together, because none of them may get a leader before the others have started. */
async function startMembers(steps: Steps, { hosts, health }: Course): Promise<void> {
  // A server that already runs beside a serving cluster has nothing to load. It finds the leader soon, or never.
  const isAdrift = ({ isRunning, state }: SurveyedHost): boolean =>
    health !== null && isRunning && state?.state === 'no-leader';
  const start = ({ host, isRunning }: HostCourse): Promise<void> =>
    steps.take('start', host, async () => {
      await startServers([host.server], { ...steps.startOptions, ...(isAdrift(host) && { timeoutMs: SETTLE_MS }) });
      return withBootNote(isRunning ? 'it was running already' : 'on its own data', await steps.enableAtBoot(host));
    });
  const starters = hosts.filter(({ action }) => action === 'start');
  const first = starters.filter(({ startsLast }) => startsLast !== true).map(start);
  // If the first ones do not get a leader, they need the others.
  const waiting = new AbortController();
  await Promise.race([Promise.all(first).catch(() => null), sleep(HEAD_START_MS, waiting.signal)]);
  waiting.abort();
  await settleAll([...first, ...starters.filter(({ startsLast }) => startsLast === true).map(start)]);
}

/** Pods have no settings to edit and no blocks to lift, so they need no turns. */
function mayJoinBesideOthers({ server: { product, host } }: SurveyedHost): boolean {
  return product.membership.joinsByItself && host.orchestrator !== undefined;
}

/** Whether an interrupted run has started this server as a new member. It may be a voter by now. */
export function isUnderWay({ journal }: Pick<Steps, 'journal'>, host: SurveyedHost): boolean {
  return journal.rejoin(host.name)?.stage === 'joining' && (host.isRunning || !mayHaveFiles(host));
}

function withCluster<T>(steps: Steps, hosts: readonly SurveyedHost[], work: (cluster: LiveCluster) => Promise<T>) {
  return withConnection(steps.options.access.open(hosts.map(({ server }) => server)), work);
}

const listMembers = (cluster: LiveCluster): Promise<MemberList> => listWithMajority(cluster, SETTLE_MS);

/** Waits until a started member has caught up, and promotes it if it is a learner. */
async function makeVoter(steps: Steps, host: SurveyedHost, members: readonly SurveyedHost[]): Promise<void> {
  await withCluster(steps, members, async (cluster) => {
    const list = await listMembers(cluster);
    const member = findMember(list, host);
    if (member === undefined || (member.healthy && member.role === 'voter')) return;
    const joining = steps.take('join', host, async () => {
      const { timeoutMs, progress } = steps.joinOptions;
      await waitForMember(cluster, member.id, {
        ...REAL_CLOCK,
        timeoutMs,
        ...(progress && { progress }),
        // A server that has just started may rightly fall behind for as long as its first snapshot takes.
        ...(host.isRunning && { fallsBehindMs: FALLS_BEHIND_MS }),
      });
      if (member.role === 'voter' || host.server.product.membership.joinsByItself) return 'it has caught up';
      await changeMembers(steps, cluster, { kind: 'promote', id: member.id });
      return 'it has caught up, and is a voter';
    });
    await joining.catch((error: unknown) => {
      if (isTransient(error) && !(error instanceof HostError)) noteFutileStart(steps, host, list);
      throw error;
    });
  });
}

interface Turn {
  /** Whether this run has stopped the server already. */
  readonly isStopped: boolean;
  /** False if other pods are prepared at the same time for a rebuilt cluster. It has no old members to remove. */
  readonly isAlone: boolean;
  /** The hosts that wait to be started together with this one. */
  readonly beside?: readonly SurveyedHost[];
  readonly beforeStart?: () => Promise<void>;
}

/** Begins the rejoin of a host, or continues the one in the journal, and records its steps. */
async function addHost(steps: Steps, host: SurveyedHost, members: readonly SurveyedHost[], turn: Turn): Promise<void> {
  const { journal } = steps;
  const before = journal.rejoin(host.name);
  const isSetAside = isUnderWay(steps, host);
  const isContinued = before !== null && (before.stage === 'setting-aside' || isSetAside);
  if (!isSetAside && !turn.isStopped) await withCluster(steps, members, (cluster) => stopSpare(steps, cluster, host));
  const changeId = isContinued ? before.changeId : journal.nextChangeId();
  if (!isContinued) journal.note({ event: 'change', host: host.name, changeId });

  // The leader may notice only later that a member is gone.
  const makeRoom = async (): Promise<void> => (turn.isAlone ? removeSilentMembers(steps, host, members) : undefined);
  const joiner = { server: host.server, address: host.identity.address };
  const { overrides } = steps.options;
  const options = { ...steps.joinOptions, members: members.map(({ server }) => server), changeId, makeRoom, overrides };
  let bootNote: string | null = null;
  const onServing = async (): Promise<void> => void (bootNote = await steps.enableAtBoot(host));
  const shared = { beforeStart: turn.beforeStart, beside: turn.beside?.map(({ server }) => server) };
  const rejoin = new Rejoin(joiner, isSetAside ? 'set-aside' : 'stopped', { ...options, ...shared, onServing });

  if (!isSetAside) await setAside(steps, host, rejoin);
  await makeRoom();
  await steps.take('join', host, async () => {
    await rejoin.unblock();
    await refuseCutOffJoiner(steps, host, members);
    const memberId = await rejoin.join().catch((error: unknown) => {
      // After a lost connection the join goes on. After any other failure, the next run judges the host afresh.
      if (!(error instanceof HostError)) journal.noteFailure({ event: 'join-failed', host: host.name });
      throw error;
    });
    return withBootNote(describeJoin(memberId, rejoin.outcome), bootNote);
  });
  journal.note({ event: 'joined', host: host.name });
}

async function setAside(steps: Steps, host: SurveyedHost, rejoin: Rejoin): Promise<void> {
  const { journal } = steps;
  await steps.take('set-aside', host, async () => {
    // An earlier attempt may have been interrupted while it gave a container its first data.
    if (!host.server.host.abilities.changesSettings || (await isLeftHalfSwapped(host)))
      await steps.gate.overwrite(host.name, () => finishInterruptedChange(host.server.data));
    await rejoin.setAside();
    const { keptIn } = rejoin.outcome;
    if (keptIn === null) return { skipped: 'there is no data' };
    journal.note({ event: 'kept', host: host.name, place: placeOn(host, keptIn) });
    return `the old data is in ${keptIn}`;
  });
  journal.note({ event: 'set-aside', host: host.name });
}

/**
 * The command whose swap was interrupted may never run again. Finishing the swap deletes nothing, and the preview of a
 * rebuild has warned that these files may be the newest.
 */
async function isLeftHalfSwapped({ server }: SurveyedHost): Promise<boolean> {
  const listing = await listData(server.data);
  return unfinishedJournal(listing) !== undefined && findInterruptedSetAside(listing) === undefined;
}

function describeJoin(memberId: string, outcome: RejoinOutcome): string {
  const { unblockedOn, changedFiles } = outcome;
  const parts = [`voter ${memberId}`];
  if (unblockedOn.length > 0) parts.push(`its block was lifted on ${showList(unblockedOn)}`);
  if (changedFiles.length > 0) parts.push(`changed ${showList(changedFiles)}`);
  return parts.join('; ');
}

/** Adds to the result of a step that has started a server what happens to that server at a reboot. */
export function withBootNote(detail: string, note: string | null): string {
  return note === null ? detail : `${detail}; ${note}`;
}

/** A join without a way to the members would wait for ten minutes, and leave a member half added. */
async function refuseCutOffJoiner(
  { options }: Steps,
  host: SurveyedHost,
  members: readonly SurveyedHost[],
): Promise<void> {
  const problem = options.overrides?.includes('peers-unreachable') === true ? null : await findCutOff(host, members);
  if (problem === null) return;
  throw new RefusedError(
    'peers-unreachable',
    problem,
    'Its server is stopped, and its data is set aside. Repair the network between the hosts, and run the command again. If only the server itself may use that way, add --override peers-unreachable',
  );
}

/** The member may have recovered since the survey, and another one failed. */
async function stopSpare(steps: Steps, cluster: LiveCluster, host: SurveyedHost): Promise<void> {
  const { members } = await listMembers(cluster);
  // Somebody may have started it since the preview, on data with which it leads a cluster of its own.
  const [now] = provenCluster(host) === null ? await identifyServers([host.server], steps.options.access) : [];
  if (now?.state?.isLeader === true && provenMember(members, now)?.isLeader !== true)
    throw refuseServingMember(host.name);
  try {
    await steps.stop([host], { kind: 'spare', cluster, memberIn: (list) => findMember(list, host) });
  } catch (error) {
    if (!(error instanceof RefusedError) || error.rule !== 'margin-lost') throw error;
    const hint = `Nothing was changed on ${host.name}. Run the command again to see the new preview`;
    throw new DriftError('hosts-changed', error.reason, hint);
  }
}

/** A cluster takes no new member while others are down. The joining host's own member is left to its `Rejoin`. */
async function removeSilentMembers(steps: Steps, joiner: SurveyedHost, members: readonly SurveyedHost[]) {
  await withCluster(steps, members, async (cluster) => {
    const list = await listMembers(cluster);
    for (const member of list.members) {
      const isOurs = [joiner, ...members].some(
        (host) =>
          provenMember(list.members, { identity: host.identity }) === member || findMember(list, host) === member,
      );
      if (member.healthy || isOurs) continue;
      await steps.take('remove', null, async () => {
        await changeMembers(steps, cluster, { kind: 'remove', id: member.id });
        return `${nameOf(list, member.id)}, which does not answer`;
      });
    }
  });
}

async function changeMembers(steps: Steps, cluster: LiveCluster, request: { kind: 'promote' | 'remove'; id: string }) {
  const plan = planMembership(request, await listMembers(cluster), cluster.kind);
  const { timeoutMs, gate } = steps.startOptions;
  const { failure } = await runMembership(cluster, plan, { ...REAL_CLOCK, timeoutMs, gate, journal: NO_JOURNAL });
  if (failure !== null) throw failure;
}

/** Programs that cache the cluster's data would go on serving what a rebuild has taken back. */
async function restartClients(steps: Steps, hosts: readonly SurveyedHost[]): Promise<void> {
  const { journal } = steps;
  if (journal.rebuild?.isKubernetes !== true) return;
  const restarted = journal.sinceRebuild('clients-restarted').map(({ host }) => host);
  const due = hosts.filter(({ name }) => !restarted.includes(name));
  const restart = async (host: SurveyedHost): Promise<void> => {
    const dependents = await findDependents(host.server);
    if (dependents.names.length === 0) return;
    await steps.take('restart-clients', host, async () => {
      await dependents.restart();
      return dependents.names.join(', ');
    });
    journal.note({ event: 'clients-restarted', host: host.name });
  };
  await settleAll(due.map(restart));
}

/**
 * Waits until the members on these hosts are healthy voters, and judges the cluster whether they are or not.
 * @throws {CheckFailedError} If the members hold different data.
 */
async function checkMembers(
  steps: Steps,
  hosts: readonly SurveyedHost[],
  starters: readonly SurveyedHost[] = [],
): Promise<Health> {
  let health!: Health;
  await steps.take('check', null, () =>
    withCluster(steps, hosts, async (cluster) => {
      const list = await waitForVoters(steps, cluster, hosts);
      for (const host of starters) noteFutileStart(steps, host, list);
      health = judgeHealth(list, await findStateDifference(cluster, list));
      if (health.verdict === 'diverged')
        throw new CheckFailedError(
          `the members hold different data, because ${health.difference}`,
          'Keep clients away, and run the command again to see the ways out',
        );
      return `${health.healthyVoters} of ${list.members.length} members are healthy voters`;
    }),
  );
  return health;
}

/** The start of a server that ran already has done nothing. If that is still no healthy member, it must not be offered again. */
function noteFutileStart({ journal }: Steps, host: SurveyedHost, list: MemberList): void {
  const member = findMember(list, host);
  if (!host.isRunning || member === undefined || member.healthy) return;
  const start = { step: 'start', host: host.name } as const;
  journal.note({ event: 'step', ...start });
  journal.note({ event: 'step-ended', ...start, status: 'failed', detail: member.problem ?? 'it does not catch up' });
}

async function waitForVoters(steps: Steps, cluster: LiveCluster, hosts: readonly SurveyedHost[]): Promise<MemberList> {
  let list = await listMembers(cluster);
  const areAllUp = (): boolean =>
    list.members.filter(({ healthy, role }) => healthy && role === 'voter').length >= hosts.length;
  const isSettled = async (): Promise<boolean> => {
    if (!areAllUp()) list = await listMembers(cluster);
    if (areAllUp()) list = markSilent(list, await findSilentOn(cluster, list, hosts, hostProbes(steps.options.access)));
    return areAllUp();
  };
  await waitUntil(isSettled, { timeoutMs: SETTLE_MS, intervalMs: 200, retryOn: isTransient });
  return list;
}
