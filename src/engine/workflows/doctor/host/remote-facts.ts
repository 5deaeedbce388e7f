// Gathers on a host, with scripts, the facts that `doctor host` reads directly on this machine.
import fs from 'node:fs';
import path from 'node:path';
import type { Host } from '../../../hosts/host.ts';
import { runTask, splitRecords } from '../../../hosts/task.ts';
import { scratchDirectory } from '../../../places/unpack-room.ts';
import { LOST_AND_FOUND, WORK_DIRECTORY } from '../../../system/not-data.ts';
import { numberAfter, readProcFile } from '../../../system/proc.ts';
import { MAX_PEM_BYTES, type PemSource } from './certificates.ts';
import { type ClockFacts, clockFacts, SYNCHRONISED } from './clock.ts';
import {
  type FileSystemFacts,
  fileSystemKind,
  MAX_WRITES,
  NEEDS_NAME,
  RECORD_BYTES,
  summarizeSyncs,
  type SyncTimes,
} from './disk.ts';
import { MAX_ENTRIES, type OwnedEntry } from './ownership.ts';
import { type Listener, parseListeners } from './ports.ts';
import { type FileLimit, readFileLimit, readHostResources, type ResourceFacts } from './resources.ts';

/** A disk that hangs must not hold up the report on the other hosts. */
const LIMITS = { timeoutMs: 30_000, maxBytes: 32 * 1024 ** 2 };

const KERNEL = String.raw`
pid=$1 net=/proc/$1/net
put() { printf '%s\0%s\0' "$1" "$2"; }
copy() { for file; do if [ -r "$file" ]; then put "$file" "$(cat "$file")"; fi; done; }
copy /proc/meminfo /proc/loadavg /etc/passwd "$2"
put /cores "$(nproc)"
for name in tcp tcp6; do
  put "/$name" "$(cat "$net/$name" | while read -r a b c state rest; do
    [ "$state" != 0A ] || echo "$a $b $c $state $rest"; done)"
done
[ -n "$pid" ] && [ -d "/proc/$pid" ] || exit 0
copy "/proc/$pid/status" "/proc/$pid/limits" "/proc/$pid/cgroup"
put /open "$(ls "/proc/$pid/fd" | wc -l)"
while IFS=: read -r number controllers group; do
  case ,$controllers, in ,,) root= ;; *,memory,*) root=/memory ;; *,cpu,*) root=/cpu ;; *) continue ;; esac
  while :; do
    for name in memory.max memory.current memory.events cpu.max memory.limit_in_bytes memory.usage_in_bytes \
      memory.oom_control cpu.cfs_quota_us cpu.cfs_period_us; do copy "/sys/fs/cgroup$root$group/$name"; done
    case $group in /?*) group=$(dirname "$group") ;; *) break ;; esac
  done
done < "/proc/$pid/cgroup"`;

export interface KernelFacts {
  readonly resources: ResourceFacts;
  readonly fileLimit: FileLimit | null;
  readonly clock: ClockFacts | null;
  /** The user of the server's process. */
  readonly uid: number | null;
  readonly users: ReadonlyMap<string, number>;
  /** The listening lines of /proc/net/tcp and tcp6. */
  readonly sockets: readonly (string | null)[];
}

