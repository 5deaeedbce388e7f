import path from 'node:path';
import { type DecodedEntry, type LogEntry, nestedOperations } from '../../engine/model/reading.ts';
import { WAL_FILE } from '../../engine/raft/native/layout.ts';
import { escapeControl, jsonKey, type Redaction, showValue } from '../frame/escape.ts';
import type { Lines, Style } from './style.ts';
import { columns } from './table.ts';

/** An operation inside a transaction. */
interface NestedFields extends Pick<
  DecodedEntry,
  'op' | 'verb' | 'key' | 'valueBytes' | 'detail' | 'branch' | 'omitted'
> {
  value?: string;
  nested?: NestedFields[];
}

interface DecodedFields extends NestedFields, Pick<DecodedEntry, 'requestId' | 'undecodable'> {
  /** The payload, if it was not decoded and values are shown. */
  hex?: string;
}

/** A row of `inspect log`: an entry, or a damaged range, which has no operation. */
export interface LogRow extends Omit<DecodedFields, 'op'> {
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

/** Without `--verbose`, a row shows this much of a transaction and of a payload that was not decoded. */
const SHOWN_OPERATIONS = 8;
const SHOWN_HEX_BYTES = 64;

/** The fields of a decoded entry that `--redact` allows to be shown. */
export function decodedFields(entry: DecodedEntry, redaction: Redaction, record?: LogEntry): DecodedFields {
  const { undecodable, isOpaque, requestId = record?.requestId } = entry;
  // A payload that is not understood may hold anything, so it counts as a value.
  const showsHex = redaction === 'none' && (undecodable === true || isOpaque === true);
  return {
    ...operationFields(entry, redaction),
    ...(requestId !== undefined && { requestId }),
    ...(undecodable && { undecodable }),
    ...(showsHex && record && { hex: Buffer.from(record.data).toString('hex') }),
  };
}

function operationFields(entry: DecodedEntry, redaction: Redaction): NestedFields {
  const { op, verb, valueBytes, nested, branch, omitted } = entry;
  const key = jsonKey(entry.key, redaction);
  const value = showValue(entry.value, redaction);
  return {
    op,
    ...(verb !== undefined && { verb }),
    key,
    valueBytes,
    detail: redaction === 'all' && key !== null ? '' : entry.detail,
    ...(value !== undefined && { value }),
    ...(branch !== undefined && { branch }),
    ...(nested && { nested: nested.map((each) => operationFields(each, redaction)) }),
    ...(omitted !== undefined && { omitted }),
  };
}

/** The heading, followed by the rows as they are read. */
export function* logLines(head: readonly string[], rows: Iterable<LogRow>, style: Style): Lines {
  yield* head;
  yield* columns(rows, [
    { header: '', cell: (row) => (row.damaged ? style.bad('>') : '') },
    { header: 'INDEX', cell: (row) => row.index, align: 'right' },
    { header: 'TERM', cell: (row) => (row.damaged ? '?' : row.term), align: 'right' },
    { header: 'KIND', cell: ({ kind }) => (kind === 'confChange' ? 'conf-change' : style.state(kind)) },
    { header: 'BYTES', cell: (row) => row.bytes, align: 'right' },
    { header: 'AT BYTE', cell: formatOffset, align: 'right' },
    { header: 'WHAT', cell: (row) => describeEntry(row, style) },
  ]);
}

/** The embedded engine keeps its newest entries in a second file. */
function formatOffset({ file, byteOffset }: LogRow): string | number {
  return path.posix.basename(file) === WAL_FILE ? `${WAL_FILE} ${byteOffset}` : byteOffset;
}

type DescribedRow = Omit<LogRow, 'kind' | 'bytes' | 'file' | 'byteOffset' | 'appendedAt'>;

export function describeEntry(row: DescribedRow, style: Style): string {
  const { damaged, index, detail, op, key, valueBytes, value, requestId, hex } = row;
  if (damaged) {
    const known = index === null ? 'index unknown' : 'index known from its neighbours';
    return style.terminal && style.width < ROOM_FOR_WHOLE_REASON ? detail : `${detail}; ${known}`;
  }
  const isCut = hex !== undefined && !style.verbose && hex.length > 2 * SHOWN_HEX_BYTES;
  const parts = [
    [op ?? [], key === null ? [] : escapeControl(key), describeNested(row, style)].flat().join(' '),
    valueBytes === null ? '' : `${valueBytes} B`,
    detail,
    requestId === undefined ? '' : `request ${requestId}`,
    value === undefined ? '' : `= ${value}`,
    hex === undefined ? '' : `hex ${isCut ? `${hex.slice(0, 2 * SHOWN_HEX_BYTES)}...` : hex}`,
  ];
  return parts.filter((part) => part !== '').join('  ');
}

/** `put /a (12 B), delete /b, else get /a`. */
function describeNested(row: DescribedRow, { verbose }: Style): string[] {
  const all = nestedOperations<NestedFields>(row);
  const shown = verbose ? all : all.slice(0, SHOWN_OPERATIONS);
  const words = shown.map(({ op, verb = op, key, valueBytes, detail, value, branch }) => {
    const facts = [valueBytes === null ? '' : `${valueBytes} B`, detail].filter((fact) => fact !== '');
    return [
      branch === 'else' ? `else ${verb}` : verb,
      key === null ? [] : escapeControl(key),
      facts.length === 0 ? [] : `(${facts.join(', ')})`,
      value === undefined ? [] : `= ${value}`,
    ]
      .flat()
      .join(' ');
  });
  const more = all.length - shown.length + (row.omitted ?? 0);
  return words.length === 0 ? [] : [`${words.join(', ')}${more > 0 ? ` and ${more} more` : ''}`];
}
