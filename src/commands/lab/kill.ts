import { Flags } from '@oclif/core';
import { type Answer, BaseCommand } from '../../cli/frame/base-command.ts';
import { labAnswer, labDirFlag, labFlags, orderLab } from '../../cli/practice/lab-frame.ts';
import { UsageError } from '../../engine/errors.ts';
import type { LabStatus } from '../../engine/workflows/lab/orders.ts';
import { command } from '../../engine/model/command.ts';

export interface LabKillReport extends LabStatus {
  signal: 'SIGKILL' | 'SIGSTOP' | 'SIGCONT';
  affected: string[];
}

export default class LabKill extends BaseCommand<LabKillReport> {
  static override summary = 'Kill members, or pause and resume them';
  static override description = `A killed member (SIGKILL) keeps its data, and lab start restarts it. A paused member
(--stop) keeps its connections open.`;
  static override examples = ['n1', '--all', 'n1 --stop', 'n1 --cont'];
  static override commonFlags = ['all', 'stop', 'cont', 'dir'];
  static override strict = false;
  static override usage = ['lab kill <id...> [--dir <dir>] [--stop|--cont]', 'lab kill --all'];
  static override flags = {
    dir: labDirFlag,
    all: Flags.boolean({ summary: 'All members at once' }),
    stop: Flags.boolean({ summary: 'Pause them (SIGSTOP)', exclusive: ['cont'] }),
    cont: Flags.boolean({ summary: 'Resume them (SIGCONT)', exclusive: ['stop'] }),
  };

  protected async execute(): Promise<Answer<LabKillReport>> {
    const { argv, flags } = await this.parse(LabKill);
    const named = argv as string[];
    const isAll = Boolean(flags.all); // oclif omits flags that were not given
    if (isAll === named.length > 0)
      throw new UsageError(
        isAll ? 'both --all and members given' : 'no member given',
        'Name the members, as in lab kill n1 n2, or add --all',
      );
    const ids = isAll ? (await orderLab(flags.dir, { kind: 'status' })).members.map((member) => member.id) : named;
    const signal = flags.stop ? 'SIGSTOP' : flags.cont ? 'SIGCONT' : 'SIGKILL';
    const status = await orderLab(flags.dir, { kind: 'kill', ids, signal }, this.globals.timeout ?? 30_000);
    const word = { SIGKILL: 'KILLED', SIGSTOP: 'PAUSED', SIGCONT: 'RESUMED' }[signal];
    const lab = labFlags(flags.dir);
    const next =
      signal === 'SIGKILL'
        ? ids.slice(0, 2).map((id) => command('lab start', [id], lab))
        : [signal === 'SIGSTOP' ? command('lab kill', ids, { cont: true, ...lab }) : command('lab status', [], lab)];
    return labAnswer({ ...status, signal, affected: ids }, next, `${word}  ${ids.join(', ')}`);
  }
}
