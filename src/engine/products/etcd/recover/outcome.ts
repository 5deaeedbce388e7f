import type { Decision, TargetDraft } from '../../../disk/recovery-target.ts';
import { CorruptDataError, RefusedError } from '../../../errors.ts';
import { retireWords } from '../../../model/old-members.ts';
import type { Fence, Join, PlannedMember } from '../../../model/plan.ts';
import type { MemberReading } from '../../../model/reading.ts';
import { shellQuote } from '../../../model/shell-quote.ts';
import type { LogIndex } from '../../../model/raft.ts';
import type { EtcdDb } from '../disk/db/index.ts';
import { readMemberWrite } from '../disk/member-writes.ts';
import { decodeEtcdEntry, putsWithLease } from '../disk/requests.ts';
import { HOST_ADVICE } from './host-advice.ts';
import { type EtcdMembership, memberWords } from './membership.ts';
import { type StoreMember } from '../disk/raft-messages.ts';

/** The instructions that keep the former members from coming back. */
export function fencesFor(others: readonly StoreMember[], hasNewId: boolean): Fence[] {
  return others.map(({ id, name, peerUrls }) => ({
    member: name ?? id,
    id,
    addresses: [...peerUrls],
    action: `${retireWords(HOST_ADVICE, name ?? id)}: ${
      hasNewId
        ? 'the new cluster refuses it, but it could form a quorum with other old members'
        : 'the cluster id stays the same'
    }`,
  }));
}

/**
 * The flags of the members that join, in order, quoted for a shell. Each new member has to list all members at that
 * time, with exactly the stored peer URLs.
 */
export function joinsFor(self: StoreMember, others: readonly PlannedMember[], targetMembers: number): Join[] {
  const joining = [...others]
    .sort(
      (a, b) =>
        Number(a.role === 'learner') - Number(b.role === 'learner') || ((a.name ?? a.id) < (b.name ?? b.id) ? -1 : 1),
    )
    .slice(0, Math.max(0, targetMembers - 1));
  const cluster = self.peerUrls.map((url) => `${self.name ?? self.id}=${url}`);
  return joining.map(({ name, id, addresses }) => {
    const label = name ?? id;
    cluster.push(...addresses.map((url) => `${label}=${url}`));
    return {
      member: label,
      ...(addresses[0] === undefined ? {} : { address: addresses[0] }),
      settings: [
        `--name ${shellQuote(label)}`,
        `--initial-advertise-peer-urls ${shellQuote(addresses.join(','))}`,
        `--initial-cluster ${shellQuote(cluster.join(','))}`,
        '--initial-cluster-state existing',
        "--data-dir '<an empty directory>'",
      ],
    };
  });
}

export const START_HINTS: readonly string[] = [
  'Start etcd as usual, of the same minor version, WITHOUT --force-new-cluster',
  'Left on, --force-new-cluster drops members at every start',
  'Keep its flags: --name, --data-dir, --listen-* and --advertise-* count; --initial-* are ignored once there is data',
];

/**
 * Whether the entry holds a member's name and client URLs or the cluster version, which a new leader writes at once.
 */
export function isHousekeeping(command: Uint8Array): boolean {
  return readMemberWrite(command, 0, command.length) !== null;
}

/** @throws {RefusedError} `bad-address` if etcd would not accept the address as a peer URL. */
export function refuseBadAddress(selfAddress: string | null): void {
  if (selfAddress === null || /^https?:\/\/[^\s/,=]+:\d{1,5}$/.test(selfAddress)) return;
  throw new RefusedError(
    'bad-address',
    `${selfAddress} is not an etcd peer URL`,
    'Give it with its scheme and port, such as --self-address https://10.0.0.11:2380',
  );
}

const NEWEST_TESTED_MINOR = 7;

export function untestedServer(minor: number): string | undefined {
  return minor > NEWEST_TESTED_MINOR ? `etcd 3.${minor}` : undefined;
}

