import { decode, type DecoderOptions } from '@msgpack/msgpack';
import type { EntryDecoders } from '../../../disk/store.ts';
import { type DecodedEntry, type EntryDecoder, type LogEntry, keylessEntry } from '../../../model/reading.ts';
import { NOMAD_VARIABLE_TYPE } from './msgpack-log.ts';
import { chunkOf } from './raft-log.ts';
import { decodeServers, idsBySuffrage } from './configuration.ts';
import { anyKey } from '../../../formats/msgpack-keys.ts';
import { isRecord, tryParseJson } from '../../../model/is-record.ts';
import { orElse } from '../../../system/or-else.ts';
import { decodeVaultCommand, decodeVaultWrites, isWrite, type VaultOperation } from './vault-operations.ts';

const MAX_NESTED = 128;

function undecodable(op: string, detail: string): DecodedEntry {
  return { ...keylessEntry(op, detail), undecodable: true };
}

/** Raft's own entries: configurations with their servers, barriers and no-ops; null for a command of the program. */
function decodeOwnEntry(entry: { kind: string; data: Uint8Array }): DecodedEntry | null {
  if (entry.kind === 'command') return null;
  if (entry.kind !== 'confChange') return keylessEntry(entry.kind);
  const servers = decodeServers(entry.data);
  if (servers === null) return undecodable('configuration', 'not a configuration');
  const { voters, learners } = idsBySuffrage(servers);
  const others = learners.length > 0 ? `, learners ${learners.join(' ')}` : '';
  return keylessEntry('configuration', `voters ${voters.join(' ')}${others}`);
}

/** For programs whose commands are not known: raft's own entries, and sizes of the rest. */
export const decodeRaftEntry: EntryDecoder = (entry) =>
  decodeOwnEntry(entry) ?? { ...keylessEntry('command'), valueBytes: entry.bytes, isOpaque: true };

type Fields = Record<string, unknown>;

function fields(value: unknown): Fields | null {
  return isRecord(value) && !(value instanceof Uint8Array) ? value : null;
}

function text(value: unknown): string | null {
  if (value instanceof Uint8Array) return value.length > 0 ? Buffer.from(value).toString('utf8') : null;
  return typeof value === 'string' && value !== '' ? value : null;
}

/**
 * Consul: one type byte (0x80 = skip when unknown) and a msgpack map (consul agent/consul/fsm/commands_oss.go, 1.8.7).
 */
export const decodeConsulEntry: EntryDecoder = (entry) => {
  const own = decodeOwnEntry(entry);
  if (own !== null) return own;
  const type = (entry.data[0] ?? 0) & ~IGNORE_UNKNOWN_FLAG;
  const name = CONSUL_TYPES[type] ?? null;
  const part = decodePart(entry, name);
  if (part !== null) return part;
  if (entry.data.length === 0) return undecodable('empty', 'no bytes');
  if (type >= FIRST_ENTERPRISE_TYPE)
    return {
      ...keylessEntry(`Enterprise(${type})`, 'a command of Consul Enterprise'),
      valueBytes: entry.bytes - 1,
      isOpaque: true,
    };
  if (name === null) return undecodable(`unknown(${type})`, `message type ${type}`);
  if (NOT_MSGPACK.test(name)) return { ...keylessEntry(name), valueBytes: entry.bytes - 1 };
  const body = unpack(entry.data.subarray(1));
  // Batches and chunk states are not maps.
  return body === undefined ? undecodable(name, 'broken msgpack') : consulBody(name, fields(body) ?? {}, entry.bytes);
};

/** These commands hold protobuf messages, whose content is not shown. */
const NOT_MSGPACK = /^(?:Peering|Resource$)/;
const CONSULS_OWN = /^(?:Autopilot|Coordinate|ConnectCA|SystemMetadata|FederationState|RaftLogVerifierCheckpoint)/;

