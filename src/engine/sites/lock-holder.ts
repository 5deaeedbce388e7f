import { randomBytes } from 'node:crypto';
import { RefusedError } from '../errors.ts';
import { printable } from '../model/control-characters.ts';
import { tryParseJson } from '../model/is-record.ts';
import { showMoment } from '../model/measure-words.ts';
import { hasProcessEnded, thisPlace } from '../system/process-end.ts';
import { lockLost } from './script.ts';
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
  return { name, since: new Date().toISOString(), origin: thisOrigin(), pid: process.pid, call };
}

/** Until the returned function is called, the programs that this process starts share the holder's lock. */
export function shareWithChildren({ call }: Holder): () => void {
  process.env[CALLER_VARIABLE] = call;
  return () => {
    if (CALLER === undefined) Reflect.deleteProperty(process.env, CALLER_VARIABLE);
  };
}

/** Whether the holder is a running command that has called this one. */
export function isCaller(other: Holder): boolean {
  return other.call === CALLER && other.pid !== process.pid && !hasEnded(other);
}

/** The lock of a command that shares that of its caller. */
export const SHARED_LOCK: Held & HostLock = {
  check: () => undefined,
  isLost: () => false,
  release: () => Promise.resolve(),
};

export function releaseHolder({ call }: Holder): void {
  openCalls.delete(call);
}

/** Whether the holder was a run of this user on this machine, and is over. */
export function hasEnded(other: Holder): boolean {
  if (other.origin !== thisOrigin()) return false;
  if (other.pid === process.pid) return !openCalls.has(other.call);
  return hasProcessEnded({ pid: other.pid });
}

export function describeHolder({ name, since }: Holder): string {
  return printable(`${name} since ${showMoment(since)}`);
}

export function lockRefusal(subject: string, other: Holder | null, leaseSeconds: number): RefusedError {
  const who = other === null ? 'another operator' : describeHolder(other);
  return new RefusedError(
    'hosts-locked',
    `${subject} is locked by ${who}`,
    `Wait until that command has ended. If its machine loses the connection, the lock ends after ${leaseSeconds} s`,
  );
}

export function parseHolder(text: string): Holder | null {
  const holder = tryParseJson(text) as Holder | null | undefined;
  return typeof holder?.name === 'string' && typeof holder.since === 'string' && holder.pid > 0 ? holder : null;
}

/** The lock of one host. */
export interface Held {
  isLost(): boolean;
  release(): Promise<void>;
}

/**
 * Whoever gets the first host gets them all. The others are taken together, so that their waits overlap. If one cannot
 * be locked, those that were are given back.
 */
export async function lockEach<T extends { readonly name: string }>(
  hosts: readonly T[],
  me: Holder,
  acquire: (host: T, me: Holder) => Promise<Held>,
): Promise<HostLock> {
  const held: [T, Held][] = [];
  const check = (): void => {
    for (const [host, lock] of held) if (lock.isLost()) throw lockLost(host.name);
  };
  const release = async (): Promise<void> => {
    await Promise.all(held.splice(0).map(([, lock]) => lock.release()));
  };
  const take = async (host: T) => held.push([host, await acquire(host, me)]);
  const sorted = [...new Set(hosts)].sort((a, b) => (a.name < b.name ? -1 : 1));
  for (const batch of [sorted.slice(0, 1), sorted.slice(1)]) {
    const failed = (await Promise.allSettled(batch.map(take))).find((end) => end.status === 'rejected');
    if (failed === undefined) continue;
    await release();
    throw failed.reason;
  }
  return { check, release };
}
