import { RefusedError, UsageError } from '../../../errors.ts';
import { isRecord } from '../../../model/is-record.ts';
import type { KvRead, KvSwapped, KvWritten } from '../../../raft/client/kv-client.ts';
import type { KvExpectation, KvFound } from '../../../raft/native/kv-messages.ts';
import type { CallOptions, KvAccess } from '../../../live/cluster.ts';
import type { HttpAnswer, HttpRequest } from '../../../system/http.ts';

type Ask = (
  what: string,
  path: string,
  request: HttpRequest,
  effect: 'none' | 'possible',
  also?: readonly number[],
) => Promise<HttpAnswer>;

type Operation = Readonly<Record<string, string | number>>;

/** Consul's key-value store. Changes are sent as transactions, because those return the new revision. */
export class ConsulKv implements KvAccess {
  constructor(private readonly ask: Ask) {}

  async put(key: Uint8Array, value: Uint8Array, time: CallOptions): Promise<KvWritten> {
    const name = keyAsText(key);
    const rows = await this.transaction(`put ${name}`, [{ Verb: 'set', Key: name, Value: base64(value) }], time);
    const { CreateIndex: created, ModifyIndex: modified } = rows?.[0] ?? {};
    return { revision: Number(modified ?? 0), existed: created !== modified };
  }

  async delete(key: Uint8Array, time: CallOptions): Promise<KvWritten> {
    const name = keyAsText(key);
    // If the key does not exist, `get` fails and the transaction has no effect.
    const verbs = ['get', 'delete'].map((verb) => ({ Verb: verb, Key: name }));
    const rows = await this.transaction(`delete ${name}`, verbs, time);
    return { revision: Number(rows?.[0]?.['ModifyIndex'] ?? 0), existed: rows !== null };
  }

  async cas(key: Uint8Array, expected: KvExpectation, value: Uint8Array, time: CallOptions): Promise<KvSwapped> {
    const name = keyAsText(key);
    const found = expected.kind === 'value' ? await this.found(key, time) : null;
    const isThere = expected.kind === 'value' && found !== null && Buffer.from(found.value).equals(expected.value);
    if (expected.kind === 'value' && !isThere) return { swapped: false, found };
    // Index 0 means that the key must not exist.
    const index = expected.kind === 'revision' ? expected.revision : (found?.revision ?? 0);
    const swap = { Verb: 'cas', Key: name, Value: base64(value), Index: index };
    const rows = await this.transaction(`cas ${name}`, [swap], time);
    if (rows === null) return { swapped: false, found: await this.found(key, time) };
    return { swapped: true, revision: Number(rows[0]?.['ModifyIndex'] ?? 0) };
  }

  async get(
    key: Uint8Array,
    { level, timeoutMs }: { level: { readonly kind: string }; timeoutMs: number },
  ): Promise<KvRead> {
    const name = keyAsText(key);
    const mode = level.kind === 'linearizable' ? 'consistent' : 'stale';
    const path = `/v1/kv/${name.split('/').map(encodeURIComponent).join('/')}?${mode}`;
    const { status, headers, body } = await this.ask(`get ${name}`, path, { timeoutMs }, 'none', [404]);
    const [row] = status === 404 ? [] : (JSON.parse(body) as Record<string, unknown>[]);
    const value = Buffer.from(typeof row?.['Value'] === 'string' ? row['Value'] : '', 'base64');
    return {
      found: row === undefined ? null : { value, revision: Number(row['ModifyIndex']) },
      index: Number(headers['x-consul-index'] ?? 0),
      leaderContactMs: Number(headers['x-consul-lastcontact'] ?? 0),
    };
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

  /** Returns the results, or null if a condition failed and nothing was changed. */
  private async transaction(
    what: string,
    operations: readonly Operation[],
    { timeoutMs }: CallOptions,
  ): Promise<Record<string, unknown>[] | null> {
    const body = JSON.stringify(operations.map((operation) => ({ KV: operation })));
    const answer = await this.ask(what, '/v1/txn', { method: 'PUT', body, timeoutMs }, 'possible', [409]);
    const { Results: results, Errors: errors } = JSON.parse(answer.body) as {
      Results?: { KV?: unknown }[] | null;
      Errors?: { What?: string }[] | null;
    };
    const why = errors?.[0]?.What ?? '';
    if (/permission denied/i.test(why))
      throw new RefusedError(
        'not-authorized',
        `${what}: ${why}`,
        'It needs a token with key:write: --token-file <file>',
      );
    if (answer.status === 409) return null;
    return (results ?? []).map(({ KV: row }) => (isRecord(row) ? row : {}));
  }
}

/** @throws {UsageError} For a key that is not text, which Consul does not support. */
function keyAsText(key: Uint8Array): string {
  const name = Buffer.from(key).toString('utf8');
  if (!Buffer.from(name, 'utf8').equals(key))
    throw new UsageError('Consul keys must be UTF-8 text', 'Name another key');
  return name;
}

function base64(value: Uint8Array): string {
  return Buffer.from(value).toString('base64');
}
