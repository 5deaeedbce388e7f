import crypto from 'node:crypto';
import {
  type Decision,
  randomUuid,
  type RecoveryTarget,
  type SourceDirectory,
  type TargetDraft,
} from '../../../disk/recovery-target.ts';
import { RefusedError } from '../../../errors.ts';
import { commandText } from '../../../model/command.ts';
import { idChoices, type MemberReport } from '../../../model/member-report.ts';
import type { LossReport, RankedMember, PickReport } from '../../../model/pick-report.ts';
import {
  type PlannedCopy,
  type PlannedMember,
  type PlannedOutcome,
  type PlanStep,
  type RecoveryPlan,
  sealPlan,
  shortPlanId,
  type FileFingerprint,
} from '../../../model/plan.ts';
import { type DirectoryUser, findDirectoryUsers } from '../../../sites/paths/directory-use.ts';
import { storeNamed } from '../../../products/index.ts';
import { findWorkArea } from '../../../operations/install/work-area.ts';
import { checkDead } from '../../../cluster/pick/check-facts.ts';
import { normalizeFacts, type OperatorFacts } from '../../../cluster/pick/facts.ts';
import type { LastResort } from '../../../cluster/pick/loss.ts';
import type { SurveyedDisk } from '../../../cluster/pick/open-survey.ts';
import { clusterSurveys, type PickOutcome } from '../../../cluster/pick/pick-outcome.ts';
import { examine } from '../../../cluster/pick/pick.ts';
import type { Salvaged } from '../../../cluster/pick/salvage.ts';
import { withKeysShown } from '../../../model/salvage.ts';
import { isWhole, type Survey } from '../../../cluster/pick/survey.ts';
import { targetNamed, chooseTarget, loadSalvageTarget } from '../../../operations/install/plan/targets.ts';
import {
  findMainFile,
  findDataDirectory,
  memberOps,
  memberScope,
} from '../../../operations/install/plan/data-directory.ts';
import { refuseLostVoters, resolveNewAddresses } from './new-addresses.ts';
import { operatorName } from '../../../operations/steps/operator.ts';
import { planNotes, untestedNote } from './plan-notes.ts';
import {
  chooseSource,
  leftBehind,
  lossFrom,
  refuseCertainLoss,
  refusePresentQuorum,
  refuseRunning,
  type UseOverride,
} from './refusals.ts';
import { MAX_PLAN_FILES, PLAN_FORMAT, PLAN_VERSION } from '../../../model/plan-format.ts';
import type { MemberReading } from '../../../model/reading.ts';
import type { FileOps } from '../../../system/file-ops.ts';
import { type FileProgress, fingerprintTree, listFiles } from '../../../system/tree.ts';
import { isOnHost } from '../../../operations/install/plan/source-place.ts';

/**
 * Plans a recovery without writing anything: the source, the last entry to keep, the changes to each file and the
 * expected outcome. It can take a long time, because every file of the source is hashed.
 * @throws {NoSourceError} If no member can be the source (exit 9).
 * @throws {RefusedError} If a rule blocks the recovery (exit 4).
 */
export async function makePlan(request: PlanRequest): Promise<RecoveryPlan> {
  const { report, disks } = request;
  const evidences = disks.map((disk) => disk.evidence);
  const facts = normalizeFacts({ ...request.facts, dead: request.dead }, evidences);
  const outcome = examine(evidences, facts, { salvaged: request.salvaged });
  const inCluster = clusterSurveys(outcome);
  const findDisk = (label: string) => disks.find((disk) => disk.evidence.report.label === label);
  const used = new Set<string>();
  const overrides = listOverrides(request);
  const useOverride: UseOverride = (rule) => overrides.includes(rule) && used.add(rule).has(rule);

  refuseRunning(inCluster, (label) => findDirectoryUser(findDisk(label)));
  const ranked = chooseSource(report, outcome, request.source, useOverride);
  const disk = findDisk(ranked.label);
  const survey = inCluster.find((survey) => survey.member.label === ranked.label);
  if (disk === undefined || survey === undefined)
    throw new Error(`the pick names ${ranked.label}, which is not among the disks`);
  const loss = lossAsDecided(
    ranked.label === report.source ? report.loss : lossFrom(ranked.label, outcome, facts),
    request.inDoubt,
  );
  const member = disk.evidence.report;
  const members = listMembers(member);
  const serverId = requireServerId(survey, members);
  checkDead(facts.dead ?? [], inCluster, members, serverId);
  const isElsewhere = request.selfAddress !== null || request.newAddresses != null;
  // An intact majority is no reason to refuse if new addresses are given, because it cannot start as it is. Nor is it
  // for a cluster of one that only gets a higher revision.
  const isOnlyBump = (request.bumpRevision ?? 0) > 0 && members.length === 1;
  if (!isElsewhere && !isOnlyBump) refusePresentQuorum(outcome.report, member.store, useOverride);
  refuseCertainLoss(loss, useOverride);

  const resort = outcome.resort?.label === ranked.label ? outcome.resort : null;
  const known = {
    resort,
    loss,
    members,
    inCluster,
    newAddresses: resolveNewAddresses(request.newAddresses, member, inCluster, members),
    planId: randomUuid(request.randomHex ?? randomHex),
    now: request.now ?? new Date(),
  };
  const decision = decide(request, { ...known, survey, serverId });
  const first = await draftDisk(request, disk, decision, resort?.salvage === null);
  refuseLostVoters(first, known.newAddresses);
  const copies: DraftedDisk[] = [];
  // If all voters stay, each intact one gets the same change. The others join again later.
  for (const other of known.newAddresses === null ? [] : inCluster.filter(isWhole)) {
    const further = findDisk(other.member.label);
    if (other === survey || further === undefined || other.member.role !== 'voter') continue;
    const own = decide(request, { ...known, survey: other, serverId: requireServerId(other, members) });
    copies.push(await draftDisk(request, further, own));
  }
  return assemblePlan(request, { ...first, copies, loss, outcome, ranked, used });
}

