import fs from 'node:fs';
import path from 'node:path';
import type { Decision, SourceDirectory, TargetDraft } from '../../../disk/recovery-target.ts';
import { plannedRemoval, plannedWrite } from '../../../disk/target-kit.ts';
import { RefusedError } from '../../../errors.ts';
import { FENCE_FILE } from '../../../model/fence-record.ts';
import { type MemberReport, type SalvageReport, salvageWords } from '../../../model/member-report.ts';
import type { Fence, FileChange, Join, PlannedMember } from '../../../model/plan.ts';
import { type MemberReading, readEntryAt } from '../../../model/reading.ts';
import { yamlText } from '../../../model/yaml-text.ts';
import { memberFieldsProblem } from '../../../raft/core/member-fields.ts';
import type { LogIndex, MemberId } from '../../../model/raft.ts';
import { STATE_DIRECTORY } from '../../../raft/native/layout.ts';
import { runsBuiltIn } from '../../../model/machine-names.ts';
import { DATA_FILE } from '../../../raft/native/pages/data-file.ts';
import { recoveredId } from '../../../raft/storage/bootstrap.ts';
import { LOG_STORE_FILE, stateSnapshotFile, WRITE_AHEAD_FILE } from './build.ts';
import type { NativeParameters } from './parameters.ts';
import { pathExists } from '../../../system/permission.ts';

/** A new lineage starts this far above every term seen, so that it is also above any term on a lost disk. */
export const TERM_STEP = 1000;

/** Plans a new lineage for a member of the embedded engine. @throws {RefusedError} If that is not possible. */
export function draftNative({ dataDir, reading }: SourceDirectory, decision: Decision): TargetDraft {
  const { report } = reading;
  const { salvage } = report;
  const old = checkSource(dataDir, report, decision);
  const used = new Set([
    ...reading.configurations.flatMap((configuration) => [...configuration.voters, ...configuration.learners]),
    ...decision.members.map((member) => member.id),
    old.memberId,
  ]);
  const generation = old.generation + 1;
  const clusterId =
    decision.newClusterId === 'new' ? `${old.clusterId.slice(0, 50)}-${decision.randomHex(8)}` : old.clusterId;
  const memberId = recoveredId(old.memberId, generation, used);
  const address = chooseAddress(old.memberId, report, decision);
  const term =
    Math.max(decision.highestTerm, report.hardState.currentTerm, (salvage ?? report).lastEntry.term) + TERM_STEP;
  const parameters: NativeParameters = {
    from: old,
    to: {
      clusterId,
      generation,
      memberId,
      name: report.name === null || report.name === old.memberId ? memberId : report.name,
    },
    address,
    term,
    keepTo: decision.keepTo,
    wallClockMs: decision.now.getTime(),
    why: {
      planId: decision.planId,
      at: decision.now.toISOString(),
      source: report.label,
      floor: decision.floor,
      verdict: decision.why.verdict,
      proof: decision.why.proof,
      statement: decision.why.statement,
      facts: [...decision.why.facts],
    },
    // After a state, the chain may have to start again.
    keptChain:
      salvage?.from === 'state' || decision.keepTo === salvage?.baseIndex ? null : chainAt(reading, decision.keepTo),
    commitBefore: salvage?.committed ?? report.hardState.commitIndex ?? 0,
    ...(salvage && { salvage }),
  };
  const commitIndex = Math.max(Math.min(parameters.commitBefore, decision.keepTo), snapshotBaseIndex(report));
  const recovered = {
    clusterId,
    generation,
    memberId,
    address,
    keys: report.encryption?.keys ?? [],
    machine: report.machine ?? 'kv',
    isBuiltIn: runsBuiltIn(report),
  };
  const beside = salvageChanges({ dataDir, reading }, decision.keepTo);
  return {
    kind: 'native',
    changes: [
      ...beside.before,
      plannedWrite(dataDir, LOG_STORE_FILE, describeLogChange(report, parameters, commitIndex)),
      ...removalOfWal(dataDir, salvage ? 'what can be kept of it is' : 'its commits are'),
      ...beside.after,
    ],
    swap: { kind: 'files' },
    parameters: { ...parameters },
    outcome: {
      clusterId,
      memberId,
      generation,
      voters: [memberId],
      lastEntry: { term, index: decision.keepTo + 1 },
      commitIndex,
      termAbove: term,
      revision: null,
      stateHash: null,
    },
    newClusterId: clusterId === old.clusterId ? null : clusterId,
    fences: planFences(decision.members, old, generation),
    joins: planJoins(decision, recovered, old.memberId, used),
    notes: listNotes(report, parameters),
    startHints: planStartHints(recovered),
  };
}

