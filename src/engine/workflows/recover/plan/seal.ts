import type { MemberReport } from '../../../model/member-report.ts';
import type { LossReport, RankedMember } from '../../../model/pick-report.ts';
import {
  PLAN_FORMAT,
  PLAN_VERSION,
  type PlannedCopy,
  type PlannedOutcome,
  type PlanStep,
  type RecoveryPlan,
  sealPlan,
  shortPlanId,
} from '../../../model/plan.ts';
import { workplaceAt } from '../apply/workplace.ts';
import { storeNamed } from '../../../products/index.ts';
import { targetNamed } from '../targets.ts';
import { findMainFile } from './data-directory.ts';
import type { PickOutcome } from '../pick/pick-outcome.ts';
import type { DraftedDisk } from './draft-disk.ts';
import { operatorName } from './operator.ts';
import { leftBehind } from './other-source.ts';
import { planNotes } from './plan-notes.ts';
import type { PlanRequest } from './request.ts';
import { commandText } from '../../../model/command.ts';

/** Everything worked out on the way to the plan. */
interface Parts extends DraftedDisk {
  /** The further disks that are changed alike. */
  copies: readonly DraftedDisk[];
  loss: LossReport;
  outcome: PickOutcome;
  ranked: RankedMember;
  used: ReadonlySet<string>;
}

export function seal(request: PlanRequest, parts: Parts): RecoveryPlan {
  const { disk, decision, draft, files, loss, ranked } = parts;
  const { report: member, doubt } = disk.evidence;
  const isOriginal = disk.place?.isOriginal === true;
  const dataDir = directoryOf(parts);
  const short = shortPlanId(decision);
  const by = request.by ?? operatorName();
  const notes = [
    ...(ranked.label === request.report.source || request.report.source === null
      ? []
      : [
          `${ranked.label} was chosen, the pick is ${request.report.source}`,
          ...[leftBehind(ranked.label, request.report.source, parts.outcome)].filter((value) => value !== null),
        ]),
    ...planNotes({
      members: decision.members,
      loss,
      // Nothing was left to decide: the loss says what is given up.
      inDoubt: parts.outcome.resort?.salvage === null ? 'keep' : decision.inDoubt,
      keepTo: draft.keepTo ?? decision.keepTo,
      lastIndex: (parts.outcome.resort?.salvage?.lastEntry ?? member.heldTo ?? member.lastEntry).index,
      keepsCommit: member.hardState.commitIndex !== null,
      targetMembers: decision.targetMembers,
    }),
    ...(isOriginal
      ? []
      : [`Made from a copy of ${member.path}: give rehearse and apply the data directory with --data <directory>`]),
    ...draft.notes,
  ];
  return sealPlan({
    format: PLAN_FORMAT,
    version: PLAN_VERSION,
    planId: decision.planId,
    createdAt: decision.now.toISOString(),
    tool: request.tool,
    madeBy: by,
    cluster: { clusterId: decision.clusterId, members: [...decision.members] },
    store: member.store,
    product: productOf(member),
    target: draft.kind,
    evidence: request.disks.map(({ evidence }) => ({ label: evidence.report.label, digest: evidence.digest })),
    source: ranked.label,
    dataDir,
    files,
    ...(parts.scope === null ? {} : { scope: parts.scope }),
    why: { loss, ranking: request.report.ranking, quorum: request.report.quorum },
    facts: request.factWords,
    inDoubt: decision.inDoubt,
    doubt: loss.inDoubt === null ? null : doubt,
    keepTo: draft.keepTo ?? decision.keepTo,
    newClusterId: draft.newClusterId,
    // Where only addresses change, every voter stays.
    dead: (targetNamed(draft.kind).keepsVoters ? [] : decision.members)
      .filter((plannedMember) => plannedMember.id !== (decision.serverId ?? member.memberId))
      .map((member) => member.name ?? member.id)
      .sort(),
    targetMembers: decision.targetMembers,
    steps: stepsOf(parts, short),
    changes: draft.changes,
    swap: draft.swap,
    ...(parts.copies.length === 0 ? {} : { copies: parts.copies.map((copy) => copyOf(copy, short)) }),
    parameters: draft.parameters,
    outcome: outcomeOf(parts),
    fences: draft.fences,
    joins: draft.joins,
    checks: [],
    rollback: {
      command: commandText('recover undo', [short]),
      until: `${productOf(member) ?? 'the server'} has taken new writes`,
    },
    overrides: [...parts.used].map((rule) => ({ rule, at: decision.now.toISOString(), by })),
    notes,
    ...(draft.kubernetes === undefined ? {} : { kubernetes: draft.kubernetes }),
    ...(draft.alarms === undefined || draft.alarms.length === 0 ? {} : { alarms: draft.alarms }),
    connection: request.connection,
    ...(request.quotaBytes == null ? {} : { quotaBytes: request.quotaBytes }),
  });
}

