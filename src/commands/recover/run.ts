import fs from 'node:fs';
import { liveFlags } from '../../cli/cluster/live-flags.ts';
import { ListedServers, withProfileLine } from '../../cli/cluster/profile-line.ts';
import { repoRestoreFlags } from '../../cli/data/flags.ts';
import { parseTime } from '../../cli/flags/time.ts';
import { readEdgeRows, replayLines } from '../../cli/data/replay.ts';
import { flagsIn, givenFlags, splitCommas, textFlag, withJoinedLists } from '../../cli/flags/common.ts';
import { encryptionFlags, keysFrom } from '../../cli/flags/encryption.ts';
import { rehearsalFlags, serverOptions } from '../../cli/flags/rehearsal.ts';
import { hostFlags, type OpenedHosts, openHosts } from '../../cli/flags/hosts.ts';
import { hiddenCommand, joinFlags, joinOptions } from '../../cli/flags/join.ts';
import type { Answer } from '../../cli/frame/base-command.ts';
import { CAN_ASK, changeFlags, consentTo, executeFlags, PartlyDoneError } from '../../cli/frame/change-command.ts';
import { hashKey } from '../../cli/frame/escape.ts';
import { withKeysShown } from '../../engine/model/salvage.ts';
import { withPartialResult } from '../../cli/frame/failure.ts';
import { SilentMajorityError } from '../../engine/cluster/situation/silent-majority.ts';
import { UnseenHostsError } from '../../engine/workflows/recover/run/unseen-hosts.ts';
import { showOnStderr, showWarning } from '../../cli/frame/output-options.ts';
import { CaseCommand } from '../../cli/recover/case-command.ts';
import { askForAttestation, askForHosts, askForService, offerProfile } from '../../cli/recover/guide.ts';
import { BUMP_SUMMARY, SALVAGE_SUMMARY } from '../../cli/recover/plan-flags.ts';
import { showInstruction } from '../../cli/render/new-member.ts';
import {
  refuseStaleConfirmation,
  pointFlags,
  waysPastDoubt,
  waysPastServing,
  withTarget,
} from '../../cli/recover/rewind.ts';
import { answerUnproven } from '../../cli/recover/source-check.ts';
import type { Style } from '../../cli/render/style.ts';
import { NoRoomForCopyError } from '../../engine/workflows/recover/run/given-up.ts';
import { OtherTargetError } from '../../engine/workflows/recover/run/rewind.ts';
import { UnreadRepositoryError } from '../../engine/workflows/recover/run/unfetched-backup.ts';
import { RunProgress } from '../../cli/recover/run-progress.ts';
import { runLines, standingLines } from '../../cli/render/run.ts';
import { EXIT, InspectorError, OvertakenError, OtherPasswordError, UsageError } from '../../engine/errors.ts';
import { UnknownServiceError } from '../../engine/sites/services/command-service.ts';
import { command, type ToolCommand, withFlags } from '../../engine/model/command.ts';
import { finding } from '../../engine/model/finding.ts';
import type { RunReport } from '../../engine/model/run-report.ts';
import { parseHostPath } from '../../engine/sites/paths/host-path.ts';
import { fetchCopy } from '../../engine/sites/paths/remote-files.ts';
import { OVERRIDES } from '../../engine/rules/overrides.ts';
import { watchForKill } from '../../engine/system/remove-at-end.ts';
import { type PreparedRun, prepareRun } from '../../engine/workflows/recover/run/run.ts';
import type { Interfaces } from '@oclif/core';

const choices = flagsIn('RECOVERY');
const { lab: _lab, ...clusterFlags } = liveFlags;

type RunFlags = Interfaces.InferredFlags<typeof RecoverRun.flags>;

