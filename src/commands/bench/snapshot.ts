import { BenchCommand, benchFlags, membersFlag, runsFlag } from '../../cli/practice/bench-command.ts';
import { durationFlag, sizeFlag } from '../../cli/flags/common.ts';

export default class BenchSnapshot extends BenchCommand {
  static override summary = 'Measure how long a snapshot and log compaction take';
  static override description = `Fills the state with 16 KiB values. Each member needs five times --size of free disk
space.`;
  static override examples = ['', '--size 1GB --scratch /mnt/big'];
  static override commonFlags = ['size', 'scratch', 'max-time', 'max-stall'];
  static override flags = {
    members: membersFlag(['1', '3', '5', '7'], '1'),
    size: sizeFlag({ summary: 'Size of the state (default 100MB)' }),
    runs: runsFlag(3, 'Number of rounds, each on a new cluster'),
    'max-time': durationFlag({ summary: 'Exit 10 if the snapshot takes longer than this (default 10s)' }),
    'max-stall': durationFlag({ summary: 'Exit 10 if the leader stalls for longer than this (default 50ms)' }),
    ...benchFlags,
  };

  protected async execute() {
    const { flags } = await this.parse(BenchSnapshot);
    const settings = {
      nodes: Number(flags.members),
      runs: flags.runs,
      sizeBytes: Math.max(1, flags.size ?? 100_000_000),
    };
    const limits = { totalMs: flags['max-time'] ?? 10_000, stallMs: flags['max-stall'] ?? 50 };
    return await this.measure({ kind: 'snapshot', ...settings }, limits, flags);
  }
}
