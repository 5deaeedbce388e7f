// Finds KV secrets in a copy of Vault, and puts them back. A token needs rights only on their own paths.
import { z } from 'zod';
import { RefusedError, UsageError } from '../../../errors.ts';
import { CallWindow } from '../../../live/call-window.ts';
import { isDenied, unlessFailed, writeTogether } from '../../../live/failures.ts';
import type {
  ClusterIdentity,
  FoundObject,
  ObjectAccess,
  ObjectChange,
  ObjectPlace,
  ObjectSelection,
  PlannedObject,
  SearchNotes,
} from '../../../live/objects.ts';
import { groupBy } from '../../../model/collections.ts';
import { formatCommand, shellCommand } from '../../../model/command.ts';
import { type Finding, finding } from '../../../model/finding.ts';
import { tryParseJson } from '../../../model/is-record.ts';
import { counted, showList } from '../../../model/measure-words.ts';
import type { StateAsOf } from '../../../model/state-as-of.ts';
import { APIS, parseAnswer } from './api.ts';
import type { Ask } from './consul-kv.ts';
import { toForeignAnswer } from './failures.ts';
import { askThrough, callFor, DENIED, encodePath, lacksRight, MISSING, pastQuota, toText } from './object-calls.ts';
import { KvMount, type KvSettings, type Secret } from './vault-kv.ts';

const MOUNTS = '/v1/sys/internal/ui/mounts';
/** `sys/health` tells the state of a standby by its status. */
const STANDBY = [429, 472, 473];
const GIVE_TOKEN = 'Log in, or give a valid one with --token-file <file> or VAULT_TOKEN';
const PATHS_PER_QUESTION = 500;
const DEFAULT_VERSIONS = 10;
/** Node keeps no more idle connections to one server. */
const MOST_CALLS = 256;
/** On some ways into a pod or a container, each connection is a process of its own. */
const MOST_ROUTED_CALLS = 64;

const MOUNT = z.object({
  data: z.object({
    path: z.string().endsWith('/'),
    type: z.string(),
    options: z.object({ version: z.string().optional() }).nullish(),
  }),
});
const CAPABILITIES = z.object({ data: z.record(z.string(), z.array(z.string())) });

export class VaultObjects implements ObjectAccess {
  readonly window: CallWindow;
  private readonly ask: Ask;
  private readonly mounts: KvMount[] = [];
  private readonly mountSettings = new Map<KvMount, Promise<KvSettings | null>>();
  private readonly withoutMetadata: string[] = [];
  /** What `get` has seen of the secrets whose last version is deleted or destroyed. */
  private readonly marks = new Map<string, Secret>();
  private readonly stamps = new Map<string, string | undefined>();

  constructor(
    ask: Ask,
    private readonly hasToken: boolean,
    isRouted: boolean,
  ) {
    this.window = new CallWindow(isRouted ? MOST_ROUTED_CALLS : MOST_CALLS);
    this.ask = askThrough(this.window, ask);
  }

  get shortfalls(): Finding[] {
    if (this.withoutMetadata.length === 0) return [];
    const message = `the custom metadata and the settings of ${showList(this.withoutMetadata)} could not be written`;
    const fix =
      'That needs update on the path of the metadata. Read them with snapshot rehearse --shell, and set them with vault kv metadata put';
    return [finding('metadata-not-restored', 'warn', message, { fix })];
  }

  async identify(): Promise<ClusterIdentity> {
    const [{ path, read }] = APIS.vault.identity;
    const { body } = await callFor(this.ask, 'identity', path, { also: STANDBY });
    return { clusterId: read(parseAnswer(body)), memberIds: [] };
  }

