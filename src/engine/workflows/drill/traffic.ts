import { InspectorError } from '../../errors.ts';
import { CallError } from '../../raft/ports/node-api.ts';
import type { DrillLoad } from './drill-file.ts';
import type { Ending, HistoryFile, InvokeLine } from './history-file.ts';
import { pickOne } from './random.ts';

/** Every key of a drill begins so; nothing else in the cluster is touched. */
export const DRILL_PREFIX = 'drill/';
/** A key takes this many marks, then another set of keys is used: values stay small. */
const MARKS_PER_KEY = 50;
/** Operations of one run: more cannot be judged in memory. */
const MAX_OPERATIONS = 1_000_000;

/** How clients speak to a cluster. Errors say whether a write may have taken effect, as in the live commands. */
export interface KvPort {
  /** Adds a mark, which `value` holds, at the end of a key's list; gives the entry or revision that did it. */
  append(key: string, mark: string, value: Uint8Array, timeoutMs: number): Promise<number>;
  /** The marks of a key in their order, read linearizably; null: the key does not exist. */
  read(key: string, timeoutMs: number): Promise<{ readonly marks: readonly string[] | null; readonly index: number }>;
  /** Marks by key, of everything that a drill wrote. */
  readAll(timeoutMs: number): Promise<Map<string, string[]>>;
  close(): void;
}

/** Clients of a cluster that a drill must not write to: they only ask whether it serves. */
export interface ProbePort {
  /** Settles when an elected leader has answered. */
  probe(timeoutMs: number): Promise<void>;
  close(): void;
}

/** One write, from the client's side. Times in milliseconds of the drill's clock. */
export interface Write {
  readonly key: string;
  /** Unique in the run: found once is done once. */
  readonly mark: string;
  readonly invokedAt: number;
  endedAt: number;
  /** `open`: still in flight. */
  outcome: 'open' | 'ok' | 'fail' | 'info';
  /** Index of the entry that did it; 0 when unknown. */
  revision: number;
}

/**
 * Clients that append marks of their own to shared keys, at a steady rate, and read some of them back. A lost or
 * repeated append stays visible in the value. A write with an unknown outcome is never retried, so that it counts once
 * at most.
 */
export class Traffic {
  readonly writes: Write[] = [];
  /** When operations of any kind ended, and how: for rates. Probes count as writes. */
  readonly endings: { readonly atMs: number; readonly ok: boolean; readonly isWrite: boolean }[] = [];
  /** Reads that lacked a write acknowledged before they began. */
  readonly staleReads: string[] = [];
  reads = 0;
  /** Whether clients may begin operations. */
  isRunning = false;
  /** Set when the run grew too large to be judged. */
  overflow = false;
  /** What ended the clients for a reason of their own, as a full disk under their history; null: nothing. */
  failure: Error | null = null;
  private port: KvPort | ProbePort | null = null;
  private workers: Promise<void>[] = [];
  private lastProcess = 0;
  private sequence = 0;
  private probes = 0;
  private readonly acknowledged = new Map<string, Write[]>();

  constructor(
    private readonly load: DrillLoad,
    private readonly history: HistoryFile,
    private readonly nowMs: () => number,
    private readonly random: () => number,
  ) {}

  /** Lets clients in. */
  open(port: KvPort | ProbePort): void {
    this.port?.close();
    this.port = port;
    this.isRunning = true;
    this.workers = Array.from({ length: this.load.clients }, (_, at) =>
      this.work(at, port).catch((error: unknown) => {
        this.failure ??= error instanceof Error ? error : new Error(String(error));
        this.isRunning = false;
      }),
    );
  }

  /** Keeps clients out: no operation begins any more, and those in flight end. */
  async stop(): Promise<void> {
    this.isRunning = false;
    await Promise.all(this.workers);
  }

  close(): void {
    this.isRunning = false;
    this.port?.close();
  }

  /** Writes (`key mark`) that were lost with their disks: no read is stale for lacking them. */
  disregard(lost: ReadonlySet<string>): void {
    for (const [key, writes] of this.acknowledged)
      this.acknowledged.set(
        key,
        writes.filter((write) => !lost.has(`${key} ${write.mark}`)),
      );
  }

  /** Operations that ended well, a second, over the last `windowMs`. */
  rate(windowMs: number): number {
    const since = this.nowMs() - windowMs;
    let count = 0;
    for (let at = this.endings.length - 1; at >= 0; at -= 1) {
      const ending = this.endings[at];
      if (ending === undefined || ending.atMs < since) break;
      if (ending.ok) count += 1;
    }
    return (count * 1000) / windowMs;
  }

  /** When the first write was acknowledged that ended after `atMs`; null: none so far. */
  firstAckAfter(atMs: number): number | null {
    return this.endings.find((ending) => ending.isWrite && ending.ok && ending.atMs > atMs)?.atMs ?? null;
  }

  /** Acknowledged writes that ended after `atMs`. */
  acksAfter(atMs: number): number {
    return this.endings.filter((ending) => ending.isWrite && ending.ok && ending.atMs > atMs).length;
  }

