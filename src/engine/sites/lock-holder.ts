import { randomBytes } from 'node:crypto';
import { OvertakenError, RefusedError } from '../errors.ts';
import { printable } from '../model/control-characters.ts';
import { tryParseJson } from '../model/is-record.ts';
import { showMoment } from '../model/measure-words.ts';
import { settleAll } from '../system/parallel.ts';
import { hasProcessEnded, thisPlace } from '../system/process-end.ts';
import { HostError } from './host.ts';
import type { Holder, HostLock } from './transport.ts';

export type { Holder };

/** The calls of this process that have not been released. */
const openCalls = new Set<string>();

/** Tells the commands that a holder calls, for example from a hook, whose lock they share. */
const CALLER_VARIABLE = 'RAFT_INSPECTOR_LOCK';
const CALLER = /^[\da-f]{16}$/.exec(process.env[CALLER_VARIABLE] ?? '')?.[0];

export function thisOrigin(): string {
  return `${process.getuid?.()}@${thisPlace()}`;
}

export function newHolder(name: string): Holder {
  const call = CALLER ?? randomBytes(8).toString('hex');
  openCalls.add(call);
  return { name, since: new Date().toISOString(), origin: thisOrigin(), pid: process.pid, call, generation: 0 };
}

/** Until the returned function is called, the programs that this process starts share the holder's lock. */
export function shareWithChildren({ call }: Holder): () => void {
  process.env[CALLER_VARIABLE] = call;
  return () => {
    if (CALLER === undefined) Reflect.deleteProperty(process.env, CALLER_VARIABLE);
  };
}

/** Whether the holder is a running command that has called this one. */
export function isCaller(other: Pick<Holder, 'origin' | 'pid' | 'call'>): boolean {
  return other.call === CALLER && other.pid !== process.pid && !hasEnded(other);
}

/** The lock of a command that shares that of its caller. */
export const SHARED_LOCK: HostLock = { confirm: () => Promise.resolve(), release: () => Promise.resolve() };

export function releaseHolder({ call }: Holder): void {
  openCalls.delete(call);
}

/** Whether the holder was a run of this user on this machine, and is over. */
export function hasEnded(other: Pick<Holder, 'origin' | 'pid' | 'call'>): boolean {
  if (other.origin !== thisOrigin()) return false;
  if (other.pid === process.pid) return !openCalls.has(other.call);
  return hasProcessEnded({ pid: other.pid });
}

export function describeHolder({ name, since }: Pick<Holder, 'name' | 'since'>): string {
  return printable(`${name} since ${showMoment(since)}`);
}

/** Another command holds the lock now. */
export class LockedError extends RefusedError {
  readonly holder: string;

  constructor(
    readonly subject: string,
    other: Holder | null,
    hint: string,
  ) {
    const holder = other === null ? 'another operator' : describeHolder(other);
    super('hosts-locked', `${subject} is locked by ${holder}`, hint);
    this.holder = holder;
  }
}

export function lockRefusal(subject: string, other: Holder | null, leaseSeconds: number): LockedError {
  const hint = `Wait until that command has ended. If its machine loses the connection, the lock ends after ${leaseSeconds} s`;
  return new LockedError(subject, other, hint);
}

export function parseHolder(text: string): Holder | null {
  const holder = tryParseJson(text) as Holder | null | undefined;
  return typeof holder?.name === 'string' && typeof holder.since === 'string' && holder.pid > 0 ? holder : null;
}

export class LockLostError extends HostError {
  constructor(host: string) {
    const message = `the lock on ${host} was lost with its connection, so another operator may hold it now`;
    super(host, 'dropped', message, 'Run the same command again');
  }
}

export function lockLost(host: string, successor: Holder | null): LockLostError | OvertakenError {
  return successor === null ? new LockLostError(host) : new OvertakenError(host, describeHolder(successor));
}

/** As `lock-enter.sh` decides it. A command that this holder has called shares its call, and is later only after another. */
export function isSuccessor(other: Holder, me: Holder): boolean {
  return other.generation > me.generation || (other.generation === me.generation && other.call !== me.call);
}

/** The lock of one host. The optional fields are for a lock that can be lost without anybody taking it. */
export interface Held extends HostLock {
  /** The holders whose generations the host has kept. */
  readonly last?: readonly Holder[];
  /** Makes the host keep the generation of this holder. */
  stamp?(): Promise<void>;
}

/**
 * Whoever gets the first host gets them all. The others are taken together, so that their waits overlap. If one cannot
 * be locked, those that were are given back. Only then does a generation begin, so a refused command overtakes nobody.
 */
export async function lockEach<T extends { readonly name: string }>(
  hosts: readonly T[],
  me: Holder,
  acquire: (host: T, me: Holder) => Promise<Held>,
): Promise<HostLock> {
  const held: Held[] = [];
  const isAgain = me.generation > 0;
  const release = async (isFenced?: boolean): Promise<void> => {
    await Promise.all(held.splice(0).map((lock) => lock.release(isFenced)));
  };
  const take = async (host: T): Promise<void> => {
    const lock = await acquire(host, me);
    held.push(lock);
    const successor = lock.last?.find((other) => isSuccessor(other, me));
    if (isAgain && successor !== undefined) throw lockLost(host.name, successor);
  };
  const sorted = [...new Set(hosts)].sort((a, b) => (a.name < b.name ? -1 : 1));
  try {
    for (const batch of [sorted.slice(0, 1), sorted.slice(1)]) await settleAll(batch.map(take));
    const known = held.flatMap(({ last = [] }) => last).filter(({ generation }) => Number.isSafeInteger(generation));
    const caller = known.find(({ call, pid }) => call === me.call && pid !== me.pid);
    if (held.some(({ last }) => last !== undefined))
      me.generation ||= caller?.generation ?? 1 + Math.max(0, ...known.map(({ generation }) => generation));
    if (caller === undefined) await settleAll(held.map(async (lock) => lock.stamp?.()));
  } catch (error) {
    await release(isAgain);
    throw error;
  }
  return { confirm: async () => void (await settleAll(held.map((lock) => lock.confirm()))), release };
}
