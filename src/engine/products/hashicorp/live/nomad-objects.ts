// Finds variables and jobs in a copy of Nomad, and puts them back. Keys read `variable shop/app/db` and `job shop/web`.
import { z } from 'zod';
import { RefusedError, UsageError } from '../../../errors.ts';
import { type ExactJsonObject, isJsonObject, parseExactJson, writeExactJson } from '../../../formats/json/exact.ts';
import { CallWindow } from '../../../live/call-window.ts';
import { KeysUnavailableError, unlessFailed, writeTogether } from '../../../live/failures.ts';
import type {
  ClusterIdentity,
  FoundObject,
  ObjectAccess,
  ObjectChange,
  ObjectPlace,
  ObjectSelection,
  PlannedObject,
} from '../../../live/objects.ts';
import { groupBy } from '../../../model/collections.ts';
import { formatCommand, shellCommand } from '../../../model/command.ts';
import { type Finding, finding } from '../../../model/finding.ts';
import { tryParseJson } from '../../../model/is-record.ts';
import { showList } from '../../../model/measure-words.ts';
import type { LogIndex } from '../../../model/raft.ts';
import type { StateAsOf } from '../../../model/state-as-of.ts';
import { retry } from '../../../system/wait.ts';
import { APIS, CONFIGURATION, parseAnswer, parseAs } from './api.ts';
import type { Ask } from './consul-kv.ts';
import { errorText, toForeignAnswer, toHttpFailure } from './failures.ts';
import { describeEffect, describePurge, toSpecification } from './nomad-jobs.ts';
import {
  type Answer,
  askThrough,
  callFor,
  DENIED,
  encodePath,
  MISSING,
  type ObjectCall,
  toText,
} from './object-calls.ts';

const CONFLICT = 409;
/** Nomad rejects a job with either status, depending on its version and on the reason. */
const REJECTED = [400, 500];
const PAGE = 2000;
/** A page of a listing takes about as long as reading this many variables. */
const READS_PER_PAGE = 200;
/** By default Nomad takes 100 connections from one address, which other clients may share. */
const MOST_CALLS = 64;
/** A new leader decrypts its keyring in the background. */
const KEYRING_MS = 10_000;

const MANAGEMENT_TOKEN = z.object({ Type: z.literal('management') });
/** What newer releases answer in place of an error if they have no access control. */
const DISABLED_ACL = z.object({ AccessorID: z.literal('acls-disabled') });
const TEXTS = z.array(z.string());
const VARIABLE_NAMES = z.array(z.object({ Namespace: z.string(), Path: z.string() })).nullable();
const JOB_NAMES = z.array(z.object({ Namespace: z.string(), ID: z.string() })).nullable();

interface Name {
  readonly kind: 'variable' | 'job';
  readonly namespace: string;
  readonly path: string;
}

export class NomadObjects implements ObjectAccess {
  readonly shortfalls = [];
  readonly window = new CallWindow(MOST_CALLS);
  private readonly ask: Ask;
  private readonly stamps = new Map<string, string>();

  /** @param region The one that the operator has named. */
  constructor(
    ask: Ask,
    private readonly region: string | null,
  ) {
    this.ask = askThrough(this.window, ask);
  }

  async identify(): Promise<ClusterIdentity> {
    const tryGet = (path: string) => callFor(this.ask, 'identity', path, { also: [DENIED] });
    const { identity, configuration, anonymous } = APIS.nomad;
    const [members, regions, servers, peers] = await Promise.all([
      tryGet(identity[0].path),
      tryGet('/v1/regions'),
      tryGet(configuration),
      tryGet(anonymous.path),
    ]);
    const [only, ...others] = parseAs(TEXTS, regions) ?? [];
    const own = this.region ?? identity[0].read(parseAnswer(members.body)) ?? (others.length === 0 ? only : undefined);
    // A narrow token gets only the addresses of the servers.
    const ids = parseAs(CONFIGURATION, servers)?.servers?.map(({ id }) => id);
    return { clusterId: own ?? 'nomad', memberIds: ids ?? parseAs(TEXTS, peers) ?? [] };
  }

  async checkSelection({ namespace, jobs = [] }: ObjectSelection): Promise<void> {
    if (namespace === '' || jobs.includes(''))
      throw new UsageError(`--${namespace === '' ? 'namespace' : 'job'} is empty`, 'Give a name');
  }

