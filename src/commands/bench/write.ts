import { BenchCommand, loadFlags, parseLoadFlags } from '../../cli/practice/bench-command.ts';

/** The load and latency that the embedded engine is designed for. */
const TARGET = { rate: 1000, p99Ms: 10 };

export default class BenchWrite extends BenchCommand {
  static override summary = 'Measure the speed of writes';
  static override description = `By default, writes 1,000 values per second and exits 10 if the p99 latency is above 10
ms.

With --clients or --rate, measures that load instead and checks only the limits that you give. With --clients alone,
each client writes as fast as it can.`;
  static override examples = ['', '--clients 256 --against etcd', '--clients 64 --baseline before.json'];
  static override commonFlags = ['size', 'clients', 'rate', 'against', 'output', 'baseline'];
  static override flags = loadFlags;

  protected async execute() {
    const { flags } = await this.parse(BenchWrite);
    const isDefault = flags.clients === undefined && flags.rate === undefined;
    const { settings, limits } = parseLoadFlags(
      isDefault ? { ...flags, rate: TARGET.rate, 'max-p99': flags['max-p99'] ?? TARGET.p99Ms } : flags,
    );
    return await this.measure({ kind: 'write', ...settings }, limits, flags);
  }
}
