import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { showSize } from '../../../model/measure-words.ts';
import { type DoctorCheck, good, notKnown, warning, wrong } from '../check.ts';
import { type GroupLimits, limitsOf } from './control-group.ts';
import { numberIn, textIn } from './proc.ts';

/** What the host, and the group of the process, let a server have; null where it is not told. */
export interface ResourceFacts extends GroupLimits {
  readonly memoryBytes: number | null;
  readonly availableBytes: number | null;
  readonly swapBytes: number | null;
  /** Of the server, swapped out. */
  readonly swappedBytes: number | null;
  readonly cores: number;
  /** Processes that wanted to run in the last 5 minutes, on average. */
  readonly load: number;
}

const KIB = 1024;

/** @param pid The server where it runs; null: what a server started from this shell would have. */
export function resourcesOf(pid: number | null, proc = '/proc', groups = '/sys/fs/cgroup'): ResourceFacts {
  const memory = textIn(proc, 'meminfo');
  const group = limitsOf(textIn(proc, pid === null ? 'self' : String(pid), 'cgroup') ?? '', groups);
  const bytes = (text: string | null, name: string): number | null => {
    const kib = numberIn(text, name);
    return kib === null ? null : kib * KIB;
  };
  return {
    memoryBytes: bytes(memory, 'MemTotal:'),
    availableBytes: bytes(memory, 'MemAvailable:'),
    swapBytes: bytes(memory, 'SwapTotal:'),
    swappedBytes: pid === null ? null : bytes(textIn(proc, String(pid), 'status'), 'VmSwap:'),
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
  return total < SMALL_BYTES ? warning(name, `${detail}: little for a server`, more) : good(name, detail);
}

function judgeSwap({ swapBytes, swappedBytes }: ResourceFacts): DoctorCheck {
  const name = 'swap';
  if (swapBytes === null) return notKnown(name, 'this system has no /proc/meminfo');
  if (swapBytes === 0) return good(name, 'none');
  const fix = 'Turn it off (swapoff -a), or keep the server out of it: MemorySwapMax=0 in its unit';
  if ((swappedBytes ?? 0) > 0)
    return wrong(
      name,
      `${showSize(swappedBytes ?? 0)} of the server are swapped out: it stops while they are read`,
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

/** How many files a process may have open, and has. */
export interface FileLimit {
  readonly soft: number;
  readonly open: number | null;
}

/** Null where it cannot be seen. */
export function fileLimitOf(pid: number, proc = '/proc'): FileLimit | null {
  const soft = /^Max open files\s+(\d+|unlimited)/m.exec(textIn(proc, String(pid), 'limits') ?? '')?.[1];
  if (soft === undefined) return null;
  return {
    soft: soft === 'unlimited' ? Infinity : Number(soft),
    open: openFilesOf(path.join(proc, String(pid), 'fd')),
  };
}

function openFilesOf(directory: string): number | null {
  try {
    return fs.readdirSync(directory).length;
  } catch {
    return null;
  }
}

/** etcd keeps 150 for itself and takes as many connections as are left. */
const RESERVED_FILES = 150;
const ENOUGH_FILES = 4096;

/** @param whose `server`, or the shell that it would be started from. */
export function judgeFileLimit(limit: FileLimit | null, whose: 'server' | 'shell'): DoctorCheck {
  const name = 'open-files';
  if (limit === null) return notKnown(name, 'the limits of the process cannot be read');
  const { soft, open } = limit;
  const most = soft === Infinity ? 'any number' : `${soft}`;
  const detail = whose === 'server' ? `${open ?? '?'} of ${most} in use by the server` : `${most} from this shell`;
  const fix = 'Set LimitNOFILE=65536 in its unit, or ulimit -n 65536 before it is started';
  if (soft <= RESERVED_FILES || (whose === 'server' && open !== null && open > TIGHT * soft))
    return wrong(name, `${detail}: it can take no more connections`, fix);
  return soft < ENOUGH_FILES ? warning(name, `${detail}: each connection takes one`, fix) : good(name, detail);
}