function listOverrides({ overrides, salvaged, acceptsLoss }: PlanRequest): string[] {
  return salvaged !== undefined && acceptsLoss === true ? [...overrides, 'certain-loss'] : overrides;
}

/** The statement of a pick assumes that entries in doubt are kept. */
function lossAsDecided(loss: LossReport, inDoubt: 'keep' | 'drop'): LossReport {
  if (inDoubt === 'keep' || loss.inDoubt === null) return loss;
  // On a damaged member, entries below the floor can be in doubt too. They are never cut.
  const [from, to] = [Math.max(loss.inDoubt.from, loss.floor + 1), loss.inDoubt.to];
  if (from > to) return loss;
  return {
    ...loss,
    statement: `${loss.statement} The operator decided to drop ${from === to ? from : `${from}-${to}`}.`,
  };
}

/** The facts that planning has established about one member and its cluster. */
interface PlanningFacts extends Pick<Decision, 'members' | 'serverId' | 'newAddresses' | 'planId' | 'now'> {
  readonly survey: Survey;
  readonly resort: LastResort | null;
  readonly loss: LossReport;
  readonly inCluster: readonly Survey[];
}

function decide(request: PlanRequest, known: PlanningFacts): Decision {
  const { survey, resort, loss, members, serverId, newAddresses, inCluster, planId, now } = known;
  const { report } = survey.evidence;
  const last = (resort?.last ?? report.heldTo ?? report.lastEntry).index;
  // An entry that this member holds is never cut if any member knows that it is committed.
  const floor = Math.min(last, Math.max(loss.floor, loss.safeTo, report.commitFloor, report.appliedIndex ?? 0));
  const inDoubt = resort?.salvage === null ? 'drop' : request.inDoubt;
  const { salvaged } = request;
  // An exact repair of the only voter gives each write its old revision, although its loss counts as possible.
  const keepsEveryWrite = salvaged ? loss.proof === 'conditional' : loss.verdict === 'none' && loss.proof === 'proven';
  return {
    inDoubt,
    keepTo: inDoubt === 'keep' ? last : floor,
    floor,
    newClusterId: request.newClusterId,
    bumpRevision: request.bumpRevision === 0 ? null : request.bumpRevision,
    revisions: {
      isBumpOff: request.bumpRevision === 0,
      mayLoseWrites: !keepsEveryWrite || (inDoubt === 'drop' && floor < last),
      known: [
        request.facts.seenRevision ?? 0,
        ...(request.knownRevisions ?? []),
        ...request.disks.flatMap(({ evidence: { report } }) => [
          report.state?.revision ?? 0,
          report.revisionAtEnd ?? 0,
        ]),
      ],
    },
    selfAddress: request.selfAddress,
    newAddresses,
    raftProtocol: request.raftProtocol ?? null,
    serverId,
    members,
    targetMembers: request.targetMembers,
    connection: request.connection,
    highestTerm: Math.max(
      ...inCluster.map(({ member, evidence }) =>
        Math.max(evidence.report.hardState.currentTerm, member.last.term, member.end.term),
      ),
    ),
    why: { verdict: loss.verdict, proof: loss.proof, statement: loss.statement, facts: request.factWords },
    ...(salvaged && { salvage: salvaged.inputs }),
    clusterId: report.clusterId,
    planId,
    now,
    randomHex: request.randomHex ?? randomHex,
  };
}

