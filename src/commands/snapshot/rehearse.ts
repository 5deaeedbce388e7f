import { once } from 'node:events';
import path from 'node:path';
import { Args, Flags } from '@oclif/core';
import { copyHostFlags, CopyHostsOpener } from '../../cli/data/copy-hosts.ts';
import type { CopyShellData } from '../../cli/data/copy-shell.ts';
import { checkFlag, givenFlags, listFlag, textFlag, type Values } from '../../cli/flags/common.ts';
import { keysFrom } from '../../cli/flags/encryption.ts';
import { hiddenCommand } from '../../cli/flags/join.ts';
import { rehearsalFlags, rehearsalOptions } from '../../cli/flags/rehearsal.ts';
import { type Answer, BaseCommand, type EarlyEnd } from '../../cli/frame/base-command.ts';
import { showWarning } from '../../cli/frame/output-options.ts';
import { historyFlag, warnOfRegressions } from '../../cli/practice/drill-session.ts';
import { snapshotRehearsalLines } from '../../cli/render/rehearsal.ts';
import { findingLines } from '../../cli/render/screen.ts';
import { EXIT, type InspectorError, UsageError } from '../../engine/errors.ts';
import { command, type CommandFlags, formatCommand } from '../../engine/model/command.ts';
import { type Finding, finding } from '../../engine/model/finding.ts';
import { warnOfIncrements } from '../../engine/model/increments.ts';
import type { SnapshotRehearsal } from '../../engine/model/verify-report.ts';
import { parseHostPath } from '../../engine/sites/paths/host-path.ts';
import { withLocalCopies } from '../../engine/sites/paths/remote-files.ts';
import { OVERRIDES } from '../../engine/rules/overrides.ts';
import { keepRecord, makeDirectory, readHistory } from '../../engine/workflows/drill/history.ts';
import { DEFAULT_LABEL, reportRehearsal } from '../../engine/workflows/drill/attempt-report.ts';
import type { Attempt } from '../../engine/workflows/repository/attempts/attempt.ts';
import { rehearseSnapshot, type SnapshotRehearsalOptions } from '../../engine/operations/rehearse/rehearse-snapshot.ts';
import { refuseRepositoryWithLog } from '../../engine/operations/replay/repository-as-source.ts';
import { replayOptions, repoRestoreFlags, requireFileOrRepo, targetFlags } from '../../cli/data/flags.ts';

/** `drillId` names the record in the history. It is null if the product of a damaged file is unknown. */
export type SnapshotRehearseData = SnapshotRehearsal & { drillId: string | null };

type FlagValues = Values<typeof SnapshotRehearse.flags>;

interface Rehearsed {
  readonly report: SnapshotRehearsal;
  readonly findings: readonly Finding[];
  readonly attempt: Attempt;
}

/** After Ctrl-C or the time limit, the repository gets this long to take the record of that. */
const RECORD_MS = 2000;

export default class SnapshotRehearse extends BaseCommand<SnapshotRehearseData | CopyShellData> {
  static override summary = 'Test a backup by starting a real server on a restored copy';
  static override description = `Restores the snapshot into a temporary directory, starts the product's own server
there, compares its state with the snapshot, and writes to it. The server is cut off from other machines, and everything
is removed afterwards. The result goes into the drill history, so drill history --due can tell you when the next test is
due.

With --repo, it restores the newest state of a backup repository, log included. The attempt and any damage that it finds
are added to the repository's history, if you have write access. --before, --until and --timeline choose another state,
which then does not count as a proof of the newest one. A --check that fails there stays failed until the same check
passes, or until you give it up with --retire-check.

With --shell, it opens your shell with the product's client pointed at the copy, and tests and records nothing. Commands
may also come from standard input. If this machine cannot isolate the copy or lacks the server's program, the copy runs
beside one of the servers that --host, --statefulset or --container name.

etcd, Consul and Nomad need no credentials. Vault needs its unseal keys and a token. Without them, the rehearsal shows
only that Vault opens the restored storage. No key is stored.

Exits 0 if the backup works, 3 if it is damaged or the server fails on it, and 11 if the test is incomplete, for example
because the server program is not installed or Vault stayed sealed.`;
  static override examples = [
    'backup.db',
    '--repo s3://backups/etcd --identity key.txt',
    '--repo s3://backups/etcd --before 2026-03-14T09:30:00Z',
    '--shell --repo s3://backups/vault --unseal-command ./unseal.sh --host vault-2',
    "vault.snap --unseal-command ./unseal.sh --check 'vault kv get kv/canary'",
    'backup.db --binary /opt/etcd-3.5.16/etcd --scratch /mnt/big --label prod',
  ];
  static override commonFlags = ['repo', 'identity', 'binary', 'unseal-command', 'check', 'shell'];
  static override args = {
    snapshot: Args.string({ description: 'Snapshot file: path or [user@]host:path' }),
  };
  static override flags = {
    check: checkFlag("Your own check, with the product's client pointed at the copy"),
    shell: Flags.boolean({
      summary: 'Open a shell on the copy, in place of the test',
      exclusive: ['check', 'retire-check', 'label'],
    }),
    'retire-check': listFlag('<id>', 'First give up a check that has failed; doctor --repo shows its id', {
      dependsOn: ['repo'],
    }),
    history: historyFlag('Directory of past drills, where the result is stored'),
    label: textFlag('<name>', `Name of this backup in the history, if you have several (default: ${DEFAULT_LABEL})`),
    ...repoRestoreFlags,
    until: { ...targetFlags.until, dependsOn: ['repo'] },
    before: { ...targetFlags.before, dependsOn: ['repo'] },
    ...rehearsalFlags,
    ...copyHostFlags,
  };