  async checkSelection({ prefix, namespace, jobs }: ObjectSelection): Promise<void> {
    const hint = 'Give --prefix with the path of a secret or a folder, as vault kv get takes it';
    if (namespace !== undefined || jobs !== undefined)
      throw new UsageError(`--${jobs === undefined ? 'namespace' : 'job'} selects nothing in Vault`, hint);
    const parts = toPath(prefix).replace(/\/$/, '').split('/');
    if (parts.some((part) => ['', '.', '..'].includes(part)))
      throw new UsageError(`--prefix "${prefix}" is not a path below a mount`, hint);
    if ((await this.findMount(toPath(prefix))) === null && !(await this.acceptsToken()))
      throw new RefusedError('not-authorized', 'the cluster does not accept the token', GIVE_TOKEN);
  }

  async search({ prefix }: ObjectSelection, asOf: StateAsOf, visit: (object: FoundObject) => void) {
    const path = toPath(prefix);
    const mount = await this.findMount(path);
    if (mount === null) return this.explainNoMount(path);
    const { keys, findings } = await listSecrets(mount, path, this.window);
    const found: string[] = [];
    const deleted: SearchNotes['deleted'][number][] = [];
    const expired: string[] = [];
    await this.window.all(keys, async (key) => {
      let secret = await mount.read(key);
      if (hasExpiredSince(secret, asOf)) {
        await mount.undelete(key, secret.version);
        secret = await mount.read(key);
        if (secret.data === null) return void expired.push(key);
      }
      if (secret.data === null) return void (secret.version > 0 && deleted.push({ key, at: secret.deletedAt }));
      const attachment = mount.version === 1 ? undefined : describeMetadata(secret, await mount.readSettings(key));
      found.push(key);
      visit({ key, value: Buffer.from(secret.data), version: secret.version || null, attachment });
    });
    if (expired.length > 0) {
      const message = `this state holds ${counted(expired.length, 'secret')} that delete_version_after has deleted since, such as ${expired[0]}`;
      const fix = `To read that, the token needs update on ${mount.route('undelete', expired[0] ?? '')} in the backup`;
      findings.push(finding('expired-in-copy', 'error', message, { fix }));
    }
    const places = found.length === 0 ? [] : [{ name: mount.path, version: mount.version, keys: found }];
    return { deleted, places, findings };
  }

  /** Policies, logs and the API write a path otherwise than `vault kv get` does. */
  respell({ prefix }: ObjectSelection): ObjectSelection[] {
    const typed = toPath(prefix);
    const plain = typed.trim().replace(/\*$/, '');
    const paths = [plain, plain.replace(/^v1\//, '')].flatMap((path) => [
      path,
      path.replace(/\/(?:data|metadata)(?:\/|$)/, '/'),
    ]);
    return [...new Set(paths)].filter((path) => path !== typed && path !== '').map((path) => ({ prefix: path }));
  }

  async checkPlace({ name, version = 1, keys: [key = name] }: ObjectPlace): Promise<Finding | null> {
    if ((await this.findMount(key)) !== null) return null;
    if (!(await new KvMount(this.ask, name, version).isUnmounted(key))) throw unknownMount(key);
    const enable = formatCommand(
      shellCommand('vault', 'secrets', 'enable', `-path=${name}`, `-version=${version}`, 'kv'),
    );
    return finding('mount-missing', 'error', `the cluster has no mount ${name}`, {
      fix: `Create it, and run this again: ${enable}`,
    });
  }

  async get(bytes: Uint8Array) {
    const key = toText(bytes);
    const secret = await (await this.requireMount(key)).read(key);
    const { data, version, createdAt } = secret;
    if (data === null && version > 0) this.marks.set(key, secret);
    return { found: data === null ? null : { value: Buffer.from(data), revision: version, stamp: createdAt } };
  }

  /** A listing also names the secrets that are deleted. */
  async listExisting(): Promise<Map<string, boolean>> {
    return new Map();
  }

  changeIf(changes: readonly ObjectChange[]): Promise<(number | null)[]> {
    return writeTogether((note) =>
      this.window.all(changes, (change) => pastQuota(() => this.change(change)).catch(note)),
    );
  }

