import { u64be } from '../disk/db/key-value.ts';
import type { LogFacts } from './log-facts.ts';
import type { Surroundings } from './machine.ts';
import type { Schema, SmallBucket } from './view.ts';

/** A server creates a bucket when it first needs it. */
const ABSENT: SmallBucket = { rows: new Map(), isWhole: true };

export function bucketOf({ buckets }: Pick<Schema, 'buckets'>, name: string): SmallBucket {
  return buckets.get(name) ?? ABSENT;
}

/** The key of a lease in its bucket. */
export function leaseKey(id: string): string {
  return Buffer.from(id.padStart(16, '0'), 'hex').toString('latin1');
}

/** The revision of the users and roles, or null if it is lost. */
export function authRevisionOf(schema: Pick<Schema, 'buckets'>): number | null {
  const bytes = bucketOf(schema, 'auth').rows.get('authRevision');
  return bytes?.length === 8 ? u64be(bytes, 0) : null;
}

/** In doubt, it counts as on. */
export function hasAuth(schema: Pick<Schema, 'buckets'>, { mayHaveAuth }: LogFacts): boolean {
  const { rows, isWhole } = bucketOf(schema, 'auth');
  return rows.get('authEnabled')?.[0] === 1 || (!isWhole && mayHaveAuth);
}

/**
 * The small buckets show the state after the last applied entry, and the log shows since when it has been so. Neither
 * shows the state before a hole, in which an alarm may have ended, or a lease or a right may have changed.
 */
export function describeSurroundings(
  schema: Pick<Schema, 'buckets'>,
  facts: LogFacts,
): Omit<Surroundings, 'keepsValue'> {
  const leases = bucketOf(schema, 'lease');
  const hasAlarms = bucketOf(schema, 'alarm').rows.size > 0;
  const checksRights = hasAuth(schema, facts);
  const authRevision = authRevisionOf(schema);
  return {
    hasLease(id, index) {
      if (index <= facts.lostTo) return null;
      const grantedAt = facts.granted.get(id)?.index;
      const revokedAt = facts.revoked.get(id);
      if (grantedAt !== undefined && grantedAt > index) return null;
      if (revokedAt !== undefined) return revokedAt >= index;
      if (leases.isWhole) return leases.rows.has(leaseKey(id));
      return grantedAt === undefined ? null : true;
    },
    mayReject(request, index) {
      const isRoot = request.user === 'root' && request.authRevision === authRevision;
      const isEarlier = index < Math.max(facts.alarmChangedAt, facts.authChangedAt, facts.lostTo);
      // The server itself ends the leases that have expired.
      const isExpiry = request.onSuccess[0]?.kind === 'end-lease' && request.user === null;
      return isEarlier || (hasAlarms && !isExpiry) || (checksRights && !isRoot && !isExpiry);
    },
  };
}
