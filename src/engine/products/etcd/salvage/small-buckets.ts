// Repairs the buckets besides that of the keys. None of their rows is taken from a freed page, because a user or a
// lease that has ended must not come back.
import type { Key } from '../../../disk/keys.ts';
import { boltCounter } from '../../../formats/bbolt/bytes.ts';
import { varintField } from '../../../formats/protobuf-writer.ts';
import { counted } from '../../../model/measure-words.ts';
import { fitsBucket } from '../disk/db/bucket-shapes.ts';
import { decodeUser } from '../users.ts';
import type { CompletedKeys } from './complete-keys.ts';
import type { Doubts } from './doubts.ts';
import type { History } from './history.ts';
import type { LogFacts } from './log-facts.ts';
import { advanceAccounts, findAccounts } from './logged-accounts.ts';
import { startOf } from './positions.ts';
import { encodePosition, keyOfRow, leaseOfRow, type Row } from './rows.ts';
import { authRevisionOf, bucketOf, hasAuth, leaseKey } from './surroundings.ts';
import type { Schema, SmallBucket } from './view.ts';

/** The time that a lease gets if the log no longer shows its own. */
const UNKNOWN_LEASE_SECONDS = 3600;
/** The time that a lease gets which is known to have ended. */
const ENDED_LEASE_SECONDS = 60;
const MAX_LEASES = 300_000;
const AUTH_BUCKETS = ['authUsers', 'authRoles'] as const;

type Rows = Map<string, Buffer>;

export interface RepairedBuckets {
  readonly buckets: ReadonlyMap<string, Rows>;
  /** Set if authentication is on, and users or roles are lost. */
  readonly hasLostRights: boolean;
  /** Set if authentication is on, and no user with the root role is left. */
  readonly lacksAdministrator: boolean;
}

/** Marks a bucket whose rows do not decode as incomplete, and leaves those rows out. */
export function checkBuckets(buckets: Schema['buckets']): Schema['buckets'] {
  return new Map(
    [...buckets].map(([name, { rows, isWhole }]): [string, SmallBucket] => {
      const kept = [...rows].filter(([key, value]) => fitsBucket(name, Buffer.from(key, 'latin1'), value));
      return [name, { rows: new Map(kept), isWhole: isWhole && kept.length === rows.size }];
    }),
  );
}

/** @param others Other transactions and copies of the same cluster. They are opened only if users or roles are lost. */
export function repairBuckets(
  schema: Schema,
  keys: CompletedKeys,
  others: Iterable<Schema>,
  doubts: Doubts,
): RepairedBuckets {
  const buckets = new Map([...schema.buckets].map(([name, { rows }]) => [name, new Map(rows)]));
  const rowsOf = (name: string): Rows => openBucket(buckets, name);
  const meta = rowsOf('meta').set('consistent_index', boltCounter(schema.applied));
  if (keys.compacted > 0) meta.set('scheduledCompactRev', encodePosition(startOf(keys.compacted)));
  if (!bucketOf(schema, 'lease').isWhole) repairLeases(rowsOf('lease'), keys, doubts);
  else if (keys.compacted > schema.compaction.scheduled) expireOrphans(rowsOf('lease'), keys, doubts);

  const isEnabled = hasAuth(schema, keys.facts);
  const isAuthKnown = bucketOf(schema, 'auth').isWhole;
  const revision = isAuthKnown ? authRevisionOf(schema) : keys.facts.authRevision;
  const lost = AUTH_BUCKETS.filter((name) => {
    if (bucketOf(schema, name).isWhole) return false;
    const copy = findCopy(name, revision, others);
    if (copy !== null) buckets.set(name, new Map(copy.rows));
    return copy === null;
  });
  if (!isAuthKnown) repairAuthSetting(buckets, isEnabled, revision, doubts);
  if (lost.length > 0) {
    const logged = findAccounts(keys.facts.log, schema.applied, isAuthKnown ? revision : null);
    addLoggedAccounts(buckets, lost, logged, doubts);
  }
  if (lost.length > 0 && (isEnabled || isAuthKnown)) {
    const left = `${counted(rowsOf('authUsers').size, 'user')} and ${counted(rowsOf('authRoles').size, 'role')}`;
    const effect = isEnabled ? 'Authentication stays on, so clients of the others are denied' : 'Authentication is off';
    doubts.addLoss(`Users or roles are lost, and ${left} are left. ${effect}.`);
  }
  const hasLostRights = isEnabled && lost.length > 0;
  return { buckets, hasLostRights, lacksAdministrator: hasLostRights && !hasAdministrator(rowsOf('authUsers')) };
}

