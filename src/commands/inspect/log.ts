import { Flags } from '@oclif/core';
import { type Answer, BaseCommand } from '../../cli/frame/base-command.ts';
import { countFlag, givenFlags, placeArg, textFlag, choiceFlag } from '../../cli/flags/common.ts';
import { oneReading, openNamed, placeFlags } from '../../cli/flags/places.ts';
import { decodedFields, logLines, type LogRow } from '../../cli/render/log.ts';
import { head } from '../../cli/render/screen.ts';
import type { Style } from '../../cli/render/style.ts';
import { type LogSelection, rangeOf, selectRecords } from '../../engine/workflows/inspect/log-rows.ts';
import { UsageError } from '../../engine/errors.ts';
import type { EntryDecoder, MemberReading } from '../../engine/model/reading.ts';
import { storeNamed } from '../../engine/products/index.ts';
import { decoderFor } from '../../engine/cluster/disks/decoders.ts';
import { command } from '../../engine/model/command.ts';

export default class InspectLog extends BaseCommand<{ label: string; entries: Iterable<LogRow> }> {
  static override summary = 'Show the decoded entries of a log';
  static override description = `Lists the Raft log of one member. Values are hidden unless you add --redact none. The
decoder is chosen to match the store, unless you add --decode. With --redact none, a payload that cannot be decoded is
shown in hex.

A transaction is shown with its first operations, or with all if you add --verbose. Those after "else" run if its
comparisons fail. The log does not record which branch ran.

Memory use does not grow with the size of the log.`;
  static override examples = [
    'etcd-1:/var/lib/etcd --tail 20',
    'etcd-1.tgz --around 2172',
    '/opt/consul --kind conf-change --format ndjson',
  ];
  static override commonFlags = ['tail', 'around', 'from-index', 'to-index', 'redact'];
  static override args = { place: placeArg() };
  static override flags = {
    ...placeFlags,
    'at-byte': countFlag(0, 'Show the record at this byte offset of its file', '<offset>'),
    'from-index': countFlag(0, 'First index to show', '<index>'),
    'to-index': Flags.integer({ min: 0, aliases: ['to'], helpValue: '<index>', summary: 'Last index to show' }),
    around: countFlag(1, 'Show this index and the entries around it', '<index>'),
    term: countFlag(0, 'Show only entries of this term'),
    kind: choiceFlag(['command', 'noop', 'conf-change'], 'Show only entries of this kind'),
    tail: countFlag(1, 'Show only the last n entries'),
    decode: textFlag(
      '<name or command>',
      'Decoder: etcd, consul, sider (a service registry), or a program that reads an entry and prints a line of JSON',
    ),
    from: textFlag(
      '<index|file>',
      'Take the path of the data directory from a static pod manifest, systemd unit or server configuration; --from <number> is short for --from-index',
    ),
  };

  protected async execute(): Promise<Answer<{ label: string; entries: Iterable<LogRow> }>> {
    const { args, flags } = await this.parse(InspectLog);
    // A number in `--from` is the first index. Anything else names a manifest, as in the other commands.
    const index = flags.from !== undefined && /^\d+$/.test(flags.from) ? Number(flags.from) : undefined;
    if (index !== undefined && flags['from-index'] !== undefined)
      throw new UsageError(`--from ${index} and --from-index both name the first index`, 'Leave out --from');
    const firstIndex = flags['from-index'] ?? index;
    const place = args.place === undefined ? [] : [args.place];
    const source = givenFlags(placeFlags, { ...flags, from: index === undefined ? flags.from : undefined });
    const reading = oneReading(await openNamed(place, source, { depth: 'log', progress: this.progress }));
    const selection: LogSelection = {
      ...(firstIndex === undefined ? {} : { from: firstIndex }),
      ...(flags['to-index'] === undefined ? {} : { to: flags['to-index'] }),
      ...(flags.around === undefined ? {} : { around: flags.around }),
      ...(flags['at-byte'] === undefined ? {} : { atByte: flags['at-byte'] }),
      ...(flags.term === undefined ? {} : { term: flags.term }),
      ...(flags.kind === undefined ? {} : { kind: flags.kind === 'conf-change' ? 'confChange' : flags.kind }),
      ...(flags.tail === undefined ? {} : { tail: flags.tail }),
    };
    const range = rangeOf(selection, reading);
    const decode = await decoderFor(reading.report, flags.decode);
    const entries = { [Symbol.iterator]: () => this.rowsOf(reading, selection, decode) };
    return {
      data: { label: reading.report.label, entries },
      findings: reading.findings,
      next: [command('inspect fsck', place, source)],
      rows: () => entries,
      screen: (style) => logLines(headingLines(reading, range, this.globals.redact, style), entries, style),
    };
  }

  private *rowsOf(reading: MemberReading, selection: LogSelection, decode: EntryDecoder): Generator<LogRow> {
    for (const record of selectRecords(reading, selection)) {
      const { file, byteOffset } = record;
      if (record.type === 'damage') {
        const { fromIndex, toIndex, reason } = record;
        yield {
          index: fromIndex,
          toIndex,
          term: null,
          kind: 'DAMAGED',
          bytes: null,
          file,
          byteOffset,
          op: null,
          key: null,
          valueBytes: null,
          detail: reason,
          damaged: true,
        };
        continue;
      }
      const { index, term, kind, bytes, appendedAt } = record;
      yield {
        index,
        term,
        kind,
        bytes,
        file,
        byteOffset,
        ...decodedFields(decode(record), this.globals.redact, record),
        ...(appendedAt === undefined ? {} : { appendedAt }),
      };
    }
  }
}

function headingLines(
  reading: MemberReading,
  range: { from?: number; to?: number },
  redaction: string,
  style: Style,
): string[] {
  const { report } = reading;
  const last = report.damage.reduce((most, range) => Math.max(most, range.tail?.index ?? 0), report.log.lastIndex);
  const lost = report.damage.reduce(
    (sum, range) => sum + (range.fromIndex === null ? 1 : (range.toIndex ?? range.fromIndex) - range.fromIndex + 1),
    0,
  );
  const total = Math.max(0, last - report.log.firstIndex + 1);
  const from = Math.max(range.from ?? report.log.firstIndex, 1);
  const shown =
    from > last ? `nothing to show: the log ends at ${last}` : `showing ${from}-${Math.min(range.to ?? last, last)}`;
  const hidden = redaction === 'none' ? 'values shown' : 'values hidden (--redact none shows them)';
  return head(
    style,
    lost > 0 ? 'DAMAGED' : 'LOG',
    lost > 0 ? `${lost} of ${total} entries` : `${total} entries`,
    `${storeNamed(report.store).reading.logTitle}  ${shown}  ${hidden}`,
  );
}
