import type { CallMethod } from '../ports/caller.ts';
import type { Grant } from '../ports/tokens.ts';

/** Each includes those before it: a swap reveals values, and a snapshot holds them all. */
const ROLES = ['read', 'write', 'operate'];
/** An empty prefix is not a role: a template that left it out must not grant every key. */
const ROLE = /^(?:(read|write)(?::(.+))?|operate)$/s;

const NEEDED: Readonly<Record<CallMethod, 'read' | 'write' | 'operate'>> = {
  query: 'read',
  watch: 'read',
  propose: 'write',
  changeMembership: 'operate',
  transfer: 'operate',
  takeSnapshot: 'operate',
  readSnapshot: 'operate',
  compact: 'operate',
};

/** Judges calls by a claim of roles: a list, or words as in OAuth's `scope`. Roles of other services are ignored. */
export function judgeBy(claim: unknown): Grant['whyNot'] {
  const words: unknown[] = typeof claim === 'string' ? claim.split(' ') : Array.isArray(claim) ? claim : [];
  const roles = words.flatMap((word) => {
    const match = typeof word === 'string' ? ROLE.exec(word) : null;
    return match === null ? [] : [{ rank: ROLES.indexOf(match[1] ?? 'operate'), prefix: Buffer.from(match[2] ?? '') }];
  });
  return (method, keyOf) => {
    const needed = NEEDED[method];
    const fitting = roles.filter(({ rank }) => rank >= ROLES.indexOf(needed));
    if (fitting.length === 0) return `the token lacks the role ${needed}`;
    if (fitting.some(({ prefix }) => prefix.length === 0)) return null;
    const key = keyOf();
    if (fitting.some(({ prefix }) => prefix.equals(key.subarray(0, prefix.length)))) return null;
    return `the token may ${needed} only keys that begin with ${fitting.map(({ prefix }) => prefix.toString()).join(' or ')}`;
  };
}
