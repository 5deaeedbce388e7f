import path from 'node:path';
import { z } from 'zod';
import type { Decision, RecoveryTarget, SourceDirectory, TargetDraft } from '../../../disk/recovery-target.ts';
import { checkLine, compareLine, counter, insidePath, plannedWrite, readText } from '../../../disk/target-kit.ts';
import { RefusedError } from '../../../errors.ts';
import type { CheckLine } from '../../../model/check-line.ts';
import { position } from '../../../model/evidence-schema.ts';
import type { MemberReport } from '../../../model/member-report.ts';
import type { FileChange } from '../../../model/plan.ts';
import type { MemberReading } from '../../../model/reading.ts';
import { listDirectory } from '../../../system/file-source.ts';
import { orElse } from '../../../system/or-else.ts';
import type { RaftLayout } from '../disk/layout.ts';
import { SNAPSHOT_NAME } from '../snapshot/name.ts';
import { snapshotMetaSchema, MAX_META_BYTES } from '../disk/snapshot-meta.ts';
import { snapshotId, writeSnapshot } from '../write/snapshot-files.ts';
import { hasOwnCodec, readWalList } from '../write/wal-store.ts';
import { baseSnapshot, type KeptPart, refuseLeftBehind, readKeptPart } from './kept-log.ts';
import { findSourceLayout, lastSeenRemoval, requireLayout } from './layout-rules.ts';
import { buildLogEdit, fileChanges, logEditSchema, planLogEdit, serverSchema } from './log-edit.ts';
import { clusterOfOne } from './outcome.ts';
import { ownServer } from './own-server.ts';
import { draftAddresses } from './raft-addresses.ts';
import { checkResult, configurationLine, lastEntryLine, pageLines } from './result-checks.ts';

const raftSnapshotSchema = z.strictObject({
  server: serverSchema,
  /** The last entry that the new snapshot covers. */
  kept: position,
  /** The directory of the snapshot whose state is copied. */
  from: insidePath,
  /** The directory of the new snapshot. */
  into: insidePath,
  bytes: counter,
  /** CRC-64 of the state, as in meta.json. */
  crc: z.base64(),
  /** New current term; null keeps the stored one. */
  currentTerm: counter.nullable(),
  /** The current term of the result. */
  termAfter: counter,
  edit: logEditSchema,
});
type RaftSnapshotParameters = z.output<typeof raftSnapshotSchema>;

/**
 * Makes a cluster of one by writing a snapshot with the newest state, a new position and a single voter, and emptying
 * the log. `RecoverCluster` gives the same result if no command follows the snapshot. This target is used when no entry
 * can be written, because the log file is lost or the application encodes entries itself.
 */
export const raftSnapshotTarget: RecoveryTarget = {
  serves(source) {
    const layout = findSourceLayout(source);
    if (layout?.program !== 'hashicorp/raft' || baseSnapshot(source.reading.report)?.status !== 'verified')
      return false;
    return layout.store === 'raft-boltdb' ? source.reading.report.health === 'unreadable' : keepsOwnCodec(layout);
  },
  async draft(source, decision) {
    return decision.newAddresses === null ? draftSnapshot(source, decision) : draftAddresses(source, decision);
  },
  async build({ dataDir, into, parameters }) {
    const { server, kept, from, into: name, crc, currentTerm, edit } = raftSnapshotSchema.parse(parameters);
    const state = `${from}/state.bin`;
    writeSnapshot(path.join(into, name), kept, [server], { file: path.join(dataDir, state), name: state, crc });
    buildLogEdit(dataDir, into, edit, { keepTo: 0, coveredTo: kept.index, currentTerm, entry: null });
  },
  async check(directory, outcome, parameters) {
    const planned = raftSnapshotSchema.parse(parameters);
    return checkResult(directory, (reading) => [
      configurationLine(reading, planned.server),
      lastEntryLine(reading, outcome.lastEntry),
      snapshotLine(reading, planned),
      emptyLogLine(reading),
      compareLine('term', String(reading.report.hardState.currentTerm), String(planned.termAfter)),
      ...pageLines(directory, planned.edit),
    ]);
  },
};

function keepsOwnCodec(layout: RaftLayout): boolean {
  // Without a list, nothing here can be served at all.
  return orElse(() => hasOwnCodec(readWalList(path.join(layout.root, layout.stable), layout.stable)), false);
}