  protected override readonly stepwiseFlag = 'shell';
  private readonly hosts = new CopyHostsOpener();
  private isInShell = false;
  private endedBy: InspectorError | null = null;
  private isRecording = false;
  private readonly endedEarly = new AbortController();

  protected async execute(): Promise<Answer<SnapshotRehearseData | CopyShellData>> {
    const { args, flags } = await this.parse(SnapshotRehearse);
    const overrides = [...this.checkOverrides(OVERRIDES['snapshot rehearse'])];
    const { snapshot: given } = args;
    requireFileOrRepo(given !== undefined, flags);
    refuseRepositoryWithLog(given);
    const { label = DEFAULT_LABEL, repo } = flags;
    if (!/^[\w.-]{1,64}$/.test(label))
      throw new UsageError('--label is not a valid name', 'Use up to 64 letters, digits, dots and hyphens');
    const prepared = this.readOptions(flags, overrides);
    if (flags.shell) return this.openShell(given, flags, prepared.options);
    const past = readHistory(flags.history);
    makeDirectory(flags.history, '--history');
    const isLocal = given !== undefined && parseHostPath(given) === null;
    const repeated: CommandFlags<'snapshot rehearse'> = {
      ...givenFlags(SnapshotRehearse.flags, flags),
      'unseal-command': hiddenCommand(flags['unseal-command']),
      'encryption-key-command': hiddenCommand(flags['encryption-key-command']),
      'retire-check': undefined,
      override: overrides,
    };
    const again = command('snapshot rehearse', [isLocal ? path.resolve(given) : given], repeated);
    const { locateRepository } = await import('../../engine/workflows/repository/destination.ts');
    const repository = repo === undefined ? null : await locateRepository(repo);
    const subject = { source: repo ?? given ?? '', repository, label, command: formatCommand(again) };

    const keepFailure = (attempt: Attempt): void => {
      const record = reportRehearsal(attempt, subject, past.records);
      if (record !== null) keepRecord(flags.history, record);
    };
    const { report, findings, attempt } =
      repo === undefined
        ? await this.rehearseFile(given ?? '', prepared.options)
        : await this.rehearseRepository(repo, prepared, keepFailure);

    const record = reportRehearsal(attempt, subject, past.records);
    const recordFile = record === null ? null : keepRecord(flags.history, record);
    const kept = givenFlags({ history: SnapshotRehearse.flags.history }, flags);
    const warnings = [
      ...findings,
      ...past.findings,
      ...(record === null ? [] : warnOfRegressions(record, past.records, flags.history)),
    ];
    const fix = 'Do not rely on this snapshot until you know the cause. Rehearse an earlier one, and take a new one';
    return {
      data: { ...report, drillId: record?.drillId ?? null },
      findings: [
        ...(report.verdict === 'fail' ? [finding('rehearsal-failed', 'error', report.detail, { fix })] : []),
        ...warnings,
      ],
      exits: report.verdict === 'unverifiable' ? [EXIT.unverifiable] : [],
      next:
        recordFile === null
          ? [command('snapshot verify', [args.snapshot])]
          : [command('drill report', [recordFile], { ...kept, o: `report-${record?.drillId}.html` })],
      screen: (style) => [...snapshotRehearsalLines(report, recordFile, style), ...findingLines(warnings, style)],
    };
  }

