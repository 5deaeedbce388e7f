import fs from 'node:fs';
import path from 'node:path';
import { isNotData } from '../system/not-data.ts';
import { inodeOf } from '../system/file-source.ts';
import { heldLock } from '../system/proc.ts';

/** A process that has something open below a data directory. */
export interface DirectoryUser {
  /** Null where the kernel names none: a lock of an open file description. */
  readonly pid: number | null;
  readonly command: string | null;
  /** One file it has open. */
  readonly file: string;
  /** How to stop it permanently, one or more lines, the last a command; empty if unknown. */
  readonly stop: readonly string[];
}

/** Which processes have a data directory open, as far as this user can see. */
export type DirectoryUse = Readonly<ReturnType<typeof useOf>>;

/** Where kubelet looks for static pods by default. */
const MANIFESTS = '/etc/kubernetes/manifests';

/**
 * Looks for processes with a file below `dataDir` open, in /proc (Linux), and for locks on its files, which the kernel
 * lists for all users. Takes nothing and opens no file of the directory.
 */
export function useOf(dataDir: string, proc = '/proc', manifests = MANIFESTS) {
  const root = orElse(() => fs.realpathSync(dataDir), null);
  if (root === null) return { users: [], hidden: 0 };
  const files = filesBelow(root);
  const userOf = (pid: number | null, file: string): DirectoryUser => {
    if (pid === null) return { pid, command: null, file, stop: [] };
    const known = path.join(proc, String(pid));
    const command = textOf(path.join(known, 'comm')).trim() || null;
    return { pid, command, file, stop: howToStop(known, root, manifests) };
  };
  const seen = namesIn(proc)
    .filter((name) => /^\d+$/.test(name) && Number(name) !== process.pid)
    .map((name) => ({ pid: Number(name), file: openBelow(path.join(proc, name, 'fd'), root, files) }));
  const users = seen.flatMap(({ pid, file }) => (file == null ? [] : [userOf(pid, file)]));
  const inodes = [...files.values()].flat().map(({ stats }) => ({ inode: inodeOf(stats) }));
  const lock = users.length === 0 ? heldLock(inodes, path.join(proc, 'locks')) : null;
  if (lock !== null && lock.pid !== process.pid) users.push(userOf(lock.pid, root));
  /** `hidden`: processes of other users, whose open files could not be read. */
  return { users, hidden: seen.filter(({ file }) => file === undefined).length };
}

/** Files by their last name, which they have in a container too. */
type KnownFiles = ReadonlyMap<string, readonly { file: string; stats: fs.Stats }[]>;

/**
 * An open file below `root`, found by path or, as a container sees other paths, by inode; null for none, undefined if
 * this user may not know.
 */
function openBelow(directory: string, root: string, files: KnownFiles): string | null | undefined {
  let names: string[];
  try {
    names = fs.readdirSync(directory);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EACCES' ? undefined : null;
  }
  for (const name of names) {
    try {
      const target = fs.readlinkSync(path.join(directory, name)).replace(/ \(deleted\)$/, '');
      const isBelow = target === root || target.startsWith(`${root}/`);
      if (isBelow && !target.slice(root.length).split('/').some(isNotData)) return target;
      // Only files with a known name are examined: one on a network that is down would never answer.
      const known = files.get(path.basename(target));
      if (known === undefined) continue;
      const { dev, ino } = fs.statSync(path.join(directory, name));
      const same = known.find(({ stats }) => stats.dev === dev && stats.ino === ino);
      if (same !== undefined) return same.file;
    } catch {
      // Closed meanwhile.
    }
  }
  return null;
}

/** A static pod, a container or a unit is restarted by its supervisor: killing the process does not stop it. */
function howToStop(process: string, root: string, manifests: string): string[] {
  const group = textOf(path.join(process, 'cgroup'));
  const manifest = namesIn(manifests).find(
    (name) => /\.ya?ml$|\.json$/.test(name) && textOf(path.join(manifests, name)).includes(root),
  );
  const file = path.join(manifests, manifest ?? 'etcd.yaml');
  if (/kubepods/.test(group) || manifest !== undefined)
    return [
      'It is a static pod: killing it restarts it. Move its manifest away and wait about 20 s:',
      `mv ${file} /root/`,
    ];
  const container = /(?:docker[-/]|libpod-|cri-containerd-)([0-9a-f]{12,64})/.exec(group)?.[1]?.slice(0, 12);
  const engine = /libpod/.test(group) ? 'podman' : 'docker';
  if (container !== undefined)
    return ['It runs in a container, which may be restarted by its policy. Stop that:', `${engine} stop ${container}`];
  const unit = [...group.matchAll(/\/([^/\n]+)\.service(?=\/|\n|$)/g)].at(-1)?.[1];
  if (unit !== undefined && !/^(?:user@|session)/.test(unit))
    return ['It is a systemd unit, which may be restarted on failure. Stop that:', `systemctl stop ${unit}`];
  return ['Stop it, and whatever would start it again:', `kill ${path.basename(process)}`];
}

function filesBelow(root: string): KnownFiles {
  const found = new Map<string, { file: string; stats: fs.Stats }[]>();
  const directories = [root];
  // A directory that is gone meanwhile, or that this user may not read, does not hide the others.
  for (const directory of directories)
    for (const name of namesIn(directory).filter((name) => !isNotData(name))) {
      const file = path.join(directory, name);
      const stats = orElse(() => fs.lstatSync(file), null);
      if (stats?.isDirectory()) directories.push(file);
      else if (stats?.isFile()) found.set(name, [...(found.get(name) ?? []), { file, stats }]);
    }
  return found;
}

/**
 * Mount points at `directory` or below it, from the kernel's own list (Linux; elsewhere none are known). A bind mount
 * has the device number of what it shows, and still nothing can be linked or renamed across it.
 */
export function mountsIn(directory: string, list = '/proc/self/mountinfo'): string[] {
  const root = orElse(() => fs.realpathSync(directory), null);
  // Blanks and the like are written as three octal digits there.
  const unescaped = (text: string): string =>
    text.replaceAll(/\\([0-7]{3})/g, (_, digits: string) => String.fromCodePoint(Number.parseInt(digits, 8)));
  return orElse(() => fs.readFileSync(list, 'utf8'), '')
    .split('\n')
    .map((line) => unescaped(line.split(' ')[4] ?? ''))
    .filter((place) => root !== null && (place === root || place.startsWith(`${root}${path.sep}`)));
}

/** Processes end and files disappear while they are examined. */
function orElse<T, Other>(look: () => T, otherwise: Other): T | Other {
  try {
    return look();
  } catch {
    return otherwise;
  }
}

function namesIn(directory: string): string[] {
  return orElse(() => fs.readdirSync(directory), []);
}

function textOf(file: string): string {
  return orElse(() => fs.readFileSync(file, 'utf8').slice(0, 1 << 16), '');
}