/** The kernel's files are copied to a temporary directory, where the readers for this machine can read them. */
export async function readKernelFacts(host: Host, pid: number | null): Promise<KernelFacts> {
  const output = await runTask(host, 'read /proc', KERNEL, [String(pid ?? ''), SYNCHRONISED], LIMITS);
  const root = scratchDirectory();
  for (const [name = '', text = ''] of splitRecords(output, 2)) {
    const file = path.join(root, path.resolve('/', name));
    fs.mkdirSync(path.dirname(file), { recursive: true });
    fs.writeFileSync(file, text);
  }
  const proc = path.join(root, 'proc');
  const limit = pid === null ? null : readFileLimit(pid, proc);
  const ask = async (...words: string[]): Promise<string | null> => {
    const { code, stdout } = await host.run('timeout 2 "$@"', words, LIMITS);
    return code === 0 ? stdout : null;
  };
  const accounts = (readProcFile(root, 'etc/passwd') ?? '').split('\n').map((line) => line.split(':'));
  return {
    resources: {
      ...readHostResources(pid, proc, path.join(root, 'sys/fs/cgroup')),
      cores: Number(readProcFile(root, 'cores')),
      load: Number(readProcFile(proc, 'loadavg')?.split(' ')[1] ?? 0),
    },
    fileLimit: limit && { ...limit, open: numberAfter(readProcFile(root, 'open'), '') },
    clock: await clockFacts(ask, path.join(root, SYNCHRONISED)),
    uid: numberAfter(readProcFile(proc, String(pid), 'status'), 'Uid:'),
    users: new Map(accounts.map(([name = '', , uid]) => [name, Number(uid)])),
    sockets: ['tcp', 'tcp6'].map((name) => readProcFile(root, name)),
  };
}

const SOCKET_OWNERS = String.raw`
first=$1
shift
for process in "/proc/$first" /proc/[0-9]*; do
  [ $# -gt 0 ] || break
  links=$(ls -l "$process/fd" 2>/dev/null)
  for inode; do
    shift
    case $links in
      *"socket:[$inode]"*) printf '%s\0' "$inode" "$(basename "$process")" "$(cat "$process/comm")" ;;
      *) set -- "$@" "$inode" ;;
    esac
  done
done
exit 0`;

export async function readListeners(
  host: Host,
  { sockets }: KernelFacts,
  ports: ReadonlySet<number>,
  pid: number | null,
): Promise<Listener[]> {
  const found = parseListeners(sockets, ports);
  if (found.length === 0) return [];
  const args = [String(pid ?? 1), ...found.map(({ inode }) => inode)];
  const owners = splitRecords(await runTask(host, 'list the sockets', SOCKET_OWNERS, args, LIMITS), 3);
  return found.map(({ address, port, inode }) => {
    const [, owner, command = null] = owners.find(([each]) => each === inode) ?? [];
    return { address, port, pid: owner === undefined ? null : Number(owner), command };
  });
}

const ENTRIES = String.raw`
left=${MAX_ENTRIES}
walk() {
  for entry; do
    shift
    case $entry in */${LOST_AND_FOUND} | */${WORK_DIRECTORY} | */${WORK_DIRECTORY}-*) continue ;; esac
    if [ $left -gt 0 ] && [ -e "$entry" ] && [ ! -L "$entry" ]; then left=$((left - 1)); set -- "$@" "$entry"; fi
  done
  [ $# -gt 0 ] || return 0
  printf '%s\0' "$@" "$(stat -c '%u %f' -- "$@")" ''
  for entry; do if [ -d "$entry" ]; then walk "$entry"/* "$entry"/.[!.]*; fi; done
}
[ -d "$1" ] || exit 0
cd -- "$1" || exit 1
printf '%s\0' . "$(stat -c '%u %f' .)" ''
shift
if [ $# -gt 0 ]; then walk "$@"; else walk ./* ./.[!.]*; fi`;

/**
 * The directory itself, and then what is in it. Empty if it does not exist.
 * @param only See `HostData`.
 */
export async function readEntries(
  host: Host,
  directory: string,
  only: readonly string[] | null,
): Promise<OwnedEntry[]> {
  const names = (only ?? []).map((name) => `./${name}`);
  const output = await runTask(host, `read ${directory}`, ENTRIES, [directory, ...names], LIMITS);
  return output.split('\0\0').flatMap((batch) => {
    const files = batch.split('\0');
    const stats = files.pop()?.split('\n') ?? [];
    // A file of a running server has gone in between, so the two lists do not match.
    if (stats.length !== files.length) return [];
    return files.map((file, at) => {
      const [uid, mode = ''] = stats[at]?.split(' ') ?? [];
      return { file: path.join(directory, file), uid: Number(uid), mode: Number.parseInt(mode, 16) };
    });
  });
}

