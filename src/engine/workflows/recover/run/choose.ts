import type { InspectorError } from '../../../errors.ts';
import { readNetwork } from '../../../hosts/addresses.ts';
import type { MemberList } from '../../../live/member-list.ts';
import { type Forecast, mergeForecasts } from '../../../model/forecast.ts';
import { showList } from '../../../model/measure-words.ts';
import type { Replay } from '../../replay/plan.ts';
import { forecastServer, orObstacle } from '../../hosts/forecast.ts';
import { chooseReplay, describeRestoreCourse } from './backup.ts';
import type { Course } from './course.ts';
import type { Decision } from '../../../cluster/situation/decision.ts';
import type { About, AnswerTo } from '../../../cluster/situation/facts.ts';
import { type HostDisk, readDisks } from './disks.ts';
import { forecastRebuild } from './forecast-rebuild.ts';
import { gatherFacts, type Sources, type Answering, decideWith, askAboutVoters } from './gather.ts';
import { isUnderWay } from './grow.ts';
import { leaveToInstaller, ownerIn } from './installer-procedure.ts';
import { mayHoldLaterWrites, readRebuildPlan } from './old-members.ts';
import { type HostsPick, Rankings } from './ranking.ts';
import { askServer, findMember, isConfiguredAs, type SurveyedHost } from './survey.ts';

export interface Chosen {
  readonly course: Course;
  /** The ranking of the disks, if no cluster serves. */
  readonly pick: HostsPick | null;
  readonly forecast: Forecast;
}

/** Decides what to do with the surveyed hosts. It changes nothing on any of them. */
export async function chooseCourse(sources: Sources): Promise<Chosen> {
  const gatherer = new Gatherer(sources);
  const { decision, forecast } = await decideWith(gatherFacts(sources), gatherer);
  const bound = gatherer.bind(decision);
  const warnings = describeUnsealing(bound.course, sources);
  return withProcedure({ ...bound, forecast: mergeForecasts([{ warnings }, forecast]) }, sources);
}

