// The password hashes of bcrypt, which etcd stores for its users.
import { compareSync, hashSync } from 'bcryptjs';

const HASH = /^\$2[aby]\$(\d\d)\$[./A-Za-z\d]{53}$/;
const LOWEST_COST = 4;
const USUAL_COST = 10;
/** Each step doubles the time, and this one takes several seconds. */
const MAX_COST = 16;

/** Null if the text is no such hash, or if its cost is too high to try. */
export function matchesBcrypt(hash: string, password: string): boolean | null {
  const cost = costOf(hash);
  return cost < LOWEST_COST || cost > MAX_COST ? null : compareSync(password, hash);
}

/** @param like A hash whose cost is kept, if that is above the usual one. */
export function makeBcrypt(password: string, like = ''): string {
  return hashSync(password, Math.min(MAX_COST, Math.max(USUAL_COST, costOf(like))));
}

function costOf(hash: string): number {
  return Number(HASH.exec(hash)?.[1] ?? 0);
}