export default class RecoverRun extends CaseCommand<RunReport> {
  static override summary = 'Repair a cluster that lost members or the majority';
  static override description = `Examines the hosts, pods or containers, and chooses the smallest repair that works. It
starts stopped servers, replaces members if a majority is still running, rebuilds the cluster from the best surviving
member, or restores a backup. Without --execute, it only shows what it would do. If you name no hosts on a terminal, it
asks for them, and makes the repair once you have confirmed it.

If the last copy is damaged, the run repairs it where that is exact. --salvage also allows a result that may lack
records, and the preview then lists them. Before it reports success, the run compares the source's values with all of its
log.

A restore also replays the log after the snapshot, from the hosts that still have one and from the repository of --repo.
An etcd log is applied by the etcd of this machine, or else by that of a host. The logs of hosts that --replace names are
left out. Restored data has the users and tokens of the backup, so your credentials are checked against it first.

The repository of a profile is fetched only if its listing shows more than the hosts hold. If it cannot be read, the
run refuses, and --no-repo goes on without it.

With --repo and either --before or --until, it rewinds the cluster, ignoring the hosts' data, and discards every later
write. A cluster that serves is rewound only if --replace names every host.

The hosts need only sshd and sudo. Old data is set aside on its host and never deleted. The journal and the report are
kept in a case directory on this machine. No stored value stays there, unless you add --no-data-on-hosts.

A majority that does not answer may still serve elsewhere. The run then asks you to attest, with --override
nodes-unreachable, that those machines are off or fenced. The members of Consul, Nomad and Vault block the old voters.

After an interruption, or when a missing host is back, run the same command again. Another operator can do
so from any directory, because the journal is also kept on the hosts. recover undo puts the old cluster back.

Exits 0 when the cluster has all its voters and they are healthy, 8 while voters are missing, 4 if the hosts disagree,
3 if the cluster serves damaged values, and 9 if there is no data to recover from.`;
  static override examples = [
    '--host etcd-1,etcd-2,etcd-3',
    '--statefulset vault/vault',
    '--host etcd-1,etcd-2,etcd-3 --execute',
    '--container etcd-1,etcd-2,etcd-3',
    '--profile prod --snapshot backup.db --execute --confirm 8c6d8b45 # Run from a script, without prompts',
    '--profile prod --repo s3://backups/etcd --identity key.txt',
    '--profile prod --repo s3://backups/etcd --before 2026-03-14T09:30Z # Rewind to a point in time',
  ];
  static override commonFlags = ['host', 'statefulset', 'execute', 'confirm', 'snapshot', 'repo'];
  static override controlsServices = true;
  static override flags = {
    ...hostFlags,
    ...joinFlags,
    snapshot: choices.text('<[host:]file>', 'Snapshot to restore if it is newer than the data on the hosts'),
    keep: choices.text('<host>', 'Host whose cluster to keep if the hosts disagree; all other data is set aside'),
    replace: choices.texts('<host>', 'Add these hosts as new members, and set their data aside even if it is intact'),
    'target-members': choices.count(1, 'Number of voters to end with (default: as many as before)'),
    'self-address': choices.text('<address>', 'New peer address of the survivor, if its settings do not show it'),
    salvage: choices.toggle(SALVAGE_SUMMARY),
    'block-old-voters': choices.toggle('Consul, Nomad, Vault: keep the old voters from the peer ports (default)'),
    'no-block-old-voters': choices.toggle('Set no rules, although old voters can then overwrite the new cluster', {
      exclusive: ['block-old-voters'],
    }),
    'reset-password': choices.toggle('etcd: give the user in ETCDCTL_USER that password in the restored data'),
    'bump-revision': choices.count(0, BUMP_SUMMARY),
    binary: choices.text('<file>', 'Server program for rehearsal and replay (default: $ETCD_BINARY etc., then PATH)'),
    'machine-module': rehearsalFlags['machine-module'],
    'skip-rehearsal': choices.toggle('Do not try the recovery on a copy first'),
    'data-on-hosts': choices.toggle('Keep the old data only on its host (default)'),
    'no-data-on-hosts': choices.toggle('Also keep a full copy of the old data, with its secrets, in the case', {
      exclusive: ['data-on-hosts'],
    }),
    'repair-values': choices.toggle('etcd: put back the true values of the keys that the run has found damaged'),
    case: textFlag('<dir>', 'Case directory, for copies, journal and report (default: ./case-<first host>)'),
    ...repoRestoreFlags,
    'no-repo': flagsIn('REPOSITORY').toggle('Do without the repository of the profile', { exclusive: ['repo'] }),
    ...pointFlags,
    ...changeFlags,
    ...clusterFlags,
    ...encryptionFlags,
  };

