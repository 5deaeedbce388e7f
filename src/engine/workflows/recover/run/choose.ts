import { type InspectorError, RefusedError, UsageError } from '../../../errors.ts';
import { toleranceOf } from '../../../live/member-list.ts';
import { asSentence, counted, showList } from '../../../model/measure-words.ts';
import type { SnapshotFileReport } from '../../../model/snapshot-file.ts';
import { productNamed, SNAPSHOT_FORMATS } from '../../../products/index.ts';
import { quorumOf } from '../../../raft/core/types.ts';
import type { Replay } from '../../replay/plan.ts';
import { NoSourceError } from '../plan/refusals.ts';
import { chooseReplay, describeRestoreCourse, type RunBackup } from './backup.ts';
import { type Course, describeHost, type HostCourse, hostsWith, joining, names, NO_COURSE, NO_LOSS } from './course.ts';
import { type HostDisk, readDisks } from './disks.ts';
import { describeLoss, type HostsPick, isBlank, pickAmong } from './ranking.ts';
import type { RunJournal } from './journal.ts';
import {
  describeAmount,
  hasLog,
  hasSeveralClusters,
  isAhead,
  isForeign,
  isUnused,
  judgeDisk,
  serversOf,
  serversOn,
} from './judge.ts';
import { isLeftBehind, mayHoldLaterWrites, readRebuildPlan } from './old-members.ts';
import type { RunOptions } from './options.ts';
import { type RunCase, undoRunCommand } from './run-case.ts';
import { findMember, isConfiguredAs, type ServingCluster, type Survey, type SurveyedHost } from './survey.ts';

const ASK_OTHERS_MS = 2000;
const MAX_DEFAULTS_BYTES = 64 * 2 ** 20;

/** Everything that the choice depends on. */
export interface Facts extends RunBackup {
  readonly survey: Survey;
  readonly runCase: RunCase;
  readonly options: RunOptions;
}

/**
 * Chooses the least invasive way to a cluster at full strength. It reads the disks of only those hosts whose servers
 * cannot settle the question, and changes nothing on any host.
 */
export async function chooseCourse(facts: Facts): Promise<{ course: Course; pick: HostsPick | null }> {
  refuseOtherProduct(facts);
  const clusters = await Promise.all(facts.survey.clusters.map((cluster) => checkForDefaults(cluster, facts)));
  const chooser = new Chooser({ ...facts, survey: { ...facts.survey, clusters } });
  return { course: await chooser.choose(), pick: chooser.pick };
}

function refuseOtherProduct({ snapshot, survey }: Facts): void {
  const own = survey.hosts[0]?.server.product;
  const name = SNAPSHOT_FORMATS.get(snapshot?.format ?? '')?.product ?? null;
  if (snapshot === null || own === undefined || name === null || name === own.name) return;
  throw new UsageError(
    `${snapshot.path} is a snapshot of ${productNamed(name).title}, and the hosts run ${own.title}`,
    'Name another snapshot. If the hosts run both products, choose one with --cluster-kind',
  );
}

/**
 * The first host of a cluster may be configured to found it, and does so again when it has lost its data. The new
 * cluster has the id of the old one, and the programs on that host fill it at once, so only its keys give it away.
 */
async function checkForDefaults(cluster: ServingCluster, { runCase, options }: Facts): Promise<ServingCluster> {
  const [host] = cluster.hosts;
  const isSmall = cluster.list.members.length === 1 && (cluster.contents?.usedBytes ?? Infinity) <= MAX_DEFAULTS_BYTES;
  if (host?.server.product.recovery.holdsOnlyDefaults == null || !isSmall) return cluster;
  if (isUnused(cluster) || options.hosts.length === 1 || runCase.journal.rebuild?.host === host.name) return cluster;
  const [disk] = await readDisks([host], runCase, options);
  return { ...cluster, hasOnlyDefaults: disk?.hasOnlyDefaults === true };
}

class Chooser {
  /** The ranking of the disks, if no cluster serves. */
  pick: HostsPick | null = null;
  private readonly disks = new Map<SurveyedHost, HostDisk>();
  private readonly risks: string[] = [];
  /** Writes that are given up although a cluster serves. */
  private loss = NO_LOSS;
  private readonly hosts: readonly SurveyedHost[];
  private readonly kept: SurveyedHost | null;
  /** The hosts that join as new members whatever their data holds. */
  private readonly discarded: Set<SurveyedHost>;
  /** Those among them that the operator has named. */
  private readonly replaced = new Set<SurveyedHost>();

