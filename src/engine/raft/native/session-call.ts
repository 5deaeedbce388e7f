import { createHash } from 'node:crypto';
import type { Caller } from '../ports/caller.ts';
import type { SessionAnswer, SessionCall } from '../ports/state-machine.ts';
import { ByteBuilder, ByteCursor } from './byte-cursor.ts';

const WITHOUT_OWNER = 1;
const WITH_OWNER = 2;
const OWNER_BYTES = 16;
const KINDS = ['done', 'expired', 'forgotten', 'crowded', 'unkept', 'bad'] as const;

/** Stays the same when the caller's certificate or token is renewed. */
export function ownerOf({ kind, name, subject }: Caller): string {
  const digest = createHash('sha256').update(JSON.stringify([kind, name, subject ?? null]));
  return digest.digest().toString('hex', 0, OWNER_BYTES);
}

/**
 * Payload of an entry of the kind `session`: u8 version, u64 generation, index, sequence, lowest open; in version 2 the
 * owner, 16 bytes; the command.
 */
export function encodeSessionCall(call: SessionCall, command: Uint8Array): Uint8Array {
  return new ByteBuilder()
    .u8(call.owner === undefined ? WITHOUT_OWNER : WITH_OWNER)
    .u64(call.generation)
    .u64(call.index)
    .u64(call.sequence)
    .u64(call.lowestOpen)
    .raw(Buffer.from(call.owner ?? '', 'hex'))
    .raw(command)
    .build();
}

/** The command is a view into `payload`. @throws {RangeError} When the payload is not a session call. */
export function decodeSessionCall(payload: Uint8Array): { readonly call: SessionCall; readonly command: Uint8Array } {
  const from = new ByteCursor(payload);
  const version = from.u8();
  if (version !== WITHOUT_OWNER && version !== WITH_OWNER)
    throw new RangeError(`version ${version} of a session call, known are ${WITHOUT_OWNER} and ${WITH_OWNER}`);
  const call = { generation: from.u64(), index: from.u64(), sequence: from.u64(), lowestOpen: from.u64() };
  if (version === WITHOUT_OWNER) return { call, command: from.rest() };
  const owner = readOwner(from);
  return { call: { ...call, owner }, command: from.rest() };
}

export function readOwner(from: ByteCursor): string {
  return Buffer.from(from.raw(OWNER_BYTES)).toString('hex');
}

/** u8 kind, then the result of what was done. */
export function encodeSessionAnswer(answer: SessionAnswer): Uint8Array {
  const out = new ByteBuilder().u8(KINDS.indexOf(answer.kind));
  return answer.kind === 'done' ? out.raw(answer.result).build() : out.build();
}

/** @throws {RangeError} When the bytes are not an answer. */
export function decodeSessionAnswer(bytes: Uint8Array): SessionAnswer {
  const from = new ByteCursor(bytes);
  const number = from.u8();
  const kind = KINDS[number];
  if (kind === undefined) throw new RangeError(`unknown answer ${number} to a session call`);
  return kind === 'done' ? { kind, result: from.rest() } : { kind };
}