  async review(changes: readonly PlannedObject[], purpose: 'restore' | 'undo'): Promise<Finding[]> {
    if (purpose === 'undo') return [];
    const planned = await this.window.all(changes, async ({ key, isNew }) => ({
      key,
      isNew,
      mount: await this.requireMount(key),
    }));
    await this.requireRights(planned);
    const unguarded = planned.filter(({ mount }) => mount.version === 1).length;
    const message = `KV version 1 has no check-and-set, so ${counted(unguarded, 'secret is', 'secrets are')} read just before the write`;
    const warning = finding('no-check-and-set', 'warn', message, { fix: 'Stop other writers meanwhile' });
    return [...(await this.findLaterVersions(changes)), ...(unguarded === 0 ? [] : [warning])];
  }

  async keepsRevision(key: string, revision: number): Promise<boolean> {
    const mount = await this.requireMount(key);
    if (mount.version === 1 || (await mount.read(key, revision)).deletedAt !== null) return false;
    const most = await this.countKeptVersions(key);
    if (most !== null) return most > 1;
    // The last write would have removed the version before it, if only one were kept.
    return revision > 1 && (await mount.read(key, revision - 1)).version > 0;
  }

  async readRevision(key: string, revision: number): Promise<Uint8Array | null> {
    const mount = await this.requireMount(key);
    const { data } = mount.version === 1 ? { data: null } : await mount.read(key, revision);
    return data === null ? null : Buffer.from(data);
  }

  stampOf(key: string): string | undefined {
    return this.stamps.get(key);
  }

  private async change({ key: bytes, revision, value, expected, attachment }: ObjectChange): Promise<number | null> {
    const key = toText(bytes);
    const mount = await this.requireMount(key);
    // Vault itself checks that a secret has no version at all, so such a one needs no read.
    const isUnknown = mount.version !== 1 && expected === undefined && !this.marks.has(key);
    const created = isUnknown && value !== null ? await this.write(mount, key, value, 0, attachment) : null;
    if (created !== null) return created;
    // A deleted secret still has a version, which the write has to name.
    const now = await mount.read(key);
    if (now.data !== (expected === undefined ? null : toText(expected))) return null;
    if (now.data !== null && now.version !== revision) return null;
    if (value === null) return mount.delete(key, now.version).then(() => now.version);
    return this.write(mount, key, value, now.version, attachment);
  }

  private async write(mount: KvMount, key: string, value: Uint8Array, after: number, attachment?: Uint8Array) {
    const written = await mount.write(key, toText(value), after);
    if (written === null) return null;
    this.stamps.set(key, written.createdAt);
    const hadNoMetadata = mount.version !== 1 && written.version === 1;
    // The value is written, so a failure of its metadata must not make it look like a conflict or a failed write.
    if (
      hadNoMetadata &&
      attachment !== undefined &&
      !(await unlessFailed(mount.writeMetadata(key, toText(attachment))))
    )
      this.withoutMetadata.push(key);
    return written.version;
  }

  /** Vault keeps the larger of the two numbers of versions, and 10 if neither is set. Null if the token cannot tell. */
  private async countKeptVersions(key: string): Promise<number | null> {
    const mount = await this.requireMount(key);
    if (!this.mountSettings.has(mount)) this.mountSettings.set(mount, mount.readSettings());
    const settings = [await mount.readSettings(key), await this.mountSettings.get(mount)];
    const most = Math.max(...settings.map((each) => each?.max_versions ?? 0));
    return most > 0 ? most : settings.includes(null) ? null : DEFAULT_VERSIONS;
  }

