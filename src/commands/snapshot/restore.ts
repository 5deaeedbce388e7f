import path from 'node:path';
import { Args, Flags } from '@oclif/core';
import type { Answer } from '../../cli/frame/base-command.ts';
import { ChangeCommand, changeFlags, type Executed } from '../../cli/frame/change-command.ts';
import { refuseCredentials } from '../../cli/cluster/client-environment.ts';
import { withPartialResult } from '../../cli/frame/failure.ts';
import { restoreLines } from '../../cli/render/restore.ts';
import { parseHostPath } from '../../engine/sites/paths/host-path.ts';
import { withLocalCopies } from '../../engine/sites/paths/remote-files.ts';
import { RefusedError } from '../../engine/errors.ts';
import {
  type RestoreReport,
  restoreFindings,
  restoreSnapshot,
  UNVERIFIED,
} from '../../engine/operations/restore/restore.ts';
import { withShownTime } from '../../engine/operations/snapshot/age.ts';
import { recordedAgeFlags } from '../../cli/flags/snapshot-age.ts';
import { encryptionFlags, keysFrom } from '../../cli/flags/encryption.ts';
import { DOUBTS } from '../../engine/operations/replay/proof.ts';
import { OVERRIDES } from '../../engine/rules/overrides.ts';
import { countFlag, givenFlags, profileFlag, textFlag, textsFlag } from '../../cli/flags/common.ts';
import { command, type Command, withFlags } from '../../engine/model/command.ts';
import {
  replayFlag,
  repoRestoreFlags,
  requireFileOrRepo,
  serverFlags,
  sourceFlags,
  targetFlags,
} from '../../cli/data/flags.ts';
import { type EdgeRow, planFromFlags, readEdgeRows, replayLines, suggestTargets } from '../../cli/data/replay.ts';
import { refuseRepositoryWithLog } from '../../engine/operations/replay/repository-as-source.ts';
import { findingLines } from '../../cli/render/screen.ts';
import type { FetchedBackup } from '../../engine/workflows/repository/fetch.ts';
import { explainDenial } from '../../engine/system/denial.ts';
import { explainFullDisk } from '../../engine/system/full-disk.ts';

type RestoreData = RestoreReport & { replay?: { edge?: EdgeRow[] } };

export default class SnapshotRestore extends ChangeCommand<Executed<RestoreData>> {
  static override summary = 'Restore a snapshot into a new data directory';
  static override description = `Creates the data directory of a one-member cluster with new ids. To restore all hosts
in one step, use recover run with --snapshot or --repo instead. For one lost value, use kv restore or snapshot rehearse
--shell. The command accepts snapshots of etcd, Consul, Nomad,
Vault and the embedded engine, which may be compressed with gzip or zip. It needs no unseal keys. You unseal a restored
Vault afterwards with its original keys or its original auto-unseal.

Without --execute, this command only previews the change. The file is verified first. The directory is built next to the
target, read back and then moved into place, so it is either complete or absent.

Writes made after the snapshot are lost, unless a log still holds them. --replay applies the logs of surviving members,
even of damaged ones, and --repo restores the newest state in a backup repository. With --until or --before, the replay
stops earlier, and the preview shows the entries before and after that point. Replaying an etcd log needs etcd on this
machine.

For Kubernetes data, the revision is raised. A NOSPACE alarm is cleared. The output says what to do on the other
hosts.`;
  static override examples = [
    'backup.db --into etcd-1:/var/lib/etcd --name etcd-1 --address https://10.0.0.11:2380',
    'vault.snap --into /opt/vault/data --id vault-1 --address 10.0.0.11:8201 --execute',
    'consul.snap --into /opt/consul --id "$(uuidgen)" --address 10.0.0.11:8300',
    'backup.db --replay etcd-1.tgz etcd-2.tgz --until 48211 --into restored # Also apply later writes from logs',
    '--repo s3://backups/etcd --identity key.txt --before 2026-03-14T09:30Z --into restored # Restore to a point in time',
  ];
  static override commonFlags = ['name', 'address', 'repo', 'execute'];
  static override args = {
    snapshot: Args.string({ description: 'Snapshot file: path or [user@]host:path' }),
  };
  static override flags = {
    into: Flags.string({
      required: true,
      helpValue: '<[host:]new dir>',
      summary: 'Directory to create, or an empty one to fill, such as a mount point',
    }),
    name: textFlag('<name>', 'etcd: name of the member (default: "default")'),
    id: textFlag('<id>', 'Id of the restored member: a UUID for Consul and Nomad, the node_id for Vault'),
    address: textsFlag('<address>', 'Peer address of the member: host:port, or a peer URL for etcd'),
    'bump-revision': countFlag(
      0,
      'etcd: raise the revision by this much, so that watch clients resynchronize (default: above every earlier one, for Kubernetes data; 0: never)',
    ),
    ...recordedAgeFlags,
    replay: replayFlag,
    ...targetFlags,
    ...serverFlags,
    ...repoRestoreFlags,
    profile: profileFlag,
    ...sourceFlags,
    execute: changeFlags.execute,
  };

