import { Args } from '@oclif/core';
import { type Answer, BaseCommand } from '../../cli/frame/base-command.ts';
import { labAnswer, labDirFlag, labFlags, orderLab } from '../../cli/practice/lab-frame.ts';
import type { LabStatus } from '../../engine/workflows/lab/orders.ts';
import { command } from '../../engine/model/command.ts';

export interface LabStartReport extends LabStatus {
  started: string;
  /** The member was just created, and is not part of the cluster until `member add`. */
  isNew: boolean;
  /** A recovered member was just adopted by the lab. `started` is then its new id. */
  isRecovered: boolean;
  changed: boolean;
}

export default class LabStart extends BaseCommand<LabStartReport> {
  static override summary = 'Start a stopped member, or add a new one';
  static override description = `Starts a member of the practice cluster. For a new id, it creates certificates, a
configuration and network proxies to the other members. The member then waits for member add.

After recover apply (in place, or into the lab directory), the recovered member starts under its new id as a one-member
cluster. If you then start the old members, you can see that they are refused.`;
  static override examples = ['n2', 'n4 --dir ./lab'];
  static override commonFlags = ['dir'];
  static override args = {
    id: Args.string({
      required: true,
      description:
        'Member to start; an unknown id starts the recovered member with that id if there is one, and otherwise creates a member',
    }),
  };
  static override flags = { dir: labDirFlag };

  protected async execute(): Promise<Answer<LabStartReport>> {
    const { args, flags } = await this.parse(LabStart);
    const before = await orderLab(flags.dir, { kind: 'status' });
    const known = before.members.find((member) => member.id === args.id);
    const changed = known?.pid === null || known === undefined || known.state === 'paused';
    const status = changed
      ? await orderLab(flags.dir, { kind: 'start', id: args.id }, this.globals.timeout ?? 60_000)
      : before;
    const member =
      status.members.find((member) => member.id === args.id) ??
      status.members.find((member) => member.dataDir === known?.dataDir);
    const id = member?.id ?? args.id;
    const isRecovered = member?.origin === 'recovered' && !before.members.some((member) => member.id === id);
    const isNew = known === undefined && !isRecovered;
    const add = command('member add', [id, member?.address ?? ''], { lab: flags.dir, execute: true });
    const headline = !changed
      ? `ALREADY RUNNING  ${id}`
      : isRecovered
        ? `RECOVERED AND STARTED  ${id}: a cluster of one, generation ${status.generation}`
        : isNew
          ? `CREATED AND STARTED  ${id}: not part of the cluster until member add`
          : `STARTED  ${id}`;
    return labAnswer(
      { ...status, started: id, isNew, isRecovered, changed },
      isNew ? [add] : [command('lab status', [], labFlags(flags.dir))],
      headline,
    );
  }
}
