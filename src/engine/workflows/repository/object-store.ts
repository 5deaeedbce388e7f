export interface ListedObject {
  readonly name: string;
  readonly bytes: number;
  /** Set if it is in a storage class from which it has to be brought back before it can be read. */
  readonly isArchived?: true;
}

/** Hints that make a listing cheaper or more patient. A store may ignore them. */
export interface ListOptions {
  /** The caller stops at this name. */
  readonly before?: string;
  /** The caller is likely to stop within this many objects. */
  readonly pageSize?: number;
  /** The server may have to pass very many deleted objects before it answers. */
  readonly isLong?: boolean;
}

export type Chunks = Iterable<Uint8Array> | AsyncIterable<Uint8Array>;

/**
 * Where a repository keeps its objects. Names have slashes between their parts. A store that is full or cannot be
 * reached throws an `UnreachableError`.
 */
export interface ObjectStore {
  /** As the operator named it. */
  readonly location: string;
  /**
   * Set if a policy guards the store, and not the modes of files. It may then forbid writing, replacing or deleting an
   * object, and its listings may have to pass deleted ones. The format of the repository does not depend on that.
   */
  readonly isBucket?: boolean;
  /** Yields the objects below a folder, or all for the empty one, in the order of their names, beginning after the name `after`. */
  list(folder: string, after?: string, options?: ListOptions): AsyncIterable<ListedObject>;
  /** Returns null if there is no such object. */
  get(name: string): Promise<AsyncIterable<Uint8Array> | null>;
  /** The object appears completely or not at all, and is durable when this resolves. */
  put(name: string, content: Chunks): Promise<void>;
  /** Makes an object durable that may be left by an interrupted `put`. A store needs this if such an object is visible. */
  sync?(name: string): Promise<void>;
  /** Removes up to `REMOVED_AT_ONCE` objects, in any order. An object that does not exist is not an error. */
  remove(names: readonly string[]): Promise<Removal>;
}

export const REQUESTS_AT_ONCE = 8;
/** Records are small and many, so only the round trip limits how fast they are read. */
export const RECORDS_AT_ONCE = 48;
/** S3 deletes this many objects in one request. */
export const REMOVED_AT_ONCE = 1000;

export interface Removal {
  /** Set if the store only hid the objects, as a bucket with versioning does, so that no space was freed. */
  readonly keepsVersions: boolean;
}

/** Removes any number of objects, with as few requests as possible. */
export async function removeAll(store: ObjectStore, names: Iterable<string> | AsyncIterable<string>): Promise<Removal> {
  const batch: string[] = [];
  let keepsVersions = false;
  const flush = async (): Promise<void> => {
    if (batch.length > 0 && (await store.remove(batch.splice(0))).keepsVersions) keepsVersions = true;
  };
  for await (const name of names) if (batch.push(name) === REMOVED_AT_ONCE) await flush();
  await flush();
  return { keepsVersions };
}

/** Returns null if the object is missing. Of one that is too large, it returns only the beginning. */
export async function readObject(store: ObjectStore, name: string, maxBytes: number): Promise<Buffer | null> {
  const chunks = await store.get(name);
  if (chunks === null) return null;
  const held: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of chunks) {
    held.push(chunk);
    if ((bytes += chunk.length) > maxBytes) break;
  }
  return Buffer.concat(held);
}
