// A small object whose content changes. Some buckets forbid replacing an object, or limit its versions, so each new
// content can also be stored under a new name. docs/formats/repository.md describes those names.
import { z } from 'zod';
import { InspectorError } from '../../errors.ts';
import { resultOrError } from '../../live/failures.ts';
import { tryParseJson } from '../../model/is-record.ts';
import { type ObjectStore, readObject, removeAll } from './object-store.ts';
import { MAX_RECORD_BYTES, readJson, writeJson } from './record.ts';

const LAST_NUMBER = 999_999_999_999;
const NAME = /\/(\d{6})\/(\d{3})\/(\d{3})\.json$/;
const FOLDER_SIZE = 1000;
/** A server reads on until its page is full, so the newest versions have to fill one before the deleted ones begin. */
const PAGE = 4;
const KEPT_VERSIONS = 16;
const REMOVED_TOGETHER = 256;
/** The successor of a version is not removed this soon, so its absence proves that there is none. */
const TRUST_MS = 30_000;

export interface Replaceable<T> {
  readonly name: string;
  readonly schema: z.ZodType<T>;
}

/** Returns null if the object is missing or damaged. */
export async function readReplaceable<T>(store: ObjectStore, kind: Replaceable<T>): Promise<T | null> {
  const [newest, plain] = await Promise.all([versionsOf(store, kind).read(), readJson(store, kind)]);
  return newest === null ? plain : newest.value;
}

/** Uses the plain name until the bucket refuses that once. */
export async function writeReplaceable<T extends object>(store: ObjectStore, kind: Replaceable<T>, value: T) {
  const versions = versionsOf(store, kind);
  if ((await versions.read()) === null) {
    const failure = await resultOrError(writeJson(store, kind.name, value));
    if (!(failure instanceof InspectorError)) return;
    if (store.isBucket !== true) throw failure;
  }
  await versions.add(value);
}

export function removeOldVersions(store: ObjectStore, name: string): Promise<void> {
  return versionsOf(store, { name, schema: z.unknown() }).removeOld();
}

function versionsOf<T>(store: ObjectStore, { name, schema }: Replaceable<T>): Versions<T> {
  return new Versions(store, name.replace(/\.json$/, ''), schema);
}

/** Numbered objects in a folder, of which the newest counts. It is listed first, however many came before it. */
export class Versions<T> {
  /** The newest version that was seen, and when by the monotonic clock. */
  private known: { readonly number: number; readonly at: number } | null = null;

  constructor(
    private readonly store: ObjectStore,
    private readonly folder: string,
    private readonly schema: z.ZodType<T>,
  ) {}

  /** Returns null if there is no version. The value of a damaged one is null. */
  async read(): Promise<{ value: T | null } | null> {
    const at = performance.now();
    const found = (await this.readFromKnown()) ?? (await this.readListed());
    this.known = found && { number: found.number, at };
    return found && { value: this.schema.safeParse(tryParseJson(found.content.toString('utf8'))).data ?? null };
  }

  /** Stores the successor of what `read` has returned. If two processes do that at once, one of them wins. */
  async add(value: T & object): Promise<void> {
    const at = performance.now();
    // If all versions have expired, the next one still has to be listed before their remains.
    const number = this.known === null ? Math.floor(Date.now() / 1000) : this.known.number + 1;
    await writeJson(this.store, this.nameOf(number), value);
    // Another process may have begun at another number, which only a listing shows.
    if (this.known !== null) this.known = { number, at };
  }

  /** Removes a batch of old versions if the last one that was added completes it. */
  async removeDue(): Promise<void> {
    const number = this.known?.number ?? 1;
    if (number % REMOVED_TOGETHER !== 0) return;
    const names = Array.from({ length: REMOVED_TOGETHER }, (_, age) => this.nameOf(number - KEPT_VERSIONS - age));
    await this.store.remove(names);
  }

  /** Removes the versions that their writer has left. It ends at the first folder that was emptied before. */
  async removeOld(): Promise<void> {
    await this.read();
    if (this.known === null) return;
    const oldestKept = this.known.number - KEPT_VERSIONS;
    const list = async (number: number): Promise<string[]> => {
      const names: string[] = [];
      const folder = this.nameOf(number).replace(/\/\d+\.json$/, '');
      for await (const { name } of this.store.list(folder, this.nameOf(oldestKept))) names.push(name);
      return names;
    };
    let number = oldestKept - 1;
    while (number > FOLDER_SIZE && (await list(number - FOLDER_SIZE)).length > 0) number -= FOLDER_SIZE;
    // The oldest go first, so that an interruption leaves no empty folder between full ones.
    for (; number < oldestKept; number += FOLDER_SIZE) await removeAll(this.store, await list(number));
  }

  /** In a bucket, reading costs a twelfth of what listing does. A network filesystem may cache that a file is absent. */
  private async readFromKnown(): Promise<{ number: number; content: Buffer } | null> {
    if (this.store.isBucket !== true || this.known === null || performance.now() - this.known.at > TRUST_MS)
      return null;
    const { number } = this.known;
    const [content, next] = await Promise.all([this.get(number), this.get(number + 1)]);
    if (next === null) return content && { number, content };
    return (await this.get(number + 2)) === null ? { number: number + 1, content: next } : null;
  }

  private async readListed(): Promise<{ number: number; content: Buffer } | null> {
    for await (const { name } of this.store.list(this.folder, '', { pageSize: PAGE })) {
      const number = LAST_NUMBER - Number(NAME.exec(name)?.slice(1).join(''));
      const content = Number.isNaN(number) ? null : await this.get(number);
      if (content !== null) return { number, content };
    }
    return null;
  }

  private get(number: number): Promise<Buffer | null> {
    return readObject(this.store, this.nameOf(number), MAX_RECORD_BYTES);
  }

  private nameOf(number: number): string {
    const digits = String(LAST_NUMBER - number).padStart(12, '0');
    return `${this.folder}/${digits.slice(0, 6)}/${digits.slice(6, 9)}/${digits.slice(9)}.json`;
  }
}
