import { z } from 'zod';
import { RefusedError } from '../../../errors.ts';
import type { MemberReport } from '../../../model/member-report.ts';
import type { FileChange } from '../../../model/plan.ts';
import { LOG_TYPE } from '../disk/raft-log.ts';
import { appendedAtForm, encodeConfiguration } from '../write/msgpack-bytes.ts';
import type {
  BuildRequest,
  Decision,
  RecoveryTarget,
  SourceDirectory,
  TargetDraft,
} from '../../../disk/recovery-target.ts';
import {
  requireLayout,
  findSourceLayout,
  refuseImpossible,
  termAboveAll,
  buildNodeId,
  nodeIdFile,
  refuseObstacles,
  sideChanges,
  nodeIdSchema,
} from './layout-rules.ts';
import { clusterOfOne, identifyProgram } from './outcome.ts';
import { baseSnapshot, hashLog, keptPart, lostTailNotes, refuseLeftBehind, type KeptPart } from './kept-log.ts';
import {
  buildLogEdit,
  fileChanges,
  planLogEdit,
  storedTimeForm,
  type LogEdit,
  counter,
  keptLogSchema,
  logEditSchema,
  positionSchema,
  serverSchema,
} from './log-edit.ts';
import { ownServer } from './own-server.ts';
import { draftAddresses } from './raft-addresses.ts';
import {
  configurationLine,
  keptLogLine,
  lastEntryLine,
  pageLines,
  readResult,
  termLine,
  tryReadResult,
} from './result-checks.ts';
import {
  buildVaultState,
  planVaultRebuild,
  refuseLostState,
  vaultRebuildChange,
  vaultRebuildLine,
  vaultRebuildSchema,
} from './vault-rebuild.ts';

const raftAppendSchema = z.strictObject({
  server: serverSchema,
  /** The last entry that is kept. */
  kept: positionSchema,
  keptLog: keptLogSchema,
  coveredTo: counter,
  /** Of the configuration entry; becomes the current term as well. */
  term: counter,
  appendedAt: z.enum(['absent', 'binary', 'timestamp', 'timestamp-ext', 'nil']),
  unixMs: counter,
  edit: logEditSchema,
  nodeId: nodeIdSchema,
  vault: vaultRebuildSchema.optional(),
});
export type RaftAppendParameters = z.output<typeof raftAppendSchema>;

/**
 * A cluster of one by one more log entry: a configuration with the single voter behind the last entry kept, in a term
 * above every one that any disk has shown, and that term as the current one. hashicorp/raft uses a configuration from
 * the moment it is in the log (Ongaro thesis 4.1), so the server elects itself and commits everything before it, as
 * `RecoverCluster` would. For programs without a `peers.json`, for Consul, which cannot read commands in chunks while
 * it recovers by one, and wherever the log has to be written anew.
 */
export const raftAppendTarget: RecoveryTarget = {
  serves(source) {
    return findSourceLayout(source) !== null;
  },
  async draft(source, decision) {
    if (decision.newAddresses === null) return draftAppend(source, decision);
    refuseLostState(source.reading);
    return draftAddresses(source, decision);
  },
  async build(request) {
    buildAppend(request);
  },
  async check(directory, outcome, parameters) {
    const { server, kept, keptLog, term, edit, vault } = raftAppendSchema.parse(parameters);
    const { reading, line } = tryReadResult(directory);
    if (reading === null) return [line];
    return [
      line,
      configurationLine(reading, server),
      lastEntryLine(reading, outcome.lastEntry),
      keptLogLine(reading, keptLog, kept.index),
      termLine(reading, term),
      ...pageLines(directory, edit),
      ...(vault ? [vaultRebuildLine(reading, vault, kept)] : []),
    ];
  },
};

