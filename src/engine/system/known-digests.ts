import type { FileFacts } from './file-facts.ts';

/**
 * A write after this long has another time than the one before it: the clock of the kernel ticks at least every 10 ms.
 */
const TICK_MS = 50;
/** Some file systems keep whole seconds, or two. */
const COARSE_TICK_MS = 3000;
/** Reading this much takes longer than a tick. */
const WORTH_BYTES = 16 * 1024 ** 2;

interface Known {
  readonly key: string;
  readonly sha256: string;
}

/**
 * Digests of files that were read whole in this process, each good until its file shows a change: another length, time
 * of change or time of status. A recovery looks at the same files in its preview, before it begins and after each step,
 * and they may be large.
 */
export class KnownDigests {
  private readonly byInode = new Map<string, Known>();

  /** The digest, if the file is as it was when it was read. */
  find(facts: FileFacts): string | null {
    const known = this.byInode.get(inodeOf(facts));
    return known !== undefined && known.key === stateOf(facts) ? known.sha256 : null;
  }

  /** `before` and `after`: the file around the reading, which began at `startedAtMs` of the wall clock. */
  learn(before: FileFacts, after: FileFacts | null, startedAtMs: number, sha256: string): void {
    const key = stateOf(before);
    if (key === null || after === null || stateOf(after) !== key || inodeOf(after) !== inodeOf(before)) return;
    // A write in the very tick of the last one would leave the same times: such a file is read again.
    if (youngMs(before, startedAtMs) > 0) return;
    this.byInode.set(inodeOf(before), { key, sha256 });
  }

  /** Runs a call of our own that changes names, owner, mode or times and no content: what was known stays known. */
  keeping(ops: { facts(file: string): FileFacts | null }, file: string, call: () => void, after = file): void {
    const facts = this.byInode.size === 0 ? null : ops.facts(file);
    const sha256 = facts === null ? null : this.find(facts);
    call();
    const now = sha256 === null ? null : ops.facts(after);
    const key = now === null ? null : stateOf(now);
    if (now === null || key === null || sha256 === null || facts === null) return;
    if (inodeOf(now) === inodeOf(facts) && now.bytes === facts.bytes) this.byInode.set(inodeOf(now), { key, sha256 });
  }
}

/** How long to wait before a large file is read, so that its digest can be kept; 0 where that is not worth it. */
export function waitBeforeMs(facts: FileFacts, nowMs: number): number {
  const leftMs = youngMs(facts, nowMs);
  return facts.bytes >= WORTH_BYTES && leftMs <= TICK_MS ? Math.max(0, leftMs) : 0;
}

/** How long the file's last change still lies within one tick of its clock; negative when it is past. */
function youngMs({ mtimeNs, ctimeNs = 0n }: FileFacts, nowMs: number): number {
  const newest = mtimeNs > ctimeNs ? mtimeNs : ctimeNs;
  const tickMs = newest % 1_000_000_000n === 0n ? COARSE_TICK_MS : TICK_MS;
  return tickMs - (nowMs - Number(newest / 1_000_000n));
}

function inodeOf({ device, inode }: FileFacts): string {
  return `${device}:${inode}`;
}

/** Null where the system does not tell when a file was changed last. */
function stateOf({ kind, bytes, mtimeNs, ctimeNs }: FileFacts): string | null {
  return kind !== 'file' || ctimeNs === undefined ? null : `${bytes} ${mtimeNs} ${ctimeNs}`;
}