/** @throws {RefusedError} `no-address`. */
function chooseAddress(memberId: MemberId, report: MemberReport, decision: Decision): string {
  const own = decision.members.find((member) => member.id === memberId);
  const address =
    decision.selfAddress ??
    own?.addresses[0] ??
    report.confState?.members.find((member) => member.id === memberId)?.addresses[0] ??
    null;
  if (address === null)
    throw new RefusedError(
      'no-address',
      `no configuration of the log says where ${memberId} is reached`,
      'Name it: --self-address <host:port>',
    );
  const problem = memberFieldsProblem({ address });
  if (problem !== null) throw new RefusedError('no-address', problem, 'Name a valid one: --self-address <host:port>');
  return address;
}

/** This comes after the log store is swapped, because the old store needs the write-ahead file. */
function removalOfWal(dataDir: string, content: string): FileChange[] {
  if (!pathExists(path.join(dataDir, WRITE_AHEAD_FILE))) return [];
  return [plannedRemoval(dataDir, WRITE_AHEAD_FILE, [`  ${content} in the new ${LOG_STORE_FILE}`])];
}

function checkSource(dataDir: string, report: MemberReport, decision: Decision): NativeParameters['from'] {
  const { clusterId, memberId, salvage, startable } = report;
  const { lastEntry } = salvage ?? report;
  const generation = report.generation ?? null;
  if (!pathExists(path.join(dataDir, LOG_STORE_FILE)))
    throw new RefusedError(
      'not-a-data-directory',
      `${dataDir} is not the data directory of a member: there is no ${LOG_STORE_FILE} below it`,
      'Name the directory that holds raft/, snapshots/ and state/',
    );
  if (clusterId === null || memberId === null || generation === null)
    throw new RefusedError(
      'identity-lost',
      `${dataDir} does not record which member it belongs to`,
      'Its identity record is lost: take another member as the source',
    );
  if (!startable.ok && salvage === undefined)
    throw new RefusedError(
      'not-startable',
      `${dataDir} cannot be started from its own files: ${startable.reason}`,
      'Take another member as the source: recover pick ranks them',
    );
  if (pathExists(path.join(dataDir, FENCE_FILE)))
    throw new RefusedError(
      'fenced',
      `${dataDir} is fenced: a later lineage took its place`,
      `Read ${path.join(dataDir, FENCE_FILE)}; remove it only when that lineage is permanently gone`,
    );
  if (decision.bumpRevision !== null)
    throw new RefusedError(
      'bump-revision',
      'native clusters need no revision bump',
      'Leave --bump-revision out: clients and watchers of the old lineage are refused by its generation',
    );
  const least = Math.max(snapshotBaseIndex(report), decision.floor, salvage?.committed ?? report.appliedIndex ?? 0);
  if (decision.keepTo < least || decision.keepTo > lastEntry.index) {
    throw new RefusedError(
      'below-floor',
      `the log cannot end at entry ${decision.keepTo}: ${least} is committed, ` +
        `applied or in a snapshot, and ${lastEntry.index} is the last entry`,
      'Plan again',
    );
  }
  return { clusterId, generation, memberId };
}

