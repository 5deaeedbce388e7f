import path from 'node:path';
import { numberIn, textIn } from './proc.ts';

/** What a control group allows the processes in it; null: no limit, or it cannot be seen. */
export interface GroupLimits {
  readonly limitBytes: number | null;
  readonly usedBytes: number | null;
  /** Processes that the kernel ended in it for want of memory. */
  readonly kills: number | null;
  readonly allowedCores: number | null;
}

/** Version 1 writes a number near 2^63 for "no limit". */
const NO_LIMIT = 2 ** 60;

/**
 * The limits that hold for a process, by its `/proc/<pid>/cgroup`. A group is bound by those above it as well.
 * @see man 7 cgroups
 */
export function limitsOf(membership: string, root = '/sys/fs/cgroup'): GroupLimits {
  const groupOf = (controller: string): string | null =>
    membership
      .split('\n')
      .map((line) => line.split(':'))
      .find(([, names = '']) => names.split(',').includes(controller))?.[2] ?? null;
  const unified = groupOf('');
  const [memory, cpu] = [groupOf('memory'), groupOf('cpu')];
  const newer = unified === null ? [] : upwards(root, unified);
  const tight =
    memory === null
      ? tightest(newer, 'memory.max', 'memory.current')
      : tightest(upwards(path.join(root, 'memory'), memory), 'memory.limit_in_bytes', 'memory.usage_in_bytes');
  const own = memory === null ? newer[0] : upwards(path.join(root, 'memory'), memory)[0];
  const events = textIn(own ?? root, memory === null ? 'memory.events' : 'memory.oom_control');
  return {
    limitBytes: tight?.limit ?? null,
    usedBytes: tight?.used ?? null,
    kills: numberIn(events, 'oom_kill '),
    allowedCores: least(cpu === null ? newer.map(newerCores) : upwards(path.join(root, 'cpu'), cpu).map(olderCores)),
  };
}

/** The directory of a group and of those above it. In a container, only the root may be there. */
function upwards(root: string, group: string): string[] {
  const found: string[] = [];
  for (let at = group; ; at = path.dirname(at)) {
    found.push(path.join(root, at));
    if (at === '/' || at === '.' || at === '') return found;
  }
}

function tightest(groups: readonly string[], most: string, now: string): { limit: number; used: number | null } | null {
  const limits = groups.flatMap((group) => {
    const limit = numberIn(textIn(group, most), '');
    return limit === null || limit > NO_LIMIT ? [] : [{ limit, used: numberIn(textIn(group, now), '') }];
  });
  return limits.toSorted((a, b) => a.limit - b.limit)[0] ?? null;
}

/** `max 100000` or `150000 100000`: microseconds in each period. */
function newerCores(group: string): number | null {
  const [most = '', period = ''] = (textIn(group, 'cpu.max') ?? '').trim().split(' ');
  return Number(most) > 0 && Number(period) > 0 ? Number(most) / Number(period) : null;
}

function olderCores(group: string): number | null {
  const most = Number(textIn(group, 'cpu.cfs_quota_us') ?? -1);
  const period = Number(textIn(group, 'cpu.cfs_period_us') ?? 0);
  return most > 0 && period > 0 ? most / period : null;
}

function least(values: readonly (number | null)[]): number | null {
  const known = values.filter((value) => value !== null);
  return known.length === 0 ? null : Math.min(...known);
}
