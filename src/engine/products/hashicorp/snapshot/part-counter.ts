import type { SnapshotNeed, UsageRow } from '../../../model/snapshot-file.ts';

/** The result of a trial restore. `ok` is null if it could not be tried. */
export interface TrialResult {
  ok: boolean | null;
  detail: string;
  /**
   * The highest ModifyIndex of any record. Consul's header may have a lower one, because not every write updates it.
   */
  newestIndex?: bigint;
}

export interface Part {
  type: string;
  count: number;
  bytes: number | null;
}

/** The content of a state machine's snapshot, as far as its bytes show. */
export interface StateContent {
  kind: 'consul' | 'nomad' | 'vault' | 'json' | 'opaque';
  parts: Part[];
  usage?: UsageRow[];
  /** The index that the content records, or null. */
  lastIndex: number | null;
  /** A version inside the content (JSON); null when it has none. */
  formatVersion: number | string | null;
  /** Why and at which byte the state is invalid. Null if it can be read to its end. */
  problem: { byteOffset: number; message: string } | null;
  /** The keys without which the content cannot be used. */
  needs?: SnapshotNeed[];
  /** Set if a fork of the program has written it. */
  fork?: string;
  /** Only where a trial restore was asked for. */
  trial?: TrialResult;
}

/** Counts a state while it is streamed, holding at most one field in memory. */
export interface PartCounter {
  write(chunk: Uint8Array): void;
  end(): StateContent;
}

export function countRecords({ parts }: StateContent): number {
  return parts.reduce((sum, part) => sum + part.count, 0);
}