  private readOptions(flags: FlagValues, overrides: string[]) {
    const { progress } = this;
    const { identity, timeline } = flags;
    const run = { root: this.config.root, timeoutMs: this.globals.timeout, clearProgress: () => this.clearProgress() };
    const shared = { ...keysFrom(flags), overrides, progress };
    return {
      options: { ...rehearsalOptions(flags, run), ...shared, checks: flags.check, hosts: this.hosts.from(flags) },
      fetch: { ...replayOptions(flags), ...shared, identity, timeline },
      retired: flags['retire-check'],
    };
  }

  private async openShell(
    given: string | undefined,
    flags: FlagValues,
    options: Omit<SnapshotRehearsalOptions, 'file'>,
  ) {
    const { openCopyShell } = await import('../../cli/data/copy-shell.ts');
    const findings: Finding[] = [];
    const onStart = (): void => {
      this.clearProgress();
      this.isInShell = true;
    };
    if (given !== undefined)
      return withLocalCopies([given], ([file]) => openCopyShell({ ...options, file }, findings, onStart));
    const openReplay: SnapshotRehearsalOptions['openReplay'] = async (findRemote) => {
      const { overrides = [] } = options;
      const replay = await (
        await import('../../cli/data/replay.ts')
      ).planFromFlags(undefined, flags, { progress: this.progress, overrides, findRemote });
      findings.push(...(replay?.findings ?? []));
      return replay;
    };
    return openCopyShell({ ...options, file: flags.repo ?? '', openReplay }, findings, onStart);
  }

  private async rehearseFile(given: string, options: Omit<SnapshotRehearsalOptions, 'file'>): Promise<Rehearsed> {
    const found = await withLocalCopies([given], ([file]) => rehearseSnapshot({ ...options, file }));
    // Ctrl-C also reaches the server, and its end must not be recorded as a failure of the backup.
    if (this.endedBy !== null) throw this.endedBy;
    const snapshot = parseHostPath(given) === null ? found.snapshot : { ...found.snapshot, path: given };
    const { recordFileRehearsal } = await import('../../cli/data/rehearsal.ts');
    const report = { ...found, snapshot };
    const findings = warnOfIncrements(snapshot.leftOut);
    return { report, findings, attempt: recordFileRehearsal(report, options.checks, this.config.version) };
  }

  private async rehearseRepository(
    repo: string,
    { options, fetch, retired }: ReturnType<SnapshotRehearse['readOptions']>,
    keepFailure: (attempt: Attempt) => void,
  ): Promise<Rehearsed> {
    const { beginRehearsal } = await import('../../cli/data/rehearsal.ts');
    const hasTarget = (fetch.until ?? fetch.beforeMs ?? fetch.timeline) !== undefined;
    const repository = await beginRehearsal(repo, { tool: this.config.version, hasTarget, retired });
    this.isRecording = true;
    const findings: Finding[] = [];
    const openReplay: SnapshotRehearsalOptions['openReplay'] = async (findRemote) => {
      const replay = await repository.openReplay({ ...fetch, findRemote });
      findings.push(...replay.findings);
      return replay;
    };
    try {
      const report = await Promise.race([
        rehearseSnapshot({ ...options, file: repo, openReplay }),
        once(this.endedEarly.signal, 'abort').then(() => null),
      ]);
      if (report === null || this.endedBy !== null) throw this.endedEarly.signal.reason;
      const attempt = await repository.endWith(report, options.checks);
      return { report, findings: [...findings, ...repository.recorder.findings], attempt };
    } catch (error) {
      const attempt = await repository.failWith(this.endedBy ?? error);
      if (attempt.outcome !== 'interrupted') keepFailure(attempt);
      for (const { message } of repository.recorder.findings) showWarning(message);
      throw this.endedBy ?? error;
    }
  }

  override run(): Promise<void> {
    return super.run().finally(() => this.hosts.close());
  }

  protected override earlyError(reason: EarlyEnd): InspectorError {
    return (this.endedBy ??= super.earlyError(reason));
  }

  /** The rehearsal of a repository ends by itself, so that it can record why. */
  protected override endEarly(reason: EarlyEnd): void {
    // That Ctrl-C is meant for a command in the shell.
    if (this.isInShell && reason === 'interrupt') return;
    if (!this.isRecording || this.endedBy !== null) return super.endEarly(reason);
    this.endedEarly.abort(this.earlyError(reason));
    setTimeout(() => super.endEarly(reason), RECORD_MS).unref();
  }
}