function findDirectoryUser(disk: SurveyedDisk | undefined): DirectoryUser | null {
  return disk?.place?.isOriginal === true ? (findDirectoryUsers(disk.place.directory).users[0] ?? null) : null;
}

function listMembers(member: MemberReport): PlannedMember[] {
  return (member.confState?.members ?? []).map(({ id, name, addresses, role }) => ({ id, name, addresses, role }));
}

/** The source's id in the configuration. @throws {RefusedError} `unknown-server`. */
function requireServerId({ member }: Survey, members: readonly PlannedMember[]): string {
  if (member.serverId !== null) return member.serverId;
  const [only] = members;
  if (only !== undefined && members.length === 1) return only.id;
  throw new RefusedError(
    'unknown-server',
    `the data of ${member.label} does not say which server it belongs to`,
    `Add --id ${member.label}=<server id>. The servers are ${idChoices(members)}`,
  );
}

function randomHex(chars: number): string {
  return crypto.randomBytes(chars).toString('hex').slice(0, chars);
}

/** The intermediate results from which the plan is assembled. */
interface Parts extends DraftedDisk {
  /** The further members that get the same change. */
  copies: readonly DraftedDisk[];
  loss: LossReport;
  outcome: PickOutcome;
  ranked: RankedMember;
  used: ReadonlySet<string>;
}

function collectNotes(request: PlanRequest, parts: Parts): string[] {
  const { disk, decision, draft, loss, ranked } = parts;
  const member = disk.evidence.report;
  const isOriginal = disk.place?.isOriginal === true;
  const picked = request.report.source ?? ranked.label;
  const behind = picked === ranked.label ? null : leftBehind(ranked.label, picked, parts.outcome);
  return [
    ...(draft.untestedServer === undefined ? [] : [untestedNote(draft.untestedServer)]),
    ...(picked === ranked.label ? [] : [`${ranked.label} was chosen, the pick is ${picked}`]),
    ...(behind === null ? [] : [behind]),
    ...planNotes({
      members: decision.members,
      loss,
      // The operator had no choice here, and the loss statement says what is given up.
      inDoubt: parts.outcome.resort?.salvage === null ? 'keep' : decision.inDoubt,
      keepTo: draft.keepTo ?? decision.keepTo,
      lastIndex: (parts.outcome.resort?.salvage?.lastEntry ?? member.heldTo ?? member.lastEntry).index,
      keepsCommit: member.hardState.commitIndex !== null,
      targetMembers: decision.targetMembers,
      isSalvage: request.salvaged !== undefined,
    }),
    ...(isOriginal || isOnHost(member.path)
      ? []
      : [`Made from a copy of ${member.path}: give rehearse and apply the data directory with --data <directory>`]),
    ...draft.notes,
  ];
}

function assemblePlan(request: PlanRequest, parts: Parts): RecoveryPlan {
  const { disk, decision, draft, files, loss, ranked } = parts;
  const { report: member, doubt } = disk.evidence;
  const dataDir = originalDirectory(parts);
  const short = shortPlanId(decision);
  const by = request.by ?? operatorName();
  if (draft.untestedServer !== undefined) request.onUntested?.(draft.untestedServer);
  return sealPlan({
    format: PLAN_FORMAT,
    version: PLAN_VERSION,
    planId: decision.planId,
    createdAt: decision.now.toISOString(),
    tool: request.tool,
    madeBy: by,
    cluster: { clusterId: decision.clusterId, members: [...decision.members] },
    store: member.store,
    product: programName(member),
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
    steps: plannedSteps(parts, short),
    changes: draft.changes,
    swap: draft.swap,
    ...(parts.copies.length === 0 ? {} : { copies: parts.copies.map((copy) => toPlannedCopy(copy, short)) }),
    parameters: draft.parameters,
    outcome: plannedOutcome(parts),
    fences: draft.fences,
    joins: draft.joins,
    checks: [],
    rollback: {
      command: commandText('recover undo', [short]),
      until: `${programName(member) ?? 'the server'} has taken new writes`,
    },
    overrides: [...parts.used].map((rule) => ({ rule, at: decision.now.toISOString(), by })),
    notes: collectNotes(request, parts),
    ...(request.salvaged && { salvage: withKeysShown(request.salvaged.salvage, request.showKey ?? String) }),
    ...(draft.kubernetes === undefined ? {} : { kubernetes: draft.kubernetes }),
    ...(draft.alarms === undefined || draft.alarms.length === 0 ? {} : { alarms: draft.alarms }),
    connection: request.connection,
    ...(request.quotaBytes == null ? {} : { quotaBytes: request.quotaBytes }),
  });
}

