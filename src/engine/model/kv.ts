// The requests and answers that the key-value stores of all products share.
import type { LogIndex } from './raft.ts';

/** The condition under which a compare-and-swap takes effect. */
export type KvExpectation =
  | { readonly kind: 'absent' }
  | { readonly kind: 'value'; readonly value: Uint8Array }
  | { readonly kind: 'revision'; readonly revision: number };

/** A key's value and the index of the entry that last wrote it. */
export interface KvFound {
  readonly value: Uint8Array;
  readonly revision: number;
}

/** Selects the changes to report: keys with the prefix, from this revision on, or from now on if it is null. */
export interface KvWatch {
  readonly prefix: Uint8Array;
  readonly fromRevision: number | null;
}

/**
 * A change. `lost` means that the whole state was replaced at `revision` and the watch has ended, so the client must
 * read the state again and watch from there.
 */
export type KvEvent =
  | { readonly kind: 'put'; readonly key: Uint8Array; readonly value: Uint8Array; readonly revision: number }
  | { readonly kind: 'delete'; readonly key: Uint8Array; readonly revision: number }
  | { readonly kind: 'lost'; readonly revision: number };

export type KvWritten = { readonly revision: number; readonly existed: boolean };

/** A failed compare-and-swap returns the current value. */
export type KvSwapped =
  | { readonly swapped: true; readonly revision: number }
  | { readonly swapped: false; readonly found: KvFound | null };

/** An answer, and how fresh it is. */
export type KvRead = {
  readonly found: KvFound | null;
  /** Everything up to this entry is in the answer. */
  readonly index: LogIndex;
  /** How long ago the answering member heard its leader, or null if it did not say. */
  readonly leaderContactMs: number | null;
};

export type KvWatchOptions = KvWatch & {
  /** Ends the stream. */
  readonly signal: AbortSignal;
  /** Called when the member was lost and the watch goes on elsewhere. */
  readonly onResume?: ((reason: string) => void) | undefined;
};

/** A write or a delete that takes effect only if the key is still at `revision`, which is 0 if it must not exist. */
export interface ConditionalChange {
  readonly key: Uint8Array;
  readonly revision: number;
  /** Null deletes the key. */
  readonly value: Uint8Array | null;
  /** The number that is stored beside the value, in decimal, if the product has one. */
  readonly flags?: string | undefined;
  /** Whether a key of etcd that exists keeps its lease. */
  readonly keepsLease?: boolean;
}

/** What a cluster holds for a key. */
export type KvHeld = Pick<KvRead, 'found'> & KvAttributes;

/** What a product stores with a key besides its value. */
export interface KvAttributes {
  readonly flags?: string | undefined;
  readonly isLeased?: boolean;
}
