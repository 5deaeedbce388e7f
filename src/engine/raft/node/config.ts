import os from 'node:os';
import path from 'node:path';
import { PermissionError, UnreadableError } from '../../errors.ts';
import { readYaml, YamlError } from '../../system/read-yaml.ts';
import { readTextFile } from '../../system/text-file.ts';
import { findLine } from '../../system/yaml-lines.ts';
import { CALM, FAST, type Settings, TICK_MS } from '../core/settings.ts';
import { ConfigError } from './config-error.ts';
import { isUrl, nodeConfigSchema, type RawNodeConfig } from './config-schema.ts';

const MAX_FILE_BYTES = 1024 * 1024;
const HINT = 'To see a whole configuration, run raft-inspector node init --help';

/** A member as the configuration of a new cluster lists it. */
export interface InitialMember {
  readonly id: string;
  readonly name: string;
  readonly address: string;
}

/** A member's settings, with defaults filled in, paths made absolute and names resolved. */
export interface NodeConfig extends Readonly<Pick<RawNodeConfig, 'auth' | 'encryption' | 'metrics' | 'tracing'>> {
  readonly file: string;
  readonly clusterId: string;
  /** If null, the data directory decides, and a new one gets generation 1. */
  readonly generation: number | null;
  /** Absent: whatever the data directory says, or the cluster that it joins. */
  readonly lineageId?: string;
  readonly member: { readonly id: string; readonly name: string };
  readonly dataDir: string;
  readonly listen: string;
  readonly advertise: string;
  /** Empty for a member that joins or was recovered. */
  readonly initialMembers: readonly InitialMember[];
  /** PEM files; null with `insecureLoopback`. */
  readonly tls: { readonly ca: string; readonly cert: string; readonly key: string } | null;
  readonly settings: Settings;
  /** Name of the state machine: `kv`, or that of the service the member runs in. */
  readonly machine: string;
  /** The `host:port` of the HTTP listener, or null if there is none. */
  readonly http: { readonly listen: string; readonly insecureLoopback: boolean } | null;
  readonly snapshot: { readonly entries: number; readonly bytes: number; readonly increments?: number };
  readonly limits: { readonly maxCommandBytes: number; readonly compactionMargin: number };
  readonly ballastBytes: number;
  readonly isLab: boolean;
}

/**
 * Reads and checks a member's YAML (or JSON) configuration. Relative paths in it are meant from the file's own
 * directory.
 * @throws {ConfigError} With the file, the place in it, the reason and what to do.
 */
export function readNodeConfig(file: string, hostname = os.hostname()): NodeConfig {
  return parseNodeConfig(path.resolve(file), readText(file), hostname);
}

/** Parses a configuration from text. `file` is used for messages and relative paths. */
export function parseNodeConfig(file: string, text: string, hostname = os.hostname()): NodeConfig {
  // A configuration that a program has passed as an object is one line of JSON.
  const shown = (line: number | null) => ({ line: text.includes('\n') ? line : null });
  try {
    return toConfig(file, readYaml(text, nodeConfigSchema, { name: file, hint: HINT }), hostname);
  } catch (error) {
    if (error instanceof YamlError) {
      const hint = (error.hint === HINT ? HINTS[error.field] : undefined) ?? error.hint;
      throw new ConfigError(file, error.field, error.problem, hint, shown(error.line));
    }
    if (!(error instanceof ConfigError)) throw error;
    throw new ConfigError(file, error.place, error.problem, error.hint, shown(findLine(text, error.place.split('.'))));
  }
}