  private async work(client: number, port: KvPort | ProbePort): Promise<void> {
    const everyMs = (this.load.clients * 1000) / this.load.rate;
    let next = this.nowMs() + (everyMs * client) / this.load.clients;
    let process = (this.lastProcess += 1);
    while (this.isRunning) {
      const waitMs = next - this.nowMs();
      if (waitMs > 0.5) await new Promise((resolve) => setTimeout(resolve, waitMs));
      if (!this.isRunning) return;
      // A client that was held up does not catch up: a burst after an outage would measure itself.
      next = Math.max(next + everyMs, this.nowMs());
      const isKnown = 'probe' in port ? await this.probe(process, port) : await this.readOrWrite(process, port);
      if (!isKnown) process = this.lastProcess += 1; // an unknown outcome ends the process, as the checker expects
      if (this.writes.length + this.reads + this.probes >= MAX_OPERATIONS)
        [this.isRunning, this.overflow] = [false, true];
    }
  }

  private async probe(process: number, port: ProbePort): Promise<boolean> {
    const line: InvokeLine = { p: process, op: 'probe', id: `${process}:p${(this.probes += 1)}` };
    const outcome = await this.carryOut(line, async () => {
      await port.probe(this.load.timeoutMs);
      return { t: 'ok', r: null, index: 0 };
    });
    return outcome !== 'info';
  }

  private readOrWrite(process: number, kv: KvPort): Promise<boolean> {
    const isRead = this.random() * 100 < this.load.readPercent && this.acknowledged.size > 0;
    return isRead ? this.read(process, kv) : this.write(process, kv);
  }

  private async write(process: number, kv: KvPort): Promise<boolean> {
    const number = (this.sequence += 1);
    const key = `${DRILL_PREFIX}${Math.floor(number / (this.load.keys * MARKS_PER_KEY))}/${number % this.load.keys}`;
    const mark = `${number}`;
    const write: Write = { key, mark, invokedAt: this.nowMs(), endedAt: 0, outcome: 'open', revision: 0 };
    this.writes.push(write);
    const line: InvokeLine = { p: process, op: 'append', k: key, x: `${mark};`, id: `${process}:${number}` };
    write.outcome = await this.carryOut(line, async () => {
      const value = Buffer.from(padded(mark, this.load.valueBytes));
      write.revision = await kv.append(key, mark, value, this.load.timeoutMs);
      return { t: 'ok', r: null, index: write.revision };
    });
    write.endedAt = this.nowMs();
    if (write.outcome === 'ok') this.acknowledged.set(key, [...(this.acknowledged.get(key) ?? []), write]);
    return write.outcome !== 'info';
  }

  private async read(process: number, kv: KvPort): Promise<boolean> {
    const key = pickOne([...this.recentKeys()], this.random);
    const invokedAt = this.nowMs();
    const line: InvokeLine = { p: process, op: 'get', k: key, id: `${process}:r${(this.reads += 1)}` };
    const outcome = await this.carryOut(line, async () => {
      const { marks, index } = await kv.read(key, this.load.timeoutMs);
      const there = new Set(marks);
      const lacks = (this.acknowledged.get(key) ?? []).filter(
        (write) => write.endedAt < invokedAt && !there.has(write.mark),
      );
      if (lacks.length > 0)
        this.staleReads.push(`${key} at ${index} lacks ${lacks.map((lack) => lack.mark).join(', ')}`);
      return { t: 'ok', r: marks === null ? null : marks.map((mark) => `${mark};`).join(''), index };
    });
    return outcome !== 'info';
  }

  /** One operation, written down from its beginning to its end; gives how it ended. */
  private async carryOut(line: InvokeLine, call: () => Promise<Ending>): Promise<Ending['t']> {
    this.history.invoke(line);
    const ending = await this.ask(call);
    this.history.end(line, ending);
    this.endings.push({ atMs: this.nowMs(), ok: ending.t === 'ok', isWrite: line.op !== 'get' });
    return ending.t;
  }

  private async ask(call: () => Promise<Ending>): Promise<Ending> {
    try {
      return await call();
    } catch (error) {
      if (error instanceof CallError) return { t: error.outcome === 'unknown' ? 'info' : 'fail', err: error.rule };
      if (error instanceof InspectorError)
        return { t: error.code === 'OUTCOME_UNKNOWN' ? 'info' : 'fail', err: error.code.toLowerCase() };
      throw error;
    }
  }

  /** Keys written lately: reads of them are the ones that could be stale. */
  private recentKeys(): string[] {
    const recent = this.writes
      .slice(-64)
      .filter((write) => write.outcome === 'ok')
      .map((write) => write.key);
    return recent.length > 0 ? recent : [...this.acknowledged.keys()].slice(0, 1);
  }
}

/** `12......;`: a mark of exactly that many bytes, so that values can be split again. */
export function padded(mark: string, bytes: number): string {
  return `${mark.padEnd(bytes - 1, '.')};`;
}

/** The marks in a value, in the order they were appended. */
export function marksOf(value: Uint8Array): string[] {
  return Buffer.from(value)
    .toString('latin1')
    .split(';')
    .filter((part) => part !== '')
    .map((part) => part.replace(/\.+$/, ''));
}
