import type { Interfaces } from '@oclif/core';
import { repoFlag } from '../../cli/data/flags.ts';
import type { ProtectionReport } from '../../cli/data/protection.ts';
import type { Answer } from '../../cli/frame/base-command.ts';
import { ChangeCommand, changeFlags, consentTo, executeFlags } from '../../cli/frame/change-command.ts';
import { checkedAnswer, doctorLines } from '../../cli/render/doctor.ts';
import { durationFlag, givenFlags, textFlag } from '../../cli/flags/common.ts';
import { isNamedByVariables, withCluster, liveFlags, type OpenedCluster } from '../../cli/cluster/live-command.ts';
import { chooseNext, lookAtCluster, TO_EXAMINE } from '../../cli/cluster/doctor-look.ts';
import { diagnosisLines } from '../../cli/render/diagnosis.ts';
import { logAnswer } from '../../cli/render/doctor-log.ts';
import { doctorAnswer, hostSections } from '../../cli/render/doctor-hosts.ts';
import { withMoreData, withPartialResult } from '../../cli/frame/failure.ts';
import { manner, showOnStderr } from '../../cli/frame/output-options.ts';
import { withEndpoints } from '../../cli/render/endpoints.ts';
import type { Lines, Style } from '../../cli/render/style.ts';
import { warningLines } from '../../cli/render/screen.ts';
import type { OtherChanges } from '../../engine/operations/change/notices.ts';
import { unlessFailed } from '../../engine/live/failures.ts';
import {
  buildReport,
  type DoctorReport,
  type Examination,
  NoListError,
} from '../../engine/workflows/doctor/cluster/examine.ts';
import { describeCure } from '../../engine/workflows/doctor/cluster/maintenance.ts';
import { hostsOf } from '../../engine/workflows/doctor/cluster/next-steps.ts';
import type { Investigation } from '../../engine/workflows/doctor/diagnose/investigate.ts';
import { explainLog, type LogReport } from '../../engine/workflows/doctor/log/explain.ts';
import { InspectorError, NoClusterError, UnreachableError, UsageError } from '../../engine/errors.ts';
import { command, type ConnectionFlags, type ToolCommand, withFlags } from '../../engine/model/command.ts';
import { OVERRIDES } from '../../engine/rules/overrides.ts';
import { findChangesAndDrills } from '../../engine/operations/change/connected-cluster.ts';
import { cureCluster } from '../../engine/workflows/doctor/cluster/cure-cluster.ts';

const STEP_MS = 5 * 60_000;

type DoctorData = DoctorReport | LogReport | ProtectionReport;

export default class Doctor extends ChangeCommand<DoctorData> {
  static override summary = 'Find out what is wrong with a cluster, and how to repair it';
  static override description = `Prints what is wrong, the evidence for it, and the command that repairs it, followed by
the checks that need attention. The first line is the worst verdict, and --verbose shows every check.

With --host, --statefulset or --container, it examines the cluster, each host, each disk and the end of each server's
log. As root on a member's own machine, it does so without any flag. With --endpoint, it can only ask the servers. Give
every endpoint, because each server is asked separately. If no cluster is named or found, it lists the servers and
containers on this machine and your profiles, each with its command, and exits 2.

With --repo, it says what a disaster would lose now, when a restore was last proven, and what a restore needs. It then
examines a cluster only if a flag names one. Without a shipper, the newest snapshot may be twice as old as the usual
interval between snapshots, or 26 hours if there is none, unless you give --max-age.

An etcd database that is full rejects writes. With --execute, this command defragments one member at a time (the leader
last) once 70% of the quota is used. If that is not enough, it compacts the history first. It then clears the NOSPACE
alarm. It begins only if each disk has room for a copy of the database, which it sees only with hosts. It clears a
corruption alarm only if its member was removed and all voters hold equal data.

Exits 3 if a check of the cluster fails or a member's disk is nearly full, 6 if no member answers, and 11 if no check
failed but an endpoint or the members' state could not be read. With --log, it exits 3 if a fault is open at the end of
the log.`;
  static override examples = [
    '--host etcd-1,etcd-2,etcd-3',
    '--statefulset vault/vault',
    '--log etcd.log',
    '--repo s3://backups/etcd',
    '--endpoint etcd-1:2379,etcd-2:2379,etcd-3:2379',
    '--host etcd-1,etcd-2,etcd-3 --execute # Free space in a full etcd database',
  ];
  static override commonFlags = ['host', 'statefulset', 'endpoint', 'container', 'token-file', 'log'];
  static override flags = {
    log: textFlag('<file>', "Explain a server's log without contacting its cluster; - reads stdin"),
    repo: repoFlag,
    'max-age': durationFlag({
      summary: 'With --repo: exit 3 if the newest state is older than this',
      dependsOn: ['repo'],
    }),
    'step-timeout': durationFlag({ summary: 'Timeout for each step of --execute (default 5m)' }),
    ...changeFlags,
    ...liveFlags,
  };

