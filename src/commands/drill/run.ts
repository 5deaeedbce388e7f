import { Args, Flags } from '@oclif/core';
import { type Answer, BaseCommand } from '../../cli/frame/base-command.ts';
import { changeFlags } from '../../cli/frame/change-command.ts';
import { DrillSession, historyFlag } from '../../cli/practice/drill-session.ts';
import { flagsIn, givenFlags, textFlag } from '../../cli/flags/common.ts';
import { liveFlags } from '../../cli/cluster/live-command.ts';
import { UsageError } from '../../engine/errors.ts';
import { command, helpCommand } from '../../engine/model/command.ts';
import type { DrillRecord } from '../../engine/model/drill-record.ts';

const { text } = flagsIn('CLUSTER');
const hookFlags = {
  'hook-stop': text('<command>', 'Command that stops the member $RAFT_INSPECTOR_MEMBER'),
  'hook-start': text('<command>', 'Command that starts it again'),
};

export default class DrillRun extends BaseCommand<DrillRecord> {
  static override summary = 'Break a cluster, recover it, and check the result';
  static override description = `Starts real member processes in a temporary directory, puts them under load, and runs
the drill. It then reports whether acknowledged writes were lost or duplicated, how long the recovery and the election
took, and whether every check passed.

By default the members run the embedded engine. With engine: etcd or engine: consul in the drill file, they are real
servers, started from ETCD_BINARY, CONSUL_BINARY or PATH.

With --endpoint, --hook-stop and --hook-start, the drill runs on your own staging cluster. It shows what it will do,
asks for the cluster id, and then stops and starts members with your commands. It writes only to its own keys, and on
Nomad or Vault it writes nothing at all.

No other cluster is touched. Ctrl-C stops the processes that the drill started and restarts your members.

Exits 0 if the drill passed, 3 if a check failed, 8 if one of your members is still down, 10 if an objective such as the
RTO was missed, and 11 if the drill could not run.`;
  static override examples = [
    '<%= config.bin %> drill run quorum-loss-3 --output results',
    '<%= config.bin %> drill run drills/quorum-loss.yaml --output results --history drills/history',
    '<%= config.bin %> drill run partition-3-2 --seed 4711 --json',
    '<%= config.bin %> drill run failover --endpoint 10.0.0.11:2379 --hook-stop ./stop.sh --hook-start ./start.sh',
  ];
  static override args = {
    scenario: Args.string({
      description: 'Name of a drill (drill init lists them), or a drill file. Default with --endpoint: failover',
    }),
  };
  static override flags = {
    output: Flags.string({
      char: 'o',
      aliases: ['out'],
      helpValue: '<dir>',
      summary: 'Directory for the record and the report (HTML, Markdown, JUnit)',
    }),
    history: historyFlag('Directory of past runs, to which this run is added'),
    seed: textFlag('<word>', 'Random seed; runs with the same seed break the same members'),
    ...hookFlags,
    ...liveFlags,
    confirm: changeFlags.confirm,
  };
  private readonly session = new DrillSession();

  protected async execute(): Promise<Answer<DrillRecord>> {
    const { args, flags } = await this.parse(DrillRun);
    const clusterFlags = givenFlags({ ...hookFlags, ...liveFlags, confirm: changeFlags.confirm }, flags);
    const isStaging = Object.keys(clusterFlags).length > 0;
    if (args.scenario === undefined && !isStaging)
      throw new UsageError('no scenario given', 'See its help', { next: [helpCommand('drill run')] });
    const repeatedFlags = givenFlags(DrillRun.flags, { ...flags, output: undefined, confirm: undefined });
    return this.session.run({
      scenario: args.scenario ?? 'failover',
      flags,
      isStaging,
      again: command('drill run', [args.scenario], repeatedFlags),
      tool: this.config,
      isQuiet: this.globals.quiet,
      timeoutMs: this.globals.timeout,
    });
  }

  protected override answerTimeout(): void {
    if (!this.session.handlesTimeout) super.answerTimeout();
  }

  protected override answerInterrupts(): () => void {
    return this.session.handleInterrupts();
  }
}
