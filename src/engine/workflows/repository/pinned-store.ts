import crypto from 'node:crypto';
import { UnreachableError, UsageError } from '../../errors.ts';
import { unlessFailed } from '../../live/failures.ts';
import { IDENTITY, type KnownPlace, readOccupant } from './known-place.ts';
import {
  type Chunks,
  type ListedObject,
  type ListOptions,
  type ObjectStore,
  readObject,
  type Removal,
} from './object-store.ts';

const CONTENT = Buffer.from('A running backup recognises its repository by the name of this file.\n');
/** A lifecycle rule of a bucket removes objects by their age. */
const REWRITE_MS = 6 * 3_600_000;

/**
 * A repository for a process that keeps running. Once it has seen or created one, it writes to no other in the same
 * place, such as the empty mount point of a volume, and it stores nothing in plain form after anything encrypted.
 */
export class PinnedStore implements ObjectStore {
  readonly location: string;
  readonly isBucket: boolean;
  private identity: string | null = null;
  private writtenAt = -Infinity;
  private isEncrypted = false;

  /** @param known Carries that over to the next process on this machine. */
  constructor(
    private readonly store: ObjectStore,
    readonly known?: KnownPlace,
  ) {
    this.location = store.location;
    this.isBucket = store.isBucket === true;
  }

  get exists(): boolean {
    return this.identity !== null;
  }

  async *list(folder: string, after?: string, options?: ListOptions): AsyncGenerator<ListedObject> {
    await this.check();
    yield* this.store.list(folder, after, options);
  }

  get(name: string): Promise<AsyncIterable<Uint8Array> | null> {
    return this.store.get(name);
  }

  async put(name: string, content: Chunks): Promise<void> {
    await this.check();
    if (this.isEncrypted && /\.(?:snap|gz)$/.test(name))
      throw new UsageError(
        `${this.location} was encrypted, and no record names its keys any more`,
        'Name them with --recipient',
      );
    this.isEncrypted ||= name.endsWith('.age');
    if (this.identity === null) await this.writeIdentity();
    else if (performance.now() - this.writtenAt > REWRITE_MS) {
      this.writtenAt = performance.now();
      // A bucket may forbid replacing it.
      await unlessFailed(this.writeIdentity());
    }
    await this.store.put(name, content);
    if (/\.snap(?:\.age)?$/.test(name)) this.remember();
  }

  async sync(name: string): Promise<void> {
    await this.store.sync?.(name);
  }

  remove(names: readonly string[]): Promise<Removal> {
    return this.store.remove(names);
  }

  /** @throws {UnreachableError} If the repository is not the one that was there before. @throws {RefusedError} `repository-missing`. */
  async check(): Promise<void> {
    if (this.identity === null) return this.pin();
    if ((await readObject(this.store, this.identity, CONTENT.length)) !== null) return;
    throw new UnreachableError(
      `the repository ${this.location} has vanished, or was replaced by another`,
      'Mount it or put it back, and the backup continues by itself. To begin a new repository there, restart this command once with --override repository-missing',
    );
  }

  private async pin(): Promise<void> {
    const found = await readOccupant(this.store);
    this.known?.check(found);
    const { identities, newestSnapshot } = found;
    this.isEncrypted ||= newestSnapshot?.endsWith('.age') === true;
    this.identity ??= identities[0] ?? null;
    if (newestSnapshot === null) return;
    // A repository that is full takes no identity, and can still be pruned.
    if (this.identity === null) await unlessFailed(this.writeIdentity());
    this.remember();
  }

  private remember(): void {
    this.known?.remember(this.identity === null ? [] : [this.identity]);
  }

  /** Two processes that begin at once each write their own, so neither overwrites that of the other. */
  private async writeIdentity(): Promise<void> {
    const name = this.identity ?? `${IDENTITY}/${crypto.randomUUID()}`;
    await this.store.put(name, [CONTENT]);
    this.identity = name;
    this.writtenAt = performance.now();
  }
}