/** The last entry of the snapshot that the new log follows. */
function snapshotBaseIndex({ salvage, snapshots }: MemberReport): LogIndex {
  return salvage?.baseIndex ?? snapshots[0]?.index ?? 0;
}

export function chainAt(reading: MemberReading, index: LogIndex): string | null {
  const chain = readEntryAt(reading, index)?.extensions;
  return chain === undefined ? null : Buffer.from(chain).toString('hex');
}

function describeLogChange(
  report: MemberReport,
  { from, to, term, keepTo }: NativeParameters,
  commit: LogIndex,
): string[] {
  const { lastEntry } = report.salvage ?? report;
  const dropped = lastEntry.index - keepTo;
  const voters = report.confState?.voters.join(' ') ?? '?';
  return [
    ...(report.salvage ? [`~ log         written anew from ${salvageWords(report.salvage)}`] : []),
    ...(from.clusterId === to.clusterId
      ? [`  cluster     ${to.clusterId}`]
      : [`~ cluster     ${from.clusterId} -> ${to.clusterId}`]),
    `~ generation  ${from.generation} -> ${to.generation}`,
    `~ member      ${from.memberId} -> ${to.memberId}`,
    `~ term        ${report.hardState.currentTerm} -> ${term}, no vote`,
    `  commit      ${commit}`,
    ...(dropped > 0 ? [`- entries     ${keepTo + 1} to ${lastEntry.index}, ${dropped} in doubt, dropped`] : []),
    `+ entry       ${term}/${keepTo + 1} recovery: voters ${voters} -> ${to.memberId}`,
    '+ record      recoveries: this plan, its source, floor and verdict',
  ];
}

function planFences(members: readonly PlannedMember[], old: NativeParameters['from'], generation: number): Fence[] {
  return members
    .filter((member) => member.id !== old.memberId)
    .map((member) => ({
      member: member.name ?? member.id,
      id: member.id,
      addresses: [...member.addresses],
      action:
        `keep it off: its disk is of generation ${old.generation}, and generation ${generation} refuses it; ` +
        'before anything starts there, recover fence <its data directory>, or set its data aside and let it join under a new id',
    }));
}

interface Recovered {
  readonly clusterId: string;
  readonly generation: number;
  readonly memberId: MemberId;
  readonly address: string;
  /** Ids of the keys that its data is encrypted with. */
  readonly keys: readonly string[];
  readonly machine: string;
  readonly isBuiltIn: boolean;
}

/** The hosts of the old members join as new members, until the cluster has the requested size. */
function planJoins(
  { members, targetMembers }: Decision,
  { clusterId, generation, keys, machine, isBuiltIn }: Recovered,
  source: MemberId,
  used: ReadonlySet<MemberId>,
): Join[] {
  const others = members
    .filter((member) => member.id !== source && member.role === 'voter')
    .slice(0, Math.max(0, targetMembers - 1));
  return others.map((other) => {
    const id = recoveredId(other.id, generation, used);
    const address = other.addresses[0];
    return {
      member: id,
      ...(address === undefined ? {} : { address }),
      settings: [
        `clusterId: ${yamlText(clusterId)}`,
        `generation: ${generation}`,
        `member: {id: ${yamlText(id)}}`,
        ...(machine !== 'kv' && isBuiltIn ? [`machine: ${machine}`] : []),
        ...(isBuiltIn ? [] : [`# ${byService(machine, 'initMember and startMember')}`]),
        'dataDir: <an empty directory>',
        ...(address === undefined ? [] : [`listen: ${yamlText(address)}`]),
        `tls: a certificate for member ${id} of cluster ${clusterId}`,
        ...(keys.length === 0 ? [] : ['encryption: {keyFile: <a file with its key>}']),
      ],
    };
  });
}

