/** First line of a history. */
export interface HistoryHeader {
  readonly v: 1;
  readonly t: 'header';
  readonly model: 'kv';
  readonly seed: string;
  readonly nodes: readonly string[];
  readonly unit: 'ns';
  readonly version: string;
}

export type HistoryOp = 'put' | 'get' | 'cas' | 'append' | 'delete';
export type HistoryLevel = 'linearizable' | 'follower' | 'stale';

/** The fields that the start and the end of an operation share. */
interface OperationLine {
  /** The line number, and the time in nanoseconds. */
  readonly i: number;
  readonly ts: number;
  /** The client process. */
  readonly p: number;
  readonly op: HistoryOp;
  readonly k: string;
  readonly id: string;
}

/** `fail` means that an operation never took effect. `info` means that this is unknown, and retires its process. */
export type HistoryLine =
  | (OperationLine & {
      readonly t: 'invoke';
      readonly x?: string | readonly [string | null, string];
      readonly node: string;
      readonly level?: HistoryLevel;
    })
  | (OperationLine & {
      readonly t: 'ok';
      readonly r: string | boolean | null;
      readonly term?: number;
      readonly index: number;
      readonly level?: HistoryLevel;
      readonly token?: number;
    })
  | (OperationLine & { readonly t: 'fail' | 'info'; readonly err: string })
  | {
      readonly i: number;
      readonly t: 'fault';
      readonly ts: number;
      readonly kind: string;
      readonly detail: unknown;
      readonly phase: 'start' | 'end';
    }
  /** The log entry that an operation produced, written at the end of a run. An external checker may ignore it. */
  | { readonly i: number; readonly t: 'applied'; readonly index: number; readonly id: string };

export interface History {
  readonly header: HistoryHeader;
  readonly lines: readonly HistoryLine[];
}

/** @throws {RangeError} When a line is invalid or out of order. The message names the line. */
export function parseHistory(text: string): History {
  const rows = text.split('\n').filter((row) => row.trim() !== '');
  const values = rows.map((row, at): Record<string, unknown> => {
    try {
      const value: unknown = JSON.parse(row);
      if (typeof value === 'object' && value !== null && !Array.isArray(value)) return value as Record<string, unknown>;
    } catch (error) {
      throw new RangeError(`history, line ${at + 1}: not JSON`, { cause: error });
    }
    throw new RangeError(`history, line ${at + 1}: no object`);
  });
  const [header, ...lines] = values;
  if (header?.['t'] !== 'header' || header['v'] !== 1 || header['model'] !== 'kv')
    throw new RangeError('history, line 1: no header of a kv history, version 1');
  let last = 0;
  for (const [at, line] of lines.entries()) {
    const { i, t } = line as { i?: unknown; t?: unknown };
    if (typeof i !== 'number' || i <= last) throw new RangeError(`history, line ${at + 2}: "i" must grow`);
    if (typeof t !== 'string' || !['invoke', 'ok', 'fail', 'info', 'fault', 'applied'].includes(t))
      throw new RangeError(`history, line ${at + 2}: unknown kind ${String(t)}`);
    last = i;
  }
  return { header: header as unknown as HistoryHeader, lines: lines as unknown as HistoryLine[] };
}

/** An operation with its start and end. Times are line numbers, which have the same order as time but never tie. */
export interface Operation {
  readonly id: string;
  readonly p: number;
  readonly op: HistoryOp;
  readonly k: string;
  readonly x: string | readonly [string | null, string] | undefined;
  readonly level: HistoryLevel;
  readonly invoked: number;
  /** Null if it was never answered, or answered with `info`. */
  readonly ended: number | null;
  readonly outcome: 'ok' | 'fail' | 'info';
  readonly r: string | boolean | null | undefined;
  readonly index: number | null;
  readonly token: number | null;
}

/**
 * Pairs each invocation with its end.
 * @throws {RangeError} When an end has no start, or a process runs two operations at once.
 */
export function pairOperations({ lines }: History): Operation[] {
  const open = new Map<number, Operation>();
  const lost = new Set<number>();
  const done: Operation[] = [];
  for (const line of lines) {
    if (line.t === 'fault' || line.t === 'applied') continue;
    if (line.t === 'invoke') {
      if (open.has(line.p) || lost.has(line.p))
        throw new RangeError(
          `history, i=${line.i}: process ${line.p} begins an operation while another is open or unknown`,
        );
      open.set(line.p, {
        id: line.id,
        p: line.p,
        op: line.op,
        k: line.k,
        x: line.x,
        level: line.level ?? 'linearizable',
        invoked: line.i,
        ended: null,
        outcome: 'info',
        r: undefined,
        index: null,
        token: null,
      });
      continue;
    }
    const begun = open.get(line.p);
    if (begun === undefined || begun.id !== line.id)
      throw new RangeError(`history, i=${line.i}: process ${line.p} ends ${line.id}, which it did not begin`);
    open.delete(line.p);
    if (line.t === 'info') lost.add(line.p);
    if (line.t === 'ok')
      done.push({ ...begun, ended: line.i, outcome: 'ok', r: line.r, index: line.index, token: line.token ?? null });
    else done.push({ ...begun, ended: line.t === 'fail' ? line.i : null, outcome: line.t });
  }
  return [...done, ...open.values()].sort((a, b) => a.invoked - b.invoked);
}

/** The value of one key, or null if it does not exist. */
export type KeyState = string | null;

export interface StepResult {
  readonly state: KeyState;
  readonly r: string | boolean | null;
}

/** Applies one operation to one key. Both checkers use this as the sequential specification. */
export function applyTo(state: KeyState, { op, x }: Pick<Operation, 'op' | 'x'>): StepResult {
  switch (op) {
    case 'get':
      return { state, r: state };
    case 'put':
      return { state: String(x), r: null };
    case 'append':
      return { state: (state ?? '') + String(x), r: null };
    case 'delete':
      return { state: null, r: state !== null };
    case 'cas': {
      const [expected, next] = x as readonly [string | null, string];
      return expected === state ? { state: next, r: true } : { state, r: false };
    }
  }
}
