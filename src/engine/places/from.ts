import path from 'node:path';
import { UsageError } from '../errors.ts';
import { isRecord } from '../model/is-record.ts';
import { withoutCredentials } from '../model/secrets.ts';
import { isDirectory, isFile } from '../system/file-source.ts';
import { readPermitted } from '../disk/permission.ts';
import { parseDocument, readConfiguration, settingsAt, settingsOf, SWITCHES } from './from/documents.ts';
import { parseEnvironmentFile } from './from/environment-file.ts';
import { foreignRoot, underRoot } from './from/foreign-root.ts';
import { launchInPod } from './from/pod.ts';
import { launchOfProcess } from './from/process.ts';
import {
  etcdVariables,
  first,
  type Launch,
  NAME_IT,
  type Program,
  readCommand,
  resolved,
  type Settings,
} from './from/settings.ts';
import { launchOfUnit } from './from/unit.ts';
import { isUnit, openUnit, templateOf } from './from/unit-file.ts';
import { splitWords } from './from/words.ts';

/** What a manifest, unit or configuration says about the server on this machine. */
export interface ServerFacts {
  dataDir: string;
  walDir: string | null;
  name: string | null;
  addresses: string[];
  /** Where clients are told to go, and where other members are; URLs or host:port, as written. */
  clientAddresses: string[];
  peerAddresses: string[];
  certificates: { ca: string | null; cert: string | null; key: string | null };
  /** How large its database may become, in bytes (etcd); null where the server's own default holds. */
  quotaBytes: number | null;
}

/**
 * How to reach a server that was configured so: endpoints as `host:port` or URLs, and the files of its certificates.
 * Null when it says nothing.
 */
export interface ServerConnection {
  endpoints: string[];
  cacert: string | null;
  cert: string | null;
  key: string | null;
}

/** What was read, and how the paths in it are found. */
export interface ToldSettings {
  readonly settings: ReadonlyMap<string, string>;
  /** @throws {UsageError} When it cannot be told. */
  readonly locate: (path: string) => string;
  /** Whom a unit runs it as. */
  readonly user?: string;
  /** The program, where a command line names one that is known. */
  readonly program?: Program;
}

/** All that a server was told, by the names of its flags: from the same files as `serverFrom`. @throws {UsageError} */
export async function settingsFrom(file: string): Promise<ToldSettings> {
  return read(file);
}

/** The same of a server that runs here; null where this user may not see how it was started. @throws {UsageError} */
export async function settingsOfProcess(pid: number, proc?: string): Promise<ToldSettings | null> {
  const launch = launchOfProcess(pid, proc);
  return launch === null ? null : fromLaunch(launch);
}

/**
 * Directories, name, addresses and certificates as the server itself would find them: from a static pod manifest, a
 * systemd unit with its drop-ins and environment files, an environment file, or a server's own configuration (etcd
 * YAML, Consul, Nomad or Vault JSON or HCL, a directory of those).
 * @throws {UsageError} When it names no data directory, or one that cannot be told: nothing else is read in its place.
 */
export async function serverFrom(file: string): Promise<ServerFacts> {
  const { settings, locate } = await read(file);
  const dataDir = first(settings, 'data-dir');
  if (dataDir === null) throw new UsageError(`${file} names no data directory`, NAME_IT);
  const walDir = first(settings, 'wal-dir');
  const known = (named: string | null): string | null => {
    try {
      return named === null ? null : locate(named);
    } catch {
      return null; // a certificate within a container is not needed to read the data
    }
  };
  const addresses = first(
    settings,
    'advertise-client-urls',
    'initial-advertise-peer-urls',
    'advertise',
    'advertise-addr',
    'cluster-addr',
    'bind-addr',
  );
  const clients = first(settings, 'advertise-client-urls', 'listen-client-urls', 'advertise', 'listen');
  return {
    dataDir: locate(dataDir),
    walDir: walDir === null ? null : locate(walDir),
    name: resolved(first(settings, 'name', 'node-name', 'node', 'node-id', 'id')),
    addresses: listOf(addresses),
    clientAddresses: listOf(clients),
    peerAddresses: listOf(first(settings, 'initial-advertise-peer-urls', 'listen-peer-urls', 'cluster-addr')),
    certificates: {
      ca: known(first(settings, 'trusted-ca-file', 'ca-file', 'ca')),
      cert: known(first(settings, 'cert-file', 'cert')),
      key: known(first(settings, 'key-file', 'key')),
    },
    quotaBytes: quotaOf(settings),
  };
}

/**
 * The server's own certificate stands for a client's: every member has one, and it is usually good for both. Addresses
 * that only mean "everywhere" lead nowhere and are left out.
 */
export function connectionTo(server: ServerFacts): ServerConnection | null {
  const endpoints = server.clientAddresses
    .map((clientAddress) => withoutCredentials(clientAddress).replace(/\/+$/, ''))
    .filter(
      (text) => /^(?:https?:\/\/)?[^/]+:\d+$/.test(text) && !/^(?:https?:\/\/)?(?:0\.0\.0\.0|\[::\]):/.test(text),
    );
  if (endpoints.length === 0) return null;
  const { ca, cert, key } = server.certificates;
  const isTls = server.clientAddresses.some((clientAddress) => clientAddress.startsWith('https:')) || ca !== null;
  return isTls ? { endpoints, cacert: ca, cert, key } : { endpoints, cacert: null, cert: null, key: null };
}

/** etcd takes 0 for its default, and anything below for no limit at all. */
function quotaOf(settings: ToldSettings['settings']): number | null {
  const value = Number(first(settings, 'quota-backend-bytes') ?? 0);
  if (!Number.isSafeInteger(value) || value === 0) return null;
  return Math.max(value, 0) || Number.MAX_SAFE_INTEGER;
}

