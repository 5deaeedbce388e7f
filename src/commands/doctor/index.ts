import type { Answer } from '../../cli/answer.ts';
import { ChangeCommand } from '../../cli/change-command.ts';
import { changeFlags, consentTo } from '../../cli/consent.ts';
import { checkExits, checkFindings, publicReport } from '../../cli/doctor-answer.ts';
import { durationFlag } from '../../cli/flags.ts';
import { REAL_TIME, withCluster } from '../../cli/live-command.ts';
import { liveFlags, type OpenedCluster } from '../../cli/live-flags.ts';
import { doctorLines } from '../../cli/render/doctor.ts';
import type { Lines, Style } from '../../cli/render/style.ts';
import {
  applyCures,
  describeCure,
  examine,
  type Examination,
  type DoctorReport,
  buildReport,
} from '../../engine/workflows/doctor/cluster/examine.ts';
import type { ClusterKind } from '../../engine/live/cluster.ts';
import { labNeeds, nextOnHosts } from '../../engine/workflows/doctor/cluster/next-steps.ts';
import { command, type Command } from '../../engine/model/command.ts';

const TIMEOUT_MS = 5000;
const STEP_MS = 5 * 60_000;

export default class Doctor extends ChangeCommand<DoctorReport> {
  static override summary = 'Examine a running cluster, and say what would help';
  static override description = `Looks twice, some seconds apart: who leads and who is down, whether all endpoints see the same leader, whether
entries are committed, versions, addresses, clocks and certificates; for etcd also whether all members hold the same
state, the speed of their disks, and the room in their databases. Exit 3 when a check fails, 6 when no member answers,
11 when nothing failed but an endpoint or the state of the members could not be read.

Name every endpoint: each is asked by itself. Without a leader the checks come in the order in which to settle them.
It ends with the commands that help next: on the host of each member that is down, or to start one that never ran.

A full etcd takes no writes. With --execute its history is removed, each database is made anew, one member at a time
and the leader last, and the alarm is ended. An alarm about corrupt data is never ended.`;
  static override examples = [
    '<%= config.bin %> <%= command.id %> --endpoint 10.0.0.11:2379,10.0.0.12:2379,10.0.0.13:2379',
    '<%= config.bin %> <%= command.id %> --endpoint https://10.0.0.11:2379 --execute',
  ];
  static override flags = {
    'step-timeout': durationFlag({ summary: 'Longest time for one step with --execute (default 5m)' }),
    ...changeFlags,
    ...liveFlags,
  };

  protected async execute(): Promise<Answer<DoctorReport>> {
    const { flags } = await this.parse(Doctor);
    const timeoutMs = this.globals.timeout ?? TIMEOUT_MS;
    const work = async (opened: OpenedCluster) => {
      const { cluster, isLab, connection } = opened;
      const look = () => {
        this.progress(0, 0, 'asking the members, twice');
        return examine(cluster, opened, { timeoutMs, ...REAL_TIME });
      };
      const found = await look();
      const again = command('doctor', [], { ...connection, execute: true });
      const { clusterId } = found.list;
      const preview = (style: Style): Lines => doctorLines(buildReport(cluster.kind, found, false), style);
      const request = { execute: flags.execute, confirm: flags.confirm, clusterId, isLab, severe: null, preview };
      if ((await consentTo(request)) === 'preview' || found.cures.length === 0)
        return answerOf(
          buildReport(cluster.kind, found, false),
          found.cures.length === 0 ? nextCommands(found, cluster.kind, flags.lab) : [again],
        );
      this.changing(again);
      await applyCures(cluster, found.cures, {
        timeoutMs: flags['step-timeout'] ?? STEP_MS,
        pause: REAL_TIME.pause,
        begun: (cure) => this.progress(0, 0, describeCure(cure)),
      });
      const after = await look();
      return answerOf(buildReport(cluster.kind, { ...after, cures: found.cures }, true), []);
    };
    return withCluster(flags, work, { looks: flags.execute !== true });
  }
}

function nextCommands({ list }: Examination, kind: ClusterKind, lab: string | undefined): Command[] {
  if (lab === undefined) return nextOnHosts(list, kind);
  const { start, needsHealing } = labNeeds(list);
  const heal = needsHealing ? [command('lab heal', [], { dir: lab })] : [];
  return [...start.map((id) => command('lab start', [id], { dir: lab })), ...heal];
}

function answerOf(report: DoctorReport, next: Command[]): Answer<DoctorReport> {
  return {
    data: publicReport(report),
    findings: checkFindings(report.checks),
    exits: checkExits(report.checks),
    next,
    screen: (style) => doctorLines(report, style),
  };
}
