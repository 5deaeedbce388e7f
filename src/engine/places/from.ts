import path from 'node:path';
import { UsageError } from '../errors.ts';
import { isRecord } from '../model/is-record.ts';
import { withoutCredentials } from '../model/secrets.ts';
import { isDirectory, isFile } from '../system/file-source.ts';
import { readPermitted } from '../system/permission.ts';
import { firstSetting, type Settings } from '../model/host-rules.ts';
import { readPodLaunch } from './from/containers.ts';
import { extractSettings, parseDocument, readConfiguration, readSettingsFiles } from './from/documents.ts';
import {
  findSetting,
  type Launch,
  NAME_IT,
  parseCommand,
  PROGRAMS,
  readProcessLaunch,
  resolved,
  splitWords,
  SWITCHES,
  toKey,
} from './from/launch.ts';
import {
  findTemplate,
  foreignRoot,
  isUnit,
  openUnit,
  parseEnvironmentFile,
  readUnitLaunch,
  underRoot,
} from './from/systemd.ts';
import { orElse } from '../system/or-else.ts';

/** What a manifest, unit or configuration says about the server on this machine. */
export interface ServerFacts {
  dataDir: string;
  walDir: string | null;
  name: string | null;
  /** URLs or `host:port`, as they are written in the configuration. */
  clientAddresses: string[];
  peerAddresses: string[];
  certificates: { ca: string | null; cert: string | null; key: string | null };
  /** The size limit of its database; null if the server's default applies. */
  quotaBytes: number | null;
}

/** The endpoints (`host:port` or URLs) and certificate files with which to reach a server. */
export interface ServerConnection {
  endpoints: string[];
  cacert: string | null;
  cert: string | null;
  key: string | null;
}

export interface ServerSettings {
  readonly settings: ReadonlyMap<string, string>;
  /** Translates a path in the settings into a path on this host. @throws {UsageError} When that is not possible. */
  readonly locate: (path: string) => string;
  /** The user that a unit runs the server as. */
  readonly user?: string;
  /** The name of the program, if a command line names a known one. */
  readonly program?: string;
}

/** Reads the settings of a running server, or returns null if this user may not see them. @throws {UsageError} */
export async function readProcessSettings(pid: number, proc?: string): Promise<ServerSettings | null> {
  const launch = readProcessLaunch(pid, proc);
  return launch === null ? null : fromLaunch(launch);
}

/**
 * Finds the directories, name, addresses and certificates of a server as the server itself would.
 * @param file Anything that `readSettings` accepts.
 * @throws {UsageError} When the data directory cannot be determined. No other directory is tried instead.
 */
export async function serverFrom(file: string): Promise<ServerFacts> {
  const { settings, locate } = await readSettings(file);
  const dataDir = firstSetting(settings, 'data-dir');
  if (dataDir === null) throw new UsageError(`${file} names no data directory`, NAME_IT);
  const walDir = findSetting(settings, 'walDir');
  // A certificate inside a container is not needed to read the data.
  const tryLocate = (named: string | null): string | null =>
    named === null ? null : orElse(() => locate(named), null);
  return {
    dataDir: locate(dataDir),
    walDir: walDir === null ? null : locate(walDir),
    name: resolved(findSetting(settings, 'name')),
    clientAddresses: splitList(findSetting(settings, 'clientAddresses')),
    peerAddresses: splitList(findSetting(settings, 'peerAddresses')),
    certificates: {
      ca: tryLocate(findSetting(settings, 'clientCa') ?? findSetting(settings, 'ca')),
      cert: tryLocate(findSetting(settings, 'cert')),
      key: tryLocate(findSetting(settings, 'key')),
    },
    quotaBytes: parseQuota(findSetting(settings, 'quotaBytes')),
  };
}

/**
 * Uses the server's own certificate as the client certificate, since every member has one and it is usually valid for
 * both. Wildcard addresses are left out. Returns null if no endpoint remains.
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

/** Zero means the server's default, and a negative number means no limit. */
function parseQuota(text: string | null): number | null {
  const value = Number(text ?? 0);
  if (!Number.isSafeInteger(value) || value === 0) return null;
  return Math.max(value, 0) || Number.MAX_SAFE_INTEGER;
}

function splitList(value: string | null): string[] {
  return (value ?? '')
    .split(',')
    .map((text) => text.trim())
    .filter((text) => text !== '');
}

/**
 * Reads the settings of a server from a static pod manifest, a systemd unit with its drop-ins and environment files, an
 * environment file, or the server's own configuration (YAML, JSON or HCL, or a directory of such files).
 * @throws {UsageError}
 */