  protected async execute(): Promise<Answer<DoctorData>> {
    const { flags } = await this.parse(Doctor);
    this.checkOverrides(OVERRIDES.doctor);
    if (flags.log !== undefined) {
      const [other] = Object.keys(givenFlags(Doctor.flags, { ...flags, log: undefined, 'cluster-kind': undefined }));
      if (other !== undefined) throw new UsageError(`--log and --${other} cannot be combined`, 'Give one of them');
      return logAnswer(...(await explainLog(flags.log, flags['cluster-kind'])));
    }
    const { repo } = flags;
    const namesCluster = flags.execute === true || Object.keys(givenFlags(liveFlags, flags)).length > 0;
    if (repo === undefined) {
      const isBare = Object.keys(givenFlags(liveFlags, { ...flags, 'cluster-kind': undefined })).length === 0;
      if (isBare && !isNamedByVariables(process.env)) return this.examineWhatIsHere(flags);
      return (await this.examineCluster(flags)).answer;
    }
    const { examineRepository, withProtection } = await import('../../cli/data/protection.ts');
    const backup = { repo, maxAgeMs: flags['max-age'] };
    if (!namesCluster) return examineRepository(backup);
    const { answer, ...cluster } = await this.examineCluster(flags).catch(async (error: unknown) => {
      // What the backup holds matters most when no server answers.
      const backups = await unlessFailed(examineRepository(backup));
      if (backups === null || !(error instanceof UnreachableError)) throw error;
      if (!this.globals.json && !this.globals.quiet) showOnStderr((style) => [...backups.screen(style), '']);
      throw withMoreData(error, { repository: repo, protection: backups.data.protection });
    });
    return withProtection(answer, await examineRepository(backup, cluster));
  }

  /** Examines the one server of this machine. If there is no such server, it lists what could be examined. */
  private async examineWhatIsHere(flags: Interfaces.InferredFlags<typeof Doctor.flags>): Promise<Answer<DoctorData>> {
    const { findKnownClusters, knownLines, offeredCommands, offersWithSudo, otherLines } =
      await import('../../cli/cluster/known-clusters.ts');
    const known = await findKnownClusters(flags['cluster-kind'], process.env);
    const isShown = manner().format === 'table' && !this.globals.quiet;
    const show = (lines: typeof knownLines): void => {
      this.clearProgress();
      if (isShown) showOnStderr((style) => lines(known, style));
    };
    try {
      const { answer } = await this.examineCluster(flags);
      show(otherLines);
      return answer;
    } catch (error) {
      show(error instanceof NoClusterError ? knownLines : otherLines);
      const withSudo = offersWithSudo(known);
      if (error instanceof UnreachableError && withSudo.length > 0) {
        const hint =
          'This user cannot read the settings and the certificates of the server on this machine. Use sudo, and --token-file for a token, because sudo drops your variables';
        throw withPartialResult(Object.assign(error, { hint }), { data: null, next: withSudo });
      }
      if (!(error instanceof NoClusterError)) throw error;
      const next = offeredCommands(known);
      if (!isShown) throw withPartialResult(error, { data: null, next });
      const others =
        'Choose one of the above, or name another cluster with --host, --statefulset, --container or --endpoint';
      throw Object.assign(error, { hint: next.length > 0 ? others : 'Use one of the commands above' });
    }
  }

