import fs from 'node:fs';
import path from 'node:path';
import { useOf } from '../../../places/directory-use.ts';
import { settingsFrom, settingsOfProcess, type ToldSettings } from '../../../places/from.ts';
import { programOfProcess } from '../../../places/from/process.ts';
import { first, type Program } from '../../../places/from/settings.ts';
import { markedProgram, isVault } from '../../../products/hashicorp/disk/program.ts';
import { detectReader } from '../../../products/readers.ts';
import { InspectorError, UnreadableError, UsageError } from '../../../errors.ts';
import { foundingOf } from './founding.ts';
import type { ServerKind } from './timing.ts';
import { commandText } from '../../../model/command.ts';

/** A member of this host, as far as it is known from its data, its process and its configuration. */
export interface HostServer {
  /** Null: there is none here, or none was found. */
  readonly dataDir: string | null;
  readonly walDir: string | null;
  /** Null: neither data nor process say. */
  readonly kind: ServerKind | null;
  /** Null: it does not run, or that cannot be seen. */
  readonly pid: number | null;
  /** Processes that may be it and belong to other users. */
  readonly hidden: number;
  /** What it was told; empty where that is not known. */
  readonly told: ToldSettings;
  /** A server that runs here and whose data this user cannot find, such as `etcd (pid 2214)`. */
  readonly unseen?: string;
}

export interface Named {
  readonly dataDir?: string | undefined;
  /** A manifest, unit or configuration of the server. */
  readonly from?: string | undefined;
}

const NOTHING: ToldSettings = { settings: new Map(), locate: (name) => name };

const KINDS: Readonly<Record<Program, ServerKind>> = {
  etcd: 'etcd',
  k3s: 'etcd',
  rke2: 'etcd',
  consul: 'consul',
  nomad: 'nomad',
  vault: 'vault',
  rqlited: 'hashicorp',
  'raft-inspector': 'native',
};

/** Where packages and guides put the data of a server. */
const USUAL_PLACES = [
  '/var/lib/etcd',
  '/var/lib/etcd/default',
  '/var/lib/etcd/default.etcd',
  '/var/lib/rancher/k3s/server/db/etcd',
  '/var/lib/rancher/rke2/server/db/etcd',
  '/opt/consul',
  '/var/lib/consul',
  '/opt/nomad/data',
  '/var/lib/nomad',
  '/opt/vault/data',
] as const;

/**
 * The member that is meant: what was named; else the one that runs here, else the one whose data lie where they usually
 * do.
 * @throws {UsageError} When there are several. @throws {UnreadableError} When the directory does not exist.
 */
export async function findServer(
  { dataDir, from }: Named,
  proc = '/proc',
  places: readonly string[] = USUAL_PLACES,
): Promise<HostServer> {
  const configured = from === undefined ? null : await settingsFrom(from);
  if (dataDir === '') throw new UsageError('the data directory is an empty word', 'Name it, or leave it out');
  const named = dataDir === undefined ? directoryIn(configured) : path.resolve(dataDir);
  if (named !== null) return serverAt(existing(named, configured), configured, proc);
  if (configured !== null) throw new UsageError(`${from} names no data directory`, 'Name it: doctor host <directory>');
  const { directories: running, unseen } = await runningServers(proc);
  const found =
    running.length > 0 ? running : unseen !== undefined ? [] : places.filter((place) => detectReader(place) !== null);
  if (found.length > 1)
    throw new UsageError(
      `there is more than one member on this host: ${found.join(', ')}`,
      `Name the data directory of the one you mean: ${commandText('doctor host', [found[0]])}`,
    );
  const [only] = found;
  if (only !== undefined) return serverAt(only, null, proc);
  const nothing = { dataDir: null, walDir: null, kind: null, pid: null, hidden: 0, told: NOTHING };
  return unseen === undefined ? nothing : { ...nothing, unseen };
}

