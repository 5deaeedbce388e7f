// Consul's key-value store. Its state on disk is the newest snapshot and the log after it.
import path from 'node:path';
import {
  AFTER_ALL_KEYS,
  type KeyCondition,
  type KeyContent,
  type KeyOperation,
  type KeyRequest,
  type KeyRules,
  type StoredKeys,
  toKey,
} from '../../../disk/keys.ts';
import { CorruptDataError } from '../../../errors.ts';
import { isRecord } from '../../../model/is-record.ts';
import type { ReadOptions, ReplicatedEntry } from '../../../model/reading.ts';
import { CONSUL_TYPES, unpack } from '../disk/commands.ts';
import { findLayout } from '../disk/layout.ts';
import { chunkOf } from '../disk/raft-log.ts';
import { readState } from '../snapshot/read-state.ts';
import { StateCounter } from '../snapshot/state-content.ts';

export const consulKeyRules: KeyRules = {
  isRevisionIndex: true,
  skipsEqualWrites: true,
  openSnapshot,
  openMember(directory, { snapshots }, options) {
    const root = findLayout(directory)?.root ?? directory;
    const usable = snapshots.filter(({ status }) => status !== 'bad');
    return usable.map(({ file, index }) => openSnapshot(path.join(root, file), index, options));
  },
  decodeRequests() {
    const parts = new Map<number, Buffer[]>();
    return (entry) => {
      const data = entry.kind === 'command' ? joinParts(entry, parts) : null;
      return data === null ? null : decodeRequest(data);
    };
  },
  objects: null,
};

function openSnapshot(file: string, index: number, { progress }: ReadOptions): StoredKeys {
  return {
    index,
    historyAfter: null,
    mayReject: false,
    async read(prefix, visit) {
      const put = (type: string, _name: string, record: Uint8Array): void => {
        const pair = type === 'KVS' ? decodePair(unpack(record)) : null;
        if (pair?.key.startsWith(prefix) === true)
          visit({ key: pair.key, revision: pair.revision, bytes: record.length, isLive: true, content: () => pair });
      };
      const counter = new StateCounter('restore', { put, delete: () => undefined });
      await readState(file, (chunk) => counter.write(chunk), progress);
      const { problem } = counter.end();
      if (problem !== null) throw new CorruptDataError(file, problem.byteOffset, problem.message);
    },
  };
}

function field(record: unknown, name: string): unknown {
  return isRecord(record) ? record[name] : undefined;
}

function textField(record: unknown, name: string): string {
  const value = field(record, name);
  return value instanceof Uint8Array ? toKey(value) : '';
}

/** Decodes a DirEntry. Returns null for one in another namespace or partition of Consul Enterprise. */
function decodePair(record: unknown): (KeyContent & { key: string; revision: number }) | null {
  if (['Namespace', 'Partition'].some((name) => !['', 'default'].includes(textField(record, name)))) return null;
  const [value, flags] = [field(record, 'Value'), field(record, 'Flags')];
  return {
    key: textField(record, 'Key'),
    revision: Number(field(record, 'ModifyIndex') ?? 0),
    value: value instanceof Uint8Array ? value : new Uint8Array(),
    lease: textField(record, 'Session') || null,
    flags: (typeof flags === 'number' || typeof flags === 'bigint') && flags > 0 ? String(flags) : undefined,
  };
}

/** Returns a command that was logged in parts when its last part arrives. */
function joinParts(entry: ReplicatedEntry, parts: Map<number, Buffer[]>): Uint8Array | null {
  const chunk = chunkOf(entry);
  if (chunk === null) return entry.data;
  const held = [...(parts.get(chunk.operation) ?? []), Buffer.from(entry.data)];
  if (chunk.part < chunk.parts) parts.set(chunk.operation, held);
  else parts.delete(chunk.operation);
  return held.length === chunk.parts ? Buffer.concat(held) : null;
}

interface Request extends KeyRequest {
  readonly conditions: KeyCondition[];
  readonly onSuccess: KeyOperation[];
}

function decodeRequest(data: Uint8Array): KeyRequest | null {
  const type = CONSUL_TYPES[data[0] ?? 0];
  if (type !== 'KVS' && type !== 'Txn' && type !== 'Session') return null;
  const body = unpack(data.subarray(1));
  // When a session ends, its settings decide whether its keys are deleted or only released.
  const request: Request = { user: null, conditions: [], onSuccess: [], onFailure: [], mayFail: type === 'Session' };
  if (type === 'KVS') addVerb(request, textField(body, 'Op'), body);
  else if (type === 'Txn')
    for (const operation of [field(body, 'Ops')].flat())
      addVerb(request, textField(field(operation, 'KV'), 'Verb'), field(operation, 'KV'));
  else if (textField(body, 'Op') === 'destroy')
    request.onSuccess.push({ kind: 'end-lease', lease: textField(field(body, 'Session'), 'ID') });
  return request.onSuccess.length === 0 ? null : request;
}

function addVerb({ conditions, onSuccess }: Request, verb: string, body: unknown): void {
  const pair = decodePair(field(body, 'DirEnt'));
  if (pair === null) return void conditions.push(null);
  const { key, revision, value, lease, flags } = pair;
  // A condition sees what the earlier operations of its transaction have changed.
  const isChanged = onSuccess.some((earlier) => 'key' in earlier && ('end' in earlier || earlier.key === key));
  if (['cas', 'delete-cas', 'check-index'].includes(verb)) conditions.push(isChanged ? null : { key, revision });
  else if (verb === 'check-not-exists') conditions.push(isChanged ? null : { key, revision: 0 });
  else if (verb === 'get') conditions.push(isChanged ? null : { key, exists: true });
  else if (!['set', 'delete', 'delete-tree', 'get-tree', 'get-or-empty'].includes(verb)) conditions.push(null);

  if (verb === 'set' || verb === 'cas') onSuccess.push({ kind: 'put', key, value, flags });
  else if (verb === 'lock' || verb === 'unlock')
    onSuccess.push({ kind: 'put', key, value, flags, lease: verb === 'lock' ? lease : null });
  else if (verb === 'delete' || verb === 'delete-cas') onSuccess.push({ kind: 'delete', key });
  else if (verb === 'delete-tree') onSuccess.push({ kind: 'delete', key, end: key + AFTER_ALL_KEYS });
}
