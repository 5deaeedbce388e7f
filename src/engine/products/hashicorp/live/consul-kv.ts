import { isUtf8 } from 'node:buffer';
import { z } from 'zod';
import { UnreachableError, UsageError } from '../../../errors.ts';
import type {
  ConditionalChange,
  KvAttributes,
  KvExpectation,
  KvFound,
  KvHeld,
  KvRead,
  KvSwapped,
  KvWritten,
} from '../../../model/kv.ts';
import type { CallOptions, KvAccess } from '../../../live/cluster.ts';
import { writeTogether } from '../../../live/failures.ts';
import type { HttpAnswer, HttpRequest } from '../../../system/http.ts';
import { settleAll } from '../../../system/parallel.ts';
import { APIS, parseAnswer } from './api.ts';
import { type Effect, toDenial, toForeignAnswer } from './failures.ts';

export type Ask = (
  what: string,
  path: string,
  request: HttpRequest,
  effect: Effect,
  also?: readonly number[],
) => Promise<HttpAnswer & { readonly endpoint: string }>;

const index = z.number().int().nonnegative();
const ROW = z.object({
  key: z.string(),
  value: z.base64().nullish(),
  createindex: index,
  modifyindex: index,
  flags: z.string().optional(),
  session: z.string().nullish(),
});
const RESULTS = z.object({ results: z.array(z.object({ kv: ROW })).nullable() });
const ERRORS = z.object({ errors: z.array(z.object({ what: z.string(), opindex: index.optional() })).min(1) });
const HEADER = z
  .string()
  .regex(/^\d{1,15}$/)
  .transform(Number);

type Row = z.output<typeof ROW>;

/** The words with which a transaction reports a missing key or another revision. */
const CONDITION_FAILED = /doesn't exist$|index is stale$|current modify index \d+ != \d+$/;
const MISSING = /doesn't exist$/;

/** Consul takes 64 operations and, by default, 512 KiB in one transaction. */
const TRANSACTION_OPERATIONS = 64;
const TRANSACTION_CHARACTERS = 256 << 10;
const TOO_LARGE = 413;
const REJECTED = 'Consul has rejected it, and nothing was changed';

class TooLargeError extends UsageError {}

/** A URL cannot carry such a key unchanged, because empty segments and dots are resolved on the way. */
const NO_CLEAN_PATH = /^\/|\/\/|(?:^|\/)\.\.?(?:\/|$)|[\s\p{C}]/u;

type Operation = Readonly<Record<string, string | number>>;
type ReadMode = 'consistent' | 'stale';

interface Found {
  readonly row: Row | null;
  readonly headers: HttpAnswer['headers'];
}

interface Outcome extends Pick<Found, 'headers'> {
  /** None if a condition has failed. */
  readonly rows: readonly Row[];
  /** Why those conditions have failed, by the positions of their operations. */
  readonly failed: ReadonlyMap<number, string>;
}

/** The operations for one key, of which exactly one returns a row. */
interface Step {
  readonly key: string;
  readonly operations: readonly Operation[];
}

/** Consul's key-value store. Changes are sent as transactions, because those return the new revision. */
export class ConsulKv implements KvAccess {
  constructor(private readonly ask: Ask) {}

  async put(key: Uint8Array, value: Uint8Array, time: CallOptions): Promise<KvWritten> {
    const name = keyAsText(key);
    const row = await this.change(`put ${name}`, [{ Verb: 'set', Key: name, Value: base64(value) }], time);
    if (row === null) throw new UnreachableError(`put ${name}: Consul did not store it`, 'Run it again');
    return { revision: row.modifyindex, existed: row.createindex !== row.modifyindex };
  }

  async delete(key: Uint8Array, time: CallOptions): Promise<KvWritten> {
    const name = keyAsText(key);
    // If the key does not exist, `get` fails and the transaction has no effect.
    const verbs = ['get', 'delete'].map((verb) => ({ Verb: verb, Key: name }));
    const row = await this.change(`delete ${name}`, verbs, time);
    return { revision: row?.modifyindex ?? 0, existed: row !== null };
  }

  async cas(key: Uint8Array, expected: KvExpectation, value: Uint8Array, time: CallOptions): Promise<KvSwapped> {
    const name = keyAsText(key);
    const found = expected.kind === 'value' ? await this.found(key, time) : null;
    const isThere = expected.kind === 'value' && found !== null && Buffer.from(found.value).equals(expected.value);
    if (expected.kind === 'value' && !isThere) return { swapped: false, found };
    // Index 0 means that the key must not exist.
    const revision = expected.kind === 'revision' ? expected.revision : (found?.revision ?? 0);
    const swap = { Verb: 'cas', Key: name, Value: base64(value), Index: revision };
    const row = await this.change(`cas ${name}`, [swap], time);
    if (row === null) return { swapped: false, found: await this.found(key, time) };
    return { swapped: true, revision: row.modifyindex };
  }