/** Null for the unpacked copy of an archive, which is gone after this run. */
function originalDirectory({ disk, source }: DraftedDisk): string | null {
  return disk.place?.isOriginal === true ? source.dataDir : null;
}

function toPlannedCopy(draftedDisk: DraftedDisk, short: string): PlannedCopy {
  const { disk, decision, draft, files, scope } = draftedDisk;
  const { label, memberId } = disk.evidence.report;
  return {
    label,
    serverId: decision.serverId ?? memberId ?? label,
    dataDir: originalDirectory(draftedDisk),
    target: draft.kind,
    keepTo: draft.keepTo ?? decision.keepTo,
    files,
    ...(scope === null ? {} : { scope }),
    steps: plannedSteps(draftedDisk, short),
    changes: draft.changes,
    swap: draft.swap,
    parameters: draft.parameters,
    outcome: plannedOutcome(draftedDisk),
  };
}

/** A hash is planned only if no entry compacts history, so the source's compact revision applies, or the draft's own. */
function plannedOutcome({ disk, draft: { outcome } }: DraftedDisk): PlannedOutcome {
  const kept = outcome.compactRevision ?? disk.evidence.report.state?.compactRevision;
  return outcome.stateHash === null || kept === undefined ? outcome : { ...outcome, compactRevision: kept };
}

