import type { SnapshotManifest } from '../ports/snapshot-files.ts';
import { decoded, undecodable, type Decoded } from './decoded.ts';
import { ENVELOPE_BYTES, keyIdOf, type Keyring } from './keyring.ts';
import { BODY_OFFSET, emptyFrame, FRAME_BYTES, sealFrame, unframeRecord } from './record-frame.ts';

const NUMBER_BYTES = 4;

/** The key of an encrypted snapshot file, and the entry that its content is bound to. */
export interface ContentKey {
  readonly keys: Keyring;
  readonly id: string;
  readonly term: number;
  readonly index: number;
}

type Position = Pick<SnapshotManifest, 'term' | 'index'>;

/** That of a file that is there; null where it is in clear. */
export function keyOfFile({ keyId, term, index }: SnapshotManifest, keys: Keyring): ContentKey | null {
  return keyId === undefined ? null : { keys, id: keyId, term, index };
}

/** That of a file that is written now. */
export function keyForFile({ term, index }: Position, keys: Keyring): ContentKey | null {
  return keys.currentId === null ? null : { keys, id: keys.currentId, term, index };
}

/** What a chunk or patch takes in its file beside its content. */
export function contentOverhead(keyId: string | undefined): number {
  return FRAME_BYTES + NUMBER_BYTES + (keyId === undefined ? 0 : ENVELOPE_BYTES);
}

/** A chunk or a patch: a record frame around `u32 number, content`. With a key the content is an envelope. */
export function frameContent(
  type: 'chunk' | 'patch',
  number: number,
  content: Uint8Array,
  key: ContentKey | null,
): Buffer {
  const stored = key?.keys.encrypt(content, placeOf(type, number, key)) ?? content;
  const record = emptyFrame(NUMBER_BYTES + stored.length);
  record.writeUInt32BE(number, BODY_OFFSET);
  record.set(stored, BODY_OFFSET + NUMBER_BYTES);
  return sealFrame(type, record);
}

/** The content of a frame that is exactly `bytes`. `record-encrypted` says that all else about it holds. */
export function unframeContent(
  type: 'chunk' | 'patch',
  number: number,
  bytes: Uint8Array,
  key: ContentKey | null,
): Decoded<Buffer> {
  const body = unframeRecord(type, bytes);
  if (!body.ok) return body;
  if (body.value.length <= NUMBER_BYTES) return undecodable('record-invalid', `${type} of ${body.value.length} bytes`);
  const found = body.value.readUInt32BE(0);
  if (found !== number) return undecodable('record-invalid', `${type} ${found} lies where ${type} ${number} belongs`);
  const stored = body.value.subarray(NUMBER_BYTES);
  if (key === null) return decoded(stored);
  if (keyIdOf(stored) !== key.id)
    return undecodable('record-invalid', `${type} ${number} is not encrypted with key ${key.id}`);
  const content = key.keys.decrypt(stored, placeOf(type, number, key));
  return content.ok ? content : undecodable(content.rule, `${type} ${number} ${content.problem}`);
}

function placeOf(type: string, number: number, { term, index }: Position): Buffer {
  return Buffer.from(`${type} ${term} ${index} ${number}`);
}