export async function readSettings(file: string): Promise<ServerSettings> {
  const root = foreignRoot(file);
  // A relative path starts at the directory of the configuration.
  const locate = (named: string): string =>
    path.isAbsolute(named)
      ? underRoot(root, named)
      : path.resolve(isDirectory(file) ? file : path.dirname(file), named);
  if (isDirectory(file)) return { settings: await readSettingsFiles(file), locate };
  const text = readConfiguration(findTemplate(file) ?? file);
  if (isUnit(text)) {
    const unit = openUnit(file, text);
    const user = unit.values('User').at(-1);
    return { ...(await fromLaunch(readUnitLaunch(unit))), ...(user === undefined ? {} : { user }) };
  }
  if (isEnvironment(text)) {
    const environment = parseEnvironmentFile(text);
    const words = [...environment.values()].filter((value) => value.startsWith('-')).flatMap(splitWords);
    const launch = { ...parseCommand(words), file, environment, missing: [], hasWorkingDirectory: false, locate };
    return fromLaunch(launch);
  }
  const document = await parseDocument(text, file);
  if (isRecord(document) && typeof document['kind'] === 'string' && isRecord(document['spec'])) {
    const launch = readPodLaunch(document, file, (text) => underRoot(root, text));
    return launch === null ? { settings: new Map(), locate } : fromLaunch(launch);
  }
  return { settings: extractSettings(document, file), locate };
}

/** Whether the first line that is not a comment is `NAME=value`, as in /etc/default/etcd. */
function isEnvironment(text: string): boolean {
  const line = text.split('\n', 1000).find((text) => !/^\s*(?:[#;]|$)/.test(text));
  return /^\s*(?:export\s+)?[A-Z][A-Z0-9_]*=/.test(line ?? '');
}

const CONFIG_FLAGS: readonly string[] = ['config', 'config-dir', 'config-file'];

/** Combines flags, variables and configuration files by the rules of the program. */
async function fromLaunch(launch: Launch): Promise<ServerSettings> {
  const { program, file, locate } = launch;
  const given = launch.flags.filter(({ value }) => value !== '');
  const flags: Settings = new Map(given.map(({ name, value }) => [name, value]));
  const files = given.filter(({ name }) => CONFIG_FLAGS.includes(name));
  // If the program is unknown, as in an environment file, its flags show which kind of configuration it has.
  const style = program?.configFiles ?? (files.every(({ name }) => name === 'config-file') ? 'exclusive' : 'merged');
  if (style === 'self-contained' && files[0] !== undefined)
    return readSettings(requireExisting(locate(files[0].value), file));
  const settings =
    style === 'exclusive' ? await readFileOrFlags(launch, flags) : await mergeFilesAndFlags(launch, flags, files);
  program?.addImpliedSettings(settings, launch);
  return { settings, locate, ...(program === null ? {} : { program: program.name }) };
}

/** Reads only the configuration file if there is one. Otherwise flags override variables. */
async function readFileOrFlags(launch: Launch, flags: Settings): Promise<Settings> {
  const settings = new Map([...variableSettings(launch), ...flags]);
  const configFile = settings.get('config-file');
  if (configFile !== undefined) return readSettingsFiles(requireExisting(launch.locate(configFile), launch.file));
  refuseMissing(launch, flags);
  return settings;
}

/** Returns the variables that stand for flags of the program, or of any program if it is unknown. */
function variableSettings({ program, environment }: Launch): Settings {
  const settings: Settings = new Map();
  for (const prefix of (program === null ? PROGRAMS : [program]).flatMap((known) => known.variablePrefix ?? []))
    for (const [name, value] of environment) {
      const flag = name.startsWith(prefix) ? name.slice(prefix.length) : '';
      if (/^[A-Z]/.test(flag) && value !== '') settings.set(toKey(flag), value);
    }
  return settings;
}

async function mergeFilesAndFlags(launch: Launch, flags: Settings, files: Launch['flags']): Promise<Settings> {
  const settings: Settings = new Map();
  for (const { value } of files) {
    try {
      for (const [name, text] of await readSettingsFiles(requireExisting(launch.locate(value), launch.file)))
        settings.set(name, text);
    } catch (error) {
      // A flag for the data directory overrides the files, so they are not needed to find the data.
      if (!flags.has('data-dir')) throw error;
    }
  }
  refuseMissing(launch, flags);
  for (const [name, value] of flags) settings.set(name, value);
  for (const { name, value } of launch.flags)
    if (SWITCHES.includes(name)) settings.set(name, String(value !== 'false'));
  return settings;
}

/** @throws {UsageError} When a missing environment file could set the data directory. */
function refuseMissing({ missing, file }: Launch, flags: Settings): void {
  const [lost] = missing;
  if (lost !== undefined && !flags.has('data-dir'))
    throw new UsageError(
      `${file} takes variables from ${lost}, which is missing and may set the data directory`,
      NAME_IT,
    );
}

/** @throws {UsageError} When the configuration that a server is started with does not exist. */
function requireExisting(place: string, file: string): string {
  // A file that this user may not access is reported as such, and not as missing.
  if (readPermitted(() => isFile(place) || isDirectory(place))) return place;
  throw new UsageError(`${file} starts the server with ${place}, which does not exist`, NAME_IT);
}
