import { createHash } from 'node:crypto';
import type { DrillMember, DrillStart, KeyListing, MemberState } from '../../live/servers/driver.ts';

/** Scales the Raft timeouts. 1 is advised for production, and 5 is the default of Consul and Vault. */
export const RAFT_MULTIPLIER = { fast: 1, calm: 5 } as const;

/** A key of Consul, or a variable of Nomad. */
export interface Pair {
  readonly Key: string;
  readonly Value?: string | null;
  readonly CreateIndex: number;
  readonly ModifyIndex: number;
}

export function peerAddress({ ports }: DrillMember): string {
  return `127.0.0.1:${ports.peer}`;
}

/** How a Consul or Nomad server finds the others. A plan's settings name hosts, but here only the ports differ. */
export function gossipFlags(member: DrillMember, how: DrillStart): string[] {
  if (how.kind === 'restart') return [];
  if (how.kind === 'join') return joinFlags(how.running);
  const [first] = how.all;
  return ['-bootstrap-expect', String(how.all.length), ...(member === first ? [] : joinFlags(how.all.slice(0, 1)))];
}

function joinFlags(others: readonly DrillMember[]): string[] {
  return [...others.flatMap(({ ports }) => ['-retry-join', `127.0.0.1:${ports.gossip}`]), '-retry-interval', '1s'];
}

export function toKeyListing(pairs: readonly Pair[]): KeyListing {
  const ordered = pairs.toSorted((a, b) => a.ModifyIndex - b.ModifyIndex);
  return {
    keys: ordered.map(({ Key, CreateIndex, ModifyIndex }) => ({
      key: Key,
      writes: CreateIndex === ModifyIndex ? 1 : 2,
    })),
    revision: ordered.at(-1)?.ModifyIndex ?? 0,
  };
}

export function hashPairs(pairs: readonly Pair[]): MemberState {
  const all = pairs.map(({ Key, Value, ModifyIndex }) => [Key, Value, ModifyIndex]);
  const hash = createHash('sha256').update(JSON.stringify(all)).digest('hex').slice(0, 12);
  return { hash, at: `of ${pairs.length} keys` };
}
