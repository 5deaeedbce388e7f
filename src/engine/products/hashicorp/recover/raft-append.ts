import { z } from 'zod';
import type { Decision, RecoveryTarget, SourceDirectory, TargetDraft } from '../../../disk/recovery-target.ts';
import { counter } from '../../../disk/target-kit.ts';
import { position } from '../../../model/evidence-schema.ts';
import type { MemberReport } from '../../../model/member-report.ts';
import type { FileChange } from '../../../model/plan.ts';
import { LOG_TYPE } from '../disk/raft-log.ts';
import { encodeConfiguration } from '../write/msgpack-bytes.ts';
import { baseSnapshot, hashKeptLog, keptLogSchema, keptPart, type KeptPart, lostTailNotes } from './kept-log.ts';
import { findSourceLayout, notStartableError, refuseObstacles, requireLayout, sideChanges } from './layout-rules.ts';
import {
  buildLogEdit,
  fileChanges,
  type LogEdit,
  logEditSchema,
  planLogEdit,
  storedTimeForm,
  serverSchema,
} from './log-edit.ts';
import { clusterOfOne } from './outcome.ts';
import { ownServer, nodeIdSchema, buildNodeId } from './own-server.ts';
import { draftAddresses } from './raft-addresses.ts';
import { checkResult, configurationLine, keptLogLine, lastEntryLine, pageLines, termLine } from './result-checks.ts';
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
  kept: position,
  keptLog: keptLogSchema,
  coveredTo: counter,
  /** The term of the new configuration entry, which also becomes the current term. */
  term: counter,
  appendedAt: z.enum(['absent', 'binary', 'timestamp', 'timestamp-ext', 'nil']),
  unixMs: counter,
  edit: logEditSchema,
  nodeId: nodeIdSchema,
  vault: vaultRebuildSchema.optional(),
});
export type RaftAppendParameters = z.output<typeof raftAppendSchema>;

/**
 * Makes a cluster of one by appending a configuration entry with a single voter, in a term higher than any surveyed
 * member has seen. hashicorp/raft uses a configuration as soon as it is in the log (Ongaro thesis 4.1), so the server
 * elects itself and commits everything before it, as `RecoverCluster` would. This target serves programs without
 * `peers.json`, Consul (which cannot read chunked commands during that recovery), and logs that must be rewritten.
 */
export const raftAppendTarget: RecoveryTarget = {
  serves: (source) => findSourceLayout(source) !== null,
  async draft(source, decision) {
    if (decision.newAddresses === null) return draftAppend(source, decision);
    refuseLostState(source.reading);
    return draftAddresses(source, decision);
  },
  async build({ dataDir, into, parameters }) {
    const { server, kept, coveredTo, term, appendedAt, unixMs, edit, nodeId, vault } =
      raftAppendSchema.parse(parameters);
    if (vault) buildVaultState(dataDir, into, vault, kept);
    buildNodeId(into, nodeId);
    const data = encodeConfiguration([server]);
    const entry = { index: kept.index + 1, term, type: LOG_TYPE.configuration, data, appendedAt, unixMs };
    buildLogEdit(dataDir, into, edit, { keepTo: kept.index, coveredTo, currentTerm: term, entry });
  },
  async check(directory, outcome, parameters) {
    const { server, kept, keptLog, term, edit, vault } = raftAppendSchema.parse(parameters);
    return checkResult(directory, (reading) => [
      configurationLine(reading, server),
      lastEntryLine(reading, outcome.lastEntry),
      keptLogLine(reading, keptLog, kept.index),
      termLine(reading, term),
      ...pageLines(directory, edit),
      ...(vault ? [vaultRebuildLine(reading, vault, kept)] : []),
    ]);
  },
};

function draftAppend(source: SourceDirectory, decision: Decision): TargetDraft {
  const layout = requireLayout(source, decision);
  refuseObstacles(source.dataDir, layout);
  const { report } = source.reading;
  const { old, server, nodeId, notes } = ownServer(layout, report, decision);
  refuseUnstartable(report, decision);
  const part = keptPart(source.reading, decision.keepTo, decision.inDoubt);
  // No surveyed member has seen this term, so the new entry cannot share its index and term with another one.
  const term = 1 + Math.max(report.hardState.currentTerm, decision.highestTerm, part.last.term, report.lastEntry.term);
  const edit = planLogEdit(layout, 'cut', part.last.index, part.lastStored, decision.now);
  const vault = planVaultRebuild(layout, source.reading, part.last);
  const parameters: RaftAppendParameters = {
    server,
    kept: part.last,
    keptLog: hashKeptLog(source.reading, part, edit),
    coveredTo: part.base,
    term,
    appendedAt: storedTimeForm(layout),
    unixMs: decision.now.getTime(),
    edit,
    nodeId,
    ...(vault && { vault }),
  };
  const end = { lastEntry: { term, index: part.last.index + 1 }, commitIndex: null, termAbove: term };
  return {
    kind: 'raft-append',
    changes: [
      ...sideChanges(source.dataDir, layout, report, nodeId),
      ...appendChanges(source, parameters, part),
      // Last, so that Vault cannot start with the old configuration and a state that includes the entries in doubt.
      ...(vault ? [vaultRebuildChange(source.dataDir, vault, part.last)] : []),
    ],
    keepTo: part.last.index,
    parameters,
    notes: [...lostTailNotes(part), ...lostLogNotes(edit, part), ...notes, ...appendNotes(edit)],
    ...clusterOfOne(layout, decision, { old, server }, end),
  };
}

/**
 * The new term replaces a lost one, and cutting the log at the snapshot removes any damage in it. Any other fault would
 * also keep the result from starting.
 * @throws {RefusedError} `not-startable`.
 */
function refuseUnstartable(report: MemberReport, { inDoubt, keepTo }: Decision): void {
  const { startable, hardState, lastEntry } = report;
  const isTermLost = hardState.currentTerm === 0 && lastEntry.term > 0;
  const base = baseSnapshot(report);
  if (inDoubt === 'drop' && base !== null && keepTo <= base.index) return;
  if (!startable.ok && !isTermLost) throw notStartableError(`no server can start from this data: ${startable.reason}`);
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
  if (edit.store !== 'raft-boltdb' || !edit.files.logLost) return [];
  return [
    `LOST: every entry from ${base + 1} on, with ${edit.files.log}. The recovered member continues from its snapshot.`,
  ];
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