  constructor(private readonly facts: Facts) {
    const { survey, options, runCase } = facts;
    this.hosts = survey.hosts;
    this.kept = options.keep === undefined ? null : this.named(options.keep, '--keep');
    for (const name of options.replace ?? []) {
      const host = this.named(name, '--replace');
      if (host === this.kept) throw new UsageError(`--keep and --replace both name ${name}`, 'Choose one of them');
      // When a command is repeated, a host that it has already replaced stays as it is.
      const isRepeated = runCase.journal.all('confirmed').some(({ replace }) => replace?.includes(name) ?? true);
      const isDone =
        runCase.journal.rebuild?.host === host.name ||
        runCase.journal.sinceRebuild('joined').some((line) => line.host === host.name);
      if (!isRepeated || !isDone) this.replaced.add(host);
    }
    this.discarded = new Set(this.replaced);
  }

  private named(word: string, flag: string): SurveyedHost {
    const host = this.hosts.find(({ name, server }) => name === word || server.host.target === word);
    if (host !== undefined) return host;
    throw new UsageError(
      `${flag} ${word} is not one of the hosts that can be reached`,
      `Those are ${showList(names(this.hosts))}`,
    );
  }

  async choose(): Promise<Course> {
    const { journal } = this.facts.runCase;
    const { rebuild } = journal;
    if (rebuild !== null) {
      const refused = await this.discardOldMembers(rebuild);
      if (refused !== null) return refused;
      if (rebuild.stage !== 'verified') return this.continueRebuild(rebuild.host);
    }
    // Data that was half set aside is no member's data.
    for (const host of this.hosts) if (journal.rejoin(host.name)?.stage === 'setting-aside') this.discarded.add(host);

    const serving = this.facts.survey.clusters.filter(({ hosts }) => hosts.some((host) => !this.discarded.has(host)));
    if (this.kept !== null) {
      const own = serving.find(({ hosts }) => hosts.some((host) => host === this.kept));
      for (const other of serving) if (other !== own) this.discard(other);
      return own === undefined ? this.fromDisks() : this.withCluster(own);
    }
    // A server that is started on an empty directory may found a cluster of its own.
    const used = serving.filter((cluster) => !isUnused(cluster));
    if (used.length > 0 || (serving.length > 0 && (await this.hasDataOutside(serving)))) {
      for (const cluster of serving.filter(isUnused)) {
        this.discard(cluster);
        this.risks.push(`An empty cluster has formed on ${showList(names(cluster.hosts))}. It will be stopped.`);
      }
      return this.withOneOf(used);
    }
    return this.withOneOf(serving);
  }

  private discard({ hosts }: ServingCluster): void {
    for (const host of hosts) this.discarded.add(host);
  }

  private withOneOf(clusters: readonly ServingCluster[]): Promise<Course> | Course {
    const [only] = clusters;
    if (only === undefined) return this.fromDisks();
    if (clusters.length === 1) return this.withCluster(only);
    const each = clusters.map(
      ({ hosts, list, contents }) =>
        `one on ${showList(names(hosts))} (${list.clusterId}, ${describeAmount(list.commitIndex, contents?.revision)})`,
    );
    return this.disagreement(`${clusters.length} separate clusters serve: ${showList(each)}`);
  }

  private async hasDataOutside(clusters: readonly ServingCluster[]): Promise<boolean> {
    const { snapshot, fetched } = this.facts;
    if ((snapshot?.state?.revision ?? 0) > 1 || (fetched?.shipped.commitFloor ?? 0) > (snapshot?.index ?? 0))
      return true;
    const outside = this.hosts.filter((host) => !clusters.some(({ hosts }) => hosts.includes(host)));
    return (await this.read(outside)).some(({ evidence }) => (evidence.report.state?.revision ?? 0) > 1);
  }

  /** Reads the disks that may be kept, each only once. */
  private async read(hosts: readonly SurveyedHost[]): Promise<HostDisk[]> {
    const wanted = hosts.filter((host) => host.hasFiles && !this.discarded.has(host));
    const unread = wanted.filter((host) => !this.disks.has(host));
    for (const disk of await readDisks(unread, this.facts.runCase, this.facts.options)) this.disks.set(disk.host, disk);
    return wanted.flatMap((host) => this.disks.get(host) ?? []);
  }

  private describe(host: SurveyedHost): string {
    return describeHost(host, this.disks.get(host));
  }

