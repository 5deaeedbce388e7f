import path from 'node:path';
import { z } from 'zod';
import type { Decision, RecoveryTarget, SourceDirectory, TargetDraft } from '../../../disk/recovery-target.ts';
import { checkLine, counter, insidePath, plannedWrite, readText, writeText } from '../../../disk/target-kit.ts';
import { RefusedError } from '../../../errors.ts';
import { rewriteBolt, withKey } from '../../../formats/bbolt/write/fresh-file.ts';
import type { CheckLine } from '../../../model/check-line.ts';
import { isRecord, tryParseJson } from '../../../model/is-record.ts';
import type { FileChange } from '../../../model/plan.ts';
import type { MemberReading } from '../../../model/reading.ts';
import { isFile, listDirectory } from '../../../system/file-source.ts';
import { decodeServers, type RaftServer, toServers, voterIds } from '../disk/configuration.ts';
import type { RaftLayout } from '../disk/layout.ts';
import { snapshotMetaSchema, MAX_META_BYTES } from '../disk/snapshot-meta.ts';
import { readVaultState, encodeVaultConfiguration } from '../disk/vault-state.ts';
import { encodePeers } from '../write/msgpack-bytes.ts';
import { toMetaServer } from '../write/snapshot-files.ts';
import { hashLog, keptLogSchema, keptPart, type KeptPart } from './kept-log.ts';
import { lastSeenRemoval, notStartableError, refuseObstacles, requireLayout } from './layout-rules.ts';
import { buildLogEdit, fileChanges, type LogEdit, logEditSchema, planLogEdit, serverSchema } from './log-edit.ts';
import { type Moves, moveServer, resolveMoves } from './moved-servers.ts';
import { identifyProgram, type KnownProgram, stripPort, plannedOutcome, untestedServer } from './outcome.ts';
import { checkResult, keptLogLine, lastEntryLine, pageLines, termLine } from './result-checks.ts';

const schema = z.strictObject({
  moves: z.record(z.string().min(1), z.string().min(1)),
  /** The configuration in force afterwards. */
  servers: z.array(serverSchema.extend({ suffrage: z.union([z.literal(0), z.literal(1), z.literal(2)]) })),
  keptLog: keptLogSchema,
  last: counter,
  coveredTo: counter,
  term: counter,
  /** Null if no log entry names a server that moves. */
  edit: logEditSchema.nullable(),
  metas: z.array(insidePath),
  vault: insidePath.nullable(),
});
type Parameters = z.output<typeof schema>;

/**
 * For a cluster whose voters all survived but have new addresses. It rewrites the addresses in every configuration in
 * the log and the snapshots, and leaves positions, terms, votes and other entries as they are. The members can be
 * changed one by one in any order, and still agree on every entry. The plan commits and cuts nothing: Raft elects the
 * member with the newest log as usual.
 */
export const raftAddressesTarget: RecoveryTarget = {
  serves: () => false, // the target of the store hands over to it when new addresses are given
  draft: async (source, decision) => draftAddresses(source, decision),
  async build({ dataDir, into, parameters }) {
    const { moves, last, coveredTo, edit, metas, vault } = schema.parse(parameters);
    if (vault !== null) buildVault(dataDir, into, vault, moves);
    for (const name of metas) buildMeta(dataDir, into, name, moves);
    if (edit !== null)
      buildLogEdit(dataDir, into, edit, { keepTo: last, coveredTo, currentTerm: null, entry: null, moves });
  },
  async check(directory, outcome, parameters) {
    const planned = schema.parse(parameters);
    return checkResult(directory, (reading) => [
      serversLine(reading, planned.servers),
      lastEntryLine(reading, outcome.lastEntry),
      keptLogLine(reading, planned.keptLog, planned.last, 'confChange'),
      termLine(reading, planned.term, 'any vote'),
      ...(planned.edit === null ? [] : pageLines(directory, planned.edit)),
    ]);
  },
};

