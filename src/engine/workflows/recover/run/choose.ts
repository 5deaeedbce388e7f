import { ClusterAnswers } from '../../../cluster/answers.ts';
import { unknown } from '../../../cluster/fact.ts';
import { findClashes } from '../../../cluster/identify.ts';
import { type Answering, decideWith } from '../../../cluster/inquire.ts';
import { decideCourse } from '../../../cluster/situation/decide.ts';
import { SilentMajorityError } from '../../../cluster/situation/silent-majority.ts';
import { findMember } from '../../../cluster/situation/members.ts';
import { provenCluster } from '../../../cluster/view.ts';
import type { FindRemoteProgram } from '../../../disk/replay.ts';
import { type InspectorError, RefusedError } from '../../../errors.ts';
import type { MemberList } from '../../../live/member-list.ts';
import { type Forecast, mergeForecasts } from '../../../model/forecast.ts';
import { showList } from '../../../model/measure-words.ts';
import type { HostServer } from '../../../sites/servers/find-server.ts';
import { findCutOff, findSplitMajority } from '../../../operations/observe/links.ts';
import { findOutsideJoins } from '../../../operations/observe/outside-joins.ts';
import { costlyProbes } from '../../../operations/observe/probes.ts';
import { programsOn } from '../../../operations/rehearse/replay-on-host.ts';
import type { Replay } from '../../../operations/replay/plan.ts';
import { forecastServer, orObstacle } from '../../../operations/rejoin/forecast.ts';
import { listBlocking, surveyBlocks } from '../../../operations/rejoin/blocks.ts';
import { findInstalledVersion, forecastOlderProgram } from '../../../operations/rejoin/older-program.ts';
import { chooseReplay, describeRestoreCourse, listDonors } from './backup.ts';
import { describeBarredStart } from './barred-start.ts';
import { planBlocks } from './block-voters.ts';
import type { Course } from './course.ts';
import { type Decision, hostsWith } from '../../../cluster/situation/decision.ts';
import type { About, AnswerTo } from '../../../cluster/situation/facts.ts';
import { disksOf } from './disks.ts';
import { describeHalfSwapped } from './earlier-run.ts';
import { forecastRebuild } from './forecast-rebuild.ts';
import { gatherFacts, type Sources } from './gather.ts';
import { findLackOfRoomForCopies } from './given-up.ts';
import { isUnderWay } from './grow.ts';
import { leaveToInstaller, ownerIn } from './installer-procedure.ts';
import { checkAgainstBackup } from './logins.ts';
import { judgeOriginal } from './original.ts';
import { describeOtherFeeder } from './other-feeder.ts';
import type { HostsPick } from './ranking.ts';
import { forecastUnasked } from './refused-restore.ts';
import type { SurveyedHost } from './survey.ts';
import { forecastGivingUp, type Witnesses, witnessesIn } from './unseen-hosts.ts';

export interface Chosen {
  readonly course: Course;
  /** The ranking of the disks, if no cluster serves. */
  readonly pick: HostsPick | null;
  readonly forecast: Forecast;
  /** Follows the join settings of a host again, just before its server starts. */
  readonly checkJoins: (host: string) => Promise<Partial<Forecast>>;
}