function toConfig(file: string, raw: RawNodeConfig, hostname: string): NodeConfig {
  const initialMembers = toInitialMembers(raw);
  checkUnique(file, initialMembers);
  const member = toMember(file, raw.member, initialMembers, hostname);
  const listed = initialMembers.find((initialMember) => initialMember.id === member.id);
  if (raw.initialMembers !== undefined && listed === undefined) {
    throw new ConfigError(
      file,
      'member.id',
      `${member.id} is not among initialMembers (${initialMembers.map(({ id }) => id).join(', ')})`,
      'List it there, or set join: true for a member that is added to a running cluster',
    );
  }
  const advertise = raw.advertise ?? listed?.address ?? raw.listen;
  if (listed !== undefined && listed.address !== advertise) {
    throw new ConfigError(
      file,
      'advertise',
      `${advertise} differs from the address of ${member.id} in initialMembers, ${listed.address}`,
      'Give both the same address: the other members dial the one of initialMembers',
    );
  }
  if (/^(0\.0\.0\.0|\[::\]):/.test(advertise)) {
    throw new ConfigError(
      file,
      'advertise',
      `${advertise} is not an address that other members can reach`,
      'Set the address at which other members and clients reach this one: advertise: host:port',
    );
  }
  const absolute = (name: string): string => path.resolve(path.dirname(file), name);
  const { tls, auth, encryption } = raw;
  return {
    file,
    clusterId: raw.clusterId,
    generation: raw.generation ?? null,
    ...(raw.lineageId !== undefined && { lineageId: raw.lineageId }),
    member,
    dataDir: absolute(raw.dataDir),
    listen: raw.listen,
    advertise,
    initialMembers,
    tls: tls === undefined ? null : { ca: absolute(tls.ca), cert: absolute(tls.cert), key: absolute(tls.key) },
    settings: toSettings(raw),
    machine: raw.machine,
    http: raw.http ?? null,
    auth: auth && { ...auth, keys: isUrl(auth.keys) ? auth.keys : absolute(auth.keys) },
    encryption: encryption && 'keyFile' in encryption ? { keyFile: absolute(encryption.keyFile) } : encryption,
    metrics: raw.metrics,
    tracing: raw.tracing,
    snapshot: raw.snapshot,
    limits: raw.limits,
    ballastBytes: raw.ballastBytes,
    isLab: raw.lab !== undefined,
  };
}

function toSettings({ timing, limits }: RawNodeConfig): Settings {
  const own = { maxUncommittedBytes: limits.maxUncommittedBytes, maxPendingReads: limits.maxPendingReads };
  if (typeof timing === 'string') return { ...(timing === 'fast' ? FAST : CALM), ...own };
  return {
    ...FAST,
    ...own,
    heartbeatTicks: timing.heartbeatMs / TICK_MS,
    electionMinTicks: timing.electionMinMs / TICK_MS,
    electionMaxTicks: timing.electionMaxMs / TICK_MS,
  };
}

function toInitialMembers({ initialMembers }: RawNodeConfig): InitialMember[] {
  if (initialMembers === undefined) return [];
  if (Array.isArray(initialMembers))
    return initialMembers.map(({ id, name, address }) => ({ id, name: name ?? id, address }));
  const { service, name, port, replicas } = initialMembers.dns;
  return Array.from({ length: replicas }, (_, at) => ({
    id: `${name}-${at}`,
    name: `${name}-${at}`,
    address: `${name}-${at}.${service}:${port}`,
  }));
}

function toMember(
  file: string,
  member: RawNodeConfig['member'],
  initial: readonly InitialMember[],
  hostname: string,
): { id: string; name: string } {
  if (member !== 'hostname')
    return { id: member.id, name: member.name ?? initial.find(({ id }) => id === member.id)?.name ?? member.id };
  const id = hostname.split('.')[0] ?? '';
  if (/^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$/.test(id)) return { id, name: id };
  throw new ConfigError(
    file,
    'member',
    `the host name "${hostname}" is not a valid member id`,
    'Name the member: member: {id: n1}',
  );
}

function checkUnique(file: string, members: readonly InitialMember[]): void {
  for (const key of ['id', 'address'] as const) {
    const seen = new Set<string>();
    members.forEach((member, at) => {
      if (seen.has(member[key]))
        throw new ConfigError(
          file,
          `initialMembers.${at}.${key}`,
          `${member[key]} is listed twice`,
          'Every member has an id and an address of its own',
        );
      seen.add(member[key]);
    });
  }
}

function readText(file: string): string {
  try {
    return readTextFile(file, MAX_FILE_BYTES);
  } catch (error) {
    if (!(error instanceof UnreadableError) || error instanceof PermissionError) throw error;
    throw new ConfigError(file, '', error.problem, `${error.hint}. A member's configuration: --config <file.yaml>`, {
      cause: error,
    });
  }
}

const HINTS: Readonly<Record<string, string>> = {
  tls:
    'Members use mutual TLS: tls: {ca: ca.crt, cert: member.crt, key: member.key}. ' +
    'To try things out on this machine: insecureLoopback: true',
  initialMembers:
    'List the first members, the same in each file; for a member that is added later set join: true instead',
  'timing.electionMinMs':
    'The paper asks that heartbeats come several times in an election timeout: heartbeat * 3 <= min, min * 2 <= max',
  'timing.electionMaxMs': 'Timeouts need room to differ, or elections collide: heartbeat * 3 <= min, min * 2 <= max',
};

export function splitAddress(address: string): { host: string; port: number } {
  const at = address.lastIndexOf(':');
  return { host: address.slice(0, at).replace(/^\[|\]$/g, ''), port: Number(address.slice(at + 1)) };
}
