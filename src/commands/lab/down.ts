import path from 'node:path';
import { Flags } from '@oclif/core';
import { type Answer, BaseCommand } from '../../cli/frame/base-command.ts';
import { labDirFlag, labFlags } from '../../cli/practice/lab-frame.ts';
import { command } from '../../engine/model/command.ts';

export interface LabDownReport {
  dir: string;
  clusterId: string;
  /** False if the lab was already down. */
  changed: boolean;
  purged: boolean;
  /** The data directories that were kept. */
  data: string[];
}

export default class LabDown extends BaseCommand<LabDownReport> {
  static override summary = 'Stop the practice cluster and keep its data';
  static override description = 'Returns when every process has ended. --purge also removes the directory.';
  static override examples = ['', '--dir ./lab --purge'];
  static override commonFlags = ['dir', 'purge'];
  static override flags = {
    dir: labDirFlag,
    purge: Flags.boolean({ summary: 'Also remove the directory with all data' }),
  };

  protected async execute(): Promise<Answer<LabDownReport>> {
    const { flags } = await this.parse(LabDown);
    const { labDown } = await import('../../engine/workflows/lab/control.ts');
    const { before, wasRunning, isPurged } = await labDown(path.resolve(flags.dir), flags.purge ? 'purge' : 'keep');
    const data = isPurged ? [] : before.members.map((member) => path.join(flags.dir, path.basename(member.dataDir)));
    const inspect = command('inspect timeline', data);
    return {
      data: { dir: flags.dir, clusterId: before.clusterId, changed: wasRunning || isPurged, purged: isPurged, data },
      next: isPurged ? [] : [inspect, command('lab up', [], labFlags(flags.dir))],
      *screen(style) {
        const left = isPurged ? `${flags.dir} removed` : `data kept in ${flags.dir}`;
        yield `${style.strong('DOWN')}  cluster ${before.clusterId}  ${left}`;
      },
    };
  }
}
