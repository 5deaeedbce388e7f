/**
 * A digest of the ids and addresses that a member's cluster was founded with, according to its configuration at `node
 * init`. Members with different founders belong to different clusters, and their logs must never be mixed.
 */
export interface Founders {
  /** Empty if unknown, as for a member that joined later. */
  readonly digest: string;
  /** Whether `node init` recorded it. Older members derive it from their log, and may have run together for years. */
  readonly isNoted: boolean;
}

/** The rule for a peer with other founders. It is refused, unless the two may have run together before. */
export const OTHER_FOUNDERS = 'other-founders';
export const SUSPECT_FOUNDERS = 'suspect-founders';

export const NO_FOUNDERS: Founders = { digest: '', isNoted: false };

export function compareFounders(own: Founders, theirs: Founders): 'fit' | 'suspect' | 'other' {
  if (own.digest === '' || theirs.digest === '' || own.digest === theirs.digest) return 'fit';
  return own.isNoted && theirs.isNoted ? 'other' : 'suspect';
}

/** The rules by which a peer of the same cluster id is refused, beside `other-founders`. */
export const OTHER_MACHINE = 'other-machine';
export const OTHER_LINEAGE = 'other-lineage';

/** A client never follows a recovery by itself, because writes that it has seen may be gone. */
export const START_CLIENT_AGAIN =
  'Name only members of the present cluster, and start the client again or create a new RaftClient';

/** The message for clients. It completes a sentence that begins with the member. */
export const OF_OTHER_LINEAGE =
  'descends from another recovery or restore than the members that this client has used. ' + START_CLIENT_AGAIN;

/** Which recovery or restore a member descends from. Two of them can have the same cluster id and generation. */
export interface OwnLineage {
  /** Empty: it has no id (generation 1, or begun by an older version). Null: an empty member that has not joined yet. */
  readonly id: string | null;
  /** Sets `id` where it is null, once that is durable. */
  adopt(id: string): void;
}

export const NO_LINEAGE: OwnLineage = { id: '', adopt: () => undefined };

/** How each end of a stream identifies itself when the stream opens. Older versions omit some fields. */
export interface Introduction {
  readonly founders?: Founders | undefined;
  readonly machine?: string | undefined;
  readonly lineageId?: string | undefined;
}

type Peer = Introduction & { readonly generation: number };

export interface Mismatch {
  readonly rule: string;
  /** Completes a sentence that begins with the id of the peer. */
  readonly problem: string;
}

/** Returns the reason why two members must not replicate to each other, or null. */
export function findMismatch(own: Peer, theirs: Peer): Mismatch | null {
  if (compareFounders(own.founders ?? NO_FOUNDERS, theirs.founders ?? NO_FOUNDERS) === 'other')
    return {
      rule: OTHER_FOUNDERS,
      problem: 'was set up with other initialMembers than this member: they are two clusters of one name',
    };
  if (own.machine && theirs.machine && own.machine !== theirs.machine)
    return { rule: OTHER_MACHINE, problem: `runs the state machine ${theirs.machine}, this member ${own.machine}` };
  // Messages of another generation are refused one by one. A peer that names no lineage is not of one that has an id.
  if (own.generation !== theirs.generation || own.lineageId === undefined) return null;
  if (own.lineageId === (theirs.lineageId ?? '')) return null;
  return { rule: OTHER_LINEAGE, problem: 'descends from another recovery or restore than this member' };
}
