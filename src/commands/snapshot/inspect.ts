import { type Answer, BaseCommand } from '../../cli/frame/base-command.ts';
import { jsonKey } from '../../cli/frame/escape.ts';
import { inspectScreen, unreadLines } from '../../cli/render/snapshots.ts';
import { EXIT } from '../../engine/errors.ts';
import { scratchRoom } from '../../engine/sites/paths/unpack-room.ts';
import { UNREACHED, verifyAll } from '../../engine/operations/snapshot/verify-all.ts';
import type { SnapshotsData } from './verify.ts';
import { withShownTime } from '../../engine/operations/snapshot/age.ts';
import { encryptionFlags, keysFrom } from '../../cli/flags/encryption.ts';
import { givenFlags, snapshotArg } from '../../cli/flags/common.ts';
import { command } from '../../engine/model/command.ts';

export default class SnapshotInspect extends BaseCommand<SnapshotsData> {
  static override summary = 'Show the contents of a snapshot';
  static override description = `Shows the last entry, the membership, and the number and size of the records. It
also shows what fills the snapshot: keys by prefix, Kubernetes' resources by kind, Vault's leases by the path that created
them, and Nomad's jobs by their parent. That needs no unseal key, and shows no value and no id of a token or a lease.

It reads the whole file once. Exits 3 if the snapshot is damaged, and 11 if it has no checksum.`;
  static override examples = ['backup.snap', 'raft/snapshots/2-1212-1795167984921 --json'];
  static override commonFlags = ['json'];
  static override strict = false;
  static override args = { snapshot: snapshotArg };
  static override flags = encryptionFlags;

  protected async execute(): Promise<Answer<SnapshotsData>> {
    const { argv, flags } = await this.parse(SnapshotInspect);
    const { reports, findings } = await verifyAll(argv as string[], {
      progress: this.progress,
      makeRoom: scratchRoom,
      countsUsage: true,
      ...keysFrom(flags),
    });
    for (const row of reports.flatMap(({ usage = [] }) => usage))
      row.prefix &&= jsonKey(row.prefix, this.globals.redact) ?? '';
    return {
      data: { snapshots: reports.map(withShownTime) },
      findings,
      exits: [
        ...(reports.some((report) => report.verdict === 'unverifiable') ? [EXIT.unverifiable] : []),
        ...(findings.some(({ rule }) => rule === UNREACHED) ? [EXIT.unreachable] : []),
      ],
      next: [
        command('snapshot verify', argv as string[], { ...givenFlags(encryptionFlags, flags), 'trial-restore': true }),
      ],
      screen: (style) => [...unreadLines(findings, style), ...inspectScreen(reports, style)],
    };
  }
}