function draftSnapshot(source: SourceDirectory, decision: Decision): TargetDraft {
  const layout = requireLayout(source, decision);
  const { report } = source.reading;
  const { server, notes } = ownServer(layout, report, decision);
  const part = readKeptPart(source.reading, decision.keepTo);
  const snapshot = usableSnapshot(report, layout, part, decision.inDoubt);
  const edit = planLogEdit(layout, 'empty', part.last.index, part.lastStored, decision.now);
  const termAfter = Math.max(report.hardState.currentTerm, decision.highestTerm, part.last.term);
  const unixMs = Math.max(decision.now.getTime(), newestMs(layout) + 1);
  // The report's paths may be relative to a directory above the data directory.
  const from = `${layout.snapshots.directory}/${path.posix.basename(snapshot.file)}`;
  const parameters: RaftSnapshotParameters = {
    server,
    kept: part.last,
    from,
    into: `${layout.snapshots.directory}/${snapshotId(part.last, unixMs)}`,
    bytes: snapshot.bytes,
    crc: readSnapshotCrc(layout, from),
    currentTerm: termAfter > report.hardState.currentTerm ? termAfter : null,
    termAfter,
    edit,
  };
  const end = { lastEntry: part.last, commitIndex: part.last.index, termAbove: termAfter };
  return {
    kind: 'raft-snapshot',
    changes: [...lastSeenRemoval(source.dataDir, layout), ...snapshotChanges(source, parameters, snapshot.index)],
    keepTo: part.last.index,
    parameters,
    notes: [...notes, 'The log becomes empty; the old snapshots stay until the server takes its next one.'],
    ...clusterOfOne(layout, decision, { old: server, server }, end),
  };
}

/** @throws {RefusedError} `no-snapshot`, `commands-after-snapshot`, `log-incomplete`, `snapshots-outside`. */
function usableSnapshot(
  report: MemberReport,
  layout: RaftLayout,
  part: KeptPart,
  inDoubt: Decision['inDoubt'],
): MemberReport['snapshots'][number] {
  const snapshot = baseSnapshot(report);
  if (snapshot?.status !== 'verified')
    throw new RefusedError(
      'no-snapshot',
      'there is no snapshot with a valid checksum',
      'Choose another source with --source',
    );
  if (part.commandsBehindBase > 0) {
    throw new RefusedError(
      'commands-after-snapshot',
      `${part.commandsBehindBase} commands come after the snapshot at ${snapshot.index}: ` +
        `only the server itself can apply them`,
      'Use a source whose log can be written to, or let the program recover itself',
    );
  }
  refuseLeftBehind(part, inDoubt);
  if (part.damagedBehind && inDoubt === 'keep') {
    throw new RefusedError(
      'commands-after-snapshot',
      `what comes after the snapshot at ${snapshot.index} cannot be read here, and may be commands`,
      'Give --in-doubt drop to go back to the snapshot, or take another source',
    );
  }
  if (layout.snapshots.directory.startsWith('..')) {
    throw new RefusedError(
      'snapshots-outside',
      `the snapshots are beside ${layout.root}, not in it`,
      'Name the directory that holds both',
    );
  }
  return snapshot;
}

/** The CRC that the snapshot's meta.json gives, as text. */
function readSnapshotCrc(layout: RaftLayout, snapshot: string): string {
  return snapshotMetaSchema.parse(JSON.parse(readText(layout.root, `${snapshot}/meta.json`, MAX_META_BYTES))).CRC ?? '';
}

/** The newest time in a snapshot's name. Of two snapshots at the same position, a server takes the greater name. */
function newestMs(layout: RaftLayout): number {
  const ids = listDirectory(path.join(layout.root, layout.snapshots.directory));
  return ids.reduce((newest, id) => Math.max(newest, Number(SNAPSHOT_NAME.exec(id)?.[3] ?? 0)), 0);
}

/** The state comes first, because a server skips a directory without meta.json. Only then is the log emptied. */
function snapshotChanges(
  { dataDir, reading }: SourceDirectory,
  planned: RaftSnapshotParameters,
  oldIndex: number,
): FileChange[] {
  const { server, kept, into, bytes, currentTerm } = planned;
  const term =
    currentTerm === null ? null : [`~ current term ${reading.report.hardState.currentTerm} -> ${currentTerm}`];
  const { entries } = reading.report.log;
  const logLines = [entries > 0 ? `- ${entries} entries: the snapshot stands for them` : '  empty, as it was'];
  const meta = [
    `+ snapshot of ${kept.term}/${kept.index}, the state of the one at ${oldIndex}`,
    `+ configuration of 1: ${server.id} ${server.address} (voter), configuration index 1`,
  ];
  return [
    plannedWrite(dataDir, `${into}/state.bin`, [`+ copied from ${planned.from}/state.bin`], bytes),
    plannedWrite(dataDir, `${into}/meta.json`, meta),
    ...fileChanges(dataDir, planned.edit, { log: logLines, stable: term }),
  ];
}

function snapshotLine({ report }: MemberReading, { into }: RaftSnapshotParameters): CheckLine {
  const [newest] = report.snapshots;
  const ok = newest?.file === into && newest.status === 'verified';
  const problem = `the newest is ${newest?.file ?? 'none'}, ${newest?.status ?? ''}; planned ${into}`;
  return checkLine('snapshot', ok, `${into}, ${newest?.bytes} bytes, its checksum holds`, problem);
}

function emptyLogLine(reading: MemberReading): CheckLine {
  let entries = 0;
  for (const record of reading.records()) entries += record.type === 'entry' ? 1 : 0;
  return { name: 'log', ok: entries === 0, detail: entries === 0 ? 'empty' : `${entries} entries are left` };
}
