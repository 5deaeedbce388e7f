import path from 'node:path';
import { type Answer, BaseCommand } from '../../cli/frame/base-command.ts';
import { hasFaults, labAnswer, labDirFlag, labFlags, orderLab } from '../../cli/practice/lab-frame.ts';
import { EXIT } from '../../engine/errors.ts';
import { finding } from '../../engine/model/finding.ts';
import type { LabStatus } from '../../engine/workflows/lab/orders.ts';
import { command, type Command } from '../../engine/model/command.ts';

export default class LabStatusCommand extends BaseCommand<LabStatus> {
  static override summary = 'Show the members and links, and what is broken';
  static override description = `Lists every member of the practice cluster, even if it is cut off from the others.
Exits 6 if there is no leader, and 0 if the practice cluster is stopped.`;
  static override examples = ['', '--dir ./lab --json'];
  static override commonFlags = ['dir', 'json'];
  static override flags = { dir: labDirFlag };

  protected async execute(): Promise<Answer<LabStatus>> {
    const { flags } = await this.parse(LabStatusCommand);
    const dir = path.resolve(flags.dir);
    const { isLabRunning, stoppedStatus } = await import('../../engine/workflows/lab/lab-file.ts');
    const status = isLabRunning(dir)
      ? await orderLab(dir, { kind: 'status' }, this.globals.timeout ?? 10_000)
      : stoppedStatus(dir);
    const failed = status.members.filter((member) => member.state === 'failed');
    return {
      ...labAnswer({ ...status, dir: flags.dir }, suggestNext(flags.dir, status)),
      findings: failed.map((member) =>
        finding(
          'member-failed',
          'warn',
          `${member.id} exited by itself: ${member.ended?.error?.message ?? `exit ${member.ended?.code}`}`,
          { member: member.id, fix: member.ended?.error?.hint ?? '' },
        ),
      ),
      exits: status.isRunning && status.leader === null ? [EXIT.unreachable] : [],
    };
  }
}

function suggestNext(dir: string, status: LabStatus): Command[] {
  const lab = labFlags(dir);
  if (!status.isRunning) return [command('lab up', [], lab)];
  const gone = status.members.find(
    (member) => member.state === 'killed' || member.state === 'failed' || member.state === 'stopped',
  );
  return [
    ...(gone === undefined ? [] : [command('lab start', [gone.id], lab)]),
    ...(hasFaults(status) ? [command('lab heal', [], lab)] : []),
  ];
}
