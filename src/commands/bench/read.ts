import { Flags } from '@oclif/core';
import { BenchCommand, loadFlags, parseLoadFlags } from '../../cli/practice/bench-command.ts';

export default class BenchRead extends BenchCommand {
  static override summary = 'Measure the speed of reads';
  static override description = `Writes up to 1,000 keys, then reads them in turn from one member. Without --rate, each
client reads as fast as it can.`;
  static override examples = ['--against etcd', '--consistency stale --min-rate 20000'];
  static override commonFlags = ['consistency', 'clients', 'rate', 'against', 'min-rate'];
  static override flags = {
    consistency: Flags.option({ options: ['linearizable', 'stale'] as const, default: 'linearizable' as const })({
      summary: 'Consistency level of the reads',
    }),
    ...loadFlags,
  };

  protected async execute() {
    const { flags } = await this.parse(BenchRead);
    const { settings, limits } = parseLoadFlags(flags);
    return await this.measure({ kind: 'read', consistency: flags.consistency, ...settings }, limits, flags);
  }
}
