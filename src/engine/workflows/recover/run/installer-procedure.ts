// Turns a course into the commands of the installer that owns the cluster. The operator runs them.
import path from 'node:path';
import { provenCluster } from '../../../cluster/view.ts';
import { type InspectorError, RefusedError, UsageError } from '../../../errors.ts';
import { commandOn } from '../../../sites/transports.ts';
import type { LiveMember } from '../../../live/member-list.ts';
import {
  type InstalledMember,
  type InstallerProcedure,
  type InstallerStep,
  writePrivately,
} from '../../../model/cluster-installer.ts';
import { commandText, shellCommand } from '../../../model/command.ts';
import { showList } from '../../../model/measure-words.ts';
import { parseHostPath } from '../../../sites/paths/host-path.ts';
import type { Owner } from '../../../sites/servers/find/installers.ts';
import { type Course, hostsWith, names } from './course.ts';
import { findMember } from '../../../cluster/situation/members.ts';
import type { Sources } from './gather.ts';
import type { HostsPick } from './ranking.ts';
import type { SurveyedHost } from './survey.ts';

type Step = InstallerProcedure['steps'][number];

/** The installers unpack only their own zip files. */
const PACKED = /\.(?:gz|gzip|tgz|tar)$/i;

/** A restore by the installer does not raise the revision, so whatever has watched the old cluster misses changes. */
const RESTART_AGENTS: Step = {
  host: null,
  text: 'The revision has gone back, so restart the agent on every other node, and each controller that runs in a pod.',
  command: null,
};

/** The hosts of a survey all have the same owner, or none. */
export function ownerIn({ survey }: Pick<Sources, 'survey'>): Owner | undefined {
  return survey.hosts[0]?.server.owner;
}

/**
 * Returns the procedure, and the obstacles that keep this tool from carrying the course out.
 * @param obstacles While there is one, the procedure is as unsafe as a run would be, and has no steps.
 */
export function leaveToInstaller(
  owner: Owner,
  { course, pick }: { readonly course: Course; readonly pick: HostsPick | null },
  obstacles: readonly InspectorError[],
  sources: Sources,
): { procedure: InstallerProcedure; obstacles: InspectorError[] } {
  const { name, title } = owner;
  const blocking = [...obstacles, ...(course.situation === 'restore' ? checkSnapshot(title, sources) : [])];
  const steps = blocking.length > 0 || course.conflict !== null ? [] : new Procedure(course, pick, sources).steps();
  const refusal = new RefusedError(
    'installer-owned',
    `${title} manages this cluster, so this tool does not change it`,
    `Run the commands of ${title} that the preview lists, in their order. Nothing was changed`,
  );
  return { procedure: { name, title, steps }, obstacles: steps.length === 0 ? blocking : [refusal] };
}

function checkSnapshot(title: string, { snapshot, fetched }: Sources): InspectorError[] {
  if (fetched === undefined && !PACKED.test(snapshot?.path ?? '')) return [];
  const what = fetched === undefined ? `the archive ${snapshot?.path}` : 'from a repository';
  return [new UsageError(`${title} cannot restore ${what}`, 'Name a plain snapshot file with --snapshot')];
}

function memberOn({ server }: SurveyedHost): InstalledMember {
  return (server.owner as Owner).member;
}

function on({ name, target }: SurveyedHost, ...steps: readonly InstallerStep[]): Step[] {
  return steps.map(({ text, command, input }) => {
    const line = command === null ? null : commandOn(target, command, input && 'piped').line;
    if (line === null || input === undefined) return { host: name, text, command: line };
    if ('line' in input) return { host: name, text, command: `${shellCommand('echo', input.line).line} | ${line}` };
    const piped =
      input.target === null
        ? `${line} < ${shellCommand(input.file).line}`
        : `${commandOn(input.target, shellCommand('cat', input.file), 'piped').line} | ${line}`;
    return { host: name, text, command: piped };
  });
}

class Procedure {
  /** The time keeps the data that an earlier procedure has set aside from being in the way. */
  private readonly label = `before-${new Date().toISOString().replaceAll(/[-:]|\..*/g, '')}Z`;
  private readonly joiners: readonly SurveyedHost[];

  constructor(
    private readonly course: Course,
    private readonly pick: HostsPick | null,
    private readonly sources: Sources,
  ) {
    this.joiners = hostsWith(course, 'rejoin', 'join');
  }