/** Decides what to do with the surveyed hosts. It changes nothing on any of them. */
export async function chooseCourse(sources: Sources): Promise<Chosen> {
  const witnesses = witnessesIn(sources.survey);
  const gatherer = new Gatherer(sources, witnesses);
  const [{ decision, forecast }, feeder] = await Promise.all([
    decideWith(decideCourse, gatherFacts(sources), gatherer),
    describeOtherFeeder(sources),
  ]);
  const bound = gatherer.bind(decision);
  const { course } = bound;
  const [givingUp, original, lackOfRoom] = await Promise.all([
    forecastGivingUp(witnesses, decision, sources.options.hosts, sources.runCase.journal.rebuild),
    judgeOriginal(course, feeder, witnesses, sources),
    findLackOfRoomForCopies(course, sources.options),
  ]);
  const { blocks, forecast: blocking } =
    ownerIn(sources) === undefined ? await planBlocks(course, sources.options, original.serves) : { forecast: {} };
  const warnings = describeUnsealing(course, sources);
  const all = mergeForecasts([
    forecastUnasked(sources.survey),
    original.forecast,
    { warnings },
    forecast,
    { obstacles: lackOfRoom },
    givingUp,
    blocking,
  ]);
  // An attestation comes last, because it is asked for only when nothing else is in the way. It cannot be true of an
  // original that is seen to serve.
  const isSilence = (obstacle: InspectorError): boolean => obstacle instanceof SilentMajorityError;
  const obstacles = [
    ...all.obstacles.filter((each) => !isSilence(each)),
    ...(original.serves ? [] : all.obstacles.filter(isSilence)),
  ];
  const checkJoins = (host: string) => gatherer.checkJoinsAgain(host);
  return withProcedure(
    { ...bound, course: { ...course, ...(blocks && { blocks }) }, forecast: { ...all, obstacles }, checkJoins },
    sources,
  );
}

/** The people who hold the keys may have to be woken first. */
function describeUnsealing({ hosts }: Course, { options: { unsealCommand } }: Sources): string[] {
  const sealed = hosts.filter(
    ({ host, action }) =>
      action !== 'keep' &&
      (action !== 'start' || provenCluster(host) === null) &&
      host.server.product.server?.startsSealed,
  );
  if (sealed.length === 0 || unsealCommand !== undefined) return [];
  return [
    `Have the unseal keys ready, unless you use auto-unseal: ${showList(sealed.map(({ host }) => host.name))} will ` +
      'start sealed. The run prints what to type in another terminal, or you can give it --unseal-command.',
  ];
}

function withProcedure(chosen: Chosen, sources: Sources): Chosen {
  const owner = ownerIn(sources);
  if (owner === undefined) return chosen;
  const { procedure, obstacles } = leaveToInstaller(owner, chosen, chosen.forecast.obstacles, sources);
  return { ...chosen, course: { ...chosen.course, procedure }, forecast: { ...chosen.forecast, obstacles } };
}

/** The earlier member of a host is removed before it joins, which uses up its id. A join that is continued keeps its id. */
export function listAtJoin(
  list: MemberList,
  joiner: SurveyedHost,
  hosts: readonly SurveyedHost[],
  isContinued: boolean,
): MemberList {
  const elsewhere = hosts.flatMap((host) =>
    host === joiner || provenCluster(host) === null ? [] : (findMember(list, host) ?? []),
  );
  const own = findClashes(list.members, joiner.identity)
    .filter((member) => !elsewhere.includes(member))
    .map(({ id }) => id);
  const members = list.members.filter(({ id }) => !own.includes(id));
  return { ...list, members, removedIds: isContinued ? list.removedIds : [...list.removedIds, ...own] };
}

/** Also answers the questions about the backup and the obstacles, and keeps what it has opened for the steps. */
class Gatherer extends ClusterAnswers<HostServer> implements Answering {
  private readonly replays = new Map<string | null, Replay | undefined>();
  private readonly servers: readonly HostServer[];
  private readonly findRemote: FindRemoteProgram;
  /** The peer addresses of the old voters that did not answer. */
  private readonly silent: string[] = [];
  private readonly joinChecks = new Map<string, () => Promise<Partial<Forecast>>>();

  constructor(
    private readonly sources: Sources,
    private readonly witnesses: Witnesses,
  ) {
    const { survey, runCase, options } = sources;
    super(
      survey.hosts,
      (survey.hosts[0] as SurveyedHost).server.product,
      costlyProbes(options.access, disksOf(runCase, options)),
    );
    this.servers = survey.hosts.map(({ server }) => server);
    // The leader is spared the work.
    const leaderLast = survey.hosts.toSorted(
      (a, b) => Number(a.state?.isLeader ?? false) - Number(b.state?.isLeader ?? false),
    );
    this.findRemote = programsOn(leaderLast.map(({ server }) => server));
  }

