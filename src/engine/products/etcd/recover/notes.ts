import type { EtcdDb } from '../disk/db/index.ts';
import { memberWords, type EtcdMembership } from './membership.ts';

/** From this minor on the db decides who is a member. */
const FIRST_MINOR_OF_DB = 6;

/** What stays in the db and shows later. */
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
 * The alarms that the recovered member starts with, those of removed members included. They cannot be cleared in the
 * db: entries that it has still to apply were refused because of them, and would now succeed.
 */
export function keptAlarms(db: EtcdDb | null): string[] {
  return [...new Set(db?.alarms.map(({ alarm }) => alarm))];
}
