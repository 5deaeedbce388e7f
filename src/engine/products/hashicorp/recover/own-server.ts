import path from 'node:path';
import { z } from 'zod';
import { type Decision, randomUuid } from '../../../disk/recovery-target.ts';
import { insidePath, readText, writeText } from '../../../disk/target-kit.ts';
import { RefusedError } from '../../../errors.ts';
import { idChoices, type MemberInfo, type MemberReport } from '../../../model/member-report.ts';
import { isFile } from '../../../system/file-source.ts';
import type { RaftServer } from '../disk/configuration.ts';
import { inDirectory, type RaftLayout } from '../disk/layout.ts';

type Voter = RaftServer & { suffrage: 0 };

/** The program's `node-id` file, if the plan writes it. */
export const nodeIdSchema = z.strictObject({ file: insidePath, id: z.string().min(1) }).nullable();
export type NodeIdFile = z.output<typeof nodeIdSchema>;

export function buildNodeId(into: string, node: NodeIdFile): void {
  if (node !== null) writeText(path.join(into, node.file), node.id, 0o600);
}

/** The source server in its newest configuration (`old`) and in the planned one (`server`). */
export interface OwnServer {
  old: Voter;
  server: Voter;
  /** Null if the program has no such file, or it is already right. */
  nodeId: NodeIdFile;
  /** Notes for the reviewer of the plan. */
  notes: string[];
}

type StatedIdentity = Pick<Decision, 'serverId' | 'selfAddress' | 'raftProtocol' | 'randomHex'>;

/**
 * Determines which server the source is. The store does not record that, so the id comes from the operator or else from
 * the program's `node-id` file. It is spelled as the server will spell it, because a server that does not find itself
 * in the configuration waits forever.
 * @throws {RefusedError} `server-id-unknown`; `server-id-not-in-configuration`; `address-invalid`.
 */
export function ownServer(layout: RaftLayout, report: MemberReport, asked: StatedIdentity): OwnServer {
  const member = findOwnMember(layout, report, asked);
  const address = asked.selfAddress ?? member.addresses[0] ?? '';
  const problem = addressProblem(address);
  if (problem !== null)
    throw new RefusedError(
      'address-invalid',
      `the address ${JSON.stringify(address)} of server ${member.id} cannot be used: ${problem}`,
      'Give host:port of the Raft port with --self-address',
    );
  const old: Voter = { id: member.id, address: member.addresses[0] ?? address, suffrage: 0 };
  const id = idFor(layout, report, old, address, asked);
  // If that file is missing or holds another id, the server would have another identity at its next start.
  const isNodeIdRight = !usesUuids(layout) || !isUuid(id) || storedNodeId(layout) === id;
  return {
    old,
    server: { id, address, suffrage: 0 },
    nodeId: isNodeIdRight || layout.nodeId === null ? null : { file: layout.nodeId, id },
    notes: identityNotes(layout, report, id, old, member),
  };
}

/** Ignores case, for programs that convert their id to lower case. */
function sameId(value: string | null, other: string): boolean {
  return value?.toLowerCase() === other.toLowerCase();
}

function findOwnMember(layout: RaftLayout, report: MemberReport, asked: StatedIdentity): MemberInfo {
  const members = report.confState?.members ?? [];
  const hint =
    `Add --id ${report.label}=<server id>. ` +
    (members.length === 0 ? 'The newest configuration lists no servers' : `The servers are ${idChoices(members)}`);
  const id = asked.serverId ?? report.memberId;
  if (id === null)
    throw new RefusedError('server-id-unknown', `${report.path} does not say which server it belongs to`, hint);
  const isSame = (member: MemberInfo): boolean => (usesUuids(layout) ? sameId(member.id, id) : member.id === id);
  const member = members.find(isSame) ?? byAddress(layout, members, asked.selfAddress);
  if (member !== undefined) return member;
  // The server was renamed: its own file has the new id, and the operator gave the address.
  if (sameId(report.memberId, id) && asked.selfAddress !== null)
    return { id, name: null, addresses: [asked.selfAddress], role: 'voter' };
  throw new RefusedError(
    'server-id-not-in-configuration',
    `server ${id} is not in the newest configuration: started with this id, it would wait forever`,
    hint,
  );
}