  async search(selection: ObjectSelection, asOf: StateAsOf, visit: (object: FoundObject) => void) {
    const { prefix, namespace = '*', jobs = [] } = selection;
    const variables =
      prefix === undefined && jobs.length > 0
        ? []
        : (await this.list('vars', VARIABLE_NAMES, namespace, prefix ?? '')).rows;
    const names = variables.map(({ Namespace, Path }): Name => ({
      kind: 'variable',
      namespace: Namespace,
      path: Path,
    }));
    const findings: Finding[] = [];
    for (const id of new Set(jobs)) {
      const found = (await this.list('jobs', JOB_NAMES, namespace, id)).rows.filter(({ ID }) => ID === id);
      names.push(...found.map(({ Namespace }): Name => ({ kind: 'job', namespace: Namespace, path: id })));
      if (found.length === 0) findings.push(finding('job-not-in-backup', 'error', `this state has no job ${id}`));
    }
    const places = new Map<string, string[]>();
    await this.window.all(names, async (name) => {
      const object = await (name.kind === 'job' ? this.findJob(name, asOf.index ?? Infinity) : this.findVariable(name));
      if (object === null) return;
      if (places.get(name.namespace)?.push(object.key) === undefined) places.set(name.namespace, [object.key]);
      visit(object);
    });
    return { deleted: [], places: Array.from(places, ([name, keys]) => ({ name, keys })), findings };
  }

  /** Policies end a path with a star, and the screens of this tool begin one with its namespace. */
  respell(selection: ObjectSelection): ObjectSelection[] {
    const { namespace, jobs } = selection;
    const prefix = selection.prefix?.trim().replaceAll(/^\/+|\*$/g, '');
    const plain = prefix === selection.prefix ? [] : [{ ...selection, prefix }];
    const names = [...(prefix === undefined ? [] : [prefix]), ...(jobs ?? [])];
    const first = namespace ?? names[0]?.split('/')[0];
    if (names.length === 0 || !names.every((name) => name.startsWith(`${first}/`))) return plain;
    const rest = (name: string): string => name.slice(name.indexOf('/') + 1);
    return [...plain, { namespace: first, prefix: prefix && rest(prefix), jobs: jobs?.map(rest) }];
  }

  /** A token that may not see the namespace finds out with its write. */
  async checkPlace({ name }: ObjectPlace): Promise<Finding | null> {
    const path = `/v1/namespace/${encodeURIComponent(name)}`;
    if ((await callFor(this.ask, `namespace ${name}`, path, { also: [DENIED, MISSING] })).status !== MISSING)
      return null;
    return finding('namespace-missing', 'error', `the cluster has no namespace ${name}`, {
      fix: `Create it, and run this again: ${formatCommand(shellCommand('nomad', 'namespace', 'apply', name))}`,
    });
  }

  async get(key: Uint8Array) {
    const name = parseName(toText(key));
    const stored = await this.read(name);
    if (stored === null) return { found: null };
    return { found: toFound(name, stored), isLeased: isJsonObject(stored['Lock']) };
  }

  async listExisting(keys: readonly string[]): Promise<Map<string, boolean>> {
    const known = new Map<string, boolean>();
    // The first ones are left to be read, which shows how many connections the server takes before anything is written.
    const variables = keys
      .slice(READS_PER_PAGE)
      .map(parseName)
      .filter(({ kind }) => kind === 'variable');
    for (const [namespace, names] of groupBy(variables, (name) => name.namespace)) {
      if (names.length < READS_PER_PAGE) continue;
      const prefix = names.map(({ path }) => path).reduce(findCommonStart);
      const [listing, seesEverything] = await Promise.all([
        unlessFailed(this.list('vars', VARIABLE_NAMES, namespace, prefix, names.length / READS_PER_PAGE)),
        unlessFailed(this.seesEverything()),
      ]);
      const listed = new Set(listing?.rows.map(({ Path }) => Path));
      for (const name of names)
        if (listed.has(name.path) || (seesEverything && listing?.isWhole))
          known.set(toKey(name), listed.has(name.path));
    }
    return known;
  }

  /** Variables come first, because the tasks of a job may need them. */
  async changeIf(changes: readonly ObjectChange[]): Promise<(number | null)[]> {
    const revisions = new Map<ObjectChange, number | null>();
    for (const kind of ['variable', 'job'])
      await writeTogether((note) =>
        this.window.all(changes, async (change) => {
          const name = parseName(toText(change.key));
          if (name.kind !== kind) return;
          const sent = kind === 'job' ? this.changeJob(name, change) : this.changeVariable(name, change);
          revisions.set(change, await sent.catch(note));
        }),
      );
    return changes.map((change) => revisions.get(change) ?? null);
  }

