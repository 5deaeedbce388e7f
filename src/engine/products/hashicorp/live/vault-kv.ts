// The calls of one mount of Vault's KV secrets engine, in version 1 or 2.
import { z } from 'zod';
import { sliceMember } from '../../../formats/json/exact.ts';
import { tryParseJson } from '../../../model/is-record.ts';
import { APIS } from './api.ts';
import type { Ask } from './consul-kv.ts';
import { toForeignAnswer, toHttpFailure } from './failures.ts';
import { type Answer, callFor, DENIED, encodePath, MISSING, type ObjectCall } from './object-calls.ts';

const BAD_REQUEST = 400;

const VERSION = z.object({
  version: z.number(),
  created_time: z.string().optional(),
  deletion_time: z.string().default(''),
  destroyed: z.boolean().default(false),
  custom_metadata: z.record(z.string(), z.string()).nullish(),
});
const READ = z.object({ data: z.object({ metadata: VERSION }) });
const WRITTEN = z.object({ data: VERSION });
const NAMES = z.object({ data: z.object({ keys: z.array(z.string()) }) });
const SETTINGS = z.object({
  data: z.object({
    max_versions: z.number().default(0),
    cas_required: z.boolean().default(false),
    delete_version_after: z.string().default('0s'),
  }),
});

export type KvSettings = z.output<typeof SETTINGS>['data'];

export interface Secret {
  /** The JSON text of its data. Null if it is missing, deleted or destroyed. */
  readonly data: string | null;
  /** Also set for one that is deleted or destroyed. It is 0 in version 1, and for a secret without metadata. */
  readonly version: number;
  /** When that version was written. The numbers begin again after the metadata was deleted, so only this identifies it. */
  readonly createdAt?: string | undefined;
  /** When it was deleted, or is going to be. */
  readonly deletedAt: string | null;
  readonly isDestroyed?: boolean | undefined;
  readonly customMetadata: Readonly<Record<string, string>> | null;
}

const NO_SECRET: Secret = { data: null, version: 0, deletedAt: null, customMetadata: null };

/** A key is the whole path of a secret, as `vault kv get` takes it. */
export class KvMount {
  /** @param path Ends with a slash. */
  constructor(
    private readonly ask: Ask,
    readonly path: string,
    readonly version: number,
  ) {}

  /** The path that policies and the API use. */
  route(part: 'data' | 'metadata' | 'delete' | 'undelete', key: string): string {
    return this.version === 1 ? key : `${this.path}${part}/${key.slice(this.path.length)}`;
  }

  async read(key: string, version?: number): Promise<Secret> {
    const query = version === undefined ? '' : `?version=${version}`;
    const answer = await this.call(`read ${key}`, this.route('data', key), 'read', { also: [MISSING] }, query);
    const parsed = tryParseJson(answer.body);
    const metadata = this.version === 1 ? undefined : READ.safeParse(parsed).data?.data.metadata;
    const facts: Secret = {
      data: null,
      version: metadata?.version ?? 0,
      createdAt: metadata?.created_time,
      deletedAt: metadata?.deletion_time || null,
      isDestroyed: metadata?.destroyed,
      customMetadata: metadata?.custom_metadata ?? null,
    };
    if (answer.status === MISSING) return metadata === undefined ? NO_SECRET : facts;
    const outer = parsed === undefined ? undefined : sliceMember(answer.body, 'data');
    const data = this.version === 1 ? outer : metadata && sliceMember(outer ?? '', 'data');
    if (data?.startsWith('{') !== true) throw toForeignAnswer(key, answer.endpoint, APIS.vault);
    return { ...facts, data };
  }

  /** Whether Vault says that nothing is mounted here. It does so only to a token that may read the key. */
  async isUnmounted(key: string): Promise<boolean> {
    const { status, body } = await this.call(`read ${key}`, this.route('data', key), 'read', { also: [MISSING] });
    return status === MISSING && /no handler for route/.test(body);
  }

  /** The names in a folder. Those of folders end with a slash. */
  async list(folder: string): Promise<string[]> {
    const route = this.route('metadata', folder);
    const answer = await this.call(`list ${folder}`, route, 'list', { also: [MISSING] }, '?list=true');
    return answer.status === MISSING ? [] : this.parse(NAMES, answer).data.keys;
  }

  /** The settings of a secret, or without one those of the mount. Null if the token may not read them. */
  async readSettings(key?: string): Promise<KvSettings | null> {
    const route = key === undefined ? `${this.path}config` : this.route('metadata', key);
    const answer = await this.call(`read ${route}`, route, 'read', { also: [DENIED, MISSING] });
    return answer.status === 200 ? this.parse(SETTINGS, answer).data : null;
  }

  /** Returns false if the token may not. */
  async writeMetadata(key: string, body: string): Promise<boolean> {
    const call: ObjectCall = { method: 'POST', body, also: [DENIED] };
    return (await this.call(`write ${key}`, this.route('metadata', key), 'update', call)).status !== DENIED;
  }

  /** Returns the new version, or null if the current one is not `after`. Version 1 checks nothing, and returns 0. */
  async write(key: string, data: string, after: number): Promise<Pick<Secret, 'version' | 'createdAt'> | null> {
    const [what, route] = [`write ${key}`, this.route('data', key)];
    const body = this.version === 1 ? data : `{"options":{"cas":${after}},"data":${data}}`;
    const answer = await this.call(what, route, 'create update', {
      method: 'POST',
      body,
      also: [BAD_REQUEST],
      isUnguarded: this.version === 1,
    });
    if (answer.status !== BAD_REQUEST) {
      const written = this.version === 1 ? null : this.parse(WRITTEN, answer).data;
      return { version: written?.version ?? 0, createdAt: written?.created_time };
    }
    if (/check-and-set parameter did not match/.test(answer.body)) return null;
    throw toHttpFailure(answer, what, APIS.vault);
  }

  /** Deletes just this version if the token may, and otherwise the newest one, as `vault kv delete` does. */
  async delete(key: string, version: number): Promise<void> {
    const what = `delete ${key}`;
    if (this.version !== 1) {
      const call: ObjectCall = { method: 'POST', body: JSON.stringify({ versions: [version] }), also: [DENIED] };
      if ((await this.call(what, this.route('delete', key), 'update', call)).status !== DENIED) return;
    }
    await this.call(what, this.route('data', key), 'delete', { method: 'DELETE', isUnguarded: true });
  }

  /** Does nothing if the token may not. */
  async undelete(key: string, version: number): Promise<void> {
    const call: ObjectCall = { method: 'POST', body: JSON.stringify({ versions: [version] }), also: [DENIED] };
    await this.call(`undelete ${key}`, this.route('undelete', key), 'update', call);
  }

  private call(what: string, route: string, needs: string, call: ObjectCall, query = ''): Promise<Answer> {
    const right = `path "${route}" { capabilities = ${JSON.stringify(needs.split(' '))} }`;
    return callFor(this.ask, what, `/v1/${encodePath(route)}${query}`, { ...call, right });
  }

  private parse<T>(schema: z.ZodType<T>, { body, endpoint }: Answer): T {
    const { data } = schema.safeParse(tryParseJson(body));
    if (data === undefined) throw toForeignAnswer(this.path, endpoint, APIS.vault);
    return data;
  }
}