export function draftAddresses(source: SourceDirectory, decision: Decision): TargetDraft {
  const layout = requireLayout(source, decision);
  refuseObstacles(source.dataDir, layout);
  const { report } = source.reading;
  if (!report.startable.ok)
    throw notStartableError(
      `no server can start from this data: ${report.startable.reason}`,
      'Recover from the other members: then set the data of this one aside and let it join them again',
    );
  const moves = resolveMoves(layout, report, decision);
  const part = keptPart(source.reading, report.lastEntry.index, 'keep');
  const servers = (report.confState?.members ?? []).map(({ id, addresses, role }): RaftServer =>
    moveServer({ id, address: addresses[0] ?? '', suffrage: role === 'voter' ? 0 : 1 }, moves),
  );
  const parameters: Parameters = {
    moves,
    servers,
    keptLog: hashLog(source.reading, 1, part.lastStored, 'confChange'),
    last: part.lastStored,
    coveredTo: part.base,
    term: report.hardState.currentTerm,
    edit: logEditFor(source, layout, part, decision.now),
    metas: metasToMove(layout, moves),
    vault: vaultMoves(layout, moves) ? layout.vault : null,
  };
  const end = { lastEntry: report.lastEntry, commitIndex: null, termAbove: report.hardState.currentTerm };
  return {
    kind: 'raft-addresses',
    changes: [...lastSeenRemoval(source.dataDir, layout), ...addressChanges(source, parameters)],
    swap: { kind: 'files' },
    keepTo: report.lastEntry.index,
    parameters,
    outcome: plannedOutcome(ownId(servers, moves, decision.serverId ?? report.memberId), voterIds(servers), end),
    newClusterId: null,
    fences: [],
    joins: [],
    notes: [
      `Do the same on the disk of each of the ${servers.length} members before any of them ` +
        'starts. The order does not matter; one that is left out cannot find the others.',
      'No entry is added or cut: which of them are committed, the members agree on themselves when a majority is up.',
    ],
    startHints: movedHints(identifyProgram(layout), servers),
    untestedServer: untestedServer(layout),
  };
}

/** @throws {RefusedError} `addresses-in-sealed-segment` */
function logEditFor({ reading }: SourceDirectory, layout: RaftLayout, part: KeptPart, now: Date): LogEdit | null {
  // raft-wal keeps its sealed segments, and raft reads no configuration at or below the snapshot.
  const after = layout.store === 'raft-wal' ? part.base : -1;
  const first = firstConfigurationAfter(reading, after);
  if (first === null) return null;
  const edit = planLogEdit(layout, 'cut', part.lastStored, part.lastStored, now);
  if (edit.store === 'raft-wal' && (edit.change.list !== null || edit.change.segment.baseIndex > first))
    throw new RefusedError(
      'addresses-in-sealed-segment',
      `the configuration at ${first} is in a sealed segment of the log`,
      'Recover one server alone, with recover plan and --self-address, and let the others join it',
    );
  return edit;
}

function firstConfigurationAfter(reading: MemberReading, index: number): number | null {
  for (const record of reading.records())
    if (record.type === 'entry' && record.kind === 'confChange' && record.index > index) return record.index;
  return null;
}

function ownId(servers: readonly RaftServer[], moves: Moves, id: string | null): string | null {
  if (id === null) return null;
  const found = servers.find((server) => server.id.toLowerCase() === id.toLowerCase() || server.id === moves[id]);
  return found?.id ?? null;
}

function addressChanges({ dataDir }: SourceDirectory, { moves, edit, metas, vault }: Parameters): FileChange[] {
  const lines = Object.entries(moves).map(([id, address]) => `~ ${id} is at ${address}`);
  return [
    ...(vault === null ? [] : [plannedWrite(dataDir, vault, lines)]),
    ...metas.map((name) => plannedWrite(dataDir, name, lines)),
    ...(edit === null ? [] : fileChanges(dataDir, edit, { log: lines, stable: null })),
  ];
}