/** Null for the unpacked copy of an archive, which is gone after this run. */
function directoryOf({ disk, source }: DraftedDisk): string | null {
  return disk.place?.isOriginal === true ? source.dataDir : null;
}

function copyOf(draftedDisk: DraftedDisk, short: string): PlannedCopy {
  const { disk, decision, draft, files, scope } = draftedDisk;
  const { label, memberId } = disk.evidence.report;
  return {
    label,
    serverId: decision.serverId ?? memberId ?? label,
    dataDir: directoryOf(draftedDisk),
    target: draft.kind,
    keepTo: draft.keepTo ?? decision.keepTo,
    files,
    ...(scope === null ? {} : { scope }),
    steps: stepsOf(draftedDisk, short),
    changes: draft.changes,
    swap: draft.swap,
    parameters: draft.parameters,
    outcome: outcomeOf(draftedDisk),
  };
}

/**
 * A hash is planned only where nothing in the log changes what history is kept: then it is kept as the source has it.
 */
function outcomeOf({ disk, draft: { outcome } }: DraftedDisk): PlannedOutcome {
  const kept = disk.evidence.report.state?.compactRevision;
  return outcome.stateHash === null || kept === undefined ? outcome : { ...outcome, compactRevision: kept };
}

function stepsOf(draftedDisk: DraftedDisk, short: string): PlanStep[] {
  const { disk, files, draft, allocated } = draftedDisk;
  const dataDir = directoryOf(draftedDisk);
  const { log, store } = disk.evidence.report;
  const known = { mainFile: findMainFile(store, [...files, ...draft.changes]), scope: draftedDisk.scope ?? undefined };
  const work = dataDir === null ? null : workplaceAt(dataDir, known).work;
  const at = (name: string): string => (work === null ? 'the work directory' : `${work}/${name}`);
  const touched = new Set(draft.changes.filter((change) => change.kind !== 'create').map((change) => change.path));
  const equal = files.filter((file) => !touched.has(file.path)).length;
  const { voters, lastEntry } = draft.outcome;
  return [
    {
      id: 'backup',
      kind: 'backup',
      target: at(short),
      before: {
        files: files.length,
        bytes: files.reduce((sum, file) => sum + file.bytes, 0),
        allocatedBytes: allocated,
      },
      after: null,
    },
    { id: 'build', kind: 'build', target: at('new'), before: null, after: { equal, changed: draft.changes.length } },
    {
      id: 'check',
      kind: 'check',
      target: at('new'),
      // Where the log ends before what it held, only the new entry is left.
      before: { firstIndex: Math.min(log.firstIndex, lastEntry.index) },
      after: { voters, lastEntry },
    },
    {
      id: 'swap',
      kind: 'swap',
      target: dataDir ?? 'the data directory',
      before: { voters: draft.outcome.voters.length },
      after: { start: draft.startHints },
    },
  ];
}

function productOf({ software, store }: MemberReport): string | null {
  if (!storeNamed(store).recovery.reportsProgram) return null;
  return software === null || software.name.includes('/') ? null : software.name;
}