  protected async execute(): Promise<Answer<Executed<RestoreData>>> {
    const { args, flags } = await this.parse(SnapshotRestore);
    const overrides = this.checkOverrides(OVERRIDES['snapshot restore']);
    requireFileOrRepo(args.snapshot !== undefined, flags);
    refuseRepositoryWithLog(args.snapshot);
    const addresses = flags.address ?? [];
    for (const address of addresses) refuseCredentials(address);
    const preview = command(
      'snapshot restore',
      [args.snapshot],
      givenFlags(SnapshotRestore.flags, { ...flags, execute: false }),
    );
    const again = withFlags(preview, { override: [...overrides], execute: true });
    const replay = await planFromFlags(args.snapshot, flags, {
      progress: this.progress,
      overrides: [...overrides],
    }).catch((error: unknown) => {
      const given = withFlags(preview, { override: [...overrides] });
      if (!(error instanceof RefusedError) || !DOUBTS.some((rule) => rule === error.rule))
        throw suggestTargets(error, given);
      const alone = withFlags(given, {
        replay: undefined,
        ...(flags.repo === undefined && { until: undefined, before: undefined }),
      });
      const anyway = withFlags(preview, { override: [...overrides, error.rule] });
      throw withPartialResult(error, { data: null, next: flags.replay === undefined ? [anyway] : [alone, anyway] });
    });
    const edge = replay === undefined ? [] : await readEdgeRows(replay, this.globals.redact);
    if (flags.execute) this.changing(again);
    const request = {
      replay,
      name: flags.name,
      id: flags.id,
      addresses,
      bumpRevision: flags['bump-revision'] ?? null,
      revisions: { replacesCluster: false, known: replay?.knownRevisions ?? [] },
      overrides: [...overrides],
      requiresRecordedAge: flags['require-recorded-age'],
      now: new Date(),
      act: flags.execute === true,
      progress: this.progress,
      ...keysFrom(flags),
    };
    const record = flags.execute ? await prepareRecord(flags.repo, replay?.fetched) : undefined;
    const place = parseHostPath(flags.into);
    const report = await withLocalCopies([replay?.base.file ?? args.snapshot ?? ''], async ([file]) => {
      if (place === null) return restoreSnapshot({ ...request, file, into: path.resolve(flags.into) });
      const { restoreOnHost } = await import('../../engine/operations/restore/on-host.ts');
      return restoreOnHost({ ...request, file }, place);
    }).catch((error: unknown) => {
      // The operator can accept a snapshot without a checksum. Suggest a preview with that override.
      if (error instanceof RefusedError && error.rule === UNVERIFIED)
        throw withPartialResult(error, { data: null, next: [withFlags(preview, { override: UNVERIFIED })] });
      // A restore that fails removes what it has built, so a missing right or a full disk leaves nothing partly done.
      throw explainFullDisk(explainDenial(error));
    });
    const findings = [...(replay?.findings ?? []), ...((await record?.(report)) ?? [])];
    return {
      data: {
        ...report,
        ...(flags.execute && { changed: true }),
        snapshot: withShownTime(report.snapshot),
        ...(report.replay && { replay: { ...report.replay, edge } }),
      },
      findings: [...restoreFindings(report), ...findings],
      next:
        report.state === 'preview'
          ? [again]
          : [command('inspect member', [flags.into], givenFlags(encryptionFlags, flags)), addCommand(report)],
      screen: (style) =>
        restoreLines(
          report,
          style,
          report.replay && [...replayLines(report.replay, edge, style), ...findingLines(findings, style)],
        ),
    };
  }
}

/** Begins to look for the cluster of the repository at once, so that this overlaps with the restore. */
async function prepareRecord(repo: string | undefined, fetched: FetchedBackup | undefined) {
  if (repo === undefined || fetched === undefined) return undefined;
  const { isOriginalServing, recordRestoredMember } =
    await import('../../engine/workflows/repository/record-restore.ts');
  const isCopy = isOriginalServing(repo);
  return async (report: RestoreReport) => recordRestoredMember(repo, fetched, report, await isCopy);
}

/** Previews the addition of the first of the other members. */
function addCommand({ regrowth: { others, endpoint } }: RestoreReport): Command {
  const [first] = others;
  return command('member add', [first?.name ?? '<name>', first?.address ?? '<address>'], {
    endpoint: endpoint ?? '<host:port>',
  });
}