  private readonly steps = new RunProgress(() => this.clearProgress());

  protected async execute(): Promise<Answer<RunReport>> {
    const { flags } = await this.parse(RecoverRun);
    const module = flags['machine-module'];
    // The rehearsal would notice this only after the servers were stopped.
    if (module !== undefined && !fs.existsSync(module))
      throw new UsageError(`--machine-module ${module}: no such file`, 'Name a JavaScript module on this machine');
    this.checkOverrides(OVERRIDES['recover run']);
    checkBackupFlags(flags);
    watchForKill();
    const named = await openHosts({ ...flags, lab: undefined });
    if (named !== null) return this.runOn(named, flags, false);
    if (this.globals.json || !CAN_ASK)
      throw new UsageError(
        'no hosts given',
        'Name the machines of the cluster: --host <name>,<name>,<name>, or --statefulset <namespace>/<name>. For containers on this machine, use --container',
      );
    return this.guide({ ...flags, host: await askForHosts() });
  }

  /** Asks for what the hosts do not show, and then goes on as if --execute had been given. */
  private async guide(flags: RunFlags): Promise<Answer<RunReport>> {
    const opened = (await openHosts({ ...flags, lab: undefined })) as OpenedHosts;
    try {
      const answer = await this.runOn(opened, { ...flags, execute: true }, true);
      if (answer.data.state !== 'preview') await offerProfile(flags, answer.data.product);
      return answer;
    } catch (error) {
      if (error instanceof SilentMajorityError) {
        this.clearProgress();
        await askForAttestation(error);
        this.globals.override.push(error.rule);
        return this.guide(flags);
      }
      if (!(error instanceof UnknownServiceError) || flags['service-stop'] !== undefined) throw error;
      this.clearProgress();
      return this.guide({ ...flags, ...(await askForService(error.message)) });
    }
  }

  private async runOn(opened: OpenedHosts, flags: RunFlags, isGuided: boolean): Promise<Answer<RunReport>> {
    let prepared: PreparedRun | undefined;
    try {
      const preparing = this.prepare(opened, flags);
      prepared = await (this.globals.quiet ? preparing : this.steps.whileLooking(preparing));
      this.clearProgress();
      // Staging and production have pods of the same names, so the next command must not depend on the current context.
      const { statefulset, context } = opened.names;
      const pinned = flags.statefulset === undefined ? flags : { ...flags, statefulset, context };
      return await this.carryOut(prepared, pinned, isGuided);
    } catch (error) {
      if (error instanceof UnreadRepositoryError) {
        const given = this.commandAsGiven(flags);
        const next = [withFlags(given, { repo: undefined, identity: undefined, 'no-repo': true })];
        throw withPartialResult(error, { data: null, next });
      }
      if (error instanceof OtherTargetError) {
        const next = [withTarget(this.commandAsGiven(flags), error.target), ...error.next];
        throw withPartialResult(error, { data: null, next });
      }
      if (!(error instanceof UnseenHostsError) || prepared !== undefined) throw error;
      throw withPartialResult(error, { data: null, next: error.waysOn(this.commandAsGiven(flags)) });
    } finally {
      this.steps.end();
      await prepared?.release();
      await opened.close();
    }
  }

