import { type ChildProcess, spawn } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { isSea } from 'node:sea';
import { orElse } from '../../system/or-else.ts';
import { run } from '../../system/process.ts';
import { listTree } from '../../system/tree.ts';
import { ChildServer, type Launch, withDeadProxy } from './child-server.ts';
import { type Issuer, listenAt, makeGuard } from './guard.ts';
import { type Isolator, UnprovenError } from './rehearsal.ts';
import { RELAY, RELAY_ENTRY } from './relay.ts';

const PROBE_MS = 30_000;
/** Searched after PATH, which is short under cron, and has no sbin for ordinary users. */
const SYSTEM_DIRECTORIES = ['/usr/sbin', '/usr/bin', '/sbin', '/bin'];
/** What a program needs in order to be loaded. */
const RUNTIME_DIRECTORIES = ['/lib', '/lib64', '/usr/lib', '/usr/lib64', '/nix/store', '/proc'];

/** Arguments: the search path, the private root or '', the paths to bind into it, `--`, and the command. */
const ENTER = `set -e
own=$PATH; PATH=$1; root=$2; shift 2
ip link set lo up
while [ "$1" != -- ]; do mount --rbind "$1" "$root$1"; shift; done; shift
if [ -n "$root" ]; then set -- "$(command -v chroot)" "$root" "$@"; fi
if [ -n "$RAFT_INSPECTOR_RELAY" ]; then NODE_OPTIONS= "$RAFT_INSPECTOR_NODE" "$RAFT_INSPECTOR_RELAY" $$ "$root" >/dev/null 2>&1 & fi
unset RAFT_INSPECTOR_RELAY RAFT_INSPECTOR_NODE NODE_CHANNEL_FD NODE_CHANNEL_SERIALIZATION_MODE
PATH=$own
exec "$@" 3>&-`;

/** The only files that a server may see. */
export interface Confinement {
  readonly program: string;
  /** Arguments with which the program exits 0 at once. They show whether it runs without the other files. */
  readonly probe: readonly string[];
  /** Absolute paths that exist. */
  readonly paths: readonly string[];
}

/** How a namespace is entered. */
interface Entry {
  readonly unshare: string;
  readonly flags: readonly string[];
  readonly root: string;
  readonly binds: readonly string[];
}

/**
 * Gives the server a network namespace that has only a loopback interface, if this machine allows one. Otherwise the
 * server gets a guard and a proxy that leads nowhere, and its driver has to turn off whatever else would connect.
 * @param scratch Holds all the files of the server.
 */
export async function isolate(scratch: string, confinement?: Confinement, issue?: Issuer): Promise<Isolator> {
  const entry = await findEntry();
  if (typeof entry === 'string') return withoutNamespace(scratch, entry, issue);
  // In a user namespace, root loses its rights to the files of other users, and a copy keeps the owners of its source.
  if (entry.flags.includes('--user') && process.getuid?.() === 0)
    for (const file of listTree(scratch)) fs.lchownSync(path.join(scratch, file.path), 0, process.getgid?.() ?? 0);
  const confined = confinement === undefined ? null : await confine(entry, scratch, confinement);
  const files =
    confinement === undefined
      ? ''
      : confined === null
        ? `. It could see the files of this machine, because ${confinement.program} does not run without them`
        : ', and saw no files of this machine but its program and libraries';
  return {
    isolation: { kind: 'namespace', detail: `the server ran in a network namespace without any way out${files}` },
    isConfined: confined !== null,
    guard: null,
    launch: (name, file, args, options) =>
      launchInside(confined?.entry ?? entry, name, [confined?.program ?? file, ...args], options),
  };
}

/** Why a server could not get a network namespace on this machine, or null if it could. */
export async function findIsolationObstacle(): Promise<string | null> {
  const entry = await findEntry();
  return typeof entry === 'string' ? entry : null;
}

/** @param reason Completes "because ". */
export async function withoutNamespace(scratch: string, reason: string, issue?: Issuer): Promise<Isolator> {
  const guard = await makeGuard(scratch, issue);
  return {
    isolation: {
      kind: 'settings',
      detail: `only its settings kept the server from other machines, and a certificate kept other users from it. It had no network namespace, because ${reason}`,
    },
    isConfined: false,
    guard,
    launch: guard.launch,
  };
}

/** Whether this machine has an address from which another one could be reached. */
export function hasNetwork(): boolean {
  const addresses = Object.values(os.networkInterfaces()).flatMap((list) => list ?? []);
  return addresses.some(({ internal, address }) => !internal && !/^fe80:/i.test(address));
}

function searchPath(): string[] {
  return [...(process.env['PATH'] ?? '').split(path.delimiter).filter(Boolean), ...SYSTEM_DIRECTORIES];
}

