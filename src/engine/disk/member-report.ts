import path from 'node:path';
import { finding, type Finding } from '../model/finding.ts';
import {
  inDoubtAfter,
  type DamageReport,
  type LogReport,
  type MemberReport,
  salvageWords,
} from '../model/member-report.ts';
import { comparePositions, type LogPosition } from '../raft/core/types.ts';

type Known = 'store' | 'software' | 'hardState' | 'log' | 'snapshots' | 'lastEntry' | 'commitFloor';

/** What the reader of each store knows of a member. All else is left out where that store has none. */
export type ReportFacts = Pick<MemberReport, Known> &
  Partial<Omit<MemberReport, 'startable'>> & {
    /** As it was named to the reader. */
    place: string;
    /** When each file of the store was changed last, in milliseconds; 0 where it is not there. */
    mtimes: readonly number[];
    /** Completes "cannot be started: "; null when it can. */
    whyNotStartable: string | null;
  };

/** The report of a member, with what follows from the facts of any store, in the order in which it is printed. */
export function memberReport({ place, mtimes, whyNotStartable, ...facts }: ReportFacts): MemberReport {
  const { store, software, hardState, log, snapshots, lastEntry, commitFloor, ...own } = facts;
  const newest = Math.max(0, ...mtimes);
  return {
    path: place,
    label: path.basename(path.resolve(place)),
    store,
    software,
    memberId: null,
    clusterId: null,
    hardState,
    log,
    snapshots,
    lastEntry,
    appliedIndex: null,
    commitFloor,
    inDoubt: inDoubtAfter(commitFloor, lastEntry.index),
    confState: null,
    state: null,
    damage: [],
    health: 'ok',
    checked: 'checksums',
    name: null,
    revisionAtEnd: null,
    running: null,
    lastWritten: newest === 0 ? null : new Date(newest).toISOString(),
    startable: whyNotStartable === null ? { ok: true } : { ok: false, reason: whyNotStartable },
    ...own,
  };
}

/** The log's last entry, or that of its newest usable snapshot where the log is empty or older. */
export function lastEntryOf({ entries, lastTerm, lastIndex }: LogReport, snapshot: LogPosition | null): LogPosition {
  const last = entries > 0 ? { term: lastTerm, index: lastIndex } : { term: 0, index: 0 };
  if (snapshot === null || comparePositions(snapshot, last) <= 0) return last;
  return { term: snapshot.term, index: snapshot.index };
}

/** A damaged place in a log. Why it cannot be read is in the findings. */
export function damageReport({ file, byteOffset, fromIndex, toIndex, tail }: DamageReport): DamageReport {
  return { file, byteOffset, fromIndex, toIndex, tail };
}

/** Says that a recovery cannot begin with this member; of a member that was never used that is no fault. */
export function startableFindings({ startable, lastEntry, health, salvage }: MemberReport): Finding[] {
  if (startable.ok) return [];
  const isNew = lastEntry.index === 0 && (health === 'ok' || health === 'encrypted');
  const resort = salvage ? `. With neither, recover plan rebuilds it from ${salvageWords(salvage)}` : '';
  const fix = isNew ? '' : `Recover from another member, or restore the missing files${resort}`;
  return [finding('not-startable', isNew ? 'info' : 'warn', `cannot be started: ${startable.reason}`, { fix })];
}
