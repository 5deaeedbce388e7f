// An object with consecutive log entries. docs/formats/repository.md describes its name and its content.
import crypto from 'node:crypto';
import { ProtobufReader } from '../../formats/protobuf.ts';
import { bytesField, numbersAndBytes } from '../../formats/protobuf-writer.ts';
import type { ReplicatedEntry } from '../../model/reading.ts';
import type { LogIndex, LogPosition } from '../../model/raft.ts';
import type { ListedObject } from './object-store.ts';

export const LOG = 'log';
/** Segments wait in this folder until they are joined. */
export const RECENT = 'recent';
/** A segment ends with the entry that takes it beyond this size. */
export const SEGMENT_BYTES = 4 << 20;
/** The largest entry that any reader accepts fits into this. */
export const MAX_SEGMENT_BYTES = 80 << 20;

const NAME =
  /^(?:log|recent)\/([\w-]+)\/\d{11}\/(\d{16})-(\d{1,16})-(\d{1,16})-(\d{13})-([0-9a-f]{8})-[0-9a-f]{32}\.(t?gz)(?:\.age)?$/;
const FOLDER_DIGITS = 11;

/** The last entry of a segment, by which a member's log is recognised as its continuation. */
export interface Tip extends LogPosition {
  readonly digest: string;
}

/** All that the name of a segment says. */
export interface Segment extends ListedObject {
  readonly history: string;
  readonly first: LogIndex;
  readonly tip: Tip;
  /** When its entries were known to be committed. */
  readonly atMs: number;
  /** Set if it is an archive of several segments. The other fields then describe the last of them. */
  readonly isJoined: boolean;
}

export function toTip({ index, term, kind, data, extensions, lockedBy }: ReplicatedEntry): Tip {
  // Members encrypt an entry differently, and agree on the hash in its extensions.
  const content = lockedBy === undefined ? data : (extensions ?? data);
  return { index, term, digest: crypto.createHash('sha256').update(kind).update(content).digest('hex').slice(0, 8) };
}

/** How the names of the segments begin that start with this entry. */
export function namePrefix(history: string, first: LogIndex, folder = LOG): string {
  const digits = String(first).padStart(16, '0');
  return `${folder}/${history}/${digits.slice(0, FOLDER_DIGITS)}/${digits}`;
}

/**
 * Returns the name without its suffix. The checksum also covers the rest of the name, so a segment cannot be moved to
 * another history or range.
 */
export function nameSegment(
  { history, first, tip, atMs }: Pick<Segment, 'history' | 'first' | 'tip' | 'atMs'>,
  stored: Uint8Array,
): string {
  const stem = `${namePrefix(history, first)}-${tip.index}-${tip.term}-${atMs}-${tip.digest}`;
  return `${stem}-${crypto.createHash('sha256').update(stem).update(stored).digest('hex').slice(0, 32)}`;
}

/** Returns the name that a segment has among the recent ones. Its checksum is the same in both folders. */
export function toRecentName(name: string): string {
  return RECENT + name.slice(LOG.length);
}

export function toLastingName(name: string): string {
  return LOG + name.slice(RECENT.length);
}

export function isRecent({ name }: Pick<Segment, 'name'>): boolean {
  return name.startsWith(`${RECENT}/`);
}

export function hasChecksum(segment: Segment, stored: Uint8Array): boolean {
  const name = nameSegment(segment, stored);
  return segment.name.startsWith(isRecent(segment) ? toRecentName(name) : name);
}

/** Returns null for an object that is not a segment. */
export function parseSegment(object: ListedObject): Segment | null {
  const [, history, first, index, term, atMs, digest = '', suffix] = NAME.exec(object.name) ?? [];
  if (history === undefined) return null;
  const tip = { index: Number(index), term: Number(term), digest };
  return { ...object, history, first: Number(first), tip, atMs: Number(atMs), isJoined: suffix === 'tgz' };
}

const TEXT_FIELDS = { 4: 'kind', 6: 'appendedAt', 7: 'requestId', 8: 'lockedBy' } as const;

/** A segment is a series of these. */
export function encodeEntry(entry: ReplicatedEntry): Buffer {
  const { index, term, data, kind, extensions, appendedAt, requestId, lockedBy, wrapper } = entry;
  const fields = [numbersAndBytes([index, term], data)];
  [kind, extensions, appendedAt, requestId, lockedBy, wrapper?.kind, wrapper?.head].forEach((value, at) => {
    if (value !== undefined) fields.push(bytesField(4 + at, value));
  });
  return bytesField(1, Buffer.concat(fields));
}

/** @throws {ProtobufError} */
export function* decodeEntries(content: Uint8Array): Generator<ReplicatedEntry> {
  for (const outer = new ProtobufReader(content); outer.next();) {
    const entry: ReplicatedEntry = { index: 0, term: 0, kind: '', data: content };
    let wrapperKind = '';
    for (const reader = outer.message; reader.next();) {
      if (reader.field === 1) entry.index = reader.number;
      else if (reader.field === 2) entry.term = reader.number;
      else if (reader.field === 3) entry.data = reader.bytes;
      else if (reader.field === 5) entry.extensions = reader.bytes;
      else if (reader.field === 9) wrapperKind = reader.text;
      else if (reader.field === 10) entry.wrapper = { kind: wrapperKind, head: reader.bytes };
      else if (reader.field in TEXT_FIELDS) entry[TEXT_FIELDS[reader.field as keyof typeof TEXT_FIELDS]] = reader.text;
    }
    yield entry;
  }
}
