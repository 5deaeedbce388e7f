import type {
  CommandPlace,
  Machine,
  SnapshotSource,
  SnapshotStream,
  StreamMachine,
} from '../../../src/engine/library/index.ts';

export const encode = (value: unknown): Uint8Array => Buffer.from(JSON.stringify(value));

export function decode(bytes: Uint8Array): Record<string, unknown> {
  try {
    return Object(JSON.parse(Buffer.from(bytes).toString())) as Record<string, unknown>;
  } catch {
    return {};
  }
}

export interface Row {
  key: string;
  sum: number;
  isLocked: boolean;
}

export const encodeRow = (row: Row): Uint8Array => Buffer.from(`${JSON.stringify(row)}\n`);

/** A correct machine of sums that can be locked. Queries do not show the locks. */
export class Tally implements Machine {
  name = 'tally';
  rows = new Map<string, Row>();

  apply(command: Uint8Array, _place: CommandPlace): Uint8Array {
    const { op, key, by } = decode(command);
    if (typeof key !== 'string') return encode('bad');
    const row = this.rows.get(key) ?? { key, sum: 0, isLocked: false };
    if (op === 'lock') return this.store({ ...row, isLocked: true });
    if (op !== 'add' || typeof by !== 'number') return encode('bad');
    return row.isLocked ? encode('locked') : this.store({ ...row, sum: row.sum + by });
  }

  query(_request: Uint8Array): Uint8Array {
    return encode(Object.fromEntries(this.sorted().map(({ key, sum }) => [key, sum])));
  }

  snapshot(): Uint8Array {
    return Buffer.concat(this.sorted().map(encodeRow));
  }

  restore(snapshot: Uint8Array): void {
    this.rows = new Map();
    this.load(Buffer.from(snapshot).toString());
  }

  store(row: Row): Uint8Array {
    this.rows.set(row.key, row);
    return encode(row.sum);
  }

  sorted(): Row[] {
    return [...this.rows.values()].sort((a, b) => (a.key < b.key ? -1 : 1));
  }

  /** Returns the unfinished last line. */
  load(text: string): string {
    const lines = text.split('\n');
    for (const line of lines.slice(0, -1)) this.store(JSON.parse(line) as Row);
    return lines.at(-1) ?? '';
  }
}

/** Writes the same bytes as a stream. */
export class StreamTally extends Tally implements StreamMachine {
  /** Holds back the chunks. */
  gate: Promise<unknown> = Promise.resolve();
  readonly calls: string[] = [];

  snapshotStream(): SnapshotStream {
    this.calls.push('open');
    return { chunks: this.write(this.sorted()), close: () => void this.calls.push('close') };
  }

  async restoreStream(source: SnapshotSource): Promise<void> {
    this.calls.push('restore');
    this.rows = new Map();
    const decoder = new TextDecoder();
    let rest = '';
    for await (const chunk of source) rest = this.load(rest + decoder.decode(chunk, { stream: true }));
  }

  async *write(rows: Iterable<Row>): AsyncGenerator<Uint8Array> {
    await this.gate;
    for (const row of rows) yield encodeRow(row);
  }
}

/** A wrong way to change `apply`: it doubles old commands too. */
export class DoublingTally extends Tally {
  isDoubling = (): boolean => true;

  override apply(command: Uint8Array, place: CommandPlace): Uint8Array {
    if (this.isDoubling()) super.apply(command, place);
    return super.apply(command, place);
  }
}

/** The right way: it doubles only after the command `DOUBLE`. */
export class SwitchedTally extends DoublingTally {
  override isDoubling = (): boolean => this.rows.has('double');

  override apply(command: Uint8Array, place: CommandPlace): Uint8Array {
    if (decode(command)['op'] !== 'double') return super.apply(command, place);
    return this.store({ key: 'double', sum: 0, isLocked: true });
  }
}

export const DOUBLE = encode({ op: 'double' });
export const add = (key: string, by = 1): Uint8Array => encode({ op: 'add', key, by, note: { tags: ['t'] } });