/** With raft protocol 2, the configuration uses addresses as ids and does not mention the id in `node-id`. */
function byAddress(
  layout: RaftLayout,
  members: readonly MemberInfo[],
  selfAddress: string | null,
): MemberInfo | undefined {
  if (!usesUuids(layout) || !members.every(({ id, addresses }) => id === addresses[0])) return undefined;
  return members.length === 1 ? members[0] : members.find(({ id }) => id === selfAddress);
}

function idFor(layout: RaftLayout, report: MemberReport, old: Voter, address: string, asked: StatedIdentity): string {
  if (!usesUuids(layout)) return old.id;
  if (detectRaftProtocol(layout, report, asked.raftProtocol) < 3) return address;
  const stated = [asked.serverId, old.id, storedNodeId(layout)].find((value) => isUuid(value ?? ''));
  if (stated) return stated.toLowerCase();
  // Any other id in a configuration is one that a server has already run with.
  return old.id === old.address ? randomUuid(asked.randomHex) : old.id;
}

function identityNotes(layout: RaftLayout, report: MemberReport, id: string, old: Voter, member: MemberInfo): string[] {
  const notes: string[] = [];
  if (!usesUuids(layout) && report.memberId !== null && report.memberId !== id) {
    notes.push(
      `The data names the server ${report.memberId}, --id names it ${id}. Start it with the id ` +
        `${id}: with any other it waits forever.`,
    );
  }
  if (usesUuids(layout) && old.id === old.address)
    notes.push(
      isUuid(id)
        ? `The data was written with raft protocol 2. The plan is for protocol 3, today's default, ` +
            `and names the server ${id}. If it is set to protocol 2: --raft-protocol 2.`
        : 'The plan is for a server that is set to raft protocol 2, and names it by its ' +
            'address. One that runs protocol 3 waits forever: --raft-protocol 3.',
    );
  if (member.role === 'learner') notes.push(`${old.id} was not a voter; the plan makes it one.`);
  return notes;
}

/** Why a server would reject this as the address of its Raft port; null if it would accept it. */
export function addressProblem(address: string): string | null {
  if (address.includes('://')) return 'it has a scheme, which belongs to HTTP addresses';
  const match = /^(?:\[[0-9a-fA-F:.%]+\]|[^:\s[\]/"\\]+):(\d{1,5})$/.exec(address);
  if (match === null) return 'it is not host:port';
  const port = Number(match[1]);
  return port >= 1 && port <= 65_535 ? null : `${port} is not a valid port`;
}

const FIRST_PROTOCOL_WITH_IDS = 3;
const UUID = /^[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}$/i;

/**
 * Consul and Nomad identify a server by a UUID since raft protocol 3. They keep it in `node-id`, convert it to lower
 * case, and reject any other id (`setupNodeID` of their agents).
 */
export function usesUuids({ program }: Pick<RaftLayout, 'program'>): boolean {
  return program === 'consul' || program === 'nomad';
}

export function isUuid(id: string): boolean {
  return UUID.test(id);
}

const MAX_ID_BYTES = 256;

/** The id in the program's `node-id` file, normalised as the program does; null if there is no such file. */
function storedNodeId({ root, nodeId }: Pick<RaftLayout, 'root' | 'nodeId'>): string | null {
  if (nodeId === null || !isFile(path.join(root, nodeId))) return null;
  return readText(root, nodeId, MAX_ID_BYTES).trim().toLowerCase();
}

/**
 * The raft protocol that the server will run with. It is a setting and not part of the data, so the operator's value
 * comes first. Nomad records the protocol beside its store, and Consul's default has been 3 since 1.0.
 */
export function detectRaftProtocol(layout: RaftLayout, report: MemberReport, asked: 2 | 3 | null): number {
  if (asked !== null) return asked;
  if (layout.program !== 'nomad') return FIRST_PROTOCOL_WITH_IDS;
  const name = inDirectory(layout.raft, 'version');
  if (isFile(path.join(layout.root, name))) {
    const stored = Number.parseInt(readText(layout.root, name, 16), 10);
    if (stored > 0) return stored;
  }
  const members = report.confState?.members ?? [];
  const isOld = members.length > 0 && members.every(({ id, addresses }) => id === addresses[0]);
  return isOld ? FIRST_PROTOCOL_WITH_IDS - 1 : FIRST_PROTOCOL_WITH_IDS;
}
