import { type Answer, BaseCommand } from '../../cli/frame/base-command.ts';
import { hasFaults, labAnswer, labDirFlag, labFlags, orderLab } from '../../cli/practice/lab-frame.ts';
import type { LabStatus } from '../../engine/workflows/lab/orders.ts';
import { command } from '../../engine/model/command.ts';

export interface LabHealReport extends LabStatus {
  changed: boolean;
}

export default class LabHeal extends BaseCommand<LabHealReport> {
  static override summary = 'Remove all faults from the practice cluster';
  static override description = `Repairs links, disks and clocks, and resumes paused members. Use lab start for killed
ones.`;
  static override examples = ['', '--dir /tmp/lab'];
  static override commonFlags = ['dir'];
  static override flags = { dir: labDirFlag };

  protected async execute(): Promise<Answer<LabHealReport>> {
    const { flags } = await this.parse(LabHeal);
    const changed = hasFaults(await orderLab(flags.dir, { kind: 'status' }));
    const status = await orderLab(flags.dir, { kind: 'heal' }, this.globals.timeout ?? 10_000);
    return labAnswer(
      { ...status, changed },
      [command('lab status', [], labFlags(flags.dir))],
      changed ? 'HEALED' : 'NOTHING TO HEAL',
    );
  }
}