/** Whether Consul's servers write such a command without any client: their own registrations and their housekeeping. */
export function isConsulsOwn(command: Uint8Array): boolean {
  const name = CONSUL_TYPES[(command[0] ?? 0) & ~IGNORE_UNKNOWN_FLAG] ?? '';
  if (name !== 'Register' && name !== 'Intention') return CONSULS_OWN.test(name);
  const body = fields(unpack(command.subarray(1)));
  if (body === null) return false;
  // From 1.9 on, the first leader of a mesh clears the older table of intentions (agent/consul/leader_intentions.go).
  if (name === 'Intention') return text(body['Op']) === 'delete-all';
  const checks = [body['Check'], body['Checks']].flat().flatMap((check) => text(fields(check)?.['CheckID']) ?? []);
  return (text(fields(body['Service'])?.['ID']) ?? 'consul') === 'consul' && checks.every((id) => id === 'serfHealth');
}

const VAULTS_OWN = /^core\/(?:lock$|leader\/)/;

/** Whether a Vault node writes such a command only because it has become the active one. */
export function isVaultsOwn(command: Uint8Array): boolean {
  return decodeVaultWrites(command)?.every(({ key }) => VAULTS_OWN.test(key)) === true;
}

/** Decodes a part of a command over 512 KiB, or returns null. Only the first part shows what the command is. */
function decodePart(entry: LogEntry, name: string | null): DecodedEntry | null {
  const chunk = chunkOf(entry);
  if (chunk === null || chunk.parts === 1) return null;
  const op = chunk.part === 1 && name !== null ? name : 'chunk';
  return { ...keylessEntry(op, `part ${chunk.part} of ${chunk.parts} of one large command`), valueBytes: entry.bytes };
}

/** Decodes msgpack with strings as bytes. Returns undefined if it is broken. */
export function unpack(bytes: Uint8Array): unknown {
  // The caller reports broken bytes.
  return orElse(() => decodeMsgpack(bytes, { rawStrings: true, useBigInt64: true }), undefined);
}

function consulBody(name: string, body: Fields, bytes: number): DecodedEntry {
  const op = text(body['Op']);
  switch (name) {
    case 'KVS':
      return kvs(op ?? '', body['DirEnt']);
    case 'Tombstone':
      return keylessEntry(op === null ? 'Tombstone' : `Tombstone ${op}`);
    case 'Txn':
      return transaction(body);
    case 'Session':
      return { ...keylessEntry(op === null ? 'Session' : `Session ${op}`), key: text(fields(body['Session'])?.['ID']) };
    case 'Register':
    case 'Deregister':
      return registration(name, body);
    default:
      return { ...keylessEntry(op === null ? name : `${name} ${op}`), valueBytes: bytes - 1 };
  }
}

function kvs(op: string, dirEnt: unknown): DecodedEntry {
  const entry = fields(dirEnt) ?? {};
  const value = entry['Value'];
  const bytes = value instanceof Uint8Array ? value : null;
  const session = text(entry['Session']);
  return {
    op: `KVS ${op}`.trim(),
    key: text(entry['Key']),
    valueBytes: bytes?.length ?? null,
    detail: session === null ? '' : `session ${session}`,
    ...(bytes === null ? {} : { value: bytes }),
  };
}

function transaction(body: Fields): DecodedEntry {
  const ops = Array.isArray(body['Ops']) ? (body['Ops'] as unknown[]) : [];
  const nested = ops.slice(0, MAX_NESTED).map((op) => nestedOperation(fields(op) ?? {}));
  return { ...keylessEntry('Txn', `${ops.length} ops`), ...nesting(nested, ops.length) };
}

function nesting(nested: DecodedEntry[], count: number): Pick<DecodedEntry, 'nested' | 'omitted'> {
  return { nested, ...(count > nested.length && { omitted: count - nested.length }) };
}

/** The verbs of a transaction that only read or compare begin like this. */
const READING_VERB = /^(?:get|check-)/;