function plannedSteps(draftedDisk: DraftedDisk, short: string): PlanStep[] {
  const { disk, files, draft, allocated } = draftedDisk;
  const dataDir = originalDirectory(draftedDisk);
  const { log, store } = disk.evidence.report;
  const known = { mainFile: findMainFile(store, [...files, ...draft.changes]), scope: draftedDisk.scope ?? undefined };
  const work = dataDir === null ? null : findWorkArea(dataDir, known).work;
  const at = (name: string): string => (work === null ? 'the work directory' : `${work}/${name}`);
  const touched = new Set(draft.changes.filter((change) => change.kind !== 'create').map((change) => change.path));
  const equal = files.filter((file) => !touched.has(file.path)).length;
  const { voters, lastEntry } = draft.outcome;
  const bytes = files.reduce((sum, file) => sum + file.bytes, 0);
  const size = { files: files.length, bytes, allocatedBytes: allocated };
  return [
    { id: 'backup', kind: 'backup', target: at(short), before: size, after: null },
    { id: 'build', kind: 'build', target: at('new'), before: null, after: { equal, changed: draft.changes.length } },
    {
      id: 'check',
      kind: 'check',
      target: at('new'),
      // If the log ends before its old first index, only the new entry is left.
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

function programName({ software, store }: MemberReport): string | null {
  if (!storeNamed(store).recovery.reportsProgram) return null;
  return software === null || software.name.includes('/') ? null : software.name;
}

/** The input of planning: the surveyed members, the pick, and the operator's decisions. */
export interface PlanRequest {
  disks: SurveyedDisk[];
  report: PickReport;
  facts: OperatorFacts;
  /** The facts in words, as the plan records them. */
  factWords: string[];
  /** The label of the source. The default is the one that the pick chose. */
  source?: string;
  /** Set if the source is a damaged member. `report` must have been made with it. */
  salvaged?: Salvaged | undefined;
  /** Whether the operator has accepted what a salvage loses. */
  acceptsLoss?: boolean;
  /** Changes the keys that a salvage names, if the plan must not show them. */
  showKey?: ((key: string) => string) | undefined;
  inDoubt: 'keep' | 'drop';
  newClusterId: 'auto' | 'keep' | 'new';
  /** With 0 the revision is never raised. With null it is raised if it might go back. */
  bumpRevision: number | null;
  /** The revisions that a raised one has to exceed, besides those of the disks. */
  knownRevisions?: readonly number[];
  selfAddress: string | null;
  /** The new address of each voter, by id, name or label. Null if the source becomes a cluster of one. */
  newAddresses?: Readonly<Record<string, string>> | null;
  /** See `Decision.raftProtocol`. */
  raftProtocol?: 2 | 3 | null;
  targetMembers: 3 | 5;
  /** The rules that the operator overrode. */
  overrides: string[];
  /** Version of the tool. */
  tool: string;
  /** The names or ids of the members that the operator declared permanently gone. */
  dead: string[];
  connection: RecoveryPlan['connection'];
  /** Is told if the plan is for a server with which no recovery has been tested. */
  onUntested?: ((server: string) => void) | undefined;
  quotaBytes?: number | null;
  now?: Date;
  randomHex?: (chars: number) => string;
  /** `user@host`. */
  by?: string;
  progress?: FileProgress;
  /** Chooses the target instead of the registry, for tests. */
  targets?: (source: SourceDirectory) => RecoveryTarget;
}

/** A member's data directory, and the changes that are planned for it. */
export interface DraftedDisk {
  disk: SurveyedDisk;
  source: SourceDirectory;
  decision: Decision;
  draft: TargetDraft;
  files: FileFingerprint[];
  /** See `RecoveryPlan.scope`; null: all of the directory. */
  scope: string[] | null;
  /** Bytes that its files take on disk. */
  allocated: number;
}

/**
 * Plans the changes to one data directory, and fingerprints each of its files.
 * @param cutsAtSnapshot The log has to be given up, and only the newest snapshot is kept.
 * @throws {RefusedError} If the target refuses it; `process-running` if its files change meanwhile.
 */
async function draftDisk(
  request: PlanRequest,
  disk: SurveyedDisk,
  decision: Decision,
  cutsAtSnapshot = false,
): Promise<DraftedDisk> {
  const source = await findSource(disk, request.disks);
  const scope = await memberScope(source.dataDir, disk.evidence.report.store);
  const ops = memberOps(scope === null ? {} : { scope }, source.dataDir);
  const before = listing(source.dataDir, ops);
  const target =
    request.targets?.(source) ??
    (await (decision.salvage ? loadSalvageTarget(source) : chooseTarget(source, cutsAtSnapshot)));
  const draft = await target.draft(source, decision);
  const files = await fingerprintTree(source.dataDir, { ops, progress: request.progress });
  const { report, collectedAt } = disk.evidence;
  refuseChanged(report, before, listing(source.dataDir, ops), collectedAt, decision.now);
  return { disk, source, decision, draft, files, scope, allocated: before.allocatedBytes };
}

async function findSource(disk: SurveyedDisk, disks: readonly SurveyedDisk[]): Promise<SourceDirectory> {
  const { report } = disk.evidence;
  if (disk.reading === null || disk.place === null) {
    const twin = disks.find(
      (disk) =>
        disk.reading !== null &&
        report.memberId !== null &&
        disk.evidence.report.memberId === report.memberId &&
        disk.evidence.report.clusterId === report.clusterId,
    );
    const hint =
      twin === undefined
        ? `Run it where they are: ${commandText('recover plan', [report.path])}, with the evidence of the others as further places`
        : `Leave that evidence out: ${twin.evidence.report.label} is of the same member, with its files`;
    throw new RefusedError(
      'evidence-only',
      `${report.label} is known from evidence only, and a plan needs its files`,
      hint,
    );
  }
  return { dataDir: await findDataDirectory(report, disk.place), reading: disk.reading as MemberReading };
}

interface Listing {
  allocatedBytes: number;
  newestMs: number;
  /** Equal listings mean that nothing was written meanwhile. */
  key: string;
}

function listing(dataDir: string, ops: FileOps): Listing {
  const files = listFiles(dataDir, ops);
  if (files.length > MAX_PLAN_FILES)
    throw new RefusedError(
      'too-many-files',
      `${dataDir} holds ${files.length} files, more than the ${MAX_PLAN_FILES} a plan lists`,
      'Name the data directory of a single member',
    );
  return {
    allocatedBytes: files.reduce((sum, file) => sum + file.facts.allocatedBytes, 0),
    newestMs: Math.max(0, ...files.map((file) => Number(file.facts.mtimeNs / 1_000_000n))),
    key: files.map(({ path, facts }) => `${path} ${facts.bytes} ${facts.inode} ${facts.mtimeNs}`).join('\n'),
  };
}

/** Detects a running server that holds no lock, by changes to its files. @throws {RefusedError} `process-running`. */
function refuseChanged(member: MemberReport, before: Listing, after: Listing, collectedAt: string, now: Date): void {
  // A modification time in the future proves nothing, but one between the survey and now does.
  const isNewer = after.newestMs > Date.parse(collectedAt) && after.newestMs <= now.getTime();
  if (before.key === after.key && !isNewer) return;
  throw new RefusedError(
    'process-running',
    `the files of ${member.label} changed while they were read: something writes to them`,
    'Stop the server, or whatever copies into that directory, and plan again',
  );
}