  steps(): Step[] {
    const { course, joiners } = this;
    const [source] = hostsWith(course, 'recover', 'restore');
    const starters = hostsWith(course, 'start');
    const [serving] = hostsWith(course, 'keep');
    if (source !== undefined) return [...this.rebuild(source), this.check()];
    if (starters.length > 0) {
      // The members that have to go are known only when the others serve.
      const then = joiners.length === 0 ? undefined : `Get the steps that add ${showList(names(joiners))}.`;
      return [...starters.flatMap((host) => this.start(host)), this.check(then)];
    }
    return serving === undefined || joiners.length === 0 ? [] : [...this.replace(serving), this.check()];
  }

  /** A server that runs and does not serve may only be waiting for the others. */
  private start(host: SurveyedHost): Step[] {
    const step = memberOn(host).start(false);
    const text = `${step.text} Its member runs already, so read its log if it does not come to serve.`;
    return on(host, host.isRunning ? { ...step, text } : step);
  }

  private rebuild(source: SurveyedHost): Step[] {
    const member = memberOn(source);
    const { file, copy } = this.course.situation === 'restore' ? this.placeSnapshot(source) : { file: null, copy: [] };
    const disk = this.pick?.disks.find(({ host }) => host.name === source.name)?.evidence.report;
    // A server does not sync its commit index, so after a kill that is behind the last write which it has applied.
    const isAhead = file === null && (disk?.appliedIndex ?? 0) > (disk?.hardState.commitIndex ?? 0);
    const reset = isAhead ? member.resetFromDatabase(this.label) : member.reset(this.label, file);
    return [
      ...on(source, ...copy),
      // A server that is down now may be started again by its supervisor.
      ...[...this.joiners, source].flatMap((host) => on(host, memberOn(host).stop())),
      ...on(source, ...reset, member.start(true)),
      ...this.joiners.flatMap((host) => this.join(host, source)),
      ...(file === null ? [] : [RESTART_AGENTS]),
    ];
  }

  /** The snapshot is copied even on its own host, because it may be in a directory that is set aside. */
  private placeSnapshot(source: SurveyedHost): { file: string; copy: InstallerStep[] } {
    const given = this.sources.snapshot?.path ?? '';
    const remote = parseHostPath(given);
    const input = { target: remote?.host ?? null, file: remote?.path ?? path.resolve(given) };
    const name = `snapshot.${this.label}${input.file.endsWith('.zip') ? '.zip' : ''}`;
    const file = path.posix.join(memberOn(source).snapshotDirectory, name);
    return { file, copy: [{ text: 'Copy the snapshot there.', command: writePrivately(file), input }] };
  }

  /** The installer does not let a host join while the cluster lists its earlier member. */
  private replace(serving: SurveyedHost): Step[] {
    const list = provenCluster(serving)?.list ?? { members: [] };
    const placed = this.course.hosts.map(({ host }) => findMember(list, host));
    const isDown = (member: LiveMember | undefined): boolean => member?.healthy !== true;
    const lost = list.members.filter((member) => isDown(member) && !placed.includes(member));
    const [down, up] = [true, false].map((wanted) =>
      this.joiners.filter((host) => isDown(findMember(list, host)) === wanted),
    ) as [SurveyedHost[], SurveyedHost[]];
    const leave = (host: SurveyedHost): Step[] => [
      ...on(host, memberOn(host).stop()),
      ...[findMember(list, host) ?? []].flat().map((member) => this.remove(member)),
    ];
    // No member can be added while another is down. Those that serve go one at a time, to keep the majority.
    return [
      ...down.flatMap(leave),
      ...lost.map((member) => this.remove(member)),
      ...down.flatMap((host) => this.join(host, serving)),
      ...up.flatMap((host) => [...leave(host), ...this.join(host, serving)]),
    ];
  }

  private remove({ id, name }: LiveMember): Step {
    const flags = {
      ...this.hostFlags(hostsWith(this.course, 'keep')),
      execute: true,
      confirm: this.course.clusterId,
    };
    return { host: null, text: `Remove the member ${name || id}.`, command: commandText('member remove', [id], flags) };
  }

  private join(host: SurveyedHost, through: SurveyedHost): Step[] {
    const member = memberOn(host);
    return on(host, ...member.prepareJoin(this.label, memberOn(through).entrance), member.start(true));
  }

  private check(text = 'Check that the cluster has all its voters.'): Step {
    return { host: null, text, command: commandText('recover run', [], this.hostFlags(this.sources.options.hosts)) };
  }

  private hostFlags(hosts: readonly { readonly target: string }[]) {
    const { from, kind } = this.sources.options.hints;
    return { host: hosts.map(({ target }) => target).join(','), from, 'cluster-kind': kind };
  }
}