  /** A lost machine keeps both questions waiting, so they are asked together. */
  override async otherVoters(about: About<'otherVoters'>): Promise<AnswerTo<'otherVoters'>> {
    const [answers] = await Promise.all([super.otherVoters(about), this.witnesses.look(about.voters)]);
    const silent = about.voters.filter(({ id }) => answers.some((each) => each.id === id && each.life === 'silent'));
    this.silent.push(...silent.flatMap(({ addresses }) => addresses));
    return answers;
  }

  async laterWrites({ host }: About<'laterWrites'>): Promise<AnswerTo<'laterWrites'>> {
    const { rebuild } = this.sources.runCase.journal;
    if (rebuild === null || 'restored' in rebuild.from) return unknown('the cluster was restored from a backup');
    return this.findWritesAfter(host, rebuild.former);
  }

  async salvage(about: About<'salvage'>): Promise<AnswerTo<'salvage'>> {
    const { options } = this.sources;
    const { user = null } = await options.access.connection([this.host(about.hosts[0] ?? '').server]);
    return this.findSalvage(about, {
      backups: await listDonors(this.sources),
      login: user,
      progress: options.progress,
    });
  }

  async restore({ hosts, rival }: About<'restore'>): Promise<AnswerTo<'restore'>> {
    const { snapshot } = this.sources;
    if (snapshot === null) throw new Error('a restore was considered without a backup');
    const pick = this.pick(hosts);
    // An installer restores the snapshot as it is.
    const choice =
      ownerIn(this.sources) === undefined ? await chooseReplay(this.sources, pick, rival, this.findRemote) : {};
    const { replay, refusal = null, risk = null } = choice;
    this.replays.set(rival, replay);
    const described = describeRestoreCourse({ ...this.sources, snapshot }, replay, pick.outcome.ranking.floor.index);
    return { ...described, isReplayed: replay !== undefined, refusal, doubt: risk };
  }

  async server(about: About<'server'>): Promise<Forecast> {
    const { host, change, joins } = about;
    const joiner = this.host(host);
    const list = joins === undefined ? undefined : provenCluster(this.host(joins))?.list;
    const isContinued = joiner.isRunning && isUnderWay(this.sources.runCase, joiner);
    const cluster = list && { list: listAtJoin(list, joiner, this.sources.survey.hosts, isContinued) };
    const isOnlyMember = this.disks.get(host)?.evidence.report.confState?.members.length === 1;
    this.joinChecks.set(host, () => this.forecastJoins(about, list));
    const [outside, forecast, cutOff] = await Promise.all([
      this.forecastJoins(about, list),
      orObstacle(forecastServer(joiner.server, change, { ...this.sources.options, isOnlyMember }, cluster)),
      joins === undefined ? null : this.findCutOff(joiner, this.host(joins)),
    ]);
    const findings = change === 'restart' ? (this.disks.get(host)?.evidence.findings ?? []) : [];
    return mergeForecasts([
      forecast,
      outside,
      { warnings: describeBarredStart(joiner.server, findings) },
      {
        warnings:
          change === 'join' && this.disks.get(host)?.isHalfSwapped === true ? await describeHalfSwapped(joiner) : [],
      },
      { warnings: cutOff === null ? [] : [`${cutOff}. Check the network first.`] },
    ]);
  }

  /** After a rebuild, the members may block a host as an old voter until it joins. */
  private async findCutOff(joiner: SurveyedHost, member: SurveyedHost): Promise<string | null> {
    const problem = await findCutOff(joiner, [member]);
    if (problem === null) return null;
    const blocks = await surveyBlocks([member.server], [{ server: joiner.server, address: joiner.identity.address }]);
    return listBlocking(blocks).length > 0 ? null : problem;
  }

  async checkJoinsAgain(host: string): Promise<Partial<Forecast>> {
    return (await this.joinChecks.get(host)?.()) ?? {};
  }