const FILE_SYSTEM = String.raw`
for directory; do
  if [ -d "$directory" ]; then printf '%s\0' "$directory" "$(stat -f -c '%t %S %b %a %c %d' -- "$directory")" \
    "$(stat -L -c %d -- "$directory")"; exit; fi
done`;

/** The file system of the first of these directories that exists. */
export async function readFirstFileSystem(
  host: Host,
  directories: readonly string[],
): Promise<{ directory: string; device: string; facts: FileSystemFacts } | null> {
  const output = await runTask(host, 'look at the disk', FILE_SYSTEM, directories, LIMITS);
  const [[directory, line = '', device = ''] = []] = splitRecords(output, 3);
  if (directory === undefined || line === '') return null;
  const [type = '', ...numbers] = line.split(' ');
  const [size = 0, blocks = 0, free = 0, files = 0, freeFiles = 0] = numbers.map(Number);
  const kind = fileSystemKind(Number.parseInt(type, 16));
  return { directory, device, facts: { kind, totalBytes: blocks * size, freeBytes: free * size, files, freeFiles } };
}

/** dd reports the time of its write and sync, without the time that it took to start. */
const SYNCS = String.raw`
file=$(mktemp "$1/${WORK_DIRECTORY}-XXXXXX") || exit 1
trap 'rm -f -- "$file"' EXIT
trap 'exit 1' HUP PIPE TERM
exec 3>>"$file"
[ -n "$2" ] || rm -f -- "$file"
writes=0
IFS='. ' read -r seconds hundredths rest < /proc/uptime
end=$((seconds + 1))$hundredths
while [ $writes -lt ${MAX_WRITES} ]; do
  said=$(dd if=/dev/zero bs=${RECORD_BYTES} count=1 conv=fdatasync 2>&1 >&3) || { echo "$said" >&2; exit 1; }
  echo "$said"
  writes=$((writes + 1))
  IFS='. ' read -r seconds hundredths rest < /proc/uptime
  [ "$seconds$hundredths" -lt $end ] || break
done`;

/** Returns the times, or why there are none. */
export async function measureSyncsOn(host: Host, directory: string, kind: string | null): Promise<SyncTimes | string> {
  const keepsName = kind !== null && NEEDS_NAME.has(kind);
  const { code, stdout, stderr } = await host.run(SYNCS, [directory, keepsName ? 'keep' : ''], LIMITS);
  if (code !== 0) return `no file can be written and synced there (${stderr.split('\n')[0]?.replace(/^.*: /, '')})`;
  const times = [...stdout.matchAll(/copied, ([\d.e-]+) ?s/g)].map(([, seconds]) => Number(seconds) * 1000);
  return times.length === 0 ? 'the dd of this host does not report how long it took' : summarizeSyncs(times);
}

const PEM_FILES = String.raw`
for file; do
  if [ ! -e "$file" ]; then printf '%s\0' ENOENT '' ''
  elif [ ! -f "$file" ] || [ "$(stat -L -c %s -- "$file")" -gt ${MAX_PEM_BYTES} ]; then printf '%s\0' EINVAL '' ''
  elif ! text=$(base64 < "$file"); then printf '%s\0' EACCES '' ''
  else printf '%s\0' '' "$(stat -L -c '%u %f' -- "$file")" "$text"; fi
done`;

/** Reads certificates and keys. They are only held in memory. */
export async function readPemFiles(host: Host, files: readonly string[]): Promise<PemSource['read']> {
  const records = splitRecords(await runTask(host, 'read the certificates', PEM_FILES, files, LIMITS), 3);
  return (file) => {
    const [code = 'ENOENT', stat = '', text = ''] = records[files.indexOf(file)] ?? [];
    if (code !== '') throw Object.assign(new Error(`${file}: ${code}`), { code });
    const [uid, mode = ''] = stat.split(' ');
    return { text: Buffer.from(text, 'base64').toString(), uid: Number(uid), mode: Number.parseInt(mode, 16) };
  };
}