function nestedOperation(op: Fields): DecodedEntry {
  const kv = fields(op['KV']);
  if (kv !== null) {
    const verb = text(kv['Verb']) ?? '';
    return {
      ...kvs(verb, kv['DirEnt']),
      ...(verb !== '' && { verb }),
      ...(READING_VERB.test(verb) && { isRead: true }),
    };
  }
  for (const kind of ['Node', 'Service', 'Check', 'Session', 'Intention']) {
    const part = fields(op[kind]);
    if (part !== null)
      return {
        ...keylessEntry(`${kind} ${text(part['Verb']) ?? text(part['Op']) ?? ''}`.trim()),
        key: nameIn(part[kind] ?? part),
        ...(READING_VERB.test(text(part['Verb']) ?? '') && { isRead: true }),
      };
  }
  return keylessEntry('unknown');
}

function nameIn(value: unknown): string | null {
  const part = fields(value) ?? {};
  return text(part['ID']) ?? text(part['CheckID']) ?? text(part['Node']) ?? text(part['Name']);
}

function registration(name: string, body: Fields): DecodedEntry {
  const service = text(fields(body['Service'])?.['ID']) ?? text(body['ServiceID']);
  const check = text(fields(body['Check'])?.['CheckID']) ?? text(body['CheckID']);
  const detail = [service && `service ${service}`, check && `check ${check}`].filter(Boolean).join(', ');
  return { ...keylessEntry(name, detail), key: text(body['Node']) };
}

const SIDER_OPS = new Set(['register', 'deregister', 'heartbeat', 'renew_ttl', 'report_check']);

/** Sider-like registries: JSON `{op, data}` (registry/raftcmd.go). */
export const decodeSiderEntry: EntryDecoder = (entry) => {
  const own = decodeOwnEntry(entry);
  if (own !== null) return own;
  const json = tryParseJson(Buffer.from(entry.data.buffer, entry.data.byteOffset, entry.data.byteLength).toString());
  if (json === undefined) return undecodable('command', 'not JSON');
  const envelope = fields(json);
  const op = text(envelope?.['op']);
  if (envelope === null || op === null) return undecodable('command', 'no op');
  const data = fields(envelope['data']) ?? {};
  const service = text(data['service']) ?? text(data['name']);
  const known = {
    op,
    key: text(data['id']),
    valueBytes: entry.bytes,
    detail: service === null ? '' : `service ${service}`,
    value: entry.data,
  };
  return SIDER_OPS.has(op) ? known : { ...known, undecodable: true };
};

/** Nomad: as Consul, one type byte and msgpack; the commonest types by name (nomad/structs/structs.go, 1.x). */
const NOMAD_TYPES = (
  'NodeRegister NodeDeregister NodeUpdateStatus NodeUpdateDrain JobRegister ' +
  'JobDeregister EvalUpdate EvalDelete AllocUpdate AllocClientUpdate ' +
  'ReconcileJobSummaries VaultAccessorRegister VaultAccessorDeregister ApplyPlanResults DeploymentStatusUpdate DeploymentPromote ' +
  'DeploymentAllocHealth DeploymentDelete JobStability ACLPolicyUpsert ACLPolicyDelete ACLTokenUpsert ACLTokenDelete ACLTokenBootstrap'
).split(' ');

export const decodeNomadEntry: EntryDecoder = (entry) => {
  const own = decodeOwnEntry(entry);
  if (own !== null) return own;
  const type = (entry.data[0] ?? 0) & ~IGNORE_UNKNOWN_FLAG;
  const body = fields(unpack(entry.data.subarray(1)));
  const name = type === NOMAD_VARIABLE_TYPE ? 'VarApplyState' : (NOMAD_TYPES[type] ?? `type ${type}`);
  if (body === null) return undecodable(name, 'broken msgpack');
  const key =
    text(fields(body['Job'])?.['ID']) ??
    text(body['JobID']) ??
    text(fields(body['Node'])?.['ID']) ??
    text(body['NodeID']) ??
    text(fields(body['Var'])?.['Path']);
  return { ...keylessEntry(name), key, valueBytes: entry.bytes - 1 };
};

