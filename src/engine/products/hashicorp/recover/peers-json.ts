import path from 'node:path';
import { z } from 'zod';
import type { Decision, RecoveryTarget, SourceDirectory, TargetDraft } from '../../../disk/recovery-target.ts';
import { checkLine, counter, insidePath, plannedWrite, readText, writeText } from '../../../disk/target-kit.ts';
import { InspectorError, RefusedError } from '../../../errors.ts';
import { readBolt } from '../../../formats/bbolt/file.ts';
import type { CheckLine } from '../../../model/check-line.ts';
import { position } from '../../../model/evidence-schema.ts';
import type { MemberReport } from '../../../model/member-report.ts';
import type { FileChange } from '../../../model/plan.ts';
import type { MemberReading } from '../../../model/reading.ts';
import type { LogIndex } from '../../../model/raft.ts';
import { isFile } from '../../../system/file-source.ts';
import { unlessThrown } from '../../../system/or-else.ts';
import { chunkOf } from '../disk/raft-log.ts';
import type { RaftServer } from '../disk/configuration.ts';
import { inDirectory, type RaftLayout } from '../disk/layout.ts';
import { baseSnapshot, hashKeptLog, keptLogSchema, keptPart, type KeptPart, lostTailNotes } from './kept-log.ts';
import { findSourceLayout, notStartableError, refuseObstacles, requireLayout, sideChanges } from './layout-rules.ts';
import { buildLogEdit, fileChanges, logEditSchema, planLogEdit, serverSchema } from './log-edit.ts';
import { clusterOfOne } from './outcome.ts';
import { detectRaftProtocol, ownServer, nodeIdSchema, buildNodeId } from './own-server.ts';
import { draftAddresses } from './raft-addresses.ts';
import { checkResult, keptLogLine, lastEntryLine, pageLines } from './result-checks.ts';
import { isStateLost } from './vault-rebuild.ts';
import { pathExists } from '../../../system/permission.ts';

const MAX_PEERS_BYTES = 1 << 16;

const peersJsonSchema = z.strictObject({
  server: serverSchema,
  kept: position,
  keptLog: keptLogSchema,
  file: insidePath,
  /** `peers.info`, if the program requires it. */
  sentinel: insidePath.nullable(),
  makesSentinel: z.boolean(),
  text: z.string(),
  coveredTo: counter,
  /** How the log is cut, if the entries in doubt are dropped. */
  cut: logEditSchema.nullable(),
  nodeId: nodeIdSchema,
});
type PeersJsonParameters = z.output<typeof peersJsonSchema>;

/**
 * Makes a cluster of one with the program's own recovery file. At its next start the server commits its whole log,
 * writes a snapshot with the configuration from that file, and empties the log (hashicorp/raft api.go
 * `RecoverCluster`). To drop the entries in doubt, the log is cut as well.
 */
export const peersJsonTarget: RecoveryTarget = {
  serves(source) {
    const layout = findSourceLayout(source);
    return layout !== null && recoversItself(source, layout);
  },
  async draft(source, decision) {
    return decision.newAddresses === null ? draftPeers(source, decision) : draftAddresses(source, decision);
  },
  async build({ dataDir, into, parameters }) {
    const { kept, file, sentinel, makesSentinel, text, coveredTo, cut, nodeId } = peersJsonSchema.parse(parameters);
    buildNodeId(into, nodeId);
    if (cut !== null)
      buildLogEdit(dataDir, into, cut, { keepTo: kept.index, coveredTo, currentTerm: null, entry: null });
    // The owner and mode are set later, from the files beside these, so that the server can read them.
    if (sentinel !== null && makesSentinel) writeText(path.join(into, sentinel), PEERS_INFO, 0o600);
    writeText(path.join(into, file), text, 0o600);
  },
  async check(directory, outcome, parameters) {
    const planned = peersJsonSchema.parse(parameters);
    const pages = planned.cut === null ? [] : pageLines(directory, planned.cut);
    return checkResult(directory, (reading) => [
      ...peersLines(directory, planned),
      lastEntryLine(reading, outcome.lastEntry),
      keptLogLine(reading, planned.keptLog, planned.kept.index),
      ...pages,
    ]);
  },
};