  private async prepare(opened: OpenedHosts, flags: RunFlags): Promise<PreparedRun> {
    const remote = flags.snapshot === undefined ? null : parseHostPath(flags.snapshot);
    // The host that keeps the snapshot may be one of those whose data is replaced.
    const snapshot = remote === null ? flags.snapshot : await fetchCopy(remote);
    const { quiet, override } = this.globals;
    const rehearsal = serverOptions(flags, this.config.root);
    return prepareRun({
      ...opened,
      ...joinOptions(flags),
      ...keysFrom(flags),
      tool: this.config.version,
      caseDir: flags.case,
      snapshot,
      snapshotPlace: remote === null ? undefined : flags.snapshot,
      repo: flags.repo,
      isRepoOptional: this.fromProfile.has('repo') && !asksForBackup(flags),
      identity: flags.identity,
      timeline: flags.timeline,
      beforeMs: flags.before === undefined ? undefined : parseTime(flags.before),
      until: flags.until,
      binary: flags.binary,
      keep: flags.keep,
      replace: splitCommas(flags.replace ?? []),
      selfAddress: flags['self-address'],
      targetMembers: flags['target-members'],
      salvage: flags.salvage,
      blocksOldVoters: flags['no-block-old-voters'] !== true,
      bumpRevision: flags['bump-revision'],
      resetsPassword: flags['reset-password'],
      overrides: override,
      rehearsal: flags['skip-rehearsal'] ? undefined : rehearsal,
      dataOnHosts: flags['no-data-on-hosts'] !== true || flags.execute !== true,
      mayKeepCopy: flags['no-data-on-hosts'],
      repairsValues: flags['repair-values'],
      isPreview: flags.execute !== true,
      confirm: flags.confirm,
      isConfirmed: flags.execute === true && flags.confirm !== undefined,
      progress: this.progress,
      onWarning: showWarning,
      instruct: (step) => {
        this.clearProgress();
        showInstruction(step);
      },
      ...(!quiet && { onEvent: (event) => this.steps.show(event), onWait: (text) => this.steps.wait(text) }),
    });
  }

  private async carryOut(prepared: PreparedRun, flags: RunFlags, isGuided: boolean): Promise<Answer<RunReport>> {
    const { conflict, hasWork } = prepared;
    const preview = this.redacted(prepared.preview);
    const shown = this.commandAsGiven(flags);
    const severe = whySevere(preview);
    const again = withFlags(shown, executeFlags(preview.confirm, true));
    this.keepIn(preview.caseDir);
    if (conflict !== null) return answerConflict(conflict, preview, shown, flags, this.globals.override);
    if (flags.execute !== true && (preview.installer?.steps.length ?? 0) > 0)
      return { data: preview, screen: (style) => runLines(preview, style) };
    if (prepared.obstacles.length > 0) throw this.refuse({ ...prepared, preview }, shown);
    const word = confirmingWord(prepared, flags.confirm);
    if (hasWork) refuseStaleConfirmation(preview, word, flags.confirm, again);
    const screen = await this.drawPreview(preview, prepared);
    // A command that is repeated after its work is done still carries the id of the cluster that it replaced.
    const consent = !hasWork
      ? flags.execute
        ? 'go'
        : 'preview'
      : await consentTo({
          ...flags,
          clusterId: word,
          isStandIn: preview.confirm !== preview.clusterId,
          isLab: false,
          severe: severe ?? (isGuided ? 'it starts servers' : null),
          preview: (style) => [...screen(style), '', `  ${nameConfirmation(preview)}: ${preview.confirm}`],
        });
    const removal = removeExtraMembers(preview, flags);
    if (consent === 'preview')
      return {
        data: preview,
        next: hasWork ? [withFlags(shown, executeFlags(preview.confirm, severe !== null))] : removal,
        screen,
      };

    const listed = await ListedServers.of(flags);
    if (hasWork) this.changing(again, () => prepared.soFar());
    this.steps.begin(preview);
    const executed = await prepared.execute().catch((error: unknown) => {
      const soFar = prepared.soFar();
      this.steps.end();
      if (soFar !== null && !this.globals.quiet) showOnStderr((style) => standingLines(soFar, style));
      throw interrupted(error, soFar && this.redacted(soFar), again);
    });
    const report = this.redacted(executed);
    if (report.sourceCheck !== undefined)
      return answerUnproven(report, report.sourceCheck, { shown, again }, this.globals.override);
    const isDone = report.state === 'done';
    const answer: Answer<RunReport> = {
      data: report,
      exits: isDone ? [] : [EXIT.partial],
      next: isDone ? [] : [...removal, withPresentVoters(hasWork ? again : shown, report)],
      screen: (style) => runLines(report, style),
    };
    return withProfileLine(answer, listed?.afterRecovery(report));
  }