/** From this minor version on, the db decides who is a member. */
const FIRST_MINOR_OF_DB = 6;

/** Warns of stale members in the db, which would come back after an upgrade. */
export function dbNotes(db: EtcdDb | null, membership: EtcdMembership): string[] {
  if (db === null || membership.minor >= FIRST_MINOR_OF_DB) return [];
  const known = new Set([membership.self.id, ...membership.others.map(({ id }) => id)]);
  return db.members
    .filter(({ id }) => !known.has(id))
    .map(
      (member) =>
        `The db still lists ${memberWords(member)}, which is not a member: nothing to do here, ` +
        'but after an upgrade to etcd 3.6 it would be one again; remove it there.',
    );
}

/**
 * The alarms that the recovered member starts with, including those of removed members. They cannot be cleared in the
 * db, because unapplied entries that failed because of an alarm would then succeed.
 */
export function keptAlarms(db: Pick<EtcdDb, 'alarms'> | null): string[] {
  return [...new Set(db?.alarms.map(({ alarm }) => alarm))];
}

/** The effect of the entries that the db has not applied yet, which etcd applies at its next start. */
export interface TailEffect {
  /** The resulting revision; null if it depends on what transactions and deletions find. */
  revision: number | null;
  /** The resulting HashKV; null if the entries change any key. */
  stateHash: number | string | null;
}

/** The operations other than a put that change keys or their history. */
const UNCLEAR = new Set(['delete-range', 'txn', 'lease-revoke', 'compaction', 'v2 request']);

/**
 * Streams the entries from `from` to `to` and counts their revisions. A put that fails (no space, no such lease, no
 * permission) creates no revision, so the result is unknown if leases, alarms or authentication are in use.
 */
export function predictTailEffect(
  reading: MemberReading,
  db: (Pick<EtcdDb, 'alarms'> & { authEnabled?: boolean }) | null,
  from: LogIndex,
  to: LogIndex,
): TailEffect {
  const { state } = reading.report;
  const { puts, unclear } = countWrites(reading, from, to);
  const revision = state?.revision ?? null;
  const mayFail = db !== null && (db.authEnabled === true || db.alarms.length > 0);
  return {
    revision: revision === null || unclear > 0 || (mayFail && puts > 0) ? null : revision + puts,
    stateHash: puts + unclear === 0 ? (state?.hash ?? null) : null,
  };
}

/** Counts the plain puts, and the entries whose effect on the keys is not known. */
function countWrites(reading: MemberReading, from: LogIndex, to: LogIndex): { puts: number; unclear: number } {
  let [puts, unclear] = [0, 0];
  if (from <= to) {
    for (const record of reading.records({ from, to })) {
      if (record.type !== 'entry' || record.kind !== 'command') continue;
      const { op, undecodable } = decodeEtcdEntry(record);
      if (op === 'put' && !putsWithLease(record.data)) puts++;
      else if (op === 'put' || undecodable === true || UNCLEAR.has(op)) unclear++;
    }
  }
  return { puts, unclear };
}

/** The parts of a draft that are the same for both etcd targets. `self` is the member that stays. */
export function clusterOfOne(
  self: StoreMember,
  others: readonly StoreMember[],
  { members, targetMembers }: Decision,
  newClusterId: string | null,
): Pick<TargetDraft, 'newClusterId' | 'fences' | 'joins' | 'startHints'> {
  const joining = members.filter(({ id }) => id !== self.id);
  return {
    newClusterId,
    fences: fencesFor(others, newClusterId !== null),
    joins: joinsFor(self, joining, targetMembers),
    startHints: [...START_HINTS],
  };
}

/** The error for a build whose source is no longer what the plan was made from. */
export function sourceChangedError(file: string, byteOffset: number, problem: string): CorruptDataError {
  return new CorruptDataError(file, byteOffset, problem, 'Make a new plan: the directory has changed since');
}
