import { setTimeout as sleep } from 'node:timers/promises';
import { EXIT, InspectorError, RefusedError } from '../../errors.ts';
import type { NodeStatus } from '../../raft/ports/node-api.ts';
import type { FromMember, MemberError, MemberSelfReport, ToMember } from './orders.ts';
import { commandText, placeholder } from '../../model/command.ts';
import type { Decorators } from '../../raft/node/decorators.ts';
import type { Clock, Timer } from '../../raft/ports/clock.ts';
import type { Disk, DiskFile } from '../../raft/ports/disk.ts';
import type { KvStore } from '../../raft/ports/kv-store.ts';
import type { StateMachine } from '../../raft/ports/state-machine.ts';
import type { Transport, Envelope } from '../../raft/ports/transport.ts';
import { type DiskFault, type MemberFaults, NO_MEMBER_FAULTS, type MessageFault } from './faults.ts';
import { StorageFailedError } from '../../raft/ports/damage.ts';
import { explainDenial } from '../../system/denial.ts';

/**
 * A clock that runs too fast or too slow, and whose wall clock can be offset. It stays monotonic when its rate changes.
 */
class DriftingClock implements Clock {
  private rate = 1;
  private wallOffsetMs = 0;
  /** The time of the last change of rate, by the true clock and by this one. */
  private anchor: { trueMs: number; ownMs: number };

  constructor(private readonly inner: Clock) {
    const now = inner.nowMs();
    this.anchor = { trueMs: now, ownMs: now };
  }

  /** Pending timers keep the rate at which they were set. */
  set(rate: number, wallOffsetMs: number): void {
    this.anchor = { trueMs: this.inner.nowMs(), ownMs: this.nowMs() };
    this.rate = rate;
    this.wallOffsetMs = wallOffsetMs;
  }

  nowMs(): number {
    return this.anchor.ownMs + (this.inner.nowMs() - this.anchor.trueMs) * this.rate;
  }

  wallClockMs(): number {
    return this.inner.wallClockMs() + this.wallOffsetMs;
  }

  after(ms: number, run: () => void): Timer {
    return this.inner.after(ms / this.rate, run);
  }

  soon(run: () => void): void {
    this.inner.soon(run);
  }
}

const MAX_HELD = 10_000;
/** How many later messages to the same peer may overtake one. */
const OVERTAKERS = 3;

/** Drops, repeats, reorders and holds the messages that a member sends. The links cannot, since they see only TLS. */
class FaultyTransport implements Transport {
  private faults: readonly MessageFault[] = [];
  private held: Envelope[] = [];
  /** Messages that wait for later ones to overtake them, by recipient. */
  private readonly aside = new Map<string, { envelope: Envelope; countdown: number }[]>();

  constructor(private readonly inner: Transport) {}

  /** Sends the held messages whose fault has ended. */
  setFaults(faults: readonly MessageFault[]): void {
    this.faults = faults;
    const held = this.held;
    this.held = [];
    for (const envelope of held) this.send(envelope);
    if (faults.every((fault) => fault.action !== 'reorder')) {
      for (const [, list] of this.aside) for (const { envelope } of list) this.inner.send(envelope);
      this.aside.clear();
    }
  }

  start(...listeners: Parameters<Transport['start']>): Promise<void> {
    return this.inner.start(...listeners);
  }

  send(envelope: Envelope): void {
    const fault = this.faults.find(
      (fault) => hits(fault, envelope) && (fault.chance === 1 || Math.random() < fault.chance),
    );
    switch (fault?.action) {
      case undefined:
        return this.pass(envelope);
      case 'drop':
        return undefined;
      case 'duplicate':
        this.pass(envelope);
        return this.pass(envelope);
      case 'hold':
        // The queue is bounded. Further messages are dropped, as in a full network queue.
        if (this.held.length < MAX_HELD) this.held.push(envelope);
        return undefined;
      case 'reorder': {
        const list = this.aside.get(envelope.to) ?? [];
        this.aside.set(envelope.to, [...list, { envelope, countdown: 1 + Math.floor(Math.random() * OVERTAKERS) }]);
        return undefined;
      }
    }
  }

  setPeers(peers: Parameters<Transport['setPeers']>[0]): void {
    this.inner.setPeers(peers);
  }

  stop(): Promise<void> {
    this.held = [];
    this.aside.clear();
    return this.inner.stop();
  }

