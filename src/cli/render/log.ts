import path from 'node:path';
import type { DecodedEntry } from '../../engine/model/reading.ts';
import { WAL_FILE } from '../../engine/raft/native/layout.ts';
import { jsonKey, type Redaction, showKey, showValue } from '../frame/escape.ts';
import type { Lines, Style } from './style.ts';
import { columns } from './table.ts';

/** A row of `inspect log`: an entry, or a damaged range, which has no operation. */
export interface LogRow extends Omit<ReturnType<typeof decodedFields>, 'op'> {
  op: string | null;
  index: number | null;
  /** Last index of a damaged range. */
  toIndex?: number | null;
  term: number | null;
  kind: string;
  bytes: number | null;
  file: string;
  byteOffset: number;
  appendedAt?: string;
  damaged?: true;
}

/** Below this width a damaged row keeps its reason and drops how its index is known. */
const ROOM_FOR_WHOLE_REASON = 90;

/** The fields of a decoded entry that `--redact` allows to be shown. */
export function decodedFields(entry: DecodedEntry, redaction: Redaction) {
  const { op, valueBytes, nested, undecodable } = entry;
  const key = jsonKey(entry.key, redaction);
  const value = showValue(entry.value, redaction);
  return {
    op,
    key,
    valueBytes,
    detail: redaction === 'all' && key !== null ? '' : entry.detail,
    ...(value !== undefined && { value }),
    ...(nested && {
      nested: nested.map((each) => ({ op: each.op, key: jsonKey(each.key, redaction), valueBytes: each.valueBytes })),
    }),
    ...(undecodable && { undecodable }),
  };
}

/** The heading, followed by the rows as they are read. */
export function* logLines(head: readonly string[], rows: Iterable<LogRow>, redaction: Redaction, style: Style): Lines {
  yield* head;
  yield* columns(rows, [
    { header: '', cell: (row) => (row.damaged ? style.bad('>') : '') },
    { header: 'INDEX', cell: (row) => row.index, align: 'right' },
    { header: 'TERM', cell: (row) => (row.damaged ? '?' : row.term), align: 'right' },
    { header: 'KIND', cell: ({ kind }) => (kind === 'confChange' ? 'conf-change' : style.state(kind)) },
    { header: 'BYTES', cell: (row) => row.bytes, align: 'right' },
    { header: 'AT BYTE', cell: formatOffset, align: 'right' },
    { header: 'WHAT', cell: (row) => describeEntry(row, redaction, style) },
  ]);
}

/** The embedded engine keeps its newest entries in a second file. */
function formatOffset({ file, byteOffset }: LogRow): string | number {
  return path.posix.basename(file) === WAL_FILE ? `${WAL_FILE} ${byteOffset}` : byteOffset;
}

function describeEntry(
  { damaged, index, detail, op, key, valueBytes, value }: LogRow,
  redaction: Redaction,
  style: Style,
) {
  if (damaged) {
    const known = index === null ? 'index unknown' : 'index known from its neighbours';
    return style.terminal && style.width < ROOM_FOR_WHOLE_REASON ? detail : `${detail}; ${known}`;
  }
  // Keys were redacted when the row was made: here they are only made safe to print.
  const shown = key === null ? [] : showKey(key, redaction === 'all' ? 'values' : redaction);
  const size = valueBytes === null ? '' : `${valueBytes} B`;
  const parts = [[op ?? [], shown].flat().join(' '), size, detail, value === undefined ? '' : `= ${value}`];
  return parts.filter((part) => part !== '').join('  ');
}