  /** A time is only a guess at the mistake, so a rewind shows the entries on both sides of it. */
  private async drawPreview(preview: RunReport, { replay }: PreparedRun): Promise<(style: Style) => Iterable<string>> {
    if (preview.rewind === undefined || replay === undefined) return (style) => runLines(preview, style);
    const edge = await readEdgeRows(replay, this.globals.redact);
    return (style) => [...runLines(preview, style), '', ...replayLines({ ...replay.report, state: null }, edge, style)];
  }

  private redacted(report: RunReport): RunReport {
    const { salvage, sourceCheck } = report;
    if (this.globals.redact !== 'all') return report;
    return {
      ...report,
      ...(salvage && { salvage: withKeysShown(salvage, hashKey) }),
      ...(sourceCheck && { sourceCheck: { ...sourceCheck, keys: sourceCheck.keys.map((key) => hashKey(key)) } }),
    };
  }

  /** Shows the preview with all its obstacles, and returns the one that decides the exit code. */
  private refuse({ preview, obstacles }: PreparedRun, shown: ToolCommand<'recover run'>): InspectorError {
    const [first] = obstacles as [InspectorError];
    // The interactive form asks for the commands of a service.
    const unknownService = obstacles.find((obstacle) => obstacle instanceof UnknownServiceError);
    if (unknownService === undefined && !this.globals.json && !this.globals.quiet)
      showOnStderr((style) => [...runLines(preview, style), '']);
    const error = unknownService ?? first;
    const salvage = preview.offersSalvage ? [withFlags(shown, { salvage: true })] : [];
    if (error instanceof SilentMajorityError) {
      // The commands of an installer are typed by the operator.
      const execute = preview.installer === undefined && executeFlags(preview.confirm, true);
      const attested = { override: [...new Set([...this.globals.override, error.rule])], ...execute };
      return withPartialResult(error, { data: preview, next: [withFlags(shown, attested), ...salvage] });
    }
    if (error instanceof NoRoomForCopyError) {
      const here = { 'data-on-hosts': false, 'no-data-on-hosts': true };
      return withPartialResult(error, { data: preview, next: [withFlags(shown, here)] });
    }
    const own = error instanceof UnseenHostsError ? error.waysOn(shown) : error.next;
    const next = error instanceof OtherPasswordError ? [withFlags(shown, { 'reset-password': true })] : own;
    return withPartialResult(error, { data: preview, next: [...salvage, ...next] });
  }

  /** The command without --execute. The command that unseals may hold keys, so it is never repeated. */
  private commandAsGiven(flags: RunFlags): ToolCommand<'recover run'> {
    const given = { ...withJoinedLists(flags), execute: false, confirm: undefined };
    return command('recover run', [], {
      ...givenFlags(RecoverRun.flags, given),
      override: this.globals.override,
      'unseal-command': hiddenCommand(flags['unseal-command']),
    });
  }
}

function asksForBackup({ before, until, timeline, ...flags }: RunFlags): boolean {
  return (before ?? until ?? timeline) !== undefined || flags['reset-password'] === true;
}

/** @throws {UsageError} If the flags about a backup do not fit together. */
function checkBackupFlags({ snapshot, repo, before, until, salvage, ...flags }: RunFlags): void {
  if (snapshot !== undefined && repo !== undefined)
    throw new UsageError('--snapshot and --repo cannot be combined', 'Give one of them');
  if (flags['reset-password'] === true && (snapshot ?? repo) === undefined)
    throw new UsageError('--reset-password applies only to a restore', 'Name a backup with --snapshot or --repo');
  if ((before ?? until) === undefined) return;
  if (repo === undefined)
    throw new UsageError(
      '--before and --until need the log of a backup repository',
      'Add --repo. To stop inside the log of a member, use snapshot restore with --replay',
    );
  if (salvage === true || flags.keep !== undefined)
    throw new UsageError(
      '--keep and --salvage cannot be combined with a rewind, which uses the data of no host',
      'Leave them out, or leave out --before and --until',
    );
}

