import path from 'node:path';
import type { Answer } from '../../cli/answer.ts';
import { BaseCommand } from '../../cli/base-command.ts';
import { hasFaults, labAnswer, labDirFlag, labFlags } from '../../cli/lab-frame.ts';
import type { LabStatus } from '../../engine/workflows/lab/orders.ts';
import { command } from '../../engine/model/command.ts';

export interface LabHealReport extends LabStatus {
  changed: boolean;
}

export default class LabHeal extends BaseCommand<LabHealReport> {
  static override summary = 'Remove all faults: links, pauses, disks, clocks';
  static override description = `Killed members stay down. Use lab start to restart them.`;
  static override examples = ['<%= config.bin %> lab heal'];
  static override flags = { dir: labDirFlag };

  protected async execute(): Promise<Answer<LabHealReport>> {
    const { flags } = await this.parse(LabHeal);
    const dir = path.resolve(flags.dir);
    const { giveOrder } = await import('../../engine/workflows/lab/control.ts');
    const changed = hasFaults(await giveOrder(dir, { kind: 'status' }));
    const status = await giveOrder(dir, { kind: 'heal' }, this.globals.timeout ?? 10_000);
    return labAnswer(
      { ...status, dir: flags.dir, changed },
      [command('lab status', [], labFlags(flags.dir))],
      changed ? 'HEALED' : 'NOTHING TO HEAL',
    );
  }
}
