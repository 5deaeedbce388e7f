import path from 'node:path';
import type { MemberReport } from '../../../model/member-report.ts';
import { FileSource, isFile } from '../../../system/file-source.ts';
import type { RaftLayout } from '../disk/layout.ts';

const FIRST_PROTOCOL_WITH_IDS = 3;
const UUID = /^[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}$/i;

/**
 * Programs whose servers are named by a UUID from raft protocol 3 on, which they keep in `node-id`, lower-case and
 * refuse when it is none (Consul and Nomad, `setupNodeID` of their agents).
 */
export function givesUuids({ program }: Pick<RaftLayout, 'program'>): boolean {
  return program === 'consul' || program === 'nomad';
}

export function isUuid(id: string): boolean {
  return UUID.test(id);
}

const MAX_ID_BYTES = 256;

/**
 * What the program's `node-id` file says, spelled as the program reads it; null where there is none that can be read.
 */
export function storedNodeId({ root, nodeId }: Pick<RaftLayout, 'root' | 'nodeId'>): string | null {
  if (nodeId === null || !isFile(path.join(root, nodeId))) return null;
  using source = FileSource.open(path.join(root, nodeId), nodeId);
  return source.read(0, MAX_ID_BYTES).toString('utf8').trim().toLowerCase();
}

/** A random UUID (RFC 9562, version 4) of the given source of chance. */
export function newUuid(hex: (chars: number) => string): string {
  const digits = hex(32);
  return [
    digits.slice(0, 8),
    digits.slice(8, 12),
    `4${digits.slice(13, 16)}`,
    `8${digits.slice(17, 20)}`,
    digits.slice(20),
  ].join('-');
}

/**
 * The raft protocol that the server will run with: a setting of the server, which its data does not hold. The
 * operator's word wins; Nomad writes the one it ran with beside its store; Consul's default has been 3 since 1.0.
 */
export function protocolOf(layout: RaftLayout, report: MemberReport, asked: 2 | 3 | null): number {
  if (asked !== null) return asked;
  if (layout.program !== 'nomad') return FIRST_PROTOCOL_WITH_IDS;
  const name = layout.raft === '' ? 'version' : `${layout.raft}/version`;
  if (isFile(path.join(layout.root, name))) {
    using source = FileSource.open(path.join(layout.root, name), name);
    const stored = Number.parseInt(source.read(0, 16).toString('latin1'), 10);
    if (stored > 0) return stored;
  }
  const members = report.confState?.members ?? [];
  const isOld = members.length > 0 && members.every(({ id, addresses }) => id === addresses[0]);
  return isOld ? FIRST_PROTOCOL_WITH_IDS - 1 : FIRST_PROTOCOL_WITH_IDS;
}
