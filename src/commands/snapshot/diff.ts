import { Args, Flags } from '@oclif/core';
import type { Answer } from '../../cli/answer.ts';
import { BaseCommand } from '../../cli/base-command.ts';
import { diffScreen } from '../../cli/render/snapshot-diff.ts';
import { scratchRoom } from '../../engine/places/unpack-room.ts';
import { diffSnapshots, type SnapshotDiff } from '../../engine/workflows/snapshot/diff.ts';
import { encryptionFlags, keysFrom } from '../../cli/encryption-flags.ts';

export type SnapshotDiffData = Omit<SnapshotDiff, 'findings'>;

export default class SnapshotDiffCommand extends BaseCommand<SnapshotDiffData> {
  static override summary = 'Show what changed between two snapshots';
  static override description = `Compares record by record: keys of etcd and the embedded engine, the records of Consul,
Nomad and Vault, and the members of JSON states. Both snapshots are verified on the way, and a damaged one is refused
(exit 3). Values are never shown.

Vault encrypts its values anew at each write, so there "changed" means written.`;
  static override examples = [
    '<%= config.bin %> <%= command.id %> monday.snap tuesday.snap',
    '<%= config.bin %> <%= command.id %> before.db after.db --limit 1000 --json',
  ];
  static override args = {
    older: Args.string({ required: true, description: 'Snapshot file or directory' }),
    newer: Args.string({ required: true, description: 'A later one of the same kind' }),
  };
  static override flags = {
    limit: Flags.integer({ min: 0, max: 100_000, default: 20, helpValue: '<n>', summary: 'Records to name' }),
    ...encryptionFlags,
  };

  protected async execute(): Promise<Answer<SnapshotDiffData>> {
    const { args, flags } = await this.parse(SnapshotDiffCommand);
    const options = { maxChanges: flags.limit, progress: this.progress, makeRoom: scratchRoom, ...keysFrom(flags) };
    const { findings, ...data } = await diffSnapshots(args.older, args.newer, options);
    return { data, findings: [...findings], next: [], screen: (style) => diffScreen(data, style) };
  }
}
