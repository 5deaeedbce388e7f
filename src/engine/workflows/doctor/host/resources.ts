import os from 'node:os';
import path from 'node:path';
import { showSize } from '../../../model/measure-words.ts';
import { type DoctorCheck, good, notKnown, warning, wrong } from '../../../model/doctor-check.ts';
import { numberAfter, readProcFile, tryListing } from '../../../system/proc.ts';

/** The resources that the host and the control group give a server. Null means unknown. */
export interface ResourceFacts extends GroupLimits {
  readonly memoryBytes: number | null;
  readonly availableBytes: number | null;
  readonly swapBytes: number | null;
  /** How much of the server is swapped out. */
  readonly swappedBytes: number | null;
  readonly cores: number;
  /** The load average over five minutes. */
  readonly load: number;
}

const KIB = 1024;

/** @param pid The running server, or null for a server that would be started from this shell. */
export function readHostResources(pid: number | null, proc = '/proc', groups = '/sys/fs/cgroup'): ResourceFacts {
  const memory = readProcFile(proc, 'meminfo');
  const group = readGroupLimits(readProcFile(proc, pid === null ? 'self' : String(pid), 'cgroup') ?? '', groups);
  const bytes = (text: string | null, name: string): number | null => {
    const kib = numberAfter(text, name);
    return kib === null ? null : kib * KIB;
  };
  return {
    memoryBytes: bytes(memory, 'MemTotal:'),
    availableBytes: bytes(memory, 'MemAvailable:'),
    swapBytes: bytes(memory, 'SwapTotal:'),
    swappedBytes: pid === null ? null : bytes(readProcFile(proc, String(pid), 'status'), 'VmSwap:'),
    cores: os.availableParallelism(),
    load: os.loadavg()[1] ?? 0,
    ...group,
    kills: pid === null ? null : group.kills,
  };
}

export function judgeResources(facts: ResourceFacts): DoctorCheck[] {
  return [judgeMemory(facts), judgeSwap(facts), judgeCores(facts)];
}

const SMALL_BYTES = 2_000_000_000;
const TIGHT = 0.9;

function judgeMemory(facts: ResourceFacts): DoctorCheck {
  const name = 'memory';
  const { memoryBytes, availableBytes, limitBytes, usedBytes, kills } = facts;
  if (memoryBytes === null) return notKnown(name, 'this system has no /proc/meminfo');
  const isLimited = limitBytes !== null && limitBytes < memoryBytes;
  const [total, used] = isLimited ? [limitBytes, usedBytes] : [memoryBytes, memoryBytes - (availableBytes ?? 0)];
  const whose = isLimited ? ' that its control group allows' : '';
  const detail =
    used === null ? `${showSize(total)}${whose}` : `${showSize(total - used)} of ${showSize(total)}${whose} free`;
  const more = isLimited ? 'Raise the memory limit of its unit or container' : 'Give the host more memory';
  if ((kills ?? 0) > 0)
    return wrong(name, `${detail}; out of memory, the kernel has killed ${kills} processes there`, more);
  if (used !== null && used > TIGHT * total) return warning(name, detail, more);
  return total < SMALL_BYTES ? warning(name, `${detail}, which is little for a server`, more) : good(name, detail);
}

function judgeSwap({ swapBytes, swappedBytes }: ResourceFacts): DoctorCheck {
  const name = 'swap';
  if (swapBytes === null) return notKnown(name, 'this system has no /proc/meminfo');
  if (swapBytes === 0) return good(name, 'none');
  const fix = 'Turn it off (swapoff -a), or keep the server out of it: MemorySwapMax=0 in its unit';
  if ((swappedBytes ?? 0) > 0)
    return wrong(
      name,
      `${showSize(swappedBytes ?? 0)} of the server are swapped out: it stalls while they are read back`,
      fix,
    );
  return warning(name, `${showSize(swapBytes)}: a server that is swapped out misses its heartbeats`, fix);
}

function judgeCores({ cores, allowedCores, load }: ResourceFacts): DoctorCheck {
  const name = 'cores';
  const usable = Math.min(cores, allowedCores ?? cores);
  const words = `${Number(usable.toFixed(1))} ${usable === 1 ? 'core' : 'cores'}`;
  const detail = `${words}${usable < cores ? ` of ${cores} allowed by its control group` : ''}, load ${load.toFixed(1)}`;
  if (usable < 2) return warning(name, detail, 'Give the server 2 cores: one busy program can hold up its heartbeats');
  return load > 2 * cores ? warning(name, detail, 'See what keeps the host busy: top') : good(name, detail);
}

/** The limit on the open files of a process, and how many it has open. */
export interface FileLimit {
  readonly soft: number;
  readonly open: number | null;
}

