import { RefusedError, UnreachableError } from '../../../src/engine/errors.ts';
import type { Chunks, ListOptions, ObjectStore } from '../../../src/engine/workflows/repository/object-store.ts';

/** A protected bucket replaces nothing, and deletes only with other credentials than those of the shipper. */
export const STORE_KINDS = ['directory', 'bucket', 'protected bucket'] as const;

/** A stand-in for a directory or for S3, which can fail as S3 does. */
export class MemoryStore implements ObjectStore {
  readonly location = 'memory';
  readonly isBucket: boolean;
  readonly objects = new Map<string, Buffer>();
  /** What a bucket with versioning keeps of deleted objects, and how many of those its listings have passed. */
  readonly markers = new Set<string>();
  passedMarkers = 0;
  requests = 0;
  /** With `loses-answers`, an upload of the log arrives and is reported as failed. */
  fault: 'down' | 'loses-answers' | null = null;
  /** The number of objects that can still be written or removed. */
  changesLeft = Infinity;
  private isPrivileged = false;

  constructor(readonly kind: (typeof STORE_KINDS)[number] = 'directory') {
    this.isBucket = kind !== 'directory';
  }

  /** Runs `work` with credentials that may delete. */
  async asOwner<T>(work: () => Promise<T>): Promise<T> {
    this.isPrivileged = true;
    return work().finally(() => (this.isPrivileged = false));
  }

  async *list(folder: string, after = '', { before, pageSize = 1000 }: ListOptions = {}) {
    let prefix = before === undefined ? `${folder}/` : after;
    while (before !== undefined && !before.startsWith(prefix)) prefix = prefix.slice(0, -1);
    const isInScope = (name: string): boolean => name.startsWith(prefix) && name > after;
    const names = [...this.objects.keys()].filter(isInScope).sort();
    for (let at = 0; at === 0 || at < names.length; at += pageSize) {
      this.request(at === 0 && this.fault === 'down');
      // The server reads on to the first object of the next page.
      const [from = '', to] = [names[at - 1], names[at + pageSize]];
      for (const name of this.markers)
        if (isInScope(name) && name > from && (to === undefined || name < to)) this.passedMarkers++;
      for (const name of names.slice(at, at + pageSize)) {
        const bytes = this.objects.get(name)?.length;
        if (bytes !== undefined) yield { name, bytes };
      }
    }
  }

  async get(name: string) {
    this.request(this.fault === 'down');
    const content = this.objects.get(name);
    return content === undefined ? null : ([content] as unknown as AsyncIterable<Uint8Array>);
  }

  async put(name: string, content: Chunks): Promise<void> {
    this.request(this.fault === 'down' || this.changesLeft-- <= 0);
    if (this.kind === 'protected bucket' && this.objects.has(name)) throw retained(name);
    const chunks: Uint8Array[] = [];
    for await (const chunk of content) chunks.push(chunk);
    this.objects.set(name, Buffer.concat(chunks));
    this.markers.delete(name);
    if (this.fault === 'loses-answers' && !name.startsWith('lease/')) this.request(true);
  }

  async remove(names: readonly string[]) {
    this.request(this.fault === 'down');
    if (this.kind === 'protected bucket' && !this.isPrivileged) throw retained(names[0]!);
    // The order within one request is not defined.
    for (const name of names.toReversed()) {
      if (this.changesLeft-- <= 0) this.request(true);
      if (this.objects.delete(name) && this.isBucket) this.markers.add(name);
    }
    return { keepsVersions: this.isBucket };
  }

  private request(fails: boolean): void {
    this.requests++;
    if (fails) throw new UnreachableError('the store does not answer', 'Wait');
  }
}

function retained(name: string): RefusedError {
  return new RefusedError('not-authorized', `${name} is retained`, 'Use other credentials');
}