function openBucket(buckets: Map<string, Rows>, name: string): Rows {
  const rows = buckets.get(name) ?? new Map<string, Buffer>();
  buckets.set(name, rows);
  return rows;
}

function hasAdministrator(users: Rows): boolean {
  return [...users.values()].some((record) => decodeUser(record).roles.includes('root'));
}

function repairAuthSetting(
  buckets: Map<string, Rows>,
  isEnabled: boolean,
  revision: number | null,
  doubts: Doubts,
): void {
  if (!isEnabled)
    return doubts.addLoss(
      'The setting for authentication is lost, with any users and roles. It is off, because no request in the log ' +
        'names a user. If it was on, turn it on before clients can reach the server.',
    );
  const auth = openBucket(buckets, 'auth').set('authEnabled', Buffer.of(1));
  if (revision !== null) auth.set('authRevision', boltCounter(revision));
  doubts.addLoss(
    'The setting for authentication is lost. It is turned on, because the log does not show that it was off.',
  );
}

/** A row that is left in its bucket is kept. */
function addLoggedAccounts(
  buckets: Map<string, Rows>,
  lost: readonly (typeof AUTH_BUCKETS)[number][],
  logged: Record<(typeof AUTH_BUCKETS)[number], Rows>,
  doubts: Doubts,
): void {
  const [users = 0, roles = 0] = AUTH_BUCKETS.map((name) => {
    const missing = lost.includes(name) ? [...logged[name]].filter(([key]) => !buckets.get(name)?.has(key)) : [];
    for (const [key, row] of missing) openBucket(buckets, name).set(key, row);
    return missing.length;
  });
  if (users + roles === 0) return;
  doubts.addLoss(
    `The log gives ${counted(users, 'user')} and ${counted(roles, 'role')}, with the passwords and rights that it ` +
      'shows. It does not record whether a request succeeded, so check them.',
  );
}

/** Applies the changes to leases, users and roles in the entries after the base. The given buckets stay as they are. */
export function advanceBuckets(
  base: RepairedBuckets,
  facts: LogFacts,
): RepairedBuckets & { readonly losses: string[] } {
  const buckets = new Map([...base.buckets].map(([name, rows]) => [name, new Map(rows)]));
  const leases = openBucket(buckets, 'lease');
  const granted = [...facts.granted].map(([id, { seconds }]) => [id, seconds] as const);
  for (const [id, seconds] of [...facts.earlierLeases, ...granted]) {
    if (seconds === null) leases.delete(leaseKey(id));
    else if (!leases.has(leaseKey(id))) leases.set(leaseKey(id), encodeLease(id, seconds));
  }
  for (const id of facts.revoked.keys()) leases.delete(leaseKey(id));

  const auth = openBucket(buckets, 'auth');
  const wasEnabled = auth.get('authEnabled')?.[0] === 1;
  const accounts = advanceAccounts(facts.log, {
    authUsers: openBucket(buckets, 'authUsers'),
    authRoles: openBucket(buckets, 'authRoles'),
    isEnabled: wasEnabled,
    revision: authRevisionOf({ buckets: new Map([['auth', { rows: auth, isWhole: true }]]) }) ?? 1,
    isComplete: !base.hasLostRights,
  });
  const isEnabled = accounts.isEnabled ?? (wasEnabled || facts.authRevision !== null);
  for (const name of AUTH_BUCKETS) buckets.set(name, accounts[name]);
  auth.set('authRevision', boltCounter(accounts.revision));
  if (isEnabled !== wasEnabled) auth.set('authEnabled', Buffer.of(Number(isEnabled)));
  const losses = [
    ...(facts.lostTo === 0
      ? []
      : ['The lost entries may have changed users, roles or leases. Make such changes again.']),
    ...(isEnabled && accounts.isEnabled === null && !wasEnabled
      ? ['Authentication is turned on, because the requests after the lost entries name a user.']
      : []),
    ...(!isEnabled && accounts.isEnabled === null
      ? ['Authentication is off. If a lost entry has turned it on, turn it on before clients can reach the server.']
      : []),
  ];
  const lacksAdministrator = isEnabled && !hasAdministrator(accounts.authUsers);
  return { buckets, hasLostRights: base.hasLostRights, lacksAdministrator, losses };
}

