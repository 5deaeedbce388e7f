// Data that only its own server can read, such as secrets and jobs. It is read from a copy, and written to a cluster.
import type { CallTime, ReadOptions } from '../model/calls.ts';
import type { Finding } from '../model/finding.ts';
import type { ConditionalChange, KvAttributes, KvFound, KvHeld } from '../model/kv.ts';
import type { StateAsOf } from '../model/state-as-of.ts';
import type { CallWindow } from './call-window.ts';

export interface ObjectSelection {
  readonly prefix?: string | undefined;
  readonly namespace?: string | undefined;
  readonly jobs?: readonly string[] | undefined;
}

export interface FoundObject {
  /** Its name on screens and in the journal. */
  readonly key: string;
  /** Equal objects have equal bytes. */
  readonly value: Uint8Array;
  /** Null if the product does not number its versions. */
  readonly version: number | null;
  /** What is written with it and is not compared, such as the metadata of a secret or the source of a job. */
  readonly attachment?: Uint8Array | undefined;
  readonly isLeased?: boolean;
  /** Set if it is written after the others, because it may need them. */
  readonly isLast?: boolean;
}

/** What a search has met besides the objects. */
export interface SearchNotes {
  /** The selected objects of which only a deletion mark is left. `at` is null if that has no time. */
  readonly deleted: readonly { readonly key: string; readonly at: string | null }[];
  /** The mounts or namespaces of the objects. */
  readonly places: readonly ObjectPlace[];
  readonly findings: readonly Finding[];
}

export interface ObjectPlace {
  readonly name: string;
  /** The kind of a mount. */
  readonly version?: number;
  readonly keys: readonly string[];
}

export interface ObjectChange extends ConditionalChange {
  /** The value that the key must still have. It takes the place of the revision where that is always 0. */
  readonly expected?: Uint8Array | undefined;
  readonly attachment?: Uint8Array | undefined;
}

export interface StampedValue extends KvFound {
  /** Tells this write from any other that has had the same revision. Only some objects have one. */
  readonly stamp?: string | undefined;
}

/** The calls with which keys are put back. */
export interface KeyWriter {
  get(key: Uint8Array, options: ReadOptions): Promise<{ readonly found: StampedValue | null } & KvAttributes>;
  /** As in `KvAccess`. Absent if the product can read only one key in a call. */
  getMany?(keys: readonly Uint8Array[], options: CallTime): Promise<KvHeld[]>;
  /** Returns the revision of each change, or null if its key has changed meanwhile. */
  changeIf(changes: readonly ObjectChange[], options: CallTime): Promise<(number | null)[]>;
}

export interface ClusterIdentity {
  readonly clusterId: string | null;
  /** The ids or the addresses of the members, as far as the caller may read them. */
  readonly memberIds: readonly string[];
}

export interface PlannedObject {
  readonly key: string;
  /** Null for a removal. */
  readonly value: Uint8Array | null;
  readonly isNew: boolean;
  /** As in `FoundObject`. */
  readonly version?: number | null;
}

/** No error of these calls repeats a value. */
export interface ObjectAccess extends KeyWriter {
  /** Whoever calls for many keys does so through this. */
  readonly window: CallWindow;
  /** Says whether a key exists, for those keys of which a few listings prove that. The others have to be read. */
  listExisting(keys: readonly string[]): Promise<ReadonlyMap<string, boolean>>;
  /** Needs no right. */
  identify(): Promise<ClusterIdentity>;
  /** Finds the obstacles that need no copy. @throws {UsageError} @throws {RefusedError} `not-authorized`. */
  checkSelection(selection: ObjectSelection): Promise<void>;
  /** Is called only on a copy, which it may change. What that has done after `asOf` is its own work, and is left out. */
  search(selection: ObjectSelection, asOf: StateAsOf, visit: (object: FoundObject) => void): Promise<SearchNotes>;
  /** What else the operator may have meant by a selection that matches nothing, the most likely first. */
  respell(selection: ObjectSelection): ObjectSelection[];
  /** Returns an error if this cluster lacks the place. */
  checkPlace(place: ObjectPlace): Promise<Finding | null>;
  /** Says what the changes will set off, and changes nothing. @throws {RefusedError} `not-authorized`. */
  review(changes: readonly PlannedObject[], purpose: 'restore' | 'undo'): Promise<Finding[]>;
  /** Whether the cluster is known to keep this revision when the next one is written. */
  keepsRevision(key: string, revision: number): Promise<boolean>;
  /** Null if that revision is gone. */
  readRevision(key: string, revision: number): Promise<Uint8Array | null>;
  /** That of the last write of `changeIf` to this key. */
  stampOf(key: string): string | undefined;
  /** What the changes so far could not do, although their values were written. */
  readonly shortfalls: readonly Finding[];
}
