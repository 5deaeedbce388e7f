import type { Answer } from '../../cli/frame/base-command.ts';
import { ChangeCommand, changeFlags, consentTo, executeFlags } from '../../cli/frame/change-command.ts';
import { checkedAnswer, doctorLines } from '../../cli/render/doctor.ts';
import { durationFlag } from '../../cli/flags/common.ts';
import { withCluster, liveFlags, type OpenedCluster } from '../../cli/cluster/live-command.ts';
import { nameCluster } from '../../cli/cluster/name-cluster.ts';
import { withEndpoints } from '../../cli/render/endpoints.ts';
import type { Lines, Style } from '../../cli/render/style.ts';
import {
  applyCures,
  examine,
  type Examination,
  type DoctorReport,
  buildReport,
  NoListError,
} from '../../engine/workflows/doctor/cluster/examine.ts';
import { describeCure } from '../../engine/workflows/doctor/cluster/maintenance.ts';
import type { ClusterKind } from '../../engine/live/cluster.ts';
import {
  labNeeds,
  type Naming,
  nextOnHosts,
  nextWithoutList,
} from '../../engine/workflows/doctor/cluster/next-steps.ts';
import { command, type Command } from '../../engine/model/command.ts';
import { REAL_CLOCK } from '../../engine/system/wait.ts';

const TIMEOUT_MS = 5000;
const STEP_MS = 5 * 60_000;

export default class Doctor extends ChangeCommand<DoctorReport> {
  static override summary = 'Check a running cluster and suggest fixes';
  static override description = `Queries the cluster twice, a few seconds apart. It checks which member is the leader
and which are down, whether all endpoints agree on the leader, and whether entries are being committed. It also checks
versions, addresses, clocks, certificates and the round-trip time. For etcd, it compares the members' state and checks
disk latency and free database space.

Give every endpoint or host, because each one is queried separately. If there is no leader, a table shows what each
server says about itself. Fix the failed checks in the order shown. The output ends with the commands to run next.

An etcd database that is full rejects writes. With --execute, this command defragments one member at a time (the leader
last) once 70% of the quota is used. If that is not enough, it compacts the history first. It clears the alarm of a full
database, and a corruption alarm only if its member was removed and all voters hold equal data.

Exits 3 if a check fails, 6 if no member answers, and 11 if no check failed but an endpoint or the members' state could
not be read.`;
  static override examples = [
    '<%= config.bin %> <%= command.id %> --endpoint 10.0.0.11:2379,10.0.0.12:2379,10.0.0.13:2379',
    '<%= config.bin %> <%= command.id %> --host etcd-1,etcd-2,etcd-3',
    '<%= config.bin %> <%= command.id %> --endpoint https://10.0.0.11:2379 --execute',
  ];
  static override flags = {
    'step-timeout': durationFlag({ summary: 'Timeout for each step of --execute (default 5m)' }),
    ...changeFlags,
    ...liveFlags,
  };

  protected async execute(): Promise<Answer<DoctorReport>> {
    const { flags } = await this.parse(Doctor);
    const timeoutMs = this.globals.timeout ?? TIMEOUT_MS;
    const work = async (opened: OpenedCluster) => {
      const { cluster, isLab, connection } = opened;
      const naming = { connection, hasHosts: opened.hosts !== null };
      const look = async (): Promise<Examination> => {
        this.progress(0, 0, 'asking the members, twice');
        const found = await examine(cluster, opened, { timeoutMs, ...REAL_CLOCK }).catch((failure: unknown) => {
          if (!(failure instanceof NoListError)) throw failure;
          throw withEndpoints(failure.error, failure.rows, nextWithoutList(failure.rows, naming));
        });
        const checks = found.checks.map((check) =>
          check.fix === undefined ? check : { ...check, fix: nameCluster(check.fix, connection) },
        );
        return { ...found, checks };
      };
      const found = await look();
      const { clusterId } = found.list;
      const severe = whySevere(found.cures);
      const again = command('doctor', [], { ...connection, ...executeFlags(clusterId, severe !== null) });
      const preview = (style: Style): Lines => doctorLines(buildReport(cluster.kind, found, false), style);
      const request = { ...flags, clusterId, isLab, severe, preview };
      if ((await consentTo(request)) === 'preview' || found.cures.length === 0)
        return buildAnswer(
          buildReport(cluster.kind, found, false),
          found.cures.length === 0 ? nextCommands(found, cluster.kind, naming, flags.lab) : [again],
        );
      this.changing(again);
      await applyCures(cluster, found.cures, {
        timeoutMs: flags['step-timeout'] ?? STEP_MS,
        pause: REAL_CLOCK.pause,
        begun: (cure) => this.progress(0, 0, describeCure(cure)),
      });
      const after = await look();
      return buildAnswer(buildReport(cluster.kind, { ...after, cures: found.cures }, true), []);
    };
    return withCluster(flags, work, { looks: flags.execute !== true, showsHosts: true });
  }
}

/** A scheduled `--execute --yes` must not discard the history of a cluster that still accepts writes. */
function whySevere(cures: Examination['cures']): string | null {
  const kinds = new Set(cures.map(({ kind }) => kind));
  return kinds.has('compact') && !kinds.has('end-alarm') ? 'the history of keys is discarded' : null;
}

function nextCommands(
  { list, endpoints = [] }: Examination,
  kind: ClusterKind,
  naming: Naming,
  lab: string | undefined,
): Command[] {
  if (list.members.length === 0) return nextWithoutList(endpoints, naming);
  if (lab === undefined) return nextOnHosts(list, kind, naming);
  const { start, needsHealing } = labNeeds(list);
  const heal = needsHealing ? [command('lab heal', [], { dir: lab })] : [];
  return [...start.map((id) => command('lab start', [id], { dir: lab })), ...heal];
}

function buildAnswer(report: DoctorReport, next: Command[]): Answer<DoctorReport> {
  return { ...checkedAnswer(report), next, screen: (style) => doctorLines(report, style) };
}
