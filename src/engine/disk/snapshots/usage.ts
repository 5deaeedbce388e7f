// Counts what fills a snapshot, as du does for a disk, in bounded memory.
import type { UsageRow } from '../../model/snapshot-file.ts';

/** At this many groups, the smaller half is forgotten. Their records still count for the groups above them. */
const MAX_GROUPS = 10_000;
const MAX_ROWS = 200;
const MAX_DEPTH = 8;
const MAX_KEY_BYTES = 512;
const MAX_STEP_LENGTH = 128;

class Group {
  count = 0;
  bytes = 0;
  children: Map<string, Group> | null = null;
  hasForgotten = false;

  /** @param isLowerBound Set if it may have been forgotten before. */
  constructor(readonly isLowerBound: boolean) {}
}

export class UsageCounter {
  private readonly root = new Group(false);
  private groups = 0;

  /** @param steps The parts of the record's name that may be shown. Together they are its longest prefix. */
  add(type: string, steps: readonly string[], bytes: number): void {
    let group = this.root;
    for (let depth = -1; ; depth++) {
      group.count++;
      group.bytes += bytes;
      const step = depth < 0 ? type : steps[depth];
      if (step === undefined || depth === MAX_DEPTH || step.length > MAX_STEP_LENGTH) break;
      let child = group.children?.get(step);
      if (child === undefined) {
        child = new Group(group.hasForgotten || group.isLowerBound);
        (group.children ??= new Map()).set(step, child);
        this.groups++;
        // Most groups that begin this late are soon forgotten, so they get no parts until their second record.
        if (child.isLowerBound) depth = MAX_DEPTH - 1;
      }
      group = child;
    }
    if (this.groups >= MAX_GROUPS) this.keepLargest(MAX_GROUPS / 2);
  }

  /** The largest groups, each followed by those within it. */
  end(): UsageRow[] {
    this.keepLargest(MAX_ROWS);
    return largestFirst(this.root).flatMap(([type, group]) => listRows(type, '', group, 0));
  }

  /** By its share of the bytes or of the records. No group is larger than the one above it. */
  private keepLargest(most: number): void {
    const { root } = this;
    const share = ({ count, bytes }: Group): number => Math.max(count / root.count, bytes / (root.bytes || 1));
    const all = [root];
    for (const group of all) if (group.children !== null) for (const child of group.children.values()) all.push(child);
    if (all.length <= most) return;
    // The sort is stable, so of two equal groups the upper one stays.
    const kept = new Set(all.sort((a, b) => share(b) - share(a)).slice(0, most));
    for (const group of kept)
      for (const [step, child] of group.children ?? [])
        if (!kept.has(child)) group.hasForgotten = group.children?.delete(step) ?? false;
    this.groups = kept.size;
  }
}

function largestFirst({ children }: Group): [string, Group][] {
  return [...(children ?? [])].sort(([a, x], [b, y]) => y.bytes - x.bytes || (a < b ? -1 : 1));
}

function listRows(type: string, prefix: string, group: Group, depth: number): UsageRow[] {
  const { count, bytes, isLowerBound } = group;
  const children = largestFirst(group);
  const [first] = children;
  if (first?.[1].count === count) return listRows(type, prefix + first[0], first[1], depth);
  return [
    { type, prefix, depth, count, bytes, ...(isLowerBound && { isLowerBound }) },
    ...children.flatMap(([step, child]) => listRows(type, prefix + step, child, depth + 1)),
  ];
}

/** The beginning of a key, which is all that a prefix needs. */
export function decodeKey(bytes: Uint8Array, from = 0, to = bytes.length): string {
  const buffer = Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  return buffer.toString('utf8', from, Math.min(to, from + MAX_KEY_BYTES));
}

/**
 * Splits a key after each slash or colon. It leaves out the last part, and everything from a part that looks like an id,
 * a hash or a token, because such a part can be a secret. A key without either sign is grouped by its first word.
 */
export function splitKey(key: string): string[] {
  const steps = key.match(/[^/:]*[/:]/g) ?? /^[a-z]{1,12}[-_.]/.exec(key) ?? [];
  const end = steps.findIndex(looksRandom);
  return steps.slice(0, end < 0 ? undefined : end);
}

function looksRandom(step: string): boolean {
  if (step.length <= 16) return false;
  const isMixed = (text: string): boolean => /[a-z]/.test(text) && /[A-Z]/.test(text);
  if (/[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-|(?:[0-9a-f]{2}-){8}/i.test(step) || (isMixed(step) && /\d/.test(step)))
    return true;
  return (step.match(/[a-z0-9]{16,}/gi) ?? []).some((run) => /\d/.test(run) || isMixed(run) || !/[g-z]/.test(run));
}