function draftPeers(source: SourceDirectory, decision: Decision): TargetDraft {
  const layout = requireLayout(source, decision);
  const { report } = source.reading;
  refuseUnready(source, layout);
  const { old, server, nodeId, notes } = ownServer(layout, report, decision);
  const rule = peersRule(layout);
  if (rule === null) throw new Error(`${layout.program} reads no peers.json`);
  refuseObstacles(source.dataDir, layout);
  const format = needsAddressList(layout, report, decision) ? 'addresses' : 'servers';
  const part = keptPart(source.reading, decision.keepTo, decision.inDoubt);
  const isCut = part.lastStored > part.last.index;
  if (isCut && !rule.mayCut) {
    throw new RefusedError(
      'drop-not-possible',
      `${layout.program} commits its whole log when it reads ${rule.file}, and its log cannot be cut beside it`,
      'Give --in-doubt keep',
    );
  }
  const cut = isCut ? planLogEdit(layout, 'cut', part.last.index, part.lastStored, decision.now) : null;
  const parameters: PeersJsonParameters = {
    server,
    kept: part.last,
    keptLog: hashKeptLog(source.reading, part, cut),
    file: rule.file,
    sentinel: rule.sentinel,
    makesSentinel: rule.sentinel !== null && !isFile(path.join(source.dataDir, rule.sentinel)),
    text: peersJson(format, [server]),
    coveredTo: part.base,
    cut,
    nodeId,
  };
  const { currentTerm } = report.hardState;
  const end = { lastEntry: part.last, commitIndex: part.last.index, termAbove: currentTerm };
  return {
    kind: 'peers-json',
    changes: [...sideChanges(source.dataDir, layout, report, nodeId), ...peersChanges(source, parameters, part)],
    keepTo: part.last.index,
    parameters,
    notes: [...lostTailNotes(part), ...notes, ...peersNotes(layout, rule, parameters, decision, currentTerm)],
    ...clusterOfOne(layout, decision, { old, server }, end),
  };
}

/** Only Nomad chooses the format by the raft protocol. The other programs know only the newer format. */
function needsAddressList(layout: RaftLayout, report: MemberReport, { raftProtocol }: Decision): boolean {
  return layout.program === 'nomad' && detectRaftProtocol(layout, report, raftProtocol) < 3;
}

/** @throws {RefusedError} `not-startable`, `migration-in-progress`. */
function refuseUnready({ dataDir, reading }: SourceDirectory, { program }: RaftLayout): void {
  const { startable } = reading.report;
  if (!startable.ok) throw notStartableError(`${program} cannot be started from here: ${startable.reason}`);
  const marker = 'server/raft/.migration-in-progress';
  if (program === 'nomad' && pathExists(path.join(dataDir, marker))) {
    throw new RefusedError(
      'migration-in-progress',
      `${marker} says that the store was being moved to another format`,
      'Finish or undo the migration first',
    );
  }
}

/** The log is cut first. peers.json comes last, because the server would delete it if the sentinel were missing. */
function peersChanges({ dataDir }: SourceDirectory, planned: PeersJsonParameters, part: KeptPart): FileChange[] {
  const { server, kept, file, sentinel, makesSentinel, text, cut } = planned;
  const create = (name: string, content: string, lines: string[]): FileChange =>
    plannedWrite(dataDir, name, lines, Buffer.byteLength(content));
  const dropped = [`- entries ${kept.index + 1}..${part.lastStored}`];
  const changes = cut === null ? [] : fileChanges(dataDir, cut, { log: dropped, stable: null });
  if (sentinel !== null && makesSentinel)
    changes.push(create(sentinel, PEERS_INFO, ['+ without it the server would delete peers.json unread']));
  const content = text.trimEnd().split('\n');
  const heading = `+ configuration of 1: ${server.id} ${server.address} (voter)`;
  return [...changes, create(file, text, [heading, ...content.map((line) => `  ${line}`)])];
}

function peersNotes(
  layout: RaftLayout,
  rule: PeersRule,
  { cut, kept }: PeersJsonParameters,
  { highestTerm }: Decision,
  currentTerm: number,
): string[] {
  const tail = cut === null ? `its whole log up to ${kept.index}` : `its log up to ${kept.index}, where it is cut`;
  const notes = [
    `At its next start ${layout.program} commits ${tail}, makes a snapshot of it ` +
      `and empties the log; ${rule.file} is ${rule.afterwards} then.`,
  ];
  if (highestTerm > currentTerm) {
    notes.push(
      `Another disk has seen term ${highestTerm}, this one ${currentTerm}: new entries may ` +
        'share index and term with old ones there. Keep that server from starting, and set its data aside.',
    );
  }
  if (layout.other !== null) notes.push(`${layout.other.file} is not touched: ${layout.program} uses ${layout.log}.`);
  return notes;
}