async function serverAt(dataDir: string, configured: ToldSettings | null, proc: string): Promise<HostServer> {
  const { users, hidden } = useOf(dataDir, proc);
  const pids = users.flatMap(({ pid }) => pid ?? []);
  const own = kindOf(dataDir);
  // A member of the embedded engine may be part of any program; nothing else keeps its files open.
  const pid =
    pids.find((pid) => programOfProcess(pid, proc) !== null) ?? (own === 'native' ? pids[0] : undefined) ?? null;
  const program = pid === null ? null : programOfProcess(pid, proc);
  const running = pid === null ? null : await settingsOf(pid, proc);
  const told = (configured?.settings.size === 0 ? running : (configured ?? running)) ?? NOTHING;
  const walDir = first(told.settings, 'wal-dir');
  return {
    dataDir,
    walDir: walDir === null ? null : placeOf(told, walDir),
    kind: program === null ? own : KINDS[program],
    pid,
    hidden,
    told,
  };
}

/** Data directories of the servers that run here, each once, and a server whose directory this user cannot know. */
async function runningServers(proc: string): Promise<{ directories: string[]; unseen: string | undefined }> {
  const pids = fs.existsSync(proc) ? fs.readdirSync(proc).filter((name) => /^\d+$/.test(name)) : [];
  const directories = new Set<string>();
  let unseen: string | undefined;
  for (const pid of pids.map(Number)) {
    const program = programOfProcess(pid, proc);
    if (program === null) continue;
    const directory = directoryIn(await settingsOf(pid, proc));
    const isKnown = directory !== null && mayLookInto(directory);
    if (!isKnown) unseen ??= `${program} (pid ${pid})`;
    // An agent without a part in Raft has a data directory, too.
    else if (detectReader(directory) !== null) directories.add(directory);
  }
  return { directories: [...directories], unseen };
}

function mayLookInto(directory: string): boolean {
  try {
    fs.accessSync(directory, fs.constants.R_OK | fs.constants.X_OK);
    return true;
  } catch {
    return false;
  }
}

async function settingsOf(pid: number, proc: string): Promise<ToldSettings | null> {
  try {
    return await settingsOfProcess(pid, proc);
  } catch (error) {
    if (error instanceof InspectorError) return null; // a file that it was started with is gone, or not for this user
    throw error;
  }
}

function directoryIn(told: ToldSettings | null): string | null {
  const directory = told === null ? null : first(told.settings, 'data-dir');
  return told === null || directory === null ? null : placeOf(told, directory);
}

/** Null where it lies in a container, and not on this host. */
export function placeOf(told: ToldSettings, name: string): string | null {
  try {
    return told.locate(name);
  } catch (error) {
    if (error instanceof InspectorError) return null;
    throw error;
  }
}

/** Whose data it is, from the files alone. */
function kindOf(dataDir: string): ServerKind | null {
  const store = detectReader(dataDir)?.store;
  if (store === undefined || store === 'etcd' || store === 'native') return store ?? null;
  if (isVault(dataDir)) return 'vault';
  const server = path.join(dataDir, 'server');
  return (
    markedProgram(path.join(server, 'raft'), server) ??
    markedProgram(path.join(dataDir, 'raft'), dataDir) ??
    'hashicorp'
  );
}

/** @throws {UnreadableError} When there is no such directory. */
function existing(directory: string, configured: ToldSettings | null): string {
  try {
    if (fs.statSync(directory).isDirectory()) return directory;
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code === 'EACCES') return directory; // what can be known is said of it
    const founding = configured === null ? null : foundingOf(configured);
    const hint = 'Name the data directory of the member';
    const caution = founding === null ? '' : `. If this is the one, the server ${founding.what}. ${founding.fix}`;
    throw new UnreadableError(directory, 'no such directory', hint + caution, { cause });
  }
  throw new UnreadableError(directory, 'is not a directory', 'Name the data directory of the member');
}