  private examineCluster(flags: Interfaces.InferredFlags<typeof Doctor.flags>) {
    const work = async (opened: OpenedCluster) => {
      const { cluster, isLab, connection } = opened;
      const [seen, verdict] = await this.look(opened, true);
      const found = flags.execute === true ? this.withoutRefused(seen, verdict, opened) : seen;
      const others = await findChangesAndDrills(opened, found.list);
      const report = buildReport(cluster.kind, found, verdict, false);
      const preview = (style: Style): Lines => doctorLines(report, [], style);
      const request = { ...flags, clusterId: found.list.clusterId, isLab, severe: whySevere(found.cures), preview };
      if ((await consentTo(request)) === 'preview' || found.cures.length === 0)
        return {
          kind: cluster.kind,
          list: found.list,
          answer: doctorAnswer(report, chooseNext(verdict.next, others, verdict.waysOn), others.findings),
        };
      await cureCluster(opened, found, {
        timeoutMs: flags['step-timeout'] ?? STEP_MS,
        onBegin: () => this.changing(this.executeCommand(found, connection)),
        begun: (cure) => this.progress(0, 0, describeCure(cure)),
        // A step that has failed may have left something behind, so the cluster has to be examined again.
        onFailure: (error) => withPartialResult(error, { data: null, next: [command('doctor')] }),
      });
      const [after, left] = await this.look(opened, false);
      const done = buildReport(cluster.kind, { ...after, cures: found.cures }, left, true);
      const answer = doctorAnswer(done, left.diagnosis === null ? [] : left.next);
      return { kind: cluster.kind, list: after.list, answer };
    };
    const withSighting = async (opened: OpenedCluster) => {
      const examined = await work(opened);
      if (flags.repo === undefined) return examined;
      const { askAboutOmission } = await import('../../engine/workflows/repository/omission.ts');
      return { ...examined, sighting: await askAboutOmission({ kind: examined.kind, reached: opened.reached }) };
    };
    return withCluster(flags, withSighting, { ...TO_EXAMINE, looks: flags.execute !== true });
  }

  /** An alarm of a removed member can be ended without any room. @throws {RefusedError} If no step is left. */
  private withoutRefused(found: Examination, { refusal }: Investigation, opened: OpenedCluster): Examination {
    if (refusal === null) return found;
    const cures = found.cures.filter(({ kind }) => kind === 'end-stale-alarm');
    if (refusal.rule === 'no-space' && cures.length > 0) return { ...found, cures };
    if (refusal.rule === 'no-space') throw refusal;
    const again = this.executeCommand(found, opened.connection);
    const hosts = opened.hosts === null ? hostsOf(found.list) : [];
    const onHosts =
      hosts.length === 0 ? [] : [withFlags(again, { endpoint: undefined, from: undefined, host: hosts.join(',') })];
    const attested = withFlags(again, { override: [...this.globals.override, refusal.rule] });
    throw withPartialResult(refusal, { data: null, next: [...onHosts, attested] });
  }

  private executeCommand({ list, cures }: Examination, connection: ConnectionFlags): ToolCommand<'doctor'> {
    const flags = executeFlags(list.clusterId, whySevere(cures) !== null);
    return command('doctor', [], { ...connection, ...flags, override: this.globals.override });
  }

  /** @param offersSteps False once they have been taken, so that the same command is not suggested again. */
  private async look(opened: OpenedCluster, offersSteps: boolean): Promise<[Examination, Investigation]> {
    this.progress(0, 0, 'asking the members, twice');
    const [seen, investigation] = await lookAtCluster(opened, {
      timeoutMs: this.globals.timeout,
      overrides: this.globals.override,
      offer: offersSteps ? (found) => this.executeCommand(found, opened.connection) : undefined,
      onSeen: () => opened.hosts !== null && this.progress(0, 0, 'examining the hosts'),
    });
    if (seen instanceof NoListError) throw this.explain(seen, investigation, await findChangesAndDrills(opened, null));
    return [seen, investigation];
  }

  /** Without a member list the command fails, and the diagnosis stands above its error. */
  private explain(
    { error, rows }: NoListError,
    { diagnosis, hosts, ...found }: Investigation,
    others: OtherChanges,
  ): InspectorError {
    const next = chooseNext(found.next, others);
    const { json, quiet } = this.globals;
    this.clearProgress();
    if (diagnosis !== null && diagnosis.servers.length > 0) Object.assign(error, { hint: diagnosis.repair });
    if (hosts.length > 0 && !json && !quiet)
      showOnStderr((style) => [
        ...warningLines(others.findings, style),
        ...diagnosisLines(diagnosis, next, style),
        ...hostSections(hosts, style).slice(1),
        '',
      ]);
    const data = {
      diagnosis,
      endpoints: rows,
      ...(others.findings.length > 0 && { changes: others.findings }),
      ...(hosts.length > 0 && { hosts: hosts.map((host) => checkedAnswer(host).data) }),
    };
    return withPartialResult(withEndpoints(error, rows, next), { data, next: next.length > 0 ? next : error.next });
  }
}

/** A scheduled `--execute` must not discard the history of a cluster that still accepts writes. */
function whySevere(cures: Examination['cures']): string | null {
  const kinds = new Set(cures.map(({ kind }) => kind));
  return kinds.has('compact') && !kinds.has('end-alarm') ? 'the history of keys is discarded' : null;
}