function listOf(value: string | null): string[] {
  return (value ?? '')
    .split(',')
    .map((text) => text.trim())
    .filter((text) => text !== '');
}

const CONFIGURATIONS: readonly string[] = ['config', 'config-dir', 'config-file'];

async function read(file: string): Promise<ToldSettings> {
  const root = foreignRoot(file);
  /** A relative path in a configuration is meant from where that lies. */
  const locate = (named: string): string =>
    path.isAbsolute(named)
      ? underRoot(root, named)
      : path.resolve(isDirectory(file) ? file : path.dirname(file), named);
  if (isDirectory(file)) return { settings: await settingsAt(file), locate };
  const text = readConfiguration(templateOf(file) ?? file);
  if (isUnit(text)) {
    const unit = openUnit(file, text);
    const user = unit.values('User').at(-1);
    return { ...(await fromLaunch(launchOfUnit(unit))), ...(user === undefined ? {} : { user }) };
  }
  if (isEnvironment(text)) {
    const environment = parseEnvironmentFile(text);
    const words = [...environment.values()].filter((value) => value.startsWith('-')).flatMap(splitWords);
    const launch = { ...readCommand(words), file, environment, missing: [], hasWorkingDirectory: false, locate };
    return fromLaunch(launch);
  }
  const document = await parseDocument(text, file);
  if (isRecord(document) && typeof document['kind'] === 'string' && isRecord(document['spec'])) {
    const launch = launchInPod(document, file, (text) => underRoot(root, text));
    return launch === null ? { settings: new Map(), locate } : fromLaunch(launch);
  }
  return { settings: settingsOf(document, file), locate };
}

/** The first line that says something is `NAME=value`, as in /etc/default/etcd and /etc/etcd/etcd.conf. */
function isEnvironment(text: string): boolean {
  const line = text.split('\n', 1000).find((text) => !/^\s*(?:[#;]|$)/.test(text));
  return /^\s*(?:export\s+)?[A-Z][A-Z0-9_]*=/.test(line ?? '');
}

/** The settings that hold in the end: each program weighs its flags, variables and files in its own way. */
async function fromLaunch(launch: Launch): Promise<ToldSettings> {
  const { program, file, locate } = launch;
  const flags: Settings = new Map(
    launch.flags.filter(({ value }) => value !== '').map(({ name, value }) => [name, value]),
  );
  const files = launch.flags.filter(({ name, value }) => CONFIGURATIONS.includes(name) && value !== '');
  // Our own members take the paths in their configuration from where that lies.
  if (program === 'raft-inspector' && files[0] !== undefined) return read(existing(locate(files[0].value), file));
  const isEtcd = program === 'etcd' || (program === null && !files.some(({ name }) => name !== 'config-file'));
  const known = program === null ? {} : { program };
  if (isEtcd) return { settings: await etcdSettings(launch, flags), locate, ...known };
  const settings: Settings = new Map();
  for (const { value } of files) {
    try {
      for (const [name, text] of await settingsAt(existing(locate(value), file))) settings.set(name, text);
    } catch (error) {
      // A flag says where the data lies, whatever stands in the files.
      if (!flags.has('data-dir')) throw error;
    }
  }
  for (const [name, value] of flags) settings.set(name, value);
  refuseMissing(launch, flags);
  ownRules(settings, launch);
  return { settings, locate, ...known };
}

/**
 * With a configuration file etcd looks at no flag and no variable; without one flags win (server/etcdmain/config.go).
 */
async function etcdSettings(launch: Launch, flags: Settings): Promise<Settings> {
  const { environment, file, locate } = launch;
  const own = first(flags, 'config-file') ?? environment.get('ETCD_CONFIG_FILE') ?? '';
  if (own === '') refuseMissing(launch, flags);
  const settings =
    own === '' ? new Map([...etcdVariables(environment), ...flags]) : await settingsAt(existing(locate(own), file));
  if (launch.program === 'etcd' && launch.hasWorkingDirectory && first(settings, 'data-dir') === null)
    settings.set('data-dir', `${first(settings, 'name') ?? 'default'}.etcd`);
  return settings;
}

/** @throws {UsageError} When the data directory may be named by variables in a file that is not there. */
function refuseMissing({ missing, file }: Launch, flags: Settings): void {
  const [lost] = missing;
  if (lost !== undefined && !flags.has('data-dir'))
    throw new UsageError(
      `${file} takes variables from ${lost}, which is missing and may set the data directory`,
      NAME_IT,
    );
}

const QUOTA = 'quota-backend-bytes=';

/** Where a program keeps its data other than its flags and files say. */
function ownRules(settings: Settings, { program, environment, flags, words }: Launch): void {
  for (const { name, value } of flags) if (SWITCHES.includes(name)) settings.set(name, String(value !== 'false'));
  const vaultPath = environment.get('VAULT_RAFT_PATH') ?? '';
  if (program === 'vault' && vaultPath !== '') settings.set('data-dir', vaultPath);
  if (program === 'rqlited') settings.set('data-dir', words.at(-1) ?? '');
  if (program === 'k3s' || program === 'rke2') {
    settings.set('data-dir', `${first(settings, 'data-dir') ?? `/var/lib/rancher/${program}`}/server/db/etcd`);
    for (const { name, value } of flags)
      if (name === 'etcd-arg' && value.startsWith(QUOTA))
        settings.set('quota-backend-bytes', value.slice(QUOTA.length));
  }
}

/** @throws {UsageError} When a configuration that a server is started with is not there. */
function existing(place: string, file: string): string {
  // One that may not be looked at is there: reading it says whose it is.
  if (readPermitted(() => isFile(place) || isDirectory(place))) return place;
  throw new UsageError(`${file} starts the server with ${place}, which does not exist`, NAME_IT);
}
