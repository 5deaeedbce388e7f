import path from 'node:path';
import { choiceFlag, FORMATS, splitCommas, textsFlag } from '../cli/flags/common.ts';
import { type Answer, BaseCommand } from '../cli/frame/base-command.ts';
import { enforceLimits } from '../cli/frame/time-limit.ts';
import { gatherAll } from '../cli/status/gather.ts';
import { statusMetrics } from '../cli/status/metrics.ts';
import { statusScreen } from '../cli/status/screen.ts';
import { UsageError } from '../engine/errors.ts';
import { command } from '../engine/model/command.ts';
import { finding } from '../engine/model/finding.ts';
import { showList } from '../engine/model/measure-words.ts';
import { chooseExit, type ClusterStatus, summarizeStatus } from '../engine/workflows/doctor/cluster-status.ts';
import { configFile, type NamedProfile, readProfiles } from '../engine/workflows/profiles/profile.ts';

export interface StatusData {
  clusters: ClusterStatus[];
}

export default class Status extends BaseCommand<StatusData> {
  static override summary = 'Show the health and the backup of all your clusters';
  static override description = `Examines the cluster and the repository of every profile at once, as doctor does, and shows
one row for each: its health, how many more voters may fail, what a disaster would lose, the last proven restore, the next
drill, an open change, and when the first certificate ends. Each cluster with a problem gets one line and one command.

A cluster that does not answer within --timeout (default 60s), or whose profile has a mistake, is unknown.

Exits 3 if a cluster is degraded, down or unprotected, otherwise 6 if one is unknown, and otherwise 10 if a drill is due.`;
  static override examples = ['', '--profile vault --profile nomad', '--format prom'];
  static override commonFlags = ['profile', 'format', 'timeout'];
  static override flags = {
    profile: textsFlag('<name>', 'Clusters from your configuration file (default: all)'),
    format: choiceFlag([...FORMATS, 'prom'], 'Output format (default table); prom is the Prometheus text format'),
  };

  protected override readonly isEndedByTimeout = false;
  private isLate = false;

  override async run(): Promise<void> {
    await super.run();
    // A late cluster still has connections open.
    if (this.isLate) process.exit();
  }

  protected async execute(): Promise<Answer<StatusData>> {
    const { flags } = await this.parse(Status);
    this.checkOverrides([]);
    const profiles = await chooseProfiles(splitCommas(flags.profile ?? []));
    // A lookup of a name must not keep the process either.
    const lift = enforceLimits(undefined, undefined, () => {});
    const { all, isLate } = await gatherAll(profiles, this.globals.timeout);
    this.isLate = isLate;
    if (!isLate) lift();

    const lines = all.map(summarizeStatus);
    const clusters = lines.map(({ row }) => row);
    return {
      data: { clusters },
      findings: clusters.flatMap(({ profile, cause, problem }) =>
        problem === null ? [] : finding('cluster-status', cause === null ? 'warn' : 'error', `${profile}: ${problem}`),
      ),
      findingsDecide: false,
      exits: [chooseExit(clusters)],
      next: lines.flatMap(({ next }) => next ?? []),
      nextSteps: [],
      screen: (style) => (flags.format === 'prom' ? statusMetrics(clusters) : statusScreen(lines, Date.now(), style)),
    };
  }
}

async function chooseProfiles(names: readonly string[]): Promise<NamedProfile[]> {
  const file = configFile(process.env);
  const all = await readProfiles(process.env, path.basename(file));
  if (all.length === 0)
    throw new UsageError(
      `status shows the clusters of your profiles, and ${file} has none`,
      'doctor examines a cluster without a profile, and lists the servers on this machine',
      { next: [command('doctor')] },
    );
  const unknown = names.filter((name) => !all.some((each) => each.name === name));
  if (unknown.length > 0)
    throw new UsageError(
      `${file} has no profile ${showList(unknown, 'or')}`,
      `It has ${all.map(({ name }) => name).join(', ')}`,
    );
  return names.length === 0 ? all : all.filter(({ name }) => names.includes(name));
}
