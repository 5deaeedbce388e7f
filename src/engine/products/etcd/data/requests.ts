// Field numbers are those of etcd's api/etcdserverpb/raft_internal.proto and rpc.proto.
import { AFTER_ALL_KEYS, type KeyCondition, type KeyOperation, type KeyRequest, toKey } from '../../../disk/keys.ts';
import { ProtobufError, ProtobufReader, WIRE } from '../../../formats/protobuf.ts';
import type { ReplicatedEntry } from '../../../model/reading.ts';
import { isV2 } from '../disk/member-writes.ts';

const REQUEST = { put: 4, delete: 5, txn: 6, revoke: 9, alarm: 10, header: 100, authEnable: 1000 } as const;
const MAX_DEPTH = 16;

export interface EtcdRequest extends KeyRequest {
  user: string | null;
  conditions: KeyCondition[];
  onSuccess: KeyOperation[];
  onFailure: KeyOperation[];
  mayFail: boolean;
  /** It reads at an old revision, and so fails if that was compacted. */
  readsHistory: boolean;
  /** It holds a transaction inside a transaction, whose operations are listed as if they all ran. */
  isNested: boolean;
  /** The revision of the users with which the request was made, or 0. */
  authRevision: number;
}

/** etcd checks rights and alarms when it applies an entry, so the log also holds the writes that it rejected. */
export function decodeRequests(mayReject: boolean | null): (entry: ReplicatedEntry) => EtcdRequest | null {
  let isGuarded = mayReject;
  return ({ kind, data }) => {
    if (kind !== 'command' || isV2(data, 0, data.length)) return null;
    const request: EtcdRequest = {
      user: null,
      conditions: [],
      onSuccess: [],
      onFailure: [],
      mayFail: false,
      readsHistory: false,
      isNested: false,
      authRevision: 0,
    };
    try {
      for (const field = new ProtobufReader(data); field.next();) {
        if (field.field === REQUEST.put) request.onSuccess.push(decodePut(field.message, request));
        else if (field.field === REQUEST.delete) request.onSuccess.push(decodeDelete(field.message));
        else if (field.field === REQUEST.txn) decodeTxn(field.message, request, null, 0);
        else if (field.field === REQUEST.revoke) request.onSuccess.push(decodeRevoke(field.message));
        else if (field.field === REQUEST.header) decodeHeader(field.message, request);
        else if (field.field === REQUEST.authEnable) isGuarded = true;
        else if (field.field === REQUEST.alarm && findField(field.message, 1)?.number === 1) isGuarded = true;
      }
    } catch (error) {
      if (error instanceof ProtobufError) return null;
      throw error;
    }
    request.mayFail ||= request.readsHistory || request.isNested || (isGuarded ?? request.user !== null);
    return request.onSuccess.length + request.onFailure.length === 0 ? null : request;
  };
}

function decodeHeader(header: ProtobufReader, request: EtcdRequest): void {
  while (header.next()) {
    if (header.field === 2) request.user = header.text || null;
    else if (header.field === 3) request.authRevision = Number(header.bigint);
  }
}

/** Moves the reader to a field. Returns null if the message lacks it. */
export function findField(message: ProtobufReader | undefined, field: number): ProtobufReader | null {
  while (message?.next() === true) if (message.field === field) return message;
  return null;
}

function decodePut(message: ProtobufReader, request: EtcdRequest): KeyOperation {
  let [key, keepsValue, keepsLease] = ['', false, false];
  let value: Uint8Array = new Uint8Array();
  let lease: string | null = null;
  while (message.next()) {
    if (message.field === 1) key = toKey(message.bytes);
    else if (message.field === 2) value = message.bytes;
    else if (message.field === 3 && message.boolean) lease = message.hex;
    else if (message.field === 5) keepsValue = message.boolean;
    else if (message.field === 6) keepsLease = message.boolean;
  }
  // It fails if the lease has expired, or if there is no key whose value or lease it could keep.
  request.mayFail ||= lease !== null || keepsValue || keepsLease;
  return { kind: 'put', key, ...(!keepsValue && { value }), ...(!keepsLease && { lease }) };
}

function decodeDelete(message: ProtobufReader): KeyOperation {
  let [key, end] = ['', ''];
  while (message.next()) {
    if (message.field === 1) key = toKey(message.bytes);
    else if (message.field === 2) end = toKey(message.bytes);
  }
  return { kind: 'delete', key, ...(end !== '' && { end: end === '\0' ? AFTER_ALL_KEYS : end }) };
}

function decodeRevoke(message: ProtobufReader): KeyOperation {
  return { kind: 'end-lease', lease: findField(message, 1)?.hex ?? '0' };
}

/** @param outer For a nested transaction, the branch that takes the operations of both of its own. */
function decodeTxn(message: ProtobufReader, request: EtcdRequest, outer: KeyOperation[] | null, depth: number): void {
  if (depth > MAX_DEPTH) throw new ProtobufError('transactions are nested too deeply');
  request.isNested ||= outer !== null;
  while (message.next()) {
    if (message.field === 1 && outer === null) request.conditions.push(decodeCompare(message.message));
    if (message.field !== 2 && message.field !== 3) continue;
    const branch = outer ?? (message.field === 2 ? request.onSuccess : request.onFailure);
    for (const operation = message.message; operation.next();) {
      if (operation.field === 1) request.readsHistory ||= findField(operation.message, 4)?.boolean === true;
      else if (operation.field === 2) branch.push(decodePut(operation.message, request));
      else if (operation.field === 3) branch.push(decodeDelete(operation.message));
      else if (operation.field === 4) decodeTxn(operation.message, request, branch, depth + 1);
    }
  }
}

const RESULT = { equal: 0, greater: 1 } as const;
const TARGET = { version: 0, createRevision: 1, modRevision: 2, value: 3 } as const;
const RANGE_END = 64;

function decodeCompare(message: ProtobufReader): KeyCondition {
  let [result, target, operand, key] = [0, 0, 0, ''];
  let value: Uint8Array = new Uint8Array();
  while (message.next()) {
    if (message.field === RANGE_END) return null;
    if (message.field === 1) result = message.low;
    else if (message.field === 2) target = message.low;
    else if (message.field === 3) key = toKey(message.bytes);
    else if (message.wire === WIRE.varint) operand = Number(message.bigint);
    else value = message.bytes;
  }
  const isAboutExistence = target <= TARGET.modRevision && operand === 0;
  if (result === RESULT.greater && isAboutExistence) return { key, exists: true };
  if (result !== RESULT.equal) return null;
  if (target === TARGET.value) return { key, value };
  return isAboutExistence || target === TARGET.modRevision ? { key, revision: operand } : null;
}