  /** Old members may come back after a rebuild, and even with their majority. Returns the conflict, if that is one. */
  private async discardOldMembers(rebuild: NonNullable<RunJournal['rebuild']>): Promise<Course | null> {
    const { survey, runCase } = this.facts;
    const source = rebuild.host;
    const isVerified = rebuild.stage === 'verified';
    const joined = isVerified ? survey.clusters.find(({ hosts }) => names(hosts).includes(source))?.hosts : [];
    const doubtful = this.hosts.filter((host) => runCase.journal.mayHoldOldData(host.name) && !joined?.includes(host));
    // Nobody can have joined a cluster that has not been verified yet.
    const disks = await this.read(isVerified ? doubtful : doubtful.filter(({ view }) => view !== null));
    const old = isVerified ? disks.filter((disk) => isLeftBehind(disk, rebuild)).map(({ host }) => host) : doubtful;
    if (this.kept !== null && old.includes(this.kept))
      throw new UsageError(
        `--keep ${this.kept.name} names a host of the old cluster, and ${source} has been chosen in its place`,
        'To go back to the old cluster, undo this run first',
        { next: [undoRunCommand(runCase.directory)] },
      );
    for (const host of old) this.discarded.add(host);

    const plan = await readRebuildPlan(runCase.directory, rebuild);
    const ahead: SurveyedHost[] = [];
    for (const disk of disks.filter((disk) => old.includes(disk.host) && !isBlank(disk)))
      if (plan === null || (await mayHoldLaterWrites(disk, plan))) ahead.push(disk.host);
    if (ahead.length > 0) {
      const line = `The old data on ${showList(names(ahead))} may hold writes that ${source} lacked. They are kept only in the data that is set aside.`;
      this.loss = { verdict: 'possible', lines: [line] };
    }
    const serving = survey.clusters.find(
      (cluster) => cluster.hosts.some((host) => old.includes(host)) && !isUnused(cluster),
    );
    if (serving === undefined) return null;
    const where = showList(names(serving.hosts));
    this.risks.push(`The old cluster serves again on ${where}, and will be stopped.`);
    // Before the source was changed, a majority that has returned makes the rebuild needless.
    const isHarmless = rebuild.stage !== 'decided' && !serving.hosts.some((host) => ahead.includes(host));
    if (this.kept !== null || isHarmless) return null;
    return this.conflict(
      new RefusedError(
        'hosts-disagree',
        `the old cluster serves again on ${where}, and may hold writes that ${source} lacks`,
        `To keep ${source} and set the old data aside, add --keep ${source}. To go back to the old cluster, undo this run`,
        { next: [undoRunCommand(runCase.directory)] },
      ),
    );
  }

  private continueRebuild(source: string): Course {
    const { journal } = this.facts.runCase;
    const failure = this.facts.survey.missing.find(({ host }) => host === source);
    if (failure !== undefined) throw failure;
    if (!this.hosts.some(({ name }) => name === source))
      throw new UsageError(
        `the unfinished run in ${this.facts.runCase.directory} rebuilds the cluster on ${source}, which is not named`,
        `Add --host ${source}, or begin again with --case <new directory>`,
      );
    const action = journal.rebuild !== null && 'plan' in journal.rebuild.from ? 'recover' : 'restore';
    const before = journal.all('confirmed').findLast(({ preview }) => preview.situation === action)?.preview;
    return {
      ...NO_COURSE,
      situation: action,
      summary: `An earlier run began to rebuild the cluster on ${source}, and this one continues it.`,
      hosts: this.aroundSource(source, action),
      source: before?.source ?? source,
      loss: journal.all('rebuild').at(-1)?.loss ?? NO_COURSE.loss,
      risks: this.risks,
    };
  }

  private aroundSource(source: string, action: 'recover' | 'restore'): HostCourse[] {
    return this.hosts.map((host) =>
      host.name === source ? { host, action, found: this.describe(host) } : joining(host, this.describe(host)),
    );
  }

