import { Flags } from '@oclif/core';
import { compareOpened } from '../../cli/recover/agreement.ts';
import { type Answer, BaseCommand } from '../../cli/frame/base-command.ts';
import { givenFlags, placeArg, textFlag } from '../../cli/flags/common.ts';
import {
  lockedExits,
  nothingRead,
  openNamed,
  placeErrors,
  placeFindings,
  placeFlags,
  refuseUnreached,
  withRights,
} from '../../cli/flags/places.ts';
import { fsckLines } from '../../cli/render/agreement.ts';
import { describeCluster } from '../../cli/render/words.ts';
import { EXIT } from '../../engine/errors.ts';
import { fsck, type FsckReport } from '../../engine/workflows/inspect/fsck.ts';
import type { EntryDecoder, MemberReading } from '../../engine/model/reading.ts';
import { decoderFor } from '../../engine/cluster/disks/decoders.ts';
import { command } from '../../engine/model/command.ts';

/** The walk over the entries reports this conflict itself, with every entry that differs. */
const SAME_FINDING: Readonly<Record<string, string>> = { 'content-differs': 'same-position-other-content' };

export default class InspectFsck extends BaseCommand<FsckReport> {
  static override summary = 'Check logs and snapshots, and compare the members';
  static override description = `Reads the data of each member completely and reports damage and contradictions. Each
finding names its rule, file and byte offset. Exits 3 if there is an error, or a warning when you use --fail-on warn.`;
  static override examples = ['etcd-1:/var/lib/etcd etcd-2:/var/lib/etcd', '/var/lib/etcd --fail-on warn'];
  static override commonFlags = ['fail-on', 'wal-dir', 'json'];
  static override strict = false;
  static override args = { place: placeArg() };
  static override flags = {
    ...placeFlags,
    'fail-on': Flags.option({ options: ['warn', 'error'] as const, default: 'error' as const })({
      summary: 'Lowest severity that causes exit 3',
    }),
    decode: textFlag('<name or command>', 'Decoder for entries (default: chosen from the data format)'),
  };

  protected async execute(): Promise<Answer<FsckReport>> {
    const { argv, flags } = await this.parse(InspectFsck);
    const places = argv as string[];
    const opened = await openNamed(places, flags, { progress: this.progress });
    if (nothingRead(opened) !== null) refuseUnreached(opened);
    const readings = opened.flatMap((member) => (member.kind === 'reading' ? [member.reading] : []));
    const decoders = new Map<MemberReading, EntryDecoder>();
    for (const reading of readings) decoders.set(reading, await decoderFor(reading.report, flags.decode));
    const { groups, strangers, conflicts, notChecked } = await compareOpened(opened, this.config.version);
    const { report, findings } = fsck(readings, { groups, decoderOf: (reading) => decoders.get(reading) ?? null });
    const told = new Set(findings.map(({ rule }) => SAME_FINDING[rule] ?? rule));
    const all = [
      ...findings,
      ...placeFindings(opened.filter((member) => member.kind !== 'reading')),
      ...strangers,
      ...conflicts.filter(({ rule }) => !told.has(rule)),
    ];
    const unchecked = opened.flatMap(({ kind, label }) =>
      kind === 'evidence' ? [`the entries of ${label} were not checked: an evidence file holds none`] : [],
    );
    report.notChecked.push(...unchecked, ...notChecked);
    const incomplete = [...lockedExits(opened), ...unchecked.map(() => EXIT.unverifiable)];
    const reports = readings.map((reading) => reading.report);
    return {
      data: report,
      findings: all,
      next: [...withRights(opened), command('inspect member', places, givenFlags(placeFlags, flags))],
      exits: [
        ...incomplete,
        ...placeErrors(opened).map((error) => error.exitCode),
        ...(report.members.some((member) => member.fault !== null) ? [3 as const] : []),
        ...(flags['fail-on'] === 'warn' && all.some((finding) => finding.severity === 'warn') ? [3 as const] : []),
      ],
      screen: (style) => fsckLines(report, all, describeCluster(reports), style, incomplete.length > 0),
    };
  }
}