  /**
   * A secret that was changed after the backup and then deleted looks just missing, and would come back outdated.
   * @throws {RefusedError} `later-version`, if the write would make Vault drop a version that can be undeleted.
   */
  private async findLaterVersions(changes: readonly PlannedObject[]): Promise<Finding[]> {
    const later = changes.flatMap(({ key, version }) => {
      const mark = this.marks.get(key);
      return mark === undefined || mark.version === version ? [] : [{ ...mark, key }];
    });
    const vault = (verb: string, { key, version }: (typeof later)[number]): string =>
      formatCommand(shellCommand('vault', 'kv', verb, `-versions=${version}`, key));
    const intact = later.filter(({ isDestroyed }) => isDestroyed !== true);
    await this.window.all(intact, async (secret) => {
      if ((await this.countKeptVersions(secret.key)) === 1)
        throw new RefusedError(
          'later-version',
          `${secret.key} has a deleted version that the backup lacks, and keeps only one, so the write would destroy it`,
          `Give it up with ${vault('destroy', secret)} and run this again, or bring it back: ${vault('undelete', secret)}`,
        );
    });
    const first = intact[0] ?? later[0];
    if (first === undefined) return [];
    const names = later.length === 1 ? `${first.key} was` : `${first.key} and ${later.length - 1} more were`;
    const message = `${names} written after this state and then deleted, so the value of the backup may be outdated`;
    const fix =
      intact.length === 0
        ? 'Use a later state of the backup if there is one'
        : `Vault still has the last value, which needs no restore: ${vault('undelete', first)}`;
    return [finding('later-version', 'warn', message, { fix })];
  }

  /** A token without the default policy may not ask. The write then shows its rights. */
  private async requireRights(planned: readonly (Omit<PlannedObject, 'value'> & { mount: KvMount })[]): Promise<void> {
    const paths = planned.map(({ key, mount }) => mount.route('data', key));
    const parts = groupBy(paths.entries(), ([at]) => Math.floor(at / PATHS_PER_QUESTION)).values();
    const answers = await this.window.all(parts, async (part) => {
      const question = JSON.stringify({ paths: part.map(([, path]) => path) });
      const call = { method: 'POST', body: question, isQuestion: true, also: [DENIED] } as const;
      const { body } = await callFor(this.ask, 'rights', '/v1/sys/capabilities-self', call);
      return Object.entries(CAPABILITIES.safeParse(tryParseJson(body)).data?.data ?? {});
    });
    const granted = new Map(answers.flat());
    await this.window.all(planned, async ({ key, mount, isNew }) => {
      const route = mount.route('data', key);
      const has = (capability: string) =>
        granted.get(route)?.some((each) => each === capability || each === 'root') ?? true;
      if (has('create') && has('update')) return;
      const needed = isNew && (await mount.read(key)).version === 0 ? 'create' : 'update';
      if (!has(needed))
        throw lacksRight(`the token may not write ${key}`, `path "${route}" { capabilities = ["${needed}"] }`);
    });
  }

  /** Null if there is none, or the token has no right in it. Vault gives the same answer for both. */
  private async findMount(path: string): Promise<KvMount | null> {
    const known = this.mounts.find((mount) => `${path}/`.startsWith(mount.path));
    if (known !== undefined) return known;
    const what = `find the mount of ${path}`;
    const answer = await callFor(this.ask, what, `${MOUNTS}/${encodePath(path)}`, { also: [DENIED, MISSING] });
    if (answer.status !== 200) return null;
    const found = MOUNT.safeParse(tryParseJson(answer.body)).data?.data;
    if (found === undefined) throw toForeignAnswer(what, answer.endpoint, APIS.vault);
    // In another engine, even a read can have an effect.
    if (!['kv', 'generic'].includes(found.type))
      throw new UsageError(
        `${found.path} is a mount of the type ${found.type}, and not of KV secrets`,
        'To read anything else from the backup, use snapshot rehearse --shell',
      );
    const mount = new KvMount(this.ask, found.path, found.options?.version === '2' ? 2 : 1);
    this.mounts.push(mount);
    return mount;
  }

