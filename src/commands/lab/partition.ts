import { Flags } from '@oclif/core';
import { type Answer, BaseCommand } from '../../cli/frame/base-command.ts';
import { durationFlag, listFlag, sizeFlag, textFlag } from '../../cli/flags/common.ts';
import { labAnswer, labDirFlag, labFlags, orderLab } from '../../cli/practice/lab-frame.ts';
import { UsageError } from '../../engine/errors.ts';
import type { LabStatus } from '../../engine/workflows/lab/orders.ts';
import { command } from '../../engine/model/command.ts';

export interface LabPartitionReport extends LabStatus {
  fault: string;
  affected: { from: string; to: string }[];
}

export default class LabPartition extends BaseCommand<LabPartitionReport> {
  static override summary = 'Cut or slow the links between members';
  static override description = `--mode cut resets connections, and --mode stall keeps them open but passes no data.
--delay, --jitter and --throttle slow links down without breaking them. Partitions accumulate until lab heal removes
them all. Clients connect to members directly and are not affected.`;
  static override examples = [
    '--isolate n1',
    '--groups n1,n2/n3,n4,n5 --mode stall',
    '--one-way n1:n2',
    '--bridge n3',
    '--delay 50ms --jitter 20ms',
  ];
  static override commonFlags = ['isolate', 'groups', 'one-way', 'mode', 'delay', 'dir'];
  static override flags = {
    dir: labDirFlag,
    isolate: listFlag('<id>', 'Cut this member off from all others'),
    groups: textFlag('<a,b/c>', 'Let members reach only the others in their group'),
    bridge: textFlag('<id>', 'Split the other members in two (or into --groups); only this member reaches both sides'),
    'one-way': listFlag('<a:b>', 'Block messages from member a to member b'),
    mode: Flags.option({ options: ['cut', 'stall'] as const })({ summary: 'How links break (default cut)' }),
    delay: durationFlag({ summary: 'Delay to add in each direction' }),
    jitter: durationFlag({ summary: 'Random extra delay, up to this much' }),
    throttle: sizeFlag({ helpValue: '<size>', summary: 'Bytes per second in each direction' }),
  };

  protected async execute(): Promise<Answer<LabPartitionReport>> {
    const { flags } = await this.parse(LabPartition);
    const { affectedLinks, parseGroups, parseOneWay } = await import('../../engine/workflows/lab/partition.ts');
    const { showFault } = await import('../../engine/workflows/lab/faults.ts');
    const isSlow = flags.delay !== undefined || flags.jitter !== undefined || flags.throttle !== undefined;
    const choice = {
      isolate: flags.isolate,
      groups: flags.groups === undefined ? undefined : parseGroups(flags.groups),
      bridge: flags.bridge,
      oneWay: flags['one-way']?.map(parseOneWay),
    };
    if (Object.values(choice).every((value) => value === undefined) && !isSlow)
      throw new UsageError(
        'no links given',
        'Add --isolate, --groups, --bridge or --one-way; --delay alone slows every link',
      );
    const members = (await orderLab(flags.dir, { kind: 'status' })).members.map((member) => member.id);
    const links = affectedLinks(choice, members);
    const fault = {
      mode: flags.mode ?? (isSlow ? null : 'cut'),
      stalls: 'both' as const,
      delayMs: flags.delay ?? 0,
      jitterMs: flags.jitter ?? 0,
      bytesPerSecond: flags.throttle ?? null,
    };
    const status = await orderLab(flags.dir, { kind: 'links', links, fault }, this.globals.timeout ?? 10_000);
    return labAnswer(
      { ...status, fault: showFault(fault), affected: links },
      [command('lab status', [], labFlags(flags.dir)), command('lab heal', [], labFlags(flags.dir))],
      `IN FORCE  ${showFault(fault)} on ${links.length} of ${members.length * (members.length - 1)} links`,
    );
  }
}
