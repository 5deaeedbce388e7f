import { Flags } from '@oclif/core';
import { type Answer, BaseCommand } from '../../cli/frame/base-command.ts';
import { buildVersion } from '../../cli/frame/build-version.ts';
import { isTerminal } from '../../cli/frame/output.ts';
import { textFlag } from '../../cli/flags/common.ts';

export interface NodeStartReport {
  memberId: string;
  /** What ended it: a signal, or `failed`. */
  reason: string;
  ranMs: number;
}

export default class NodeStart extends BaseCommand<NodeStartReport> {
  static override summary = 'Run one member in the foreground';
  static override description = `Logs JSON lines to stderr. On SIGTERM or SIGINT, the member hands over the leadership,
shuts down cleanly and exits 0. A second signal ends it immediately.

Exits 3 if a disk fails or the data is damaged; a member never repairs itself. Refusals (exit 4): directory-in-use,
member-mismatch, not-initialised, fenced, address-in-use.`;
  static override examples = ['--config n1.yaml', '--config n1.yaml --ready-file /run/n1.ready'];
  static override commonFlags = ['ready-file', 'machine-module'];
  static override flags = {
    config: Flags.string({ required: true, helpValue: '<file>', summary: 'Configuration of the member (YAML)' }),
    'ready-file': textFlag('<file>', 'File to create while the member is serving, for process supervisors'),
    'machine-module': textFlag('<file>', "JavaScript module that creates a service's own state machine"),
  };

  /** A member runs until it is stopped. */
  protected override readonly isEndedByTimeout = false;

  protected async execute(): Promise<Answer<NodeStartReport>> {
    const { flags } = await this.parse(NodeStart);
    const startedAt = Date.now();
    const [{ readNodeConfig }, { runMember }] = await Promise.all([
      import('../../engine/raft/node/config.ts'),
      import('../../engine/raft/node/run.ts'),
    ]);
    const end = await runMember(readNodeConfig(flags.config), {
      version: buildVersion(this.config.version),
      logTo: 2,
      readyFile: flags['ready-file'],
      machineModule: flags['machine-module'],
      attachLab: async (orphaned) => (await import('../../engine/workflows/lab/agent.ts')).LabAgent.attach(orphaned),
    });
    if (end.error !== null) {
      // On a terminal, or if a format was requested, report the error as usual. Otherwise it is already in the log,
      // which must contain only JSON.
      if (this.globals.json || this.globals.format !== undefined || isTerminal(2)) throw end.error;
      process.exit(end.exit);
    }
    return {
      data: { memberId: end.memberId, reason: end.reason, ranMs: Date.now() - startedAt },
      screen: () => [],
    };
  }

  /** The member handles signals itself. */
  protected override answerInterrupts(): () => void {
    return () => undefined;
  }
}