function nameConfirmation({ clusterId, confirm }: RunReport): string {
  if (clusterId === null) return 'The data has no cluster id. Confirm with';
  return confirm === clusterId ? 'Cluster id' : 'Confirm with';
}

function answerConflict(
  conflict: NonNullable<PreparedRun['conflict']>,
  preview: RunReport,
  shown: ToolCommand<'recover run'>,
  flags: RunFlags,
  overrides: readonly string[],
): Answer<RunReport> {
  const rule = 'rule' in conflict && typeof conflict.rule === 'string' ? conflict.rule : 'no-source';
  return {
    data: preview,
    findings: [finding(rule, 'error', preview.summary, { fix: conflict.hint })],
    findingsDecide: false,
    exits: [conflict.exitCode],
    next: [
      ...(preview.offersSalvage ? [withFlags(shown, { salvage: true })] : []),
      ...waysPastDoubt(rule, preview, shown, overrides),
      ...(rule === 'cluster-serves' ? waysPastServing(preview, shown, flags) : conflict.next),
    ],
    screen: (style) => runLines(preview, style, conflict.hint),
  };
}

/** The preview of each removal, through the hosts that answer. */
function removeExtraMembers({ extraMembers = [], hosts }: RunReport, flags: RunFlags): ToolCommand[] {
  const isLost = (target: string): boolean =>
    hosts.some(({ host, action }) => action === 'missing' && host === target.replace(/^.*@/, ''));
  const host = flags.host && splitCommas(flags.host).filter((target) => !isLost(target));
  const cluster = givenFlags(clusterFlags, withJoinedLists({ ...flags, host }));
  return extraMembers.map((member) => command('member remove', [member], cluster));
}

/** If every named host is a healthy voter, the same command can end only with a smaller target. */
function withPresentVoters(
  again: ToolCommand<'recover run'>,
  { hosts, voters, source }: RunReport,
): ToolCommand<'recover run'> {
  const isShort = source !== null && voters.healthy === hosts.length && voters.healthy < voters.wanted;
  return isShort && hosts.every(({ action }) => action !== 'missing')
    ? withFlags(again, { 'target-members': voters.healthy })
    : again;
}

/** A continued run is confirmed with the id that the cluster had at its beginning, or with the one that it has now. */
function confirmingWord({ preview, presentId }: PreparedRun, given: string | undefined): string {
  return given !== undefined && presentId?.startsWith(given) === true ? presentId : preview.confirm;
}

/** Starting servers needs no confirmation. */
function whySevere({ source, hosts, rewind, clearsDrill }: RunReport): string | null {
  if (rewind !== undefined && source !== null) return `the rewind discards every write after entry ${rewind.index}`;
  if (source !== null) return `the cluster is rebuilt from ${source}`;
  if (clearsDrill === true) return 'the copy of a restore drill is connected to the network';
  return hosts.some(({ action }) => action === 'rejoin' || action === 'join') ? 'members are replaced' : null;
}

/** A host that fails after the run has begun leaves it partly done, and the same command continues it. */
function interrupted(error: unknown, soFar: RunReport | null, again: ToolCommand<'recover run'>): unknown {
  if (!(error instanceof InspectorError) || error instanceof OvertakenError || soFar === null) return error;
  const isPartial = error.exitCode === EXIT.unreachable || error.exitCode === EXIT.usage;
  const reported = isPartial ? new PartlyDoneError(error.message, error.hint, { cause: error }) : error;
  return withPartialResult(reported, { data: soFar, next: [...error.next, again] });
}
