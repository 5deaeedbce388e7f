import { Flags } from '@oclif/core';
import type { Answer } from '../../cli/answer.ts';
import { BaseCommand } from '../../cli/base-command.ts';
import { placeArg } from '../../cli/flags.ts';
import { lockedExits, openNamed, placeFindings, placeFlags } from '../../cli/places.ts';
import { toolCommand } from '../../cli/quote.ts';
import { fsckLines } from '../../cli/render/agreement.ts';
import { contextOf } from '../../cli/render/words.ts';
import { fsck, type FsckReport } from '../../engine/disks/inspect/fsck.ts';
import type { EntryDecoder, MemberReading } from '../../engine/model/reading.ts';
import { decoderFor } from '../../engine/disks/readers/decoders.ts';
import { respell } from '../../cli/respell.ts';
import { encryptionFlags } from '../../cli/encryption-flags.ts';

export default class InspectFsck extends BaseCommand<FsckReport> {
  static override summary = 'Check logs and snapshots, and compare the members';
  static override description = `Every finding names its rule, file and byte. Exit 3 when one is an error; with
--fail-on warn, also when one is a warning.`;
  static override examples = [
    '<%= config.bin %> inspect fsck n1 n2 n3',
    '<%= config.bin %> inspect fsck n1 --fail-on warn',
  ];
  static override strict = false;
  static override args = { place: placeArg() };
  static override flags = {
    ...placeFlags,
    deep: Flags.boolean({ hidden: true, summary: 'Accepted for old scripts: every file is always read whole' }),
    'fail-on': Flags.option({ options: ['warn', 'error'] as const, default: 'error' as const })({
      summary: 'Lowest severity that makes exit 3',
    }),
    decode: Flags.string({
      helpValue: '<name or command>',
      summary: 'Decoder for entries (default: chosen by the store)',
    }),
  };

  protected async execute(): Promise<Answer<FsckReport>> {
    const { argv, flags } = await this.parse(InspectFsck);
    const places = argv as string[];
    const opened = await openNamed(places, flags, { progress: this.progress });
    const readings = opened.flatMap((member) => (member.kind === 'reading' ? [member.reading] : []));
    const decoders = new Map<MemberReading, EntryDecoder>();
    for (const reading of readings) decoders.set(reading, await decoderFor(reading.report, flags.decode));
    const { report, findings } = fsck(readings, { decoderOf: (reading) => decoders.get(reading) ?? null });
    const all = [...findings, ...placeFindings(opened.filter((member) => member.kind !== 'reading'))];
    return {
      data: report,
      findings: all,
      next: [toolCommand('inspect member', ...places, ...respell(encryptionFlags, flags))],
      exits: [
        ...lockedExits(opened),
        ...opened.flatMap((member) => (member.kind === 'unreadable' ? [member.error.exitCode] : [])),
        ...(report.members.some((member) => member.fault !== null) ? [3 as const] : []),
        ...(flags['fail-on'] === 'warn' && all.some((finding) => finding.severity === 'warn') ? [3 as const] : []),
      ],
      screen: (style) => fsckLines(report, all, contextOf(readings.map((reading) => reading.report)), style),
    };
  }
}