function draftAppend(source: SourceDirectory, decision: Decision): TargetDraft {
  const layout = requireLayout(source);
  refuseImpossible(layout, decision);
  refuseObstacles(source.dataDir, layout);
  const { report } = source.reading;
  const { old, server, nodeId, notes } = ownServer(layout, report, decision);
  refuseUnstartable(report, decision);
  const part = keptPart(source.reading, decision.keepTo);
  refuseLeftBehind(part, decision.inDoubt);
  const term = termAboveAll(report.hardState.currentTerm, decision.highestTerm, part.last.term, report.lastEntry.term);
  const edit = planLogEdit(layout, {
    how: 'cut',
    keepTo: part.last.index,
    lastStored: part.lastStored,
    now: decision.now,
  });
  const vault = planVaultRebuild(layout, source.reading, part.last);
  const parameters: RaftAppendParameters = {
    server,
    kept: part.last,
    keptLog: hashKeptLog(source, part, edit),
    coveredTo: part.base,
    term,
    appendedAt: storedTimeForm(layout, appendedAtForm),
    unixMs: decision.now.getTime(),
    edit,
    nodeId: nodeIdFile(layout, nodeId),
    ...(vault && { vault }),
  };
  const product = identifyProgram(layout);
  return {
    kind: 'raft-append',
    changes: [
      ...sideChanges(source.dataDir, layout, report, parameters.nodeId),
      ...appendChanges(source, parameters, part),
      // Last, so that Vault cannot start with the old configuration and a state that includes the entries in doubt.
      ...(vault ? [vaultRebuildChange(source.dataDir, vault, part.last)] : []),
    ],
    swap: { kind: 'files' },
    keepTo: part.last.index,
    parameters,
    notes: [...lostTailNotes(part), ...lostLogNotes(edit, part), ...notes, ...appendNotes(edit)],
    ...clusterOfOne({
      product,
      own: old,
      server,
      decision,
      lastEntry: { term, index: part.last.index + 1 },
      commitIndex: null,
      termAbove: term,
    }),
  };
}

/**
 * A lost term is made good by the new one, and a log that is cut at the snapshot leaves behind whatever is wrong with
 * it; anything else keeps a server from starting here too. @throws {RefusedError} `not-startable`.
 */
function refuseUnstartable(report: MemberReport, { inDoubt, keepTo }: Decision): void {
  const { startable, hardState, lastEntry } = report;
  const isTermLost = hardState.currentTerm === 0 && lastEntry.term > 0;
  const base = baseSnapshot(report);
  if (inDoubt === 'drop' && base !== null && keepTo <= base.index) return;
  if (!startable.ok && !isTermLost)
    throw new RefusedError(
      'not-startable',
      `no server can start from this data: ${startable.reason}`,
      'Choose another source with --source',
    );
}

/** A raft-wal log that begins anew has none of the old entries: the snapshot holds them. */
function hashKeptLog(source: SourceDirectory, part: KeptPart, edit: LogEdit): RaftAppendParameters['keptLog'] {
  if (edit.store !== 'raft-wal' || edit.change.firstKept <= 1) return part.log;
  return hashLog(source.reading, edit.change.firstKept, part.last.index);
}

function appendChanges(
  { dataDir, reading }: SourceDirectory,
  { server, kept, term, edit }: RaftAppendParameters,
  part: KeptPart,
): FileChange[] {
  const { hardState } = reading.report;
  const dropped = part.lastStored > kept.index ? [`- entries ${kept.index + 1}..${part.lastStored}`] : [];
  const vote =
    hardState.votedFor === null
      ? []
      : [`  vote of term ${hardState.currentTerm} for ${hardState.votedFor} stays, below the new term`];
  return fileChanges(dataDir, edit, {
    log: [...dropped, `+ entry ${term}/${kept.index + 1}  configuration of 1: ${server.id} ${server.address} (voter)`],
    stable: [`~ current term ${hardState.currentTerm} -> ${term}`, ...vote],
  });
}

function lostLogNotes(edit: LogEdit, { base }: KeptPart): string[] {
  return edit.store === 'raft-boltdb' && edit.files.logLost
    ? [
        `LOST: every entry from ${base + 1} on, with ${edit.files.log}. The recovered ` +
          `member continues from its snapshot.`,
      ]
    : [];
}

function appendNotes(edit: LogEdit): string[] {
  const notes = ['The store keeps no commit index: at its start the server commits every entry that is kept.'];
  if (edit.store === 'raft-boltdb') {
    const { files } = edit;
    if (files.stableLost)
      notes.push(
        `${files.stable} cannot be read and is made new: its vote is lost, and the new term makes that harmless.`,
      );
    notes.push(`${files.log} is rewritten without free pages: another size, the same entries.`);
  }
  return notes;
}

function buildAppend({ dataDir, into, parameters }: BuildRequest): void {
  const { server, kept, coveredTo, term, appendedAt, unixMs, edit, nodeId, vault } = raftAppendSchema.parse(parameters);
  if (vault) buildVaultState(readResult(dataDir), into, vault, kept);
  buildNodeId(into, nodeId);
  const entry = {
    index: kept.index + 1,
    term,
    type: LOG_TYPE.configuration,
    data: encodeConfiguration([server]),
    appendedAt,
    unixMs,
  };
  buildLogEdit(dataDir, into, edit, { keepTo: kept.index, coveredTo, currentTerm: term, entry });
}