/** Finds a program in the PATH or in the directories of the system. */
export function locateProgram(program: string): string | null {
  const candidates = program.includes('/') ? [program] : searchPath().map((directory) => path.join(directory, program));
  const isProgram = (file: string): boolean => fs.statSync(file).isFile() && (fs.statSync(file).mode & 0o111) !== 0;
  const found = candidates.find((file) => orElse(() => isProgram(file), false));
  return found === undefined ? null : path.resolve(found);
}

/** Tries as root, and then in a user namespace, which needs no privileges. Returns the reason if neither works. */
async function findEntry(): Promise<Entry | string> {
  if (process.platform !== 'linux') return 'only Linux has them';
  const unshare = locateProgram('unshare');
  if (unshare === null) return 'unshare (util-linux) is not installed';
  if (locateProgram('ip') === null) return 'ip (iproute2) is not installed';
  let problem = '';
  for (const rights of [...(process.getuid?.() === 0 ? [[]] : []), ['--user', '--map-root-user']]) {
    const entry = { unshare, flags: [...rights, '--net'], root: '', binds: [] };
    const { code, stderr } = await run(unshare, enter(entry, ['/bin/sh', '-c', ':']), { timeoutMs: PROBE_MS });
    if (code === 0) return entry;
    problem = stderr.trim().split('\n')[0] ?? '';
  }
  return `this machine does not allow one${problem === '' ? '' : ` (${problem})`}`;
}

function enter({ flags, root, binds }: Entry, command: readonly string[]): string[] {
  return [...flags, '/bin/sh', '-c', ENTER, 'sh', searchPath().join(path.delimiter), root, ...binds, '--', ...command];
}

/**
 * Prepares a root directory in `scratch`, so that files which the data names are created there, and sockets are not
 * found. The mounts exist only in the server's own mount namespace. Returns null if the program does not run in it.
 */
async function confine(outer: Entry, scratch: string, { program, probe, paths }: Confinement) {
  const located = locateProgram(program);
  if (located === null) return null;
  const real = fs.realpathSync(located);
  const root = path.join(scratch, 'root');
  const needed = [...RUNTIME_DIRECTORIES, '/dev/null', '/dev/urandom', real, ...paths];
  const binds = needed.filter((file) => fs.existsSync(file));
  fs.mkdirSync(path.join(root, 'tmp'), { recursive: true });
  for (const file of binds) {
    const isDirectory = fs.statSync(file).isDirectory();
    fs.mkdirSync(path.join(root, isDirectory ? file : path.dirname(file)), { recursive: true });
    if (!isDirectory) fs.writeFileSync(path.join(root, file), '');
  }
  const entry = { ...outer, flags: [...outer.flags, '--mount', '--propagation', 'private'], root, binds };
  const { code } = await run(entry.unshare, enter(entry, [real, ...probe]), { timeoutMs: PROBE_MS });
  return code === 0 ? { entry, program: real } : null;
}

/** The shell replaces itself with the server, so the child's pid is the server's. */
async function launchInside(
  entry: Entry,
  name: string,
  command: readonly string[],
  { env, ports }: Parameters<Launch>[3],
): Promise<ChildServer> {
  let child: ChildProcess | null = null;
  const listeners = await listenAt(ports, (socket, at) => {
    if (child?.connected === true) child.send(ports[at] ?? 0, socket, () => socket.destroy());
    else socket.destroy();
  });
  const close = (): void => {
    listeners.close();
    if (child?.connected === true) child.disconnect();
  };
  const relay = isSea() ? RELAY_ENTRY : `--eval=${RELAY}`;
  child = spawn(entry.unshare, enter(entry, command), {
    // Ctrl-C in the operator's shell on the copy is not meant for the server.
    detached: true,
    stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
    env: { ...withDeadProxy(env), RAFT_INSPECTOR_RELAY: relay, RAFT_INSPECTOR_NODE: process.execPath },
  });
  child.once('exit', close).once('error', close);
  return new RelayedServer(child, name);
}

/** Only the relay holds the other end of the child's channel. Without it, even a sound server cannot be reached. */
class RelayedServer extends ChildServer {
  constructor(
    private readonly channel: ChildProcess,
    name: string,
  ) {
    super(channel, name);
  }

  override ready(isServing: () => Promise<boolean>, timeoutMs: number): Promise<void> {
    return super.ready(async () => {
      if (await isServing()) return true;
      if (this.channel.connected || this.hasEnded) return false;
      await this.kill();
      throw new UnprovenError('the server could not be asked, because the relay into its network namespace has ended');
    }, timeoutMs);
  }
}
