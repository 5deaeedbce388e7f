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