function byService(machine: string, calls: string): string {
  return `its state machine ${JSON.stringify(machine)} is part of your service: start it there, with ${calls}`;
}

function planStartHints({ clusterId, generation, memberId, address, keys, machine, isBuiltIn }: Recovered): string[] {
  return [
    `start it with a configuration that says member: {id: ${yamlText(memberId)}}, generation: ${generation}, ` +
      `clusterId: ${yamlText(clusterId)}, advertise: ${yamlText(address)}, and no initialMembers, join or lineageId; ` +
      `with TLS it needs a new certificate for member ${memberId} of cluster ${clusterId}`,
    ...(isBuiltIn ? [] : [byService(machine, 'startMember')]),
    ...(keys.length === 0 ? [] : [`keep encryption: in its configuration: it needs key ${keys.join(', ')}`]),
  ];
}

function listNotes(report: MemberReport, parameters: NativeParameters): string[] {
  const { salvage, inDoubt } = report;
  if (salvage) return [...salvageNotes(report, salvage), ...lineageNotes(parameters, null)];
  return lineageNotes(parameters, inDoubt?.to ?? null);
}

function lineageNotes({ from, to, keepTo }: NativeParameters, doubtfulTo: LogIndex | null): string[] {
  const notes = [
    `Clients and members of generation ${from.generation} are refused: a client that is ` +
      'connected has to be started again or create a new RaftClient, and a member has to join again under a new id.',
  ];
  if (doubtfulTo !== null && keepTo >= doubtfulTo)
    notes.push(`What is in doubt is kept and committed by ${to.memberId} when it leads.`);
  return notes;
}

const STATE_FILE = `${STATE_DIRECTORY}/${DATA_FILE}`;

/** The changes that damage requires before and after the log is swapped. A damaged state is never kept. */
function salvageChanges(
  { dataDir, reading: { report, findings } }: SourceDirectory,
  keepTo: LogIndex,
): { before: FileChange[]; after: FileChange[] } {
  const { salvage } = report;
  const changes = { before: [] as FileChange[], after: [] as FileChange[] };
  const change = (file: string, kind: 'replace' | 'remove', line: string): FileChange => {
    const bytesBefore = fs.statSync(path.join(dataDir, file), { throwIfNoEntry: false })?.size ?? null;
    return { path: file, kind: bytesBefore === null ? 'create' : kind, bytesBefore, bytesAfter: null, lines: [line] };
  };
  const applied = report.appliedIndex ?? 0;
  if (salvage?.from === 'state') {
    const line = `+ snapshot    of ${STATE_FILE}, which has applied ${applied}`;
    changes.before.push(change(stateSnapshotFile(dataDir, salvage), 'replace', line));
  }
  if (applied <= (salvage?.committed ?? applied) && !findings.some(({ rule }) => rule === 'state-damaged'))
    return changes;
  // A state that is ahead of the log may be the only thing that keeps the old member from starting. It is removed last
  // if the new member would either accept or refuse it. Otherwise it is removed first, because the new member might
  // start on a state that its log does not lead to.
  const isLast = salvage?.from === 'state' || applied > keepTo + 1;
  changes[isLast ? 'after' : 'before'].push(change(STATE_FILE, 'remove', '  the next start builds the state anew'));
  return changes;
}

function salvageNotes({ label, startable, appliedIndex }: MemberReport, salvage: SalvageReport): string[] {
  const why = startable.ok ? '' : `: ${startable.reason}`;
  const notes = [`${label} is damaged, and is rebuilt from ${salvageWords(salvage)}${why}`];
  if ((appliedIndex ?? 0) > salvage.committed)
    notes.push(
      `Its state has applied ${appliedIndex} and cannot be used. It is removed; what it holds after ` +
        `${salvage.committed} may be in the backup alone`,
    );
  if (salvage.from === 'state')
    notes.push('If the damage hides that the feature level was raised, raise it again afterwards: upgrade enable');
  return notes;
}