  async get(
    key: Uint8Array,
    { level, timeoutMs }: { level: { readonly kind: string }; timeoutMs: number },
  ): Promise<KvRead & KvAttributes> {
    const name = keyAsText(key);
    const mode = level.kind === 'linearizable' ? 'consistent' : 'stale';
    const { row, headers } = await (NO_CLEAN_PATH.test(name)
      ? this.readByTransaction(name, mode, timeoutMs)
      : this.readByPath(name, mode, timeoutMs));
    return {
      ...toHeld(row),
      index: HEADER.safeParse(headers['x-consul-index']).data ?? row?.modifyindex ?? 0,
      leaderContactMs: HEADER.safeParse(headers['x-consul-lastcontact']).data ?? 0,
    };
  }

  async getMany(keys: readonly Uint8Array[], { timeoutMs }: CallOptions): Promise<KvHeld[]> {
    const steps = keys.map(keyAsText).map((key) => ({ key, operations: [{ Verb: 'get', Key: key }] }));
    const rows = new Map<Step, Row>();
    const readPart = async (part: readonly Step[]): Promise<void> => {
      // Unlike `get`, this is denied to a token that may not read a key, also if that does not exist.
      const checks = part.map(({ key }) => ({ Verb: 'check-index', Key: key, Index: 0 }));
      const { failed } = await this.transaction(`get ${nameSteps(part)}`, checks, 'consistent', timeoutMs);
      const existing = part.filter((_, at) => !MISSING.test(failed.get(at) ?? ''));
      await this.takeSteps('get', existing, 'consistent', timeoutMs, rows);
    };
    await settleAll(splitSteps(steps).map(readPart));
    return steps.map((step) => toHeld(rows.get(step) ?? null));
  }

  async changeIf(changes: readonly ConditionalChange[], { timeoutMs }: CallOptions): Promise<(number | null)[]> {
    const steps = changes.map(({ key, revision, value, flags = '0' }): Step => {
      const target = { Key: keyAsText(key), Index: revision };
      const operations =
        value === null
          ? ['get', 'delete-cas'].map((verb) => ({ Verb: verb, ...target }))
          : [{ Verb: 'cas', ...target, Value: base64(value), Flags: flags }];
      return { key: target.Key, operations };
    });
    const rows = new Map<Step, Row>();
    await writeTogether((note) =>
      settleAll(splitSteps(steps).map((part) => this.takeSteps('cas', part, null, timeoutMs, rows).catch(note))),
    );
    return steps.map((step) => rows.get(step)?.modifyindex ?? null);
  }

  watch(): never {
    throw new UsageError(
      'kv watch: Consul reports only the newest value of a key, not every change',
      'Watch with its own tool: consul watch -type=keyprefix -prefix=<prefix>',
    );
  }

  private async found(key: Uint8Array, { timeoutMs }: CallOptions): Promise<KvFound | null> {
    return (await this.get(key, { level: { kind: 'linearizable' }, timeoutMs })).found;
  }

  private async readByPath(name: string, mode: ReadMode, timeoutMs: number): Promise<Found> {
    const what = `get ${name}`;
    const path = `/v1/kv/${name.split('/').map(encodeURIComponent).join('/')}?${mode}`;
    const { status, headers, body, endpoint } = await this.ask(what, path, { timeoutMs }, 'none', [404]);
    // Any web server answers 404. Only Consul's own means that there is no such key.
    if (status === 404 && headers['x-consul-index'] !== undefined) return { row: null, headers };
    const [row] = z.tuple([ROW]).safeParse(parseRows(body)).data ?? [];
    if (row?.key !== name) throw toForeignAnswer(what, endpoint, APIS.consul);
    return { row, headers };
  }

  private async readByTransaction(name: string, mode: ReadMode, timeoutMs: number): Promise<Found> {
    const { rows, headers } = await this.transaction(`get ${name}`, [{ Verb: 'get', Key: name }], mode, timeoutMs);
    return { row: rows[0] ?? null, headers };
  }

  /** Returns the first result, or null if a condition failed and nothing was changed. */
  private async change(what: string, operations: readonly Operation[], time: CallOptions): Promise<Row | null> {
    return (await this.transaction(what, operations, null, time.timeoutMs)).rows[0] ?? null;
  }

