import { z } from 'zod';
import type { CallOptions, LockStore } from '../../../live/cluster.ts';
import { tryParseJson } from '../../../model/is-record.ts';
import type { KvExpectation, KvFound, KvSwapped } from '../../../model/kv.ts';
import type { HttpRequest } from '../../../system/http.ts';
import { APIS } from './api.ts';
import type { Ask } from './consul-kv.ts';
import { noVariables, toForeignAnswer } from './failures.ts';

const VARIABLE = z.object({ ModifyIndex: z.number(), Items: z.record(z.string(), z.string()).nullish() });
const [MISSING, CONFLICT] = [404, 409];

/** Keeps a lock in the item `value` of a variable of the namespace `default`. */
export class NomadLock implements LockStore {
  constructor(private readonly ask: Ask) {}

  async get(
    key: Uint8Array,
    { level, timeoutMs }: Parameters<LockStore['get']>[1],
  ): Promise<{ found: KvFound | null }> {
    const answer = await this.call('get', key, level.kind === 'stale' ? '&stale' : '', { timeoutMs });
    return { found: answer.status === MISSING ? null : toFound(answer) };
  }

  async cas(key: Uint8Array, expected: KvExpectation, value: Uint8Array, time: CallOptions): Promise<KvSwapped> {
    const read = async () => (await this.get(key, { ...time, level: { kind: 'linearizable' } })).found;
    const found = expected.kind === 'value' ? await read() : null;
    if (expected.kind === 'value' && (found === null || !Buffer.from(found.value).equals(expected.value)))
      return { swapped: false, found };
    // Index 0 means that the variable must not exist.
    const index = expected.kind === 'revision' ? expected.revision : (found?.revision ?? 0);
    const body = JSON.stringify({ Items: { value: Buffer.from(value).toString() } });
    const answer = await this.call('put', key, `&cas=${index}`, { method: 'PUT', body, timeoutMs: time.timeoutMs });
    if (answer.status === MISSING) throw noVariables();
    if (answer.status === CONFLICT) return { swapped: false, found: await read() };
    return { swapped: true, revision: toFound(answer).revision };
  }

  delete(key: Uint8Array, { timeoutMs }: CallOptions): Promise<unknown> {
    return this.call('delete', key, '', { method: 'DELETE', timeoutMs });
  }

  describeDeletion(key: string): string {
    return `nomad var purge -namespace=default ${key}`;
  }

  private call(verb: string, key: Uint8Array, query: string, request: HttpRequest): ReturnType<Ask> {
    const name = Buffer.from(key).toString();
    const path = `/v1/var/${name}?namespace=default${query}`;
    const effect = request.method === undefined ? 'none' : 'possible';
    return this.ask(`${verb} ${name}`, path, request, effect, [MISSING, CONFLICT]);
  }
}

function toFound({ body, endpoint }: Awaited<ReturnType<Ask>>): KvFound {
  const { data } = VARIABLE.safeParse(tryParseJson(body));
  if (data === undefined) throw toForeignAnswer('the lock', endpoint, APIS.nomad);
  return { value: Buffer.from(data.Items?.['value'] ?? ''), revision: data.ModifyIndex };
}