function serversLine({ report }: MemberReading, planned: readonly RaftServer[]): CheckLine {
  const spell = (id: string, address: string | undefined): string => `${id} ${address ?? ''}`;
  const found = (report.confState?.members ?? []).map(({ id, addresses }) => spell(id, addresses[0])).sort();
  const wanted = planned.map(({ id, address }) => spell(id, address)).sort();
  const ok = found.join(', ') === wanted.join(', ');
  return checkLine('configuration', ok, found.join(', '), `found ${found.join(', ')}, planned ${wanted.join(', ')}`);
}

/** The `meta.json` files that name a server that moves. The state files beside them hold no addresses. */
function metasToMove({ root, snapshots }: RaftLayout, moves: Moves): string[] {
  if (snapshots.directory.startsWith('..')) return [];
  return listDirectory(path.join(root, snapshots.directory))
    .map((id) => `${snapshots.directory}/${id}/meta.json`)
    .filter((name) => isFile(path.join(root, name)) && movedMeta(readText(root, name, MAX_META_BYTES), moves) !== null);
}

function buildMeta(dataDir: string, into: string, name: string, moves: Moves): void {
  const text = movedMeta(readText(dataDir, name, MAX_META_BYTES), moves);
  writeText(path.join(into, name), text ?? '', 0o644);
}

/** Returns null if no server moves, or if raft would skip the file as unreadable. Unknown fields are kept in order. */
function movedMeta(text: string, moves: Moves): string | null {
  const stored = tryParseJson(text);
  if (!isRecord(stored)) return null;
  const meta = snapshotMetaSchema.safeParse(stored);
  if (!meta.success) return null;
  const { Configuration, Peers } = meta.data;
  const servers = toServers(Configuration?.Servers);
  const old = servers.length > 0 ? servers : Peers ? (decodeServers(Buffer.from(Peers, 'base64')) ?? []) : [];
  const now = old.map((server) => moveServer(server, moves));
  if (now.every(({ address }, at) => address === old[at]?.address)) return null;
  return `${JSON.stringify({
    ...stored,
    ...(Peers ? { Peers: encodePeers(now).toString('base64') } : {}),
    ...(servers.length > 0 ? { Configuration: { ...Configuration, Servers: now.map(toMetaServer) } } : {}),
  })}\n`;
}

/** vault.db serves as Vault's snapshot and holds a configuration (physical/raft/types.proto `ConfigurationValue`). */
function buildVault(dataDir: string, into: string, name: string, moves: Moves): void {
  const state = readVaultState(dataDir, name);
  const servers = (state?.servers ?? []).map((server) => moveServer(server, moves));
  const value = encodeVaultConfiguration(state?.configurationIndex ?? 0, servers);
  rewriteBolt(path.join(dataDir, name), path.join(into, name), name, {
    config: { edit: (items) => withKey(items, 'latest_config', value) },
  });
}

/** Whether vault.db names a server that moves. */
function vaultMoves({ root, vault }: RaftLayout, moves: Moves): boolean {
  const servers = vault === null ? null : (readVaultState(root, vault)?.servers ?? null);
  return (servers ?? []).some((server) => moveServer(server, moves).address !== server.address);
}

/** How to start the members at their new addresses, and which other settings still name the old ones. */
function movedHints(product: KnownProgram, servers: readonly RaftServer[]): string[] {
  const hosts = servers.map(({ address }) => stripPort(address));
  const where = servers.map(({ id, address }) => `${id} at ${address}`).join(', ');
  const all = `Start all ${servers.length} members, ${where}`;
  switch (product) {
    case 'consul':
      return [all, `Their retry_join has to name the new hosts: ${JSON.stringify(hosts)}`];
    case 'nomad':
      return [all, `Their server_join { retry_join } has to name the new hosts: ${JSON.stringify(hosts)}`];
    case 'vault':
      return [all, 'Their cluster_addr has to be the new one; then unseal each of them'];
    case 'rqlite':
      return [all, 'Each needs its -raft-addr or -raft-adv-addr to be the new one, and the -node-id that stands here'];
    default:
      return [all, 'Do not let any of them bootstrap: there is a cluster already'];
  }
}