  /** Adds the row of each step whose condition holds. One that fails cancels the transaction, so that goes again without it. */
  private async takeSteps(
    verb: string,
    steps: readonly Step[],
    mode: ReadMode | null,
    timeoutMs: number,
    rows: Map<Step, Row>,
  ): Promise<void> {
    if (steps.length === 0) return;
    const what = `${verb} ${nameSteps(steps)}`;
    const operations = steps.flatMap((step) => step.operations);
    const outcome = await this.transaction(what, operations, mode, timeoutMs).catch((error: unknown) => {
      if (error instanceof TooLargeError && steps.length > 1) return null;
      throw error;
    });
    if (outcome === null) {
      for (const half of [steps.slice(0, steps.length >> 1), steps.slice(steps.length >> 1)])
        await this.takeSteps(verb, half, mode, timeoutMs, rows);
      return;
    }
    const failedKeys = new Set(Array.from(outcome.failed.keys(), (at) => operations[at]?.['Key']));
    const rest = steps.filter(({ key }) => !failedKeys.has(key));
    if (rest.length < steps.length) return this.takeSteps(verb, rest, mode, timeoutMs, rows);
    const found = new Map(outcome.rows.map((row) => [row.key, row]));
    for (const step of steps) {
      const row = found.get(step.key);
      const problem = `${what}: the answer of Consul lacks ${step.key}`;
      if (row === undefined)
        throw new UnreachableError(problem, 'Check that the token may read it, and run this again');
      rows.set(step, row);
    }
  }

  /** @param mode Null for a transaction that writes. */
  private async transaction(
    what: string,
    operations: readonly Operation[],
    mode: ReadMode | null,
    timeoutMs: number,
  ): Promise<Outcome> {
    const body = JSON.stringify(operations.map((operation) => ({ KV: operation }))).replaceAll(
      /"Flags":"(\d+)"/g,
      '"Flags":$1',
    );
    const [path, effect] = mode === null ? (['/v1/txn', 'possible'] as const) : ([`/v1/txn?${mode}`, 'none'] as const);
    const hasManyKeys = new Set(operations.map(({ Key }) => Key)).size > 1;
    const also = hasManyKeys ? [409, TOO_LARGE] : [409];
    const answer = await this.ask(
      what,
      path,
      { method: 'PUT', body, timeoutMs, isFrequent: hasManyKeys },
      effect,
      also,
    );
    if (answer.status === TOO_LARGE) throw new TooLargeError(`${what}: it is too large`, REJECTED);
    const { headers, endpoint } = answer;
    const parsed = parseRows(answer.body);
    const errors = ERRORS.safeParse(parsed).data?.errors ?? [];
    const denied = (reason: string) => toDenial(what, reason, APIS.consul, { path: mode === null ? path : '/v1/kv/' });
    const why = errors.find((error) => !CONDITION_FAILED.test(error.what))?.what;
    if (why !== undefined)
      throw /^permission denied/i.test(why) ? denied(why) : new UsageError(`${what}: ${why.slice(0, 200)}`, REJECTED);
    if (errors.length > 0)
      return { rows: [], failed: new Map(errors.map((error) => [error.opindex ?? -1, error.what])), headers };
    const results = answer.status === 200 ? RESULTS.safeParse(parsed).data?.results : undefined;
    if (results?.[0] !== undefined) return { rows: results.map(({ kv }) => kv), failed: new Map(), headers };
    // Consul leaves out the results that a token may not read.
    if (results !== undefined && mode !== null) throw denied('');
    throw toForeignAnswer(what, endpoint, APIS.consul, effect);
  }
}

function toHeld(row: Row | null): KvHeld {
  return {
    found: row === null ? null : { value: Buffer.from(row.value ?? '', 'base64'), revision: row.modifyindex },
    ...(Number(row?.flags ?? 0) > 0 && { flags: row?.flags }),
    ...(Boolean(row?.session) && { isLeased: true }),
  };
}

/** Each part fits into a transaction. */
function splitSteps(steps: readonly Step[]): Step[][] {
  const parts: Step[][] = [];
  let [count, characters] = [Infinity, 0];
  for (const step of steps) {
    const own = JSON.stringify(step.operations).length;
    if (count + step.operations.length > TRANSACTION_OPERATIONS || characters + own > TRANSACTION_CHARACTERS) {
      parts.push([]);
      [count, characters] = [0, 0];
    }
    parts.at(-1)?.push(step);
    count += step.operations.length;
    characters += own;
  }
  return parts;
}

function nameSteps([first, ...others]: readonly Step[]): string {
  return others.length === 0 ? `${first?.key}` : `${first?.key} and ${others.length} more`;
}

/** Flags have 64 bits, so they are text on this side and never pass through a double. */
function parseRows(body: string): unknown {
  return parseAnswer(body.replaceAll(/"Flags":\s*(\d+)/g, '"Flags":"$1"'));
}

/** @throws {UsageError} For a key that is not text, which Consul does not support. */
function keyAsText(key: Uint8Array): string {
  if (!isUtf8(key)) throw new UsageError('Consul keys must be UTF-8 text', 'Name another key');
  return Buffer.from(key).toString('utf8');
}

function base64(value: Uint8Array): string {
  return Buffer.from(value).toString('base64');
}