/** Grants the leases of some rows whose grant is in a hole of the log, so that their keys still expire. */
export function grantMissingLeases({ buckets }: RepairedBuckets, rows: Iterable<Row>, facts: LogFacts): void {
  const leases = buckets.get('lease');
  for (const row of facts.lostTo === 0 ? [] : rows) {
    const id = leaseOfRow(row);
    if (id === null || leases === undefined || leases.has(leaseKey(id))) continue;
    leases.set(
      leaseKey(id),
      encodeLease(id, facts.earlierLeases.has(id) ? ENDED_LEASE_SECONDS : UNKNOWN_LEASE_SECONDS),
    );
  }
}

/** etcd raises the revision of the users with every change to a user or a role. */
function findCopy(name: string, revision: number | null, others: Iterable<Schema>): SmallBucket | null {
  for (const other of revision === null ? [] : others) {
    const checked = { buckets: checkBuckets(other.buckets) };
    const copy = bucketOf(checked, name);
    if (copy.isWhole && authRevisionOf(checked) === revision) return copy;
  }
  return null;
}

/** A key whose lease is missing would never expire. */
function repairLeases(leases: Rows, { history, facts }: CompletedKeys, doubts: Doubts): void {
  let renewed = 0;
  const grant = (id: string, seconds: number): void => {
    if (facts.revoked.has(id) || leases.has(leaseKey(id)) || leases.size >= MAX_LEASES) return;
    leases.set(leaseKey(id), encodeLease(id, seconds));
    renewed += 1;
  };
  for (const id of facts.revoked.keys()) leases.delete(leaseKey(id));
  for (const [id, { seconds }] of facts.granted) grant(id, seconds);
  for (const id of listNamedLeases(history, facts)) grant(id, facts.earlierLeases.get(id) ?? UNKNOWN_LEASE_SECONDS);
  doubts.addLoss(
    renewed === 0
      ? 'The list of leases is incomplete, but no key has a lease that it lacks.'
      : `The list of leases is incomplete, so those that the log and the keys name are granted again (${renewed}). ` +
          'Where the log does not show their time, they last an hour. An older lease without keys is lost.',
  );
}

/** A lease that was revoked before a hole counts only if a key still has it, because the hole may hold a new grant. */
function* listNamedLeases(history: History, { earlierLeases }: LogFacts): Generator<string> {
  const ofRevoked = new Map<Key, string>();
  for (const row of history.rows()) {
    const lease = leaseOfRow(row);
    if (ofRevoked.size > 0) ofRevoked.delete(keyOfRow(row));
    if (lease === null) continue;
    if (earlierLeases.get(lease) === null && ofRevoked.size < MAX_LEASES) ofRevoked.set(keyOfRow(row), lease);
    else yield lease;
  }
  yield* ofRevoked.values();
}

/** If the end of a lease was in a lost page, its keys are back. They would stay for ever, and so would a lock. */
function expireOrphans(leases: Rows, { history, compacted }: CompletedKeys, doubts: Doubts): void {
  const orphans = new Map<Key, string>();
  for (const row of history.rows()) {
    if (row.main > compacted && orphans.size === 0) return;
    const lease = row.main > compacted ? null : leaseOfRow(row);
    if (lease !== null && !leases.has(leaseKey(lease)) && orphans.size < MAX_LEASES) orphans.set(keyOfRow(row), lease);
    else if (orphans.size > 0) orphans.delete(keyOfRow(row));
  }
  if (orphans.size === 0) return;
  for (const [key, lease] of orphans) {
    leases.set(leaseKey(lease), encodeLease(lease, ENDED_LEASE_SECONDS));
    doubts.name(key, 'old');
  }
  doubts.addLoss(
    `The lease of ${counted(orphans.size, 'key')} has ended, but the deletion is lost. It is granted again, and ` +
      'expires a minute after the start.',
  );
}

function encodeLease(id: string, seconds: number): Buffer {
  return Buffer.concat([varintField(1, BigInt(`0x${id}`)), varintField(2, seconds)]);
}
