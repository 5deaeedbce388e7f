import { againstFlag, BenchCommand, benchFlags, membersFlag, runsFlag } from '../../cli/practice/bench-command.ts';
import { durationFlag } from '../../cli/flags/common.ts';

export default class BenchElection extends BenchCommand {
  static override summary = 'Measure how long writes pause when the leader is killed';
  static override description = `Kills the leader with SIGKILL, waits for the next acknowledged write, and restarts the
member. With --against etcd, etcd uses the same election timeouts (150 to 300 ms) as the embedded engine, this tool's
own Raft implementation.`;
  static override examples = ['--members 5 --runs 100', '--against etcd'];
  static override commonFlags = ['members', 'runs', 'against', 'max-gap'];
  static override flags = {
    members: membersFlag(['3', '5', '7'], '3'),
    runs: runsFlag(20, 'Number of times to kill the leader'),
    against: againstFlag,
    'max-gap': durationFlag({ summary: 'Exit 10 if any pause is longer than this (default 1s)' }),
    'max-p98': durationFlag({ summary: 'Exit 10 if more than 2% of the pauses are longer than this (default 300ms)' }),
    ...benchFlags,
  };

  protected async execute() {
    const { flags } = await this.parse(BenchElection);
    const limits = { p98Ms: flags['max-p98'] ?? 300, maxMs: flags['max-gap'] ?? 1000 };
    return await this.measure({ kind: 'election', nodes: Number(flags.members), runs: flags.runs }, limits, flags);
  }
}
