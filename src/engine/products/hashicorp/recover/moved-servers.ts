import type { Decision } from '../../../disk/recovery-target.ts';
import { RefusedError, type RuleId } from '../../../errors.ts';
import type { MemberReport } from '../../../model/member-report.ts';
import { decodeServers, type RaftServer } from '../disk/configuration.ts';
import type { RaftLayout } from '../disk/layout.ts';
import { decodeMsgpackLog } from '../disk/msgpack-log.ts';
import { LOG_TYPE } from '../disk/raft-log.ts';
import { decodeBinaryLog } from '../disk/raft-wal/frames.ts';
import { encodeConfiguration, encodePeers, withLogData } from '../write/msgpack-bytes.ts';
import { withBinaryData } from '../write/wal-segment.ts';
import { addressProblem, usesUuids } from './own-server.ts';

/** The new address of each server, by its id in the configuration. */
export type Moves = Readonly<Record<string, string>>;

/** Gives a server its new address. An id that equals the address (raft protocol 2, rqlite's default) changes too. */
export function moveServer(server: RaftServer, moves: Moves): RaftServer {
  const address = Object.hasOwn(moves, server.id) ? (moves[server.id] as string) : server.address;
  return { ...server, id: server.id === server.address ? address : server.id, address };
}

/**
 * The addresses as the operator gave them, checked against the configuration in force.
 * @throws {RefusedError} `addresses-incomplete`, `address-invalid`, `raft-protocol-unknown`.
 */
export function resolveMoves(layout: RaftLayout, { confState }: MemberReport, decision: Decision): Moves {
  const members = confState?.members ?? [];
  const given = Object.entries(decision.newAddresses ?? {});
  const idOf = (word: string): string | undefined =>
    members.find(({ id }) => (usesUuids(layout) ? id.toLowerCase() === word.toLowerCase() : id === word))?.id;
  const names = members.map(({ id, addresses }) => `${id} (now ${addresses[0] ?? 'no address'})`).join(', ');
  const refuse = (rule: RuleId, message: string): never => {
    throw new RefusedError(rule, message, `Give host:port of the Raft port for each voter: ${names}`);
  };
  const moves: Record<string, string> = {};
  for (const [word, address] of given) {
    const id = idOf(word) ?? word; // another member's disk may know a server that joined later
    const problem = addressProblem(address);
    if (problem !== null)
      refuse('address-invalid', `the address ${JSON.stringify(address)} of server ${id} cannot be used: ${problem}`);
    moves[id] = address;
  }
  const missing = members.filter(({ id, role }) => role === 'voter' && !Object.hasOwn(moves, id)).map(({ id }) => id);
  if (missing.length > 0) refuse('addresses-incomplete', `no new address was given for ${missing.join(', ')}`);
  const after = members.map(({ id, addresses }) => moves[id] ?? addresses[0]);
  const twice = after.find((address, at) => after.indexOf(address) < at);
  if (twice !== undefined) refuse('address-invalid', `two servers would have the address ${twice}`);
  const areAddresses = members.every(({ id, addresses }) => id === addresses[0]);
  if (usesUuids(layout) && areAddresses && decision.raftProtocol !== 2)
    throw new RefusedError(
      'raft-protocol-unknown',
      'the ids are addresses, as with raft protocol 2; with protocol 3 each server has another id, which this data does not hold',
      'For servers set to protocol 2: --raft-protocol 2. Otherwise recover one server alone, and let the others join it',
    );
  return moves;
}

/** Rewrites the addresses in a stored configuration entry. Any other entry is returned unchanged. */
export function movedEntry(value: Uint8Array, moves: Moves): Uint8Array {
  const log = decodeMsgpackLog(value);
  if (typeof log === 'string') return value;
  const data = movedData(log.type, log.data, moves);
  return data === null ? value : withLogData(value, log, data);
}

/** Changes the server addresses in an entry that has raft-wal's own encoding. */
export function movedBinaryEntry(payload: Uint8Array, moves: Moves): Uint8Array {
  const log = decodeBinaryLog(payload);
  if (typeof log === 'string') return payload;
  const data = movedData(log.type, log.data, moves);
  return data === null ? payload : withBinaryData(payload, log, data);
}

/** Returns null if the entry names no servers. Old peer changes identify servers only by address. */
function movedData(type: number, data: Uint8Array, moves: Moves): Buffer | null {
  const isOld = type === LOG_TYPE.addPeer || type === LOG_TYPE.removePeer;
  if (type !== LOG_TYPE.configuration && !isOld) return null;
  const servers = decodeServers(data)?.map((server) => moveServer(server, moves)) ?? null;
  if (servers === null) return null;
  return isOld ? encodePeers(servers) : encodeConfiguration(servers);
}