/** Returns null if the limits of the process cannot be read. */
export function readFileLimit(pid: number, proc = '/proc'): FileLimit | null {
  const soft = /^Max open files\s+(\d+|unlimited)/m.exec(readProcFile(proc, String(pid), 'limits') ?? '')?.[1];
  if (soft === undefined) return null;
  return {
    soft: soft === 'unlimited' ? Infinity : Number(soft),
    open: tryListing(path.join(proc, String(pid), 'fd'))?.length ?? null,
  };
}

/** etcd reserves 150 descriptors for itself and uses the rest for connections. */
const RESERVED_FILES = 150;
const ENOUGH_FILES = 4096;

/** @param whose Whether the limit is that of the running server, or of the shell that would start it. */
export function judgeFileLimit(limit: FileLimit | null, whose: 'server' | 'shell'): DoctorCheck {
  const name = 'open-files';
  if (limit === null) return notKnown(name, 'the limits of the process cannot be read');
  const { soft, open } = limit;
  const most = soft === Infinity ? 'any number' : `${soft}`;
  const detail = whose === 'server' ? `${open ?? '?'} of ${most} in use by the server` : `${most} from this shell`;
  const fix = 'Set LimitNOFILE=65536 in its unit, or ulimit -n 65536 before it is started';
  if (soft <= RESERVED_FILES || (whose === 'server' && open !== null && open > TIGHT * soft))
    return wrong(name, `${detail}, so it cannot accept more connections`, fix);
  return soft < ENOUGH_FILES ? warning(name, `${detail}; each connection needs one`, fix) : good(name, detail);
}

/** The limits of a control group. Null means that there is no limit or that it is not visible. */
export interface GroupLimits {
  readonly limitBytes: number | null;
  readonly usedBytes: number | null;
  /** The number of processes in it that the OOM killer has killed. */
  readonly kills: number | null;
  readonly allowedCores: number | null;
}

/** cgroup v1 reports a number near 2^63 for "no limit". */
const NO_LIMIT = 2 ** 60;

/**
 * Reads the limits of a process, given the text of its `/proc/<pid>/cgroup`. The limits of parent groups apply too.
 * @see man 7 cgroups
 */
function readGroupLimits(membership: string, root = '/sys/fs/cgroup'): GroupLimits {
  const findGroup = (controller: string): string | null =>
    membership
      .split('\n')
      .map((line) => line.split(':'))
      .find(([, names = '']) => names.split(',').includes(controller))?.[2] ?? null;
  const unified = findGroup('');
  const [memory, cpu] = [findGroup('memory'), findGroup('cpu')];
  const v2Groups = unified === null ? [] : withParents(root, unified);
  const tight =
    memory === null
      ? tightest(v2Groups, 'memory.max', 'memory.current')
      : tightest(withParents(path.join(root, 'memory'), memory), 'memory.limit_in_bytes', 'memory.usage_in_bytes');
  const own = memory === null ? v2Groups[0] : withParents(path.join(root, 'memory'), memory)[0];
  const events = readProcFile(own ?? root, memory === null ? 'memory.events' : 'memory.oom_control');
  return {
    limitBytes: tight?.limit ?? null,
    usedBytes: tight?.used ?? null,
    kills: numberAfter(events, 'oom_kill '),
    allowedCores: least(
      cpu === null ? v2Groups.map(coresInV2) : withParents(path.join(root, 'cpu'), cpu).map(coresInV1),
    ),
  };
}

/** Returns the directories of a group and of its parents. In a container, only the root may exist. */
function withParents(root: string, group: string): string[] {
  const found: string[] = [];
  for (let at = group; ; at = path.dirname(at)) {
    found.push(path.join(root, at));
    if (at === '/' || at === '.' || at === '') return found;
  }
}

function tightest(groups: readonly string[], most: string, now: string): { limit: number; used: number | null } | null {
  const limits = groups.flatMap((group) => {
    const limit = numberAfter(readProcFile(group, most), '');
    return limit === null || limit > NO_LIMIT ? [] : [{ limit, used: numberAfter(readProcFile(group, now), '') }];
  });
  return limits.toSorted((a, b) => a.limit - b.limit)[0] ?? null;
}

/** `cpu.max` holds a quota and a period in microseconds, such as `max 100000` or `150000 100000`. */
function coresInV2(group: string): number | null {
  const [most = '', period = ''] = (readProcFile(group, 'cpu.max') ?? '').trim().split(' ');
  return Number(most) > 0 && Number(period) > 0 ? Number(most) / Number(period) : null;
}

function coresInV1(group: string): number | null {
  const most = Number(readProcFile(group, 'cpu.cfs_quota_us') ?? -1);
  const period = Number(readProcFile(group, 'cpu.cfs_period_us') ?? 0);
  return most > 0 && period > 0 ? most / period : null;
}

function least(values: readonly (number | null)[]): number | null {
  const known = values.filter((value) => value !== null);
  return known.length === 0 ? null : Math.min(...known);
}