  /** A majority lives, so no write can be lost: the other hosts are started, or join as new members. */
  private async withCluster(cluster: ServingCluster): Promise<Course> {
    const { list, contents } = cluster;
    const { snapshot, fetched, runCase } = this.facts;
    const isJoining = (host: SurveyedHost): boolean =>
      runCase.journal.rejoin(host.name)?.stage === 'joining' && !this.discarded.has(host);
    const inCluster = cluster.hosts.filter((host) => !this.discarded.has(host));
    await this.read(this.hosts.filter((host) => !inCluster.includes(host) && !isJoining(host)));

    const courses: HostCourse[] = [];
    for (const host of this.hosts) {
      const [found, disk, member] = [this.describe(host), this.disks.get(host), findMember(list, host)];
      if (isJoining(host)) courses.push({ host, action: 'join', found });
      else if (inCluster.includes(host))
        courses.push({ host, action: member?.healthy === true && member.role === 'voter' ? 'keep' : 'start', found });
      else if (disk === undefined || this.discarded.has(host)) courses.push(joining(host, found));
      else {
        const judged = judgeDisk(disk, cluster);
        if (judged === 'start') courses.push({ host, action: 'start', found });
        else if (judged === 'rejoin' || this.kept !== null) courses.push(joining(host, found));
        else return this.disagreement(`${judged.problem} the cluster that serves on ${showList(names(inCluster))}`);
      }
    }

    const replaced = hostsWith({ hosts: courses }, 'rejoin', 'join');
    const voters = list.members.filter(({ role }) => role === 'voter');
    const leaving = cluster.hosts.filter((host) => this.discarded.has(host));
    if (leaving.length > 0 && list.failuresTolerated === 0)
      return this.conflict(
        new RefusedError(
          'hosts-disagree',
          `the cluster would lose its majority without ${showList(names(leaving))}`,
          'Run this without --replace first, so that the other members are healthy',
        ),
      );
    if (snapshot !== null && this.kept === null && runCase.journal.rebuild === null) {
      const ids = list.members.map(({ id }) => id);
      const isStranger = isForeign(snapshot, ids);
      const isLogFurther = !isStranger && (fetched?.shipped.commitFloor ?? 0) > list.commitIndex;
      const isFurther = isLogFurther || isAhead(snapshot, list.commitIndex, contents?.revision);
      // A restore gives the members new ids, and repeating its command afterwards must find nothing to do.
      const isIdle = !isFurther && courses.every(({ action }) => action === 'keep');
      if (isStranger && !isIdle) return this.foreignSnapshot(snapshot, inCluster);
      if (isFurther)
        return this.conflict(
          new RefusedError(
            'hosts-disagree',
            `the snapshot is further on than the cluster that serves on ${showList(names(inCluster))}`,
            `To replace that cluster by the snapshot, add --replace ${names(this.hosts).join(',')}`,
          ),
        );
      if (isStranger) this.risks.push('The snapshot is not used. It shares no server with the cluster that serves.');
      else this.noteUnusedSnapshot('the cluster serves');
    }

    const started = hostsWith({ hosts: courses }, 'start');
    const down = list.members.filter(
      (member) => !member.healthy && !this.hosts.some((host) => findMember(list, host) === member),
    );
    if (replaced.length > 0 && down.length > 0)
      this.risks.push(
        `To make room, the run removes what does not answer: ${showList(down.map(({ id, name }) => name || id))}.`,
      );
    const healthyVoters = voters.filter(({ healthy }) => healthy).length;
    const state = `The cluster serves with ${healthyVoters} of ${counted(toleranceOf(list.members).voters, 'voter')}`;
    return {
      ...NO_COURSE,
      situation:
        replaced.length > 0 ? 'replace' : started.length > 0 ? 'start' : down.length > 0 ? 'replace' : 'healthy',
      summary:
        replaced.length > 0
          ? `${state}, and ${showList(names(replaced))} must be added to it.`
          : started.length > 0
            ? `${state}, and the data on ${showList(names(started))} is intact.`
            : down.length > 0
              ? `${state}, and no host is there to take the place of ${showList(down.map(({ id, name }) => name || id))}.`
              : `${state}.`,
      hosts: courses,
      loss: this.loss,
      clusterId: list.clusterId,
      voters: voters.length,
      healthyVoters,
      risks: this.risks,
    };
  }

