import crypto from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { pipeline } from 'node:stream/promises';
import { UnreachableError } from '../../../errors.ts';
import type { CallOptions } from '../../../live/cluster.ts';
import type { RestoredCopy } from '../../../live/servers/rehearsal.ts';
import type { CheckLine } from '../../../model/check-line.ts';
import { isRecord } from '../../../model/is-record.ts';
import { counted } from '../../../model/measure-words.ts';
import { HttpClient, readAnswer } from '../../../system/http.ts';
import { retry } from '../../../system/wait.ts';
import { decodeMsgpack } from '../disk/commands.ts';
import { CallFailedError } from './lone-server.ts';

/** A digest of a set of items, which depends neither on their order nor, in its size, on their number. */
export class SetDigest {
  count = 0;
  private sum = 0n;

  add(...parts: readonly (Uint8Array | string)[]): void {
    const hash = crypto.createHash('sha256');
    for (const part of parts) hash.update(`${part.length}:`).update(part);
    this.sum = BigInt.asUintN(64, this.sum + hash.digest().readBigUInt64BE());
    this.count += 1;
  }

  equals(other: SetDigest): boolean {
    return this.count === other.count && this.sum === other.sum;
  }
}

/**
 * A type of record that is compared. A new leader changes its state at once: it drops nodes that it cannot see, ends
 * their sessions and expires tokens. Only what it leaves alone can be compared.
 */
export interface ComparedRecord {
  readonly noun: readonly [one: string, many?: string];
  /** The fields that must be equal. */
  readonly fields: readonly string[];
  /** The record is left out if its value in this field is above the snapshot's index, because the server wrote it. */
  readonly index: 'CreateIndex' | 'ModifyIndex';
  readonly isTransient?: (record: Readonly<Record<string, unknown>>) => boolean;
}

/**
 * Has the server take a snapshot of the state that it has loaded, and compares its records with those of the original.
 * @param url Where the server hands out snapshots.
 * @param types By the name of the record type.
 */
export async function compareRecords(
  copy: RestoredCopy,
  url: string,
  types: ReadonlyMap<string, ComparedRecord>,
  { timeoutMs }: CallOptions,
): Promise<CheckLine> {
  const file = path.join(copy.scratch, 'served.snap');
  // A leader takes no snapshot before it has applied an entry of its own.
  await retry((leftMs) => download(url, file, leftMs), {
    timeoutMs,
    retryOn: (error) => error instanceof CallFailedError,
  });
  const [expected, found] = [await digestRecords(copy, types), await digestRecords(copy, types, file)];
  fs.rmSync(file);
  const rows = [...types].map(([type, { noun }]) => {
    const [before = new SetDigest(), now = new SetDigest()] = [expected.get(type), found.get(type)];
    return { before, now, shown: counted(now.count, ...noun) };
  });
  const wrong = rows.filter(({ before, now }) => !before.equals(now));
  if (wrong.length > 0) {
    const differences = wrong.map(({ before, now, shown }) =>
      before.count === now.count ? `${shown} with other content` : `${shown}, the snapshot has ${before.count}`,
    );
    return { name: 'state', ok: false, detail: `the server holds ${differences.join('; ')}` };
  }
  const held = rows.filter(({ now }, at) => now.count > 0 || at === 0).map(({ shown }) => shown);
  return { name: 'state', ok: true, detail: `${held.join(', ')}, as in the snapshot` };
}

async function download(url: string, file: string, timeoutMs: number): Promise<void> {
  try {
    const response = await new HttpClient().open(url, { timeoutMs });
    if (response.statusCode !== 200)
      throw new CallFailedError('snapshot', response.statusCode ?? 0, (await readAnswer(response)).body);
    await pipeline(response, fs.createWriteStream(file, { mode: 0o600 }));
  } catch (cause) {
    // A failure to write the file is not the server's.
    if (cause instanceof CallFailedError || (cause as NodeJS.ErrnoException).syscall !== undefined) throw cause;
    throw new UnreachableError(`the server sent no snapshot: ${(cause as Error).message}`, '', { cause });
  }
}

async function digestRecords(copy: RestoredCopy, types: ReadonlyMap<string, ComparedRecord>, file?: string) {
  const digests = new Map([...types.keys()].map((type) => [type, new SetDigest()]));
  await copy.readRecords((type, _name, body) => {
    const compared = types.get(type);
    const record = compared === undefined ? null : decodeMsgpack(body, { rawStrings: true });
    if (compared === undefined || !isRecord(record) || compared.isTransient?.(record) === true) return;
    if (Number(record[compared.index]) > (copy.snapshot.index ?? 0)) return;
    digests.get(type)?.add(...compared.fields.map((field) => toBytes(record[field])));
  }, file);
  return digests;
}

/** Versions differ in whether they write an empty value as nil, and bytes as a string. */
function toBytes(value: unknown): Uint8Array | string {
  return value instanceof Uint8Array ? value : typeof value === 'number' ? String(value) : '';
}

/** Whether a field holds a text or a time. */
export function isSet(value: unknown): boolean {
  return value instanceof Uint8Array ? value.length > 0 : value != null;
}