  async review(changes: readonly PlannedObject[]): Promise<Finding[]> {
    const jobs = changes
      .filter(({ key }) => parseName(key).kind === 'job')
      .map((job) => ({ ...job, ...parseName(job.key) }));
    for (const [path, same] of groupBy(jobs, (job) => job.path)) {
      const namespaces = same.map(({ namespace }) => namespace);
      if (namespaces.length > 1)
        throw new UsageError(
          `the job ${path} would be written in the namespaces ${showList(namespaces)}`,
          'Say which one you mean with --namespace',
        );
    }
    return this.window.all(jobs, async (job) => {
      const { key, value, isNew } = job;
      if (value === null) return finding('job-stopped', 'warn', `the ${key} ${describePurge(await this.read(job))}`);
      const specification = parseExactJson(toText(value)) as ExactJsonObject;
      // Nomad would take it for a new parameterized job, which never runs.
      if (specification['Dispatched'] === true)
        throw new RefusedError(
          'job-rejected',
          `the ${key} was dispatched, and such a job cannot be registered`,
          'Read its payload and metadata with snapshot rehearse --shell, and use nomad job dispatch',
        );
      const body = `{"Job":${toText(value)}}`;
      // A plan checks the rights and the job as a registration does, and stores nothing.
      const plan = await this.call('write', job, { method: 'POST', body, isQuestion: true, also: REJECTED }, '/plan');
      if (REJECTED.includes(plan.status))
        throw new RefusedError(
          'job-rejected',
          `the cluster would reject the ${key}: ${errorText(plan.body)}`,
          'Create what it lacks, or read the job with snapshot rehearse --shell and change it',
        );
      const effect = describeEffect(specification, isNew);
      return finding('job-scheduled', 'warn', `the ${key} ${effect}`);
    });
  }

  /** The versions of a job go when it is purged, and a variable has none. */
  async keepsRevision(): Promise<boolean> {
    return false;
  }

  async readRevision(): Promise<null> {
    return null;
  }

  stampOf(key: string): string | undefined {
    return this.stamps.get(key);
  }

  /** A listing leaves out what the token may not read. */
  private async seesEverything(): Promise<boolean> {
    const { body } = await callFor(this.ask, 'read the token', '/v1/acl/token/self', { also: [...REJECTED, MISSING] });
    return (
      MANAGEMENT_TOKEN.safeParse(tryParseJson(body)).success ||
      /^(?:rpc error: )*ACL support disabled/.test(body) ||
      DISABLED_ACL.safeParse(tryParseJson(body)).success
    );
  }

  private async list<T>(
    kind: string,
    schema: z.ZodType<T[] | null>,
    namespace: string,
    prefix: string,
    mostPages = Infinity,
  ) {
    const rows: T[] = [];
    for (let next_token = '', pages = 1; ; pages++) {
      const query = new URLSearchParams({ namespace, prefix, per_page: String(PAGE), next_token });
      const answer = await callFor(this.ask, `list the ${kind}`, `/v1/${kind}?${query.toString()}`);
      const page = schema.safeParse(tryParseJson(answer.body));
      if (!page.success) throw toForeignAnswer(kind, answer.endpoint, APIS.nomad);
      rows.push(...(page.data ?? []));
      next_token = String(answer.headers['x-nomad-nexttoken'] ?? '');
      if (next_token === '' || pages >= mostPages) return { rows, isWhole: next_token === '' };
    }
  }

  private async findVariable(name: Name): Promise<FoundObject | null> {
    const retryOn = (error: unknown): boolean => error instanceof KeysUnavailableError;
    const stored = await retry(() => this.read(name), { timeoutMs: KEYRING_MS, retryOn });
    if (stored === null) return null;
    const { value } = toFound(name, stored);
    return { key: toKey(name), value, version: null, isLeased: isJsonObject(stored['Lock']) };
  }

  /** A copy reverts a deployment that is overdue, so its newest version may not be that of the backup. */
  private async findJob(name: Name, upTo: LogIndex): Promise<FoundObject | null> {
    let job = await this.read(name);
    if (job !== null && Number(job['JobModifyIndex']) > upTo) {
      const versions = parseObject(await this.call('read', name, {}, '/versions'))['Versions'];
      const all = Array.isArray(versions) ? versions.filter(isJsonObject) : [];
      job = all.find((each) => Number(each['JobModifyIndex']) <= upTo) ?? null;
    }
    if (job === null) return null;
    const version = Number(job['Version']);
    const source = await this.call('read', name, { also: [MISSING] }, '/submission', `&version=${version}`);
    const attachment = source.status === MISSING ? undefined : Buffer.from(source.body);
    return { key: toKey(name), value: toSpecification(job), version, attachment, isLast: true };
  }