  private pass(envelope: Envelope): void {
    this.inner.send(envelope);
    const list = this.aside.get(envelope.to);
    if (list === undefined) return;
    const due = list.filter((aside) => (aside.countdown -= 1) <= 0);
    this.aside.set(
      envelope.to,
      list.filter((aside) => aside.countdown > 0),
    );
    for (const message of due) this.inner.send(message.envelope);
  }
}

function hits(fault: MessageFault, envelope: Envelope): boolean {
  return (
    (fault.kinds === null || fault.kinds.includes(envelope.body.kind)) &&
    (fault.to === null || fault.to.includes(envelope.to))
  );
}

/** Returns the current fault of one part of a member's disk. */
export type CurrentFault = () => DiskFault | undefined;

/** The error that a real member's store reports for a failed commit. */
function commitError(code: 'ENOSPC' | 'EIO'): StorageFailedError {
  const cause = diskError(code, 'fdatasync');
  return new StorageFailedError(code === 'ENOSPC' ? 'full' : 'io', `commit failed: ${cause.message}`, { cause });
}

/** The error that the operating system reports for a real disk. */
function diskError(code: 'ENOSPC' | 'EIO', doing: string): NodeJS.ErrnoException {
  const words = code === 'ENOSPC' ? 'no space left on device' : 'i/o error';
  return Object.assign(new Error(`${code}: ${words}, ${doing}`), { code, syscall: doing });
}

/** A store whose commits are slow or fail. Reads are not affected. */
function faultyKvStore(inner: KvStore, currentFault: CurrentFault): KvStore {
  return {
    async transact(operations) {
      const fault = currentFault();
      if (fault === undefined) return inner.transact(operations);
      if (fault.fails !== null && !fault.lands) throw commitError(fault.fails);
      await inner.transact(operations);
      if (fault.delayMs > 0) await sleep(fault.delayMs);
      if (fault.fails !== null) throw commitError(fault.fails);
    },
    get: (database, key) => inner.get(database, key),
    range: (database, range) => inner.range(database, range),
    databases: () => inner.databases(),
    view: () => inner.view(),
    close: () => inner.close(),
  };
}

/** Files whose writes and fsyncs are slow or fail. */
function faultyDisk(inner: Disk, currentFault: CurrentFault): Disk {
  const unlessFailing = async <T>(syscall: string, call: () => Promise<T>): Promise<T> => {
    const fails = currentFault()?.fails ?? null;
    if (fails !== null) throw diskError(fails, syscall);
    return call();
  };
  const faultyFile = (file: DiskFile): DiskFile => ({
    read: (position, length) => file.read(position, length),
    write: (position, bytes) => unlessFailing('write', () => file.write(position, bytes)),
    truncate: (bytes) => unlessFailing('ftruncate', () => file.truncate(bytes)),
    async sync() {
      await unlessFailing('fsync', () => file.sync());
      const delayMs = currentFault()?.delayMs ?? 0;
      if (delayMs > 0) await sleep(delayMs);
    },
    size: () => file.size(),
    close: () => file.close(),
  });
  return {
    async open(path, mode) {
      const open = (): Promise<DiskFile> => inner.open(path, mode);
      return faultyFile(await (mode === 'read' ? open() : unlessFailing('open', open)));
    },
    rename: (from, to) => unlessFailing('rename', () => inner.rename(from, to)),
    remove: (path) => inner.remove(path),
    list: (directory) => inner.list(directory),
    makeDirectory: (path) => unlessFailing('mkdir', () => inner.makeDirectory(path)),
    syncDirectory: (path) => unlessFailing('fsync', () => inner.syncDirectory(path)),
  };
}

/** Injects faults into the transport, disk, clock and state machine of one member. `set` changes them while it runs. */
export class LabDecorators implements Decorators {
  private faults: MemberFaults = NO_MEMBER_FAULTS;
  private transports: FaultyTransport[] = [];
  private clocks: DriftingClock[] = [];
  private faultsChanged = (): void => undefined;

  set(faults: MemberFaults): void {
    this.faults = faults;
    this.faultsChanged();
    for (const transport of this.transports) transport.setFaults(faults.messages);
    for (const clock of this.clocks) clock.set(faults.clock.rate, faults.clock.wallOffsetMs);
  }

  transport(inner: Transport): Transport {
    const faulty = new FaultyTransport(inner);
    faulty.setFaults(this.faults.messages);
    this.transports.push(faulty);
    return faulty;
  }

  kvStore(inner: KvStore, role: 'raft' | 'state'): KvStore {
    return faultyKvStore(inner, () => this.diskFault(role));
  }