  /** No cluster serves. The disks show whether a majority can be started, and otherwise which one is the best source. */
  private async fromDisks(): Promise<Course> {
    const { snapshot, options } = this.facts;
    const all = await this.read(this.hosts);
    const used = all.filter((disk) => !isBlank(disk));
    let pick = pickAmong(used.length > 0 || snapshot !== null ? used : all.filter(hasLog));
    if (this.kept !== null) pick = this.narrowTo(this.kept, pick);
    this.pick = pick;
    const { report, clusters, histories, refused } = pick.outcome;
    if (hasSeveralClusters(pick))
      return this.disagreement(
        `the hosts hold data of different clusters: ` +
          showList(clusters.map(({ clusterId, labels }) => `${clusterId ?? 'one'} on ${showList(labels)}`)),
      );
    if (histories.length > 0)
      return this.disagreement(
        `different writes were committed on ${histories.map(({ members }) => showList(members)).join(' than on ')}`,
      );

    const { rebuild } = this.facts.runCase.journal;
    const isRestored = rebuild !== null && 'restored' in rebuild.from;
    const holders = pick.disks.map(({ host }) => host);
    if (snapshot !== null && !isRestored && isForeign(snapshot, serversOn(pick.disks)))
      return this.foreignSnapshot(snapshot, holders);

    const source = pick.disks.find(({ host }) => host.name === report.source);
    if (source === undefined) {
      if (snapshot !== null) return this.replayAndRestore(snapshot, pick, 'No host has usable data');
      const faults = pick.disks.map(
        ({ host, fault }) => `${host.name}: ${fault ?? refused ?? 'it cannot be the source'}`,
      );
      return this.conflict(
        new NoSourceError(
          faults.length === 0
            ? `there is no data on ${showList(names(this.hosts), 'or')}`
            : `no host has usable data (${faults.join('; ')})`,
          this.facts.survey.missing.length > 0
            ? 'Run this again when another host is back, or restore a backup: add --snapshot <file>'
            : 'Restore a backup: add --snapshot <file>',
        ),
      );
    }
    const own = source.evidence.report;
    const facts = { ...NO_COURSE, clusterId: pick.outcome.clusterId ?? own.memberId, voters: report.quorum.voters };
    const startable = report.nothingToRecover?.start ?? (await this.startableWithOthers(pick, source));
    const isForced = options.overrides?.includes('quorum-present') === true;
    if (startable !== null && !isForced) {
      if (snapshot !== null) this.noteUnusedSnapshot('a majority can be started');
      const courses = this.hosts.map((host): HostCourse => {
        const found = this.describe(host);
        return startable.includes(host.name) ? { host, action: 'start', found } : joining(host, found);
      });
      const isReplacing = courses.some(({ action }) => action !== 'start');
      return {
        ...facts,
        situation: isReplacing ? 'replace' : 'start',
        summary: `No leader is elected, but the data on ${showList(startable)} is intact and completes a majority.`,
        hosts: courses,
        loss: this.loss,
        risks: this.risks,
      };
    }

    // The log holds writes that the database has not applied yet, so the snapshot must be ahead of both.
    const unapplied = own.lastEntry.index - (own.appliedIndex ?? own.lastEntry.index);
    const revision = own.state?.revision == null ? null : own.state.revision + unapplied;
    if (snapshot !== null && this.kept === null && isAhead(snapshot, own.lastEntry.index, revision)) {
      if (serversOf(snapshot).length === 0) return this.foreignSnapshot(snapshot, holders);
      const why = `The snapshot is further on than ${source.host.name}`;
      return { ...(await this.replayAndRestore(snapshot, pick, why)), voters: facts.voters };
    }
    if (snapshot !== null) {
      const mayReplay = this.kept === null && rebuild === null;
      const { replay, refusal, risk } = mayReplay ? await chooseReplay(this.facts, pick, source.host.name) : {};
      if (refusal !== undefined) return this.conflict(refusal);
      const why = `The snapshot and the log hold more than ${source.host.name}`;
      if (replay !== undefined) return { ...this.restore(snapshot, why, replay), voters: facts.voters };
      if (risk !== undefined) this.risks.push(risk);
      this.noteUnusedSnapshot(`${source.host.name} holds at least as much`);
    }
    const givenUp = this.hosts.filter((host) => this.replaced.has(host) && host.hasFiles);
    if (givenUp.length > 0 && this.kept === null)
      return this.conflict(
        new RefusedError(
          'hosts-disagree',
          `without ${showList(names(givenUp))} there is no majority, and a recovery from ${source.host.name} may lose writes`,
          `Leave out --replace. To recover from ${source.host.name} anyway, add --keep ${source.host.name}`,
        ),
      );
    const loss = describeLoss(pick);
    if (loss.verdict === 'certain' && options.overrides?.includes('certain-loss') !== true)
      return this.conflict(
        new RefusedError(
          'certain-loss',
          `a recovery from ${source.host.name} would certainly lose committed writes. ${report.loss.statement}`,
          'First try to bring back another host. To accept the loss, add --override certain-loss',
        ),
      );
    return {
      ...facts,
      situation: 'recover',
      summary: `The majority of the ${facts.voters} voters is lost, and ${source.host.name} holds the most data.`,
      hosts: this.aroundSource(source.host.name, 'recover'),
      source: source.host.name,
      loss,
      risks: this.risks,
    };
  }