  private async read(name: Name): Promise<ExactJsonObject | null> {
    const answer = await this.call('read', name, { also: [MISSING] });
    return answer.status === MISSING ? null : parseObject(answer);
  }

  private async changeVariable(name: Name, { revision, value }: ObjectChange): Promise<number | null> {
    const call: ObjectCall =
      value === null ? { method: 'DELETE' } : { method: 'PUT', body: `{"Items":${toText(value)}}` };
    const verb = value === null ? 'delete' : 'write';
    const answer = await this.call(verb, name, { ...call, also: [CONFLICT] }, '', `&cas=${revision}`);
    if (answer.status === CONFLICT) return null;
    return value === null ? revision : Number(parseObject(answer)['ModifyIndex']);
  }

  private async changeJob(name: Name, { revision, value, attachment }: ObjectChange): Promise<number | null> {
    if (value === null) {
      // A purge has no check-and-set.
      if (Number((await this.read(name))?.['JobModifyIndex']) !== revision) return null;
      await this.call('delete', name, { method: 'DELETE', isUnguarded: true }, '', '&purge=true');
      return revision;
    }
    const source = attachment === undefined ? '' : `,"Submission":${toText(attachment)}`;
    const body = `{"Job":${toText(value)},"EnforceIndex":true,"JobModifyIndex":${revision}${source}}`;
    const answer = await this.call('write', name, { method: 'POST', body, also: REJECTED });
    if (!REJECTED.includes(answer.status)) return this.noteJob(name, Number(parseObject(answer)['JobModifyIndex']));
    if (/Enforcing job modify index/.test(answer.body)) return null;
    throw toHttpFailure(answer, `write the ${toKey(name)}`, APIS.nomad, 'possible');
  }

  /** Nomad may store another text than it was sent, as for a job of an older release, so the value cannot identify it. */
  private async noteJob(name: Name, revision: number): Promise<number> {
    const stored = await unlessFailed(this.read(name));
    if (stored && Number(stored['JobModifyIndex']) === revision) this.stamps.set(toKey(name), stampJob(stored));
    return revision;
  }

  private call(verb: Verb, name: Name, call: ObjectCall, part = '', query = ''): Promise<Answer> {
    const { kind, namespace, path } = name;
    const route = kind === 'job' ? `job/${encodeURIComponent(path)}` : `var/${encodePath(path)}`;
    const url = `/v1/${route}${part}?namespace=${encodeURIComponent(namespace)}${query}`;
    return callFor(this.ask, `${verb} the ${toKey(name)}`, url, { ...call, right: describeRight(verb, name) });
  }
}

type Verb = 'read' | 'write' | 'delete';

function describeRight(verb: Verb, { kind, namespace, path }: Name): string {
  const rule =
    kind === 'job'
      ? `capabilities = ["${verb === 'read' ? 'read-job' : 'submit-job'}"]`
      : `variables { path "${path}" { capabilities = ["${verb === 'delete' ? 'destroy' : verb}"] } }`;
  return `namespace "${namespace}" { ${rule} }`;
}

function findCommonStart(a: string, b: string): string {
  let length = 0;
  while (length < a.length && a[length] === b[length]) length++;
  return a.slice(0, length);
}

function toKey({ kind, namespace, path }: Name): string {
  return `${kind} ${namespace}/${path}`;
}

function parseName(key: string): Name {
  const [, kind, namespace = '', path = ''] = /^(variable|job) ([^/]+)\/(.+)$/s.exec(key) ?? [];
  if (kind === undefined) throw new UsageError(`${key} is neither a variable nor a job`, 'Name another journal');
  return { kind: kind as Name['kind'], namespace, path };
}

function toFound({ kind }: Name, stored: ExactJsonObject) {
  return kind === 'job'
    ? { value: toSpecification(stored), revision: Number(stored['JobModifyIndex']), stamp: stampJob(stored) }
    : { value: Buffer.from(writeExactJson(stored['Items'] ?? {})), revision: Number(stored['ModifyIndex']) };
}

function stampJob(job: ExactJsonObject): string {
  return writeExactJson(job['SubmitTime'] ?? null);
}

function parseObject({ body, endpoint }: Answer): ExactJsonObject {
  const parsed = parseExactJson(body);
  if (isJsonObject(parsed)) return parsed;
  throw toForeignAnswer('', endpoint, APIS.nomad);
}
