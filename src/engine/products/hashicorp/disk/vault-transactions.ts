// Works out which transactions of OpenBao took effect. A transaction carries a hash of each key and listing that it has
// read, and every member rejects it if one of them has changed (physical/raft/transaction.go).
import crypto from 'node:crypto';
import { z } from 'zod';
import { tryParseJson } from '../../../model/is-record.ts';
import type { LogIndex } from '../../../raft/core/types.ts';
import { listWrites, type VaultCommand, type VaultOperation } from './vault-operations.ts';

export type Outcome = 'applied' | 'rejected' | 'unknown';

/** The first byte of a hash names its function. */
const SHA_384 = 1;
/** This much of each hash is kept, which is enough to tell two values apart. */
const KEPT_HASH_BYTES = 12;
/** Beyond these, everything is forgotten, and the outcomes that depend on it are unknown. */
const MAX_KEYS = 500_000;
const MAX_KEY_BYTES = 128 << 20;
/** The number of keys that may be gone through for listings, so that a log full of conflicts cannot take hours. */
const MAX_LISTED_KEYS = 50_000_000;

const BEGIN = z.object({ i: z.number() });
const LISTING = z.object({ p: z.string(), a: z.string(), l: z.number() });

interface KeyState {
  /** The last entry that has written the key, or may have. */
  readonly index: LogIndex;
  /** Null if that is unknown. */
  readonly exists: boolean | null;
  readonly hash: string | null;
}

/** Follows an unbroken run of entries. It keeps a short hash for each key, and no values. */
export class TransactionJudge {
  private readonly keys = new Map<string, KeyState>();
  /** For each folder, the last entry that has written below it. */
  private readonly folders = new Map<string, LogIndex>();
  private keyBytes = 0;
  private listedKeys = 0;
  /** Every write after this entry has been seen. It is null until the next command shows where the run begins. */
  private seenAfter: LogIndex | null = 0;
  /** Vault's log has no transactions, so nothing is kept before the first sign of OpenBao. */
  private isOpenBao = false;

  /** Is called when entries are missing, or their effect is unknown. */
  forget(): void {
    this.keys.clear();
    this.folders.clear();
    this.keyBytes = 0;
    this.seenAfter = null;
  }

  apply(index: LogIndex, command: VaultCommand): Outcome {
    if (this.keys.size >= MAX_KEYS || this.keyBytes >= MAX_KEY_BYTES) this.forget();
    this.seenAfter ??= index - 1;
    this.isOpenBao ||= command.isOpenBao;
    if (!this.isOpenBao) {
      if (command.operations.length > 0) this.seenAfter = index;
      return 'applied';
    }
    const outcome = command.isTransaction ? this.judge(command) : 'applied';
    if (outcome === 'rejected') return outcome;
    const isKnown = outcome === 'applied';
    for (const { key, value } of listWrites(command))
      this.note(key, { index, exists: isKnown ? value !== null : null, hash: isKnown ? hashOf(key, value) : null });
    return outcome;
  }

  private note(key: string, state: KeyState): void {
    if (!this.keys.has(key)) this.keyBytes += key.length;
    this.keys.set(key, state);
    this.folders.set('', state.index);
    for (let end = key.indexOf('/'); end >= 0; end = key.indexOf('/', end + 1)) {
      const folder = key.slice(0, end + 1);
      if (!this.folders.has(folder)) this.keyBytes += folder.length;
      this.folders.set(folder, state.index);
    }
  }

  private judge({ operations }: VaultCommand): Outcome {
    const beganAfter = BEGIN.safeParse(tryParseJson(operations[0]?.value?.toString() ?? '')).data?.i;
    if (beganAfter === undefined) return 'unknown';
    const results = operations.map((operation) => {
      if (operation.kind === 'check key') return this.checkKey(operation, beganAfter);
      return operation.kind === 'check list' ? this.checkListing(operation, beganAfter) : true;
    });
    if (results.includes(false)) return 'rejected';
    return results.includes(null) ? 'unknown' : 'applied';
  }

  /** Returns null if the log does not show whether the check holds. */
  private checkKey({ key, value }: VaultOperation, beganAfter: LogIndex): boolean | null {
    const state = this.keys.get(key);
    if (state === undefined) return this.hasSeenAllAfter(beganAfter) ? true : null;
    return state.index <= beganAfter ? true : matches(value, state.hash);
  }

  private checkListing({ key, value }: VaultOperation, beganAfter: LogIndex): boolean | null {
    const asked = LISTING.safeParse(tryParseJson(Buffer.from(key, 'latin1').toString())).data;
    if (asked === undefined) return null;
    const [prefix, after] = [toKey(asked.p), toKey(asked.a)];
    const folder = prefix === '/' ? '' : prefix.replace(/[^/]$/, '$&/');
    const changedAt = this.folders.get(folder) ?? 0;
    if (changedAt <= beganAfter && this.hasSeenAllAfter(beganAfter)) return true;
    const names = this.list(prefix)?.filter((name) => after === '' || name > after);
    if (names === undefined) return null;
    const page = asked.l > 0 ? names.slice(0, asked.l) : names;
    return matches(value, hashOf(key, Buffer.from(page.join('\n'), 'latin1')));
  }

  /** The keys and folders directly below a prefix. Only a log that begins with its first entry shows all of them. */
  private list(prefix: string): string[] | null {
    this.listedKeys += this.keys.size;
    if (!this.hasSeenAllAfter(0) || this.listedKeys > MAX_LISTED_KEYS) return null;
    const names = new Set<string>();
    for (const [key, { exists }] of this.keys) {
      if (!key.startsWith(prefix) || exists === false) continue;
      if (exists === null) return null;
      const end = key.indexOf('/', prefix.length);
      names.add(key.slice(prefix.length, end < 0 ? undefined : end + 1));
    }
    return [...names].sort();
  }

  private hasSeenAllAfter(index: LogIndex): boolean {
    return this.seenAfter !== null && this.seenAfter <= index;
  }
}

function toKey(text: string): string {
  return Buffer.from(text).toString('latin1');
}

/** A key that does not exist has the hash of an empty value. */
function hashOf(key: string, value: Uint8Array | null): string {
  const hash = crypto.createHash('sha384').update(`{${key}}`, 'latin1');
  if (value !== null) hash.update(value);
  return hash.digest().toString('latin1', 0, KEPT_HASH_BYTES);
}

function matches(expected: Buffer | null, hash: string | null): boolean | null {
  if (expected?.[0] !== SHA_384 || hash === null) return null;
  return expected.toString('latin1', 1, 1 + KEPT_HASH_BYTES) === hash;
}