/** The people who hold the keys may have to be woken first. */
function describeUnsealing({ hosts }: Course, { options: { unsealCommand } }: Sources): string[] {
  const sealed = hosts.filter(
    ({ host, action }) =>
      action !== 'keep' && (action !== 'start' || host.view === null) && host.server.product.server?.startsSealed,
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
function listAtJoin(
  list: MemberList,
  joiner: SurveyedHost,
  hosts: readonly SurveyedHost[],
  isContinued: boolean,
): MemberList {
  const elsewhere = hosts.flatMap((host) =>
    host === joiner || host.view === null ? [] : (findMember(list, host) ?? []),
  );
  const own = list.members
    .filter((member) => isConfiguredAs(joiner, member) && !elsewhere.includes(member))
    .map(({ id }) => id);
  const members = list.members.filter(({ id }) => !own.includes(id));
  return { ...list, members, removedIds: isContinued ? list.removedIds : [...list.removedIds, ...own] };
}

/** Answers the questions of a decision from the hosts, and keeps what it has opened for the steps. */
class Gatherer extends Rankings<HostDisk> implements Answering {
  private readonly replays = new Map<string | null, Replay | undefined>();

  constructor(private readonly sources: Sources) {
    super();
  }

  async disk({ host }: About<'disk'>): Promise<AnswerTo<'disk'>> {
    const [disk] = (await readDisks([this.host(host)], this.sources.runCase, this.sources.options)) as [HostDisk];
    this.disks.set(host, disk);
    return { evidence: disk.evidence, fault: disk.fault, hasOnlyDefaults: disk.hasOnlyDefaults };
  }

  async position({ host }: About<'position'>): Promise<AnswerTo<'position'>> {
    const { view } = await askServer(this.host(host).server, this.sources.options);
    return view && { commitIndex: view.list.commitIndex, term: view.list.term };
  }

  async laterWrites({ host }: About<'laterWrites'>): Promise<boolean> {
    const { directory, journal } = this.sources.runCase;
    const plan = journal.rebuild === null ? null : await readRebuildPlan(directory, journal.rebuild);
    return plan === null || mayHoldLaterWrites(this.diskOf(host), plan);
  }

  async unwritten({ host }: About<'unwritten'>): Promise<boolean> {
    const { evidence, reading, fault } = this.diskOf(host);
    const isOwn = await this.host(host).server.product.recovery.loadOwnCommandTest?.();
    if (isOwn === undefined || reading === null || fault !== null) return false;
    let entries = 0;
    for (const record of reading.records()) {
      if (record.type === 'damage' || (record.kind === 'command' && !isOwn(record.data))) return false;
      entries += 1;
    }
    // A snapshot, whether taken or restored, stands for entries that the log lacks.
    return entries > 0 && entries === evidence.report.lastEntry.index;
  }

  async otherVoters({ host, voters }: About<'otherVoters'>): Promise<AnswerTo<'otherVoters'>> {
    const { server } = this.host(host);
    const ask = await this.sources.options.access.askOthersFrom(server);
    return askAboutVoters(ask, this.diskOf(host), server.product, voters);
  }

  async restore({ hosts, rival }: About<'restore'>): Promise<AnswerTo<'restore'>> {
    const { snapshot } = this.sources;
    if (snapshot === null) throw new Error('a restore was considered without a backup');
    const pick = this.pick(hosts);
    // An installer restores the snapshot as it is.
    const choice = ownerIn(this.sources) === undefined ? await chooseReplay(this.sources, pick, rival) : {};
    const { replay, refusal = null, risk = null } = choice;
    this.replays.set(rival, replay);
    const described = describeRestoreCourse({ ...this.sources, snapshot }, replay, pick.outcome.ranking.floor.index);
    return { ...described, isReplayed: replay !== undefined, refusal, doubt: risk };
  }

  network({ host, names }: About<'network'>): Promise<AnswerTo<'network'>> {
    return readNetwork(this.host(host).server.host, names);
  }

  server({ host, change, joins }: About<'server'>): Promise<Forecast> {
    const joiner = this.host(host);
    const list = joins === undefined ? undefined : this.host(joins).view?.list;
    const isContinued = joiner.isRunning && isUnderWay(this.sources.runCase, joiner);
    const cluster = list && { list: listAtJoin(list, joiner, this.sources.survey.hosts, isContinued) };
    const isOnlyMember = this.disks.get(host)?.evidence.report.confState?.members.length === 1;
    return orObstacle(forecastServer(joiner.server, change, { ...this.sources.options, isOnlyMember }, cluster));
  }

  connection({ host }: About<'connection'>): Promise<InspectorError | null> {
    return this.sources.options.access.findBarrier(this.host(host).server);
  }

  async credentials({ host, data, removesMembers }: About<'credentials'>): Promise<AnswerTo<'credentials'>> {
    const { options, snapshot } = this.sources;
    const { server } = this.host(host);
    const check = await server.product.client.loadCredentialCheck?.();
    const missing = await check?.({
      settings: server.settings,
      connection: await options.access.connection([server]),
      isServing: data === 'live',
      removesMembers,
      dataDir: data === 'disk' ? (this.diskOf(host).place?.directory ?? null) : null,
      snapshot: data === 'backup' ? (snapshot?.path ?? null) : null,
    });
    return missing ?? null;
  }

  rebuild({ decision }: About<'rebuild'>): Promise<Forecast> {
    const { course, pick } = this.bind(decision);
    return orObstacle(forecastRebuild(course, pick, this.sources.runCase, this.sources.options));
  }

  /** Puts the hosts, disks and replay in the place of their names. */
  bind(decision: Decision): Pick<Chosen, 'course' | 'pick'> {
    const hosts = decision.hosts.map((each) => ({ ...each, host: { ...this.host(each.host), move: each.move } }));
    return {
      course: {
        ...decision,
        hosts,
        replay: decision.situation === 'restore' ? this.replays.get(decision.rival) : undefined,
      },
      pick: this.pickFor(decision),
    };
  }

  private host(name: string): SurveyedHost {
    return this.sources.survey.hosts.find((host) => host.name === name) as SurveyedHost;
  }
}
