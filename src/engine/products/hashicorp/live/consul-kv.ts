import { isUtf8 } from 'node:buffer';
import { z } from 'zod';
import { UnreachableError, UsageError } from '../../../errors.ts';
import type {
  ConditionalChange,
  KvAttributes,
  KvExpectation,
  KvFound,
  KvRead,
  KvSwapped,
  KvWritten,
} from '../../../model/kv.ts';
import type { CallOptions, KvAccess } from '../../../live/cluster.ts';
import type { HttpAnswer, HttpRequest } from '../../../system/http.ts';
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
const ERRORS = z.object({ errors: z.tuple([z.object({ what: z.string() })], z.unknown()) });
const HEADER = z
  .string()
  .regex(/^\d{1,15}$/)
  .transform(Number);

type Row = z.output<typeof ROW>;

/** The words with which a transaction reports a missing key or another revision. */
const CONDITION_FAILED = /doesn't exist$|index is stale$/;

/** A URL cannot carry such a key unchanged, because empty segments and dots are resolved on the way. */
const NO_CLEAN_PATH = /^\/|\/\/|(?:^|\/)\.\.?(?:\/|$)|[\s\p{C}]/u;

type Operation = Readonly<Record<string, string | number>>;
type ReadMode = 'consistent' | 'stale';

interface Found {
  readonly row: Row | null;
  readonly headers: HttpAnswer['headers'];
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
      ? this.transaction(`get ${name}`, [{ Verb: 'get', Key: name }], mode, timeoutMs)
      : this.readByPath(name, mode, timeoutMs));
    return {
      found: row === null ? null : { value: Buffer.from(row.value ?? '', 'base64'), revision: row.modifyindex },
      index: HEADER.safeParse(headers['x-consul-index']).data ?? row?.modifyindex ?? 0,
      ...(Number(row?.flags ?? 0) > 0 && { flags: row?.flags }),
      ...(Boolean(row?.session) && { isLeased: true }),
      leaderContactMs: HEADER.safeParse(headers['x-consul-lastcontact']).data ?? 0,
    };
  }

  async changeIf(changes: readonly ConditionalChange[], time: CallOptions): Promise<(number | null)[]> {
    const revisions: (number | null)[] = [];
    for (const { key, revision, value, flags = '0' } of changes) {
      const target = { Key: keyAsText(key), Index: revision };
      const operations =
        value === null
          ? ['get', 'delete-cas'].map((verb) => ({ Verb: verb, ...target }))
          : [{ Verb: 'cas', ...target, Value: base64(value), Flags: flags }];
      revisions.push((await this.change(`cas ${target.Key}`, operations, time))?.modifyindex ?? null);
    }
    return revisions;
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

  private async change(what: string, operations: readonly Operation[], time: CallOptions): Promise<Row | null> {
    return (await this.transaction(what, operations, null, time.timeoutMs)).row;
  }

  /**
   * Returns the first result, or no row if a condition failed and nothing was changed.
   * @param mode Null for a transaction that writes.
   */
  private async transaction(
    what: string,
    operations: readonly Operation[],
    mode: ReadMode | null,
    timeoutMs: number,
  ): Promise<Found> {
    const body = JSON.stringify(operations.map((operation) => ({ KV: operation }))).replaceAll(
      /"Flags":"(\d+)"/g,
      '"Flags":$1',
    );
    const [path, effect] = mode === null ? (['/v1/txn', 'possible'] as const) : ([`/v1/txn?${mode}`, 'none'] as const);
    const answer = await this.ask(what, path, { method: 'PUT', body, timeoutMs }, effect, [409]);
    const { headers, endpoint } = answer;
    const parsed = parseRows(answer.body);
    const why = ERRORS.safeParse(parsed).data?.errors[0].what;
    const denied = (reason: string) => toDenial(what, reason, APIS.consul, { path: mode === null ? path : '/v1/kv/' });
    if (why !== undefined) {
      if (/^permission denied/i.test(why)) throw denied(why);
      if (CONDITION_FAILED.test(why)) return { row: null, headers };
      throw new UsageError(`${what}: ${why.slice(0, 200)}`, 'Consul has rejected it, and nothing was changed');
    }
    const results = answer.status === 200 ? RESULTS.safeParse(parsed).data?.results : undefined;
    const row = results?.[0]?.kv;
    if (row !== undefined) return { row, headers };
    // Consul leaves out the results that a token may not read.
    if (results !== undefined && mode !== null) throw denied('');
    throw toForeignAnswer(what, endpoint, APIS.consul, effect);
  }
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
