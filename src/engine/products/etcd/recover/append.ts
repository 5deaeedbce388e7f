import path from 'node:path';
import { CorruptDataError, RefusedError } from '../../../errors.ts';
import type { KubernetesFacts } from '../../../model/kubernetes.ts';
import type { PlannedOutcome } from '../../../model/plan.ts';
import { readParts } from '../disk/reader.ts';
import type { MemberParts } from '../disk/member-parts.ts';
import { FileSource } from '../../../system/file-source.ts';
import { appendToSegment } from '../write/wal-append.ts';
import type {
  BuildRequest,
  Decision,
  RecoveryTarget,
  SourceDirectory,
  TargetDraft,
} from '../../../disk/recovery-target.ts';
import { isObstacle, planAppend, endOfTail, type AppendObstacle, type AppendPlan } from './append-plan.ts';
import { appendRecords } from './append-records.ts';
import { buildDb, bumpEdits, kubernetesFacts } from './bump.ts';
import { checkEtcd } from './check.ts';
import { dbFault } from './db-fault.ts';
import { fencesFor, isHousekeeping, joinsFor, refuseBadAddress, START_HINTS } from './growth.ts';
import { layoutOf } from './layout.ts';
import { minorAt } from './membership.ts';
import { dbNotes, keptAlarms } from './notes.ts';
import { lastOversized } from './oversized.ts';
import { tailEffect } from './prediction.ts';
import { draftRebuild } from './rebuild.ts';
import { refuseCut } from './rebuild-plan.ts';
import { unclearChange } from './unclear-changes.ts';

/**
 * The default way for etcd 3.3 to 3.6: changes of the configuration and a hard state are appended to the member's log,
 * so that everything in the log stays, and a plain start applies it. Where the log cannot be continued, or a new
 * cluster id or a higher revision is wanted, log and snapshot are made anew around the db instead.
 */
export const etcdAppendTarget: RecoveryTarget = {
  isHousekeeping,
  serves: () => true,
  draft: draftAppend,
  build: buildAppend,
  check: async (directory, outcome, parameters) => {
    const { bump } = (await import('./parameters.ts')).appendSchema.parse(parameters);
    return checkEtcd(directory, outcome, bump, bump?.db ?? null);
  },
};

/**
 * A bump is in the db and in no entry. A member that joins and replays the old log would arrive at other revisions, and
 * would then judge transactions differently; behind a new snapshot it receives the db itself.
 */
const REVISION_IS_RAISED = 'the revision is raised, and members that join must get it with a snapshot';

async function draftAppend(source: SourceDirectory, decision: Decision): Promise<TargetDraft> {
  const parts = readParts(source.dataDir, { depth: 'log' });
  const layout = layoutOf(parts.directory, source.reading.report.log.entries > 0);
  refuseBadAddress(decision.selfAddress);
  refuseCut(parts, decision);
  if (decision.newClusterId === 'new')
    return draftRebuild(source, parts, layout, decision, 'a new cluster id was requested');
  const plan = planAppend(parts, decision);
  const why = isObstacle(plan) && plan.rule !== 'already-alone' ? plan.why : whyNotContinued(source, parts, plan);
  if (why !== null) return draftRebuild(source, parts, layout, decision, why);
  if (decision.bumpRevision !== null) return draftRebuild(source, parts, layout, decision, REVISION_IS_RAISED);
  if (!isObstacle(plan)) {
    const kept = { db: parts.backend.name, applied: parts.backend.db?.consistentIndex ?? 0, keepTo: plan.keepTo };
    const kubernetes = kubernetesFacts(source, kept, decision);
    return kubernetes?.revision === 'bumped'
      ? draftRebuild(source, parts, layout, decision, REVISION_IS_RAISED)
      : draftOf(source, parts, plan, decision, kubernetes);
  }
  // Every other obstacle has led to a rebuild above.
  throw new RefusedError(
    'already-alone',
    plan.why,
    'Start it as usual: it needs no other member. To give it a new cluster id, plan with --new-cluster-id new',
  );
}

/**
 * Why a log that could be continued is rebuilt anyway: the server would not come up on what stays as it is, or
 * might not take the changes that are appended.
 */
function whyNotContinued(
  source: SourceDirectory,
  parts: MemberParts,
  plan: AppendPlan | AppendObstacle,
): string | null {
  const { serverStarts, serverSays, lastEntry } = source.reading.report;
  const fault = dbFault(source, parts, 'kept');
  if (fault !== null) return fault;
  const oversized = lastOversized(parts, minorAt(parts));
  if (oversized)
    return `entry ${oversized.index} has ${oversized.bytes} bytes, and releases before 3.5.5 do not read it again`;
  // What is cut off may be the very reason, such as the member's own removal.
  const isCut = !isObstacle(plan) && plan.keepTo < lastEntry.index;
  if (serverStarts === false && !isCut)
    return `etcd does not start on it as it is${serverSays == null ? '' : ` ("${serverSays}")`}`;
  return isObstacle(plan) ? null : unclearChange(parts, plan.keepTo);
}

function draftOf(
  source: SourceDirectory,
  parts: MemberParts,
  plan: AppendPlan,
  decision: Decision,
  kubernetes: KubernetesFacts | undefined,
): TargetDraft {
  const { membership, keepTo } = plan;
  const { report } = source.reading;
  const effect = tailEffect(source.reading, parts.backend.db, (report.appliedIndex ?? 0) + 1, keepTo);
  const { parameters } = plan;
  const { term, commit } = parameters;
  const outcome: PlannedOutcome = {
    clusterId: report.clusterId,
    memberId: report.memberId,
    generation: null,
    voters: [membership.self.id],
    lastEntry: { term, index: commit },
    commitIndex: commit,
    termAbove: term,
    revision: effect.revision,
    stateHash: effect.stateHash,
  };
  const self =
    decision.selfAddress === null ? membership.self : { ...membership.self, peerUrls: [decision.selfAddress] };
  return {
    kind: 'etcd-append',
    keepTo,
    changes: [plan.change],
    swap: { kind: 'files' },
    parameters,
    outcome,
    newClusterId: null,
    fences: fencesFor(membership.others, false),
    joins: joinsFor(
      self,
      decision.members.filter(({ id }) => id !== membership.self.id),
      decision.targetMembers,
    ),
    notes: [...plan.notes, ...dbNotes(parts.backend.db, membership)],
    startHints: [...START_HINTS],
    kubernetes,
    alarms: keptAlarms(parts.backend.db),
  };
}

async function buildAppend({ dataDir, into, parameters: given, progress }: BuildRequest): Promise<void> {
  const parameters = (await import('./parameters.ts')).appendSchema.parse(given);
  const { tail, endOffset, crc, bump } = parameters;
  const parts = readParts(dataDir, { depth: 'log', ...(progress ? { progress } : {}) });
  const end = endOfTail(parts);
  if (parts.directory.segments.at(-1)?.name !== tail || end?.byteOffset !== endOffset || end.crc !== crc) {
    throw new CorruptDataError(
      tail,
      end?.byteOffset ?? 0,
      `the log does not end at byte ${endOffset} as it did when the plan was made`,
      'Make a new plan: the directory has changed since',
    );
  }
  using source = FileSource.open(path.join(dataDir, tail), tail);
  appendToSegment(source, end, appendRecords(parameters), path.join(into, tail));
  if (bump) await buildDb(path.join(dataDir, bump.db), path.join(into, bump.db), bumpEdits(bump.revision));
}
