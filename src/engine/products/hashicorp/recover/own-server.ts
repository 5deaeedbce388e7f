import path from 'node:path';
import { type Decision, randomUuid } from '../../../disk/recovery-target.ts';
import { readText } from '../../../disk/target-kit.ts';
import { RefusedError } from '../../../errors.ts';
import { idChoices, type MemberInfo, type MemberReport } from '../../../model/member-report.ts';
import { isFile } from '../../../system/file-source.ts';
import type { RaftServer } from '../disk/configuration.ts';
import type { RaftLayout } from '../disk/layout.ts';

type Voter = RaftServer & { suffrage: 0 };

/** The source as its newest configuration names it, and as the new one does. */
export interface OwnServer {
  old: Voter;
  server: Voter;
  /** What the program's `node-id` file has to say, where it does not say it yet; null: it stays as it is. */
  nodeId: string | null;
  /** What a reviewer should know about it. */
  notes: string[];
}

type StatedIdentity = Pick<Decision, 'serverId' | 'selfAddress' | 'raftProtocol' | 'randomHex'>;

/**
 * Which server the source is. No store of the family says it: the id comes from the program's `node-id` file or from
 * the operator, whose word wins. It is spelled as the server itself will spell it, since one that does not find itself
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
  const id = idFor(layout, report, { old, address, asked });
  // A file that is missing or says another id would make the server another one at its next start.
  const isNodeIdRight = !usesUuids(layout) || !isUuid(id) || storedNodeId(layout) === id;
  return {
    old,
    server: { id, address, suffrage: 0 },
    nodeId: isNodeIdRight ? null : id,
    notes: identityNotes(layout, report, { id, old, role: member.role }),
  };
}

/** The operator may spell an id in any case where the program lower-cases it. */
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
  const isSame = usesUuids(layout)
    ? (member: MemberInfo) => sameId(member.id, id)
    : (member: MemberInfo) => member.id === id;
  const member = members.find(isSame) ?? byAddress(layout, members, asked.selfAddress);
  if (member !== undefined) return member;
  // A renamed server: its own file says so, and the address is given.
  if (sameId(report.memberId, id) && asked.selfAddress !== null)
    return { id, name: null, addresses: [asked.selfAddress], role: 'voter' };
  throw new RefusedError(
    'server-id-not-in-configuration',
    `server ${id} is not in the newest configuration: started with this id, it would wait forever`,
    hint,
  );
}

/** Under raft protocol 2 the configuration has addresses for ids, and says nothing of the id in `node-id`. */
function byAddress(
  layout: RaftLayout,
  members: readonly MemberInfo[],
  selfAddress: string | null,
): MemberInfo | undefined {
  if (!usesUuids(layout) || !members.every(({ id, addresses }) => id === addresses[0])) return undefined;
  return members.length === 1 ? members[0] : members.find(({ id }) => id === selfAddress);
}

function idFor(
  layout: RaftLayout,
  report: MemberReport,
  { old, address, asked }: { old: Voter; address: string; asked: StatedIdentity },
): string {
  if (!usesUuids(layout)) return old.id;
  if (detectRaftProtocol(layout, report, asked.raftProtocol) < 3) return address;
  const stated = [asked.serverId, old.id, storedNodeId(layout)].find((value) => isUuid(value ?? ''));
  if (stated) return stated.toLowerCase();
  // A server has run with any other id that stands in a configuration.
  return old.id === old.address ? randomUuid(asked.randomHex) : old.id;
}

function identityNotes(
  layout: RaftLayout,
  report: MemberReport,
  { id, old, role }: { id: string; old: Voter; role: 'voter' | 'learner' },
): string[] {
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
  if (role === 'learner') notes.push(`${old.id} was not a voter; the plan makes it one.`);
  return notes;
}

/**
 * Why servers of this family would not take the address; null when they would. It is that of the Raft port, without a
 * scheme.
 */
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
 * Programs whose servers are named by a UUID from raft protocol 3 on, which they keep in `node-id`, lower-case and
 * refuse when it is none (Consul and Nomad, `setupNodeID` of their agents).
 */
export function usesUuids({ program }: Pick<RaftLayout, 'program'>): boolean {
  return program === 'consul' || program === 'nomad';
}

export function isUuid(id: string): boolean {
  return UUID.test(id);
}

const MAX_ID_BYTES = 256;

/**
 * What the program's `node-id` file says, spelled as the program reads it; null where there is none that can be read.
 */
function storedNodeId({ root, nodeId }: Pick<RaftLayout, 'root' | 'nodeId'>): string | null {
  if (nodeId === null || !isFile(path.join(root, nodeId))) return null;
  return readText(root, nodeId, MAX_ID_BYTES).trim().toLowerCase();
}

/**
 * The raft protocol that the server will run with: a setting of the server, which its data does not hold. The
 * operator's word wins; Nomad writes the one it ran with beside its store; Consul's default has been 3 since 1.0.
 */
export function detectRaftProtocol(layout: RaftLayout, report: MemberReport, asked: 2 | 3 | null): number {
  if (asked !== null) return asked;
  if (layout.program !== 'nomad') return FIRST_PROTOCOL_WITH_IDS;
  const name = layout.raft === '' ? 'version' : `${layout.raft}/version`;
  if (isFile(path.join(layout.root, name))) {
    const stored = Number.parseInt(readText(layout.root, name, 16), 10);
    if (stored > 0) return stored;
  }
  const members = report.confState?.members ?? [];
  const isOld = members.length > 0 && members.every(({ id, addresses }) => id === addresses[0]);
  return isOld ? FIRST_PROTOCOL_WITH_IDS - 1 : FIRST_PROTOCOL_WITH_IDS;
}
