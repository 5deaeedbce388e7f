import Table from 'cli-table3';
import { escapePart } from '../frame/escape.ts';
import { displayWidth, padTo } from './style.ts';

/** A column of a listing. Columns with `drop` go when the rows are too wide, the lowest number first. */
export interface Column<Row> {
  header: string;
  /** Text in its colour; null shows as `-`. */
  cell(row: Row): string | number | null | undefined;
  /** Default: right when every cell is a number. */
  align?: 'left' | 'right';
  drop?: number;
  /** False leaves it out. */
  when?: boolean;
}

const EDGES =
  'top top-mid top-left top-right bottom bottom-mid bottom-left bottom-right left left-mid mid mid-mid right right-mid';
const CHARS = { ...Object.fromEntries(EDGES.split(' ').map((name) => [name, ''])), middle: '  ' };
const PLAIN = { 'padding-left': 0, 'padding-right': 0, head: [], border: [] };

/**
 * Rows as aligned columns without borders, two spaces apart, never wrapped. The rows are streamed: the first
 * `sample` rows decide the widths, and later ones may be wider.
 */
export function* columns<Row>(
  rows: Iterable<Row>,
  spec: readonly Column<Row>[],
  { width = Infinity, headers = true, sample = 100 } = {},
): Generator<string> {
  const iterator = rows[Symbol.iterator]();
  const first: Row[] = [];
  let next = iterator.next();
  for (; !next.done && first.length < sample; next = iterator.next()) first.push(next.value);
  let laid = spec.filter((column) => column.when !== false).map((column) => lay(column, first));
  const tooWide = (): boolean => laid.reduce((sum, column) => sum + column.width + 2, 0) > width;
  const droppable = laid.filter((column) => column.drop !== undefined).sort((a, b) => (a.drop ?? 0) - (b.drop ?? 0));
  for (const gone of droppable) if (tooWide()) laid = laid.filter((column) => column !== gone);
  const table = new Table({ chars: CHARS, style: PLAIN, colAligns: laid.map((column) => column.align) });
  if (headers) table.push(laid.map((column) => column.header));
  table.push(...first.map((_, at) => laid.map((column) => column.cells[at] ?? '')));
  // cli-table3 adds colour resets that the cells already have.
  const drawn = table.length === 0 ? [] : table.toString().replaceAll('\u001b[39m', '').split('\n');
  for (const line of drawn) yield `  ${line}`.trimEnd();
  for (; !next.done; next = iterator.next()) {
    const { value } = next;
    yield `  ${laid.map((column) => padTo(cellText(column.cell(value)), column.width, column.align)).join('  ')}`.trimEnd();
  }
}

function cellText(value: string | number | null | undefined): string {
  return escapePart(String(value ?? '-'));
}

function lay<Row>(column: Column<Row>, rows: readonly Row[]) {
  const values = rows.map((row) => column.cell(row));
  const cells = values.map(cellText);
  const known = values.filter((value) => value != null);
  const isNumeric = known.length > 0 && known.every((value) => typeof value === 'number');
  const width = Math.max(1, ...[column.header, ...cells].map(displayWidth));
  const align: 'left' | 'right' = isNumeric ? 'right' : 'left';
  return { align, ...column, cells, width };
}