  /** Leaves out the disks of other clusters and of other histories than that of the kept host. */
  private narrowTo({ name }: SurveyedHost, pick: HostsPick): HostsPick {
    const { disks, outcome } = pick;
    const isMixed = hasSeveralClusters(pick);
    const cluster = isMixed ? outcome.clusters.find(({ labels }) => labels.includes(name))?.labels : undefined;
    const history = outcome.histories.find(({ members }) => members.includes(name))?.members;
    const labels = history ?? cluster ?? (isMixed || outcome.histories.length > 0 ? [name] : null);
    return labels === null ? pick : pickAmong(disks.filter(({ host }) => labels.includes(host.name)));
  }

  /** Voters may be running on hosts that were not named or cannot be reached. They count towards a majority. */
  private async startableWithOthers(pick: HostsPick, source: HostDisk): Promise<string[] | null> {
    const { store, software, clusterId, confState } = source.evidence.report;
    const voters = (confState?.members ?? []).filter(({ role }) => role === 'voter');
    const elsewhere = voters.filter((voter) => !this.hosts.some((host) => isConfiguredAs(host, voter)));
    if (elsewhere.length === 0) return null;
    const ask = await this.facts.options.access.askOthersFrom(source.host.server);
    const answers = await ask({
      store,
      product: software?.name ?? source.host.server.product.name,
      clusterId,
      voters: elsewhere.map((voter) => ({ ...voter, clientAddresses: [] })),
      timeoutMs: ASK_OTHERS_MS,
    });
    const alive = answers.filter(({ life }) => life === 'lives').length;
    const intact = pick.disks.filter(
      ({ host, fault }) => fault === null && voters.some((voter) => isConfiguredAs(host, voter)),
    );
    if (alive === 0 || intact.length === 0 || alive + intact.length < quorumOf(voters.length)) return null;
    return intact.map(({ host }) => host.name);
  }

  private async replayAndRestore(snapshot: SnapshotFileReport, pick: HostsPick, why: string): Promise<Course> {
    const { replay, refusal } = await chooseReplay(this.facts, pick, null);
    return refusal === undefined ? this.restore(snapshot, why, replay) : this.conflict(refusal);
  }

  private restore(snapshot: SnapshotFileReport, why: string, replay: Replay | undefined): Course {
    const [first] = this.hosts as [SurveyedHost];
    const floor = this.pick?.outcome.ranking.floor.index ?? 0;
    const { summary, loss, risks } = describeRestoreCourse(why, { ...this.facts, snapshot }, replay, floor);
    return {
      ...NO_COURSE,
      situation: 'restore',
      summary,
      hosts: this.aroundSource(first.name, 'restore'),
      clusterId: this.pick?.outcome.clusterId ?? null,
      source: snapshot.path,
      replay,
      loss,
      risks: [...this.risks, ...risks],
    };
  }

  private foreignSnapshot(snapshot: SnapshotFileReport, holders: readonly SurveyedHost[]): Course {
    const flag = this.facts.fetched === undefined ? '--snapshot' : '--repo';
    return this.conflict(
      new RefusedError(
        'hosts-disagree',
        `the snapshot ${snapshot.path} shares no server with the data on ${showList(names(holders))}, ` +
          'so it seems to be of another cluster',
        `Check the file and the host names, or leave out ${flag}. Only if the file is right and every member has ` +
          'been replaced since it was taken, give up the data of the hosts with --replace',
      ),
    );
  }

  private noteUnusedSnapshot(why: string): void {
    const all = names(this.hosts).join(',');
    this.risks.push(`The snapshot is not used, because ${why}. To go back to it anyway, add --replace ${all}.`);
  }

  private disagreement(reason: string): Course {
    const hint =
      'Check the host names. To keep the cluster of one host and set all other data aside, add --keep <host>';
    return this.conflict(new RefusedError('hosts-disagree', reason, hint));
  }

  private conflict(conflict: InspectorError): Course {
    const reason = conflict instanceof RefusedError ? conflict.reason : conflict.message;
    return {
      ...NO_COURSE,
      situation: 'conflict',
      summary: asSentence(reason, names(this.hosts)),
      hosts: this.hosts.map((host) => ({ host, action: 'keep', found: this.describe(host) })),
      conflict,
    };
  }
}