  private async requireMount(key: string): Promise<KvMount> {
    const mount = await this.findMount(key);
    if (mount === null) throw unknownMount(key);
    return mount;
  }

  /** The list of mounts needs no right and no token, so it is denied only to a token that is not valid. */
  private async acceptsToken(): Promise<boolean> {
    if ((await callFor(this.ask, 'try the token', MOUNTS, { also: [DENIED] })).status === DENIED) return false;
    return this.hasToken;
  }

  private async explainNoMount(path: string): Promise<SearchNotes> {
    if (!(await this.acceptsToken()))
      throw new RefusedError(
        'token-not-in-backup',
        'the backup does not know this token, or it has expired there',
        'Name a token that is older than the backup with --copy-token-file. That file is read after --unseal-command, which can log in to the copy and write it',
      );
    const message = `the backup has no mount at ${path}, or the token has no right in it there`;
    return { deleted: [], places: [], findings: [finding('mount-not-in-backup', 'warn', message)] };
  }
}

function toPath(prefix = ''): string {
  return prefix.replace(/^\/+/, '');
}

/**
 * `delete_version_after` goes by the clock, so a copy hides what was still there at the time of its backup. Such a mark lies
 * whole seconds after the write, to the nanosecond, which tells it from a delete even if the clocks differ.
 */
function hasExpiredSince({ data, isDestroyed, createdAt = '', deletedAt }: Secret, { time }: StateAsOf): boolean {
  if (data !== null || isDestroyed === true || deletedAt === null || time === null) return false;
  const [written, deleted] = [createdAt, deletedAt].map((each) => /\.\d+/.exec(each)?.[0]);
  return written === deleted && Date.parse(deletedAt) >= Date.parse(time);
}

function unknownMount(key: string): RefusedError {
  return lacksRight(`the cluster has no mount at ${key}, or the token has no right in it`, `rights on ${key}`);
}

/** A path names a secret, a folder or both, and a narrow token may be allowed only one of them. */
async function listSecrets(
  mount: KvMount,
  path: string,
  window: CallWindow,
): Promise<{ keys: string[]; findings: Finding[] }> {
  const folder = path.endsWith('/') ? path : `${path}/`;
  const denial = (error: unknown): RefusedError => {
    if (isDenied(error)) return error;
    throw error;
  };
  const own = folder === path || folder === mount.path ? null : await mount.read(path).catch(denial);
  const isReadable = own !== null && !(own instanceof RefusedError);
  const names = await mount.list(folder).catch(denial);
  if (names instanceof RefusedError) {
    if (!isReadable) throw own ?? names;
    const message = `the token may not list ${folder}, so no secret below that is selected`;
    return { keys: [path], findings: [finding('not-listed', own.data === null ? 'warn' : 'info', message)] };
  }
  if (own instanceof RefusedError && names.length === 0) throw own;
  const keys = isReadable ? [path] : [];
  for (let level = names.map((name) => folder + name); level.length > 0;) {
    for (const name of level) if (!name.endsWith('/')) keys.push(name);
    const folders = level.filter((name) => name.endsWith('/'));
    level = (await window.all(folders, async (each) => (await mount.list(each)).map((name) => each + name))).flat();
  }
  return { keys, findings: [] };
}

/** The request that sets the metadata of a secret again. Undefined if all of it is the default. */
function describeMetadata({ customMetadata }: Secret, settings: KvSettings | null): Uint8Array | undefined {
  const { max_versions = 0, cas_required = false, delete_version_after = '0s' } = settings ?? {};
  const body = {
    ...(Object.keys(customMetadata ?? {}).length > 0 && { custom_metadata: customMetadata }),
    ...(max_versions > 0 && { max_versions }),
    ...(cas_required && { cas_required }),
    ...(delete_version_after !== '0s' && { delete_version_after }),
  };
  return Object.keys(body).length === 0 ? undefined : Buffer.from(JSON.stringify(body));
}