/** Vault and OpenBao. The values are encrypted, so only their sizes are shown. */
export const decodeVaultEntry: EntryDecoder = (entry) => {
  const own = decodeOwnEntry(entry) ?? decodePart(entry, 'batch');
  if (own !== null) return own;
  const command = decodeVaultCommand(entry.data);
  if (typeof command === 'string') return undecodable('command', command);
  const { operations, isTransaction } = command;
  const shown = isTransaction ? operations.filter(({ kind }) => isWrite(kind)) : operations;
  const nested = shown.slice(0, MAX_NESTED).map(describeVaultOperation);
  if (isTransaction) {
    const checks = operations.length - shown.length - 2;
    const detail = `${shown.length} ops, applied only if ${checks === 1 ? '1 check holds' : `${checks} checks hold`}`;
    const conditional = nested.map((operation): DecodedEntry => ({ ...operation, branch: 'then' }));
    return { ...keylessEntry('txn', detail), ...nesting(conditional, shown.length) };
  }
  return nested.length === 1
    ? (nested[0] as DecodedEntry)
    : { ...keylessEntry('batch', `${shown.length} ops`), ...nesting(nested, shown.length) };
};

function describeVaultOperation({ kind, key, value }: VaultOperation): DecodedEntry {
  return {
    ...keylessEntry(kind),
    key: text(Buffer.from(key, 'latin1')),
    valueBytes: value?.length ?? null,
    ...(!isWrite(kind) && { isRead: true }),
  };
}

const BY_PROGRAM = {
  consul: decodeConsulEntry,
  nomad: decodeNomadEntry,
  sider: decodeSiderEntry,
  vault: decodeVaultEntry,
};

export const hashicorpDecoders: EntryDecoders = {
  byName: BY_PROGRAM,
  forMember: ({ software }) =>
    Object.entries(BY_PROGRAM).find(([name]) => name === software?.name.toLowerCase())?.[1] ?? decodeRaftEntry,
};

/** Consul's message types, in log entries and in snapshots (consul agent/structs/structs.go, 1.8 to 2.1). */
export const CONSUL_TYPES = (
  'Register Deregister KVS Session ACL Tombstone CoordinateBatchUpdate PreparedQuery Txn Autopilot Area ACLBootstrap Intention ConnectCA ' +
  'ConnectCAProviderState ConnectCAConfig Index ACLToken ACLTokenDelete ACLPolicy ACLPolicyDelete ConnectCALeaf ConfigEntry ACLRole ' +
  'ACLRoleDelete ACLBindingRule ACLBindingRuleDelete ACLAuthMethod ACLAuthMethodDelete ChunkingState FederationState SystemMetadata ' +
  'ServiceVirtualIP FreeVirtualIP KindServiceName Peering PeeringDelete PeeringTerminateByID PeeringTrustBundle PeeringTrustBundleDelete ' +
  'PeeringSecret RaftLogVerifierCheckpoint Resource UpdateManualVirtualIP Census FeatureGate'
).split(' ');

/** Set on a type that an older server may skip (`structs.IgnoreUnknownTypeFlag`). */
const IGNORE_UNKNOWN_FLAG = 0x80;

/** Types from here on belong to Consul Enterprise. */
const FIRST_ENTERPRISE_TYPE = 64;

/**
 * Decodes msgpack as the library does, and also maps that have a key `__proto__`: Go writes and reads it like any
 * other, and the library refuses it. Such a key comes out as `PROTO_KEY`.
 * @throws {Error} When the bytes are not msgpack.
 */
export function decodeMsgpack(bytes: Uint8Array, options: DecoderOptions<undefined> = {}): unknown {
  try {
    return decode(bytes, options);
  } catch {
    return decode(bytes, { ...options, keyDecoder: anyKey }); // slower, so it is only the fallback
  }
}