function peersLines(directory: string, { file, sentinel, text, server }: PeersJsonParameters): CheckLine[] {
  const found = isFile(path.join(directory, file)) ? readText(directory, file, MAX_PEERS_BYTES) : null;
  const problem = `${file} is ${found === null ? 'missing' : 'not what was planned'}`;
  const line = checkLine('peers.json', found === text, `names ${server.id} ${server.address} alone`, problem);
  if (sentinel === null) return [line];
  const isThere = isFile(path.join(directory, sentinel));
  const missing = `${sentinel} is missing: peers.json would be deleted unread`;
  return [line, checkLine('peers.info', isThere, 'there: peers.json will be read', missing)];
}

/** How a program handles `peers.json`. Paths are relative to the data directory. */
export interface PeersRule {
  file: string;
  /** The file without which the program deletes peers.json unread; null if it needs none. */
  sentinel: string | null;
  /** What the program does with peers.json after reading it. */
  afterwards: string;
  /** Whether the log may be cut too. Vault's may not, because its state file advances with the log. */
  mayCut: boolean;
}

/**
 * The rules come from Nomad nomad/server.go `setupRaft`, Vault physical/raft/raft.go and rqlite store/store.go. Returns
 * null for a program that reads no such file, and for Consul: during that recovery it cannot reassemble chunked
 * commands, and panics on the first one (agent/consul/server.go `setupRaft`, 1.8.7).
 */
function peersRule(layout: RaftLayout): PeersRule | null {
  const at = (name: string): string => inDirectory(layout.raft, name);
  switch (layout.program) {
    case 'nomad':
      return { file: at('peers.json'), sentinel: at('peers.info'), afterwards: 'deleted', mayCut: true };
    case 'vault':
      return { file: at('peers.json'), sentinel: null, afterwards: 'deleted', mayCut: false };
    case 'rqlite':
      return { file: at('peers.json'), sentinel: null, afterwards: 'renamed to raft/peers.info', mayCut: true };
    default:
      return null;
  }
}

/**
 * Whether the program's own recovery would succeed on these files. It opens the log for writing before it reads
 * peers.json, and panics on damaged pages. It continues in the stored term, however old that is. Vault also needs an
 * intact vault.db, and like Consul cannot read chunked commands during the recovery.
 */
function recoversItself({ dataDir, reading }: SourceDirectory, layout: RaftLayout): boolean {
  const { hardState, lastEntry, startable } = reading.report;
  if (peersRule(layout) === null || hardState.currentTerm < lastEntry.term || isStateLost(reading)) return false;
  // It would read the part of the log that a recovery from the snapshot has to cut off.
  if (!startable.ok) return false;
  if (layout.store === 'raft-boltdb' && !isIntactBoltFile(path.join(dataDir, layout.log), layout.log)) return false;
  return layout.program !== 'vault' || !hasChunksAfter(reading, baseSnapshot(reading.report)?.index ?? 0);
}

function isIntactBoltFile(file: string, name: string): boolean {
  return unlessThrown(InspectorError, () => readBolt(file, name, (bolt) => bolt.check().length === 0), false);
}

function hasChunksAfter(reading: MemberReading, base: LogIndex): boolean {
  for (const record of reading.records({ from: base + 1 }))
    if (record.type === 'entry' && record.kind === 'command' && chunkOf(record) !== null) return true;
  return false;
}

/** Before raft protocol 3, `peers.json` is a list of addresses. Since then it is a list of servers. */
export type PeersFormat = 'addresses' | 'servers';

/**
 * The content of `peers.json` (hashicorp/raft peersjson.go `ReadPeersJSON`, `ReadConfigJSON`). A server does not start
 * if the file has the wrong format, or holds an object instead of a list.
 */
function peersJson(format: PeersFormat, servers: readonly RaftServer[]): string {
  const rows =
    format === 'addresses'
      ? servers.map(({ address }) => address)
      : servers.map(({ id, address, suffrage }) => ({ id, address, non_voter: suffrage !== 0 }));
  return `${JSON.stringify(rows, null, 2)}\n`;
}

/** The content of a new `peers.info`. Consul and Nomad check only that the file exists. */
const PEERS_INFO =
  'This file tells the server that it may read peers.json at its next start. ' +
  'Without it, the server deletes peers.json unread.\n' +
  'Made by raft-inspector for a recovery; the server keeps it.\n';