  disk(inner: Disk): Disk {
    return faultyDisk(inner, () => this.diskFault('snapshots'));
  }

  clock(inner: Clock): Clock {
    const drifting = new DriftingClock(inner);
    drifting.set(this.faults.clock.rate, this.faults.clock.wallOffsetMs);
    this.clocks.push(drifting);
    return drifting;
  }

  machine(inner: StateMachine): StateMachine {
    const apply = inner.apply.bind(inner);
    inner.apply = async (commands, upTo) => {
      while (this.faults.holdsApplying === true) await new Promise<void>((resolve) => (this.faultsChanged = resolve));
      return await apply(commands, upTo);
    };
    return inner;
  }

  private diskFault(part: DiskFault['part']): DiskFault | undefined {
    return this.faults.disk.find((fault) => fault.part === part);
  }
}

const SETTINGS_TIMEOUT_MS = 5000;

/**
 * Runs inside a member of a practice cluster. It applies the links and faults that the supervisor sends, answers status
 * requests, and stops the member when the supervisor exits. It uses the IPC channel of the child process, which no
 * other process can reach.
 */
export class LabAgent {
  readonly decorators = new LabDecorators();
  private links: Readonly<Record<string, string>> = {};
  private status: (() => NodeStatus) | null = null;

  private constructor() {}

  /**
   * Waits for the supervisor's first message.
   * @throws {RefusedError} `lab-only` when the member was not started by a supervisor.
   */
  static async attach(orphaned: () => void): Promise<LabAgent> {
    if (process.send === undefined)
      throw new RefusedError(
        'lab-only',
        'this configuration belongs to a practice cluster',
        `Start it through its lab: ${commandText('lab start', [placeholder('id')], { dir: placeholder('lab') })}. A real member has no lab: in its file`,
      );
    const agent = new LabAgent();
    process.once('disconnect', orphaned);
    await new Promise<void>((resolve, reject) => {
      const hint = `Start the member through its lab: ${commandText('lab start', [placeholder('id')])}`;
      const giveUp = (): void => reject(new RefusedError('lab-only', 'the practice cluster did not answer', hint));
      const timer = setTimeout(giveUp, SETTINGS_TIMEOUT_MS);
      process.on('message', (message) => {
        agent.receive(message as ToMember);
        clearTimeout(timer);
        resolve();
      });
    });
    return agent;
  }

  /** Returns the address to dial for a peer, which is that of the link's proxy. */
  dial(id: string, address: string): string {
    return this.links[id] ?? address;
  }

  /** Reports that the member is serving. */
  ready(status: () => NodeStatus): void {
    this.status = status;
    send({ kind: 'ready' });
  }

  /** Reports the error with which the member is about to exit. */
  ended(error: Error): void {
    send({ kind: 'ended', error: toMemberError(error) });
  }

  /** Closes the channel, which would otherwise keep the process alive. */
  detach(): void {
    process.removeAllListeners('disconnect');
    if (process.connected) process.disconnect();
  }

  private receive(message: ToMember): void {
    if (message.kind === 'world') {
      this.links = message.links;
      this.decorators.set(message.faults);
    } else if (this.status !== null) send({ kind: 'status', id: message.id, status: toSelfReport(this.status()) });
  }
}

function send(message: FromMember): void {
  // Sending fails if the supervisor has just exited. The disconnect event follows.
  if (process.connected) process.send?.(message, undefined, {}, () => undefined);
}

function toSelfReport(status: NodeStatus): MemberSelfReport {
  const { term, leader, commitIndex, appliedIndex, firstIndex, lastEntry, stateHash, eventLoopDelayMs } = status;
  const indexes = { commitIndex, appliedIndex, firstIndex, lastIndex: lastEntry.index };
  return { role: displayRole(status), term, leader, ...indexes, stateHash, eventLoopDelayMs };
}

function toMemberError(thrown: Error): MemberError {
  const error = explainDenial(thrown);
  if (!(error instanceof InspectorError))
    return { code: 'BUG', rule: null, message: error.message, hint: '', exit: EXIT.bug };
  const { code, message, hint, exitCode: exit } = error;
  return { code, rule: 'rule' in error && typeof error.rule === 'string' ? error.rule : null, message, hint, exit };
}

/** Removed members and learners are not shown as followers, because they cannot become leader. */
function displayRole({ memberId, role, isRemoved, members }: NodeStatus): string {
  if (isRemoved) return 'removed';
  return members.find((member) => member.id === memberId)?.role === 'learner' ? 'learner' : role;
}