  private async forecastJoins(
    { host, change, isRebuilt }: About<'server'>,
    list: MemberList | undefined,
  ): Promise<Partial<Forecast>> {
    const { server, isRunning } = this.host(host);
    const isRestart = change === 'restart';
    // Such a server is only waited for.
    if (isRestart && isRunning) return {};
    const { access, overrides, drill } = this.sources.options;
    if (drill?.isCutOff === true) return {};
    const recorded = [
      ...[...this.disks.values()].flatMap(({ evidence }) => evidence.report.confState?.members ?? []),
      ...(gatherFacts(this.sources).run.oldVoters?.voters ?? []),
    ].flatMap(({ addresses }) => addresses);
    const cluster = { hosts: this.servers, list, isRebuilt, recorded, silent: this.silent };
    const isOverridden = overrides?.includes('joins-other-cluster') === true;
    return findOutsideJoins(server, cluster, access, { isRestart, isOverridden });
  }

  connection({ host }: About<'connection'>): Promise<InspectorError | null> {
    return this.sources.options.access.findBarrier(this.host(host).server);
  }

  async credentials({
    host,
    data,
    removesMembers,
    rival = null,
  }: About<'credentials'>): Promise<AnswerTo<'credentials'>> {
    const { options } = this.sources;
    const { server } = this.host(host);
    if (data === 'backup') return checkAgainstBackup(server, this.sources, this.replays.get(rival));
    const check = await server.product.client.loadCredentialCheck?.();
    const missing = await check?.({
      settings: server.settings,
      connection: await options.access.connection([server]),
      isServing: data === 'live',
      removesMembers,
      dataDir: data === 'disk' ? (this.diskOf(host).place?.directory ?? null) : null,
    });
    return missing ?? null;
  }

  async rebuild({ decision }: About<'rebuild'>): Promise<Forecast> {
    const { course, pick } = this.bind(decision);
    const rebuilding = orObstacle(forecastRebuild(course, pick, this.sources));
    return mergeForecasts(
      await Promise.all([rebuilding, this.forecastElection(decision), ...this.forecastVersions(decision)]),
    );
  }

  private forecastVersions(decision: Decision): Promise<Partial<Forecast>>[] {
    const joiners = hostsWith(decision, 'join', 'rejoin').map((name) => this.host(name));
    if (joiners.length === 0) return [];
    const versions = Promise.all([
      ...hostsWith(decision, 'keep').map((name) => this.host(name).state?.version ?? null),
      ...hostsWith(decision, 'start', 'recover', 'restore').map((name) => findInstalledVersion(this.host(name).server)),
    ]);
    return joiners.map(({ server }) => forecastOlderProgram(server, versions));
  }

  /** No server is stopped for a majority that could not elect a leader. */
  private async forecastElection(decision: Decision): Promise<Partial<Forecast>> {
    const needsElection = hostsWith(decision, 'keep', 'recover', 'restore').length === 0;
    if (!needsElection || this.sources.options.overrides?.includes('peers-unreachable') === true) return {};
    const starters = hostsWith(decision, 'start').map((name) => this.host(name));
    const problem = await findSplitMajority(starters, decision.voters);
    if (problem === null) return {};
    const hint =
      'Repair the network between the hosts, and run the command again. If only the servers themselves may use that way, add --override peers-unreachable';
    return { obstacles: [new RefusedError('peers-unreachable', `${problem}, so no leader could be elected`, hint)] };
  }

  /** Puts the hosts, disks and replay in the place of their names. */
  bind(decision: Decision): Pick<Chosen, 'course' | 'pick'> {
    const hosts = decision.hosts.map((each) => ({ ...each, host: { ...this.host(each.host), move: each.move } }));
    const { snapshot, feed, fetched, catalog } = this.sources;
    return {
      course: {
        ...decision,
        hosts,
        replay: decision.situation === 'restore' ? this.replays.get(decision.rival) : undefined,
        backup: { snapshot, feed, ...(fetched && { fetched }), ...(catalog && { catalog }) },
      },
      pick: this.pickFor(decision),
    };
  }
}
