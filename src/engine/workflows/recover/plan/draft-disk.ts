import type { Decision, RecoveryTarget, SourceDirectory, TargetDraft } from '../../../disk/recovery-target.ts';
import { RefusedError } from '../../../errors.ts';
import { commandText } from '../../../model/command.ts';
import type { MemberReport } from '../../../model/member-report.ts';
import type { PickReport } from '../../../model/pick-report.ts';
import { MAX_PLAN_FILES } from '../../../model/plan-format.ts';
import type { FileFingerprint, RecoveryPlan } from '../../../model/plan.ts';
import type { MemberReading } from '../../../model/reading.ts';
import type { FileOps } from '../../../system/file-ops.ts';
import { type FileProgress, fingerprintTree, listFiles } from '../../../system/tree.ts';
import type { OperatorFacts } from '../pick/facts.ts';
import type { SurveyedDisk } from '../pick/open-survey.ts';
import { chooseTarget } from '../targets.ts';
import { findDataDirectory, memberOps, memberScope } from './data-directory.ts';

/** The input of planning: the surveyed members, the pick, and the operator's decisions. */
export interface PlanRequest {
  disks: SurveyedDisk[];
  report: PickReport;
  facts: OperatorFacts;
  /** The facts in words, as the plan records them. */
  factWords: string[];
  /** The label of the source. The default is the one that the pick chose. */
  source?: string;
  inDoubt: 'keep' | 'drop';
  newClusterId: 'auto' | 'keep' | 'new';
  /** With 0 the revision is never raised. With null it is raised for Kubernetes data if it might go back. */
  bumpRevision: number | null;
  selfAddress: string | null;
  /** The new address of each voter, by id, name or label. Null if the source becomes a cluster of one. */
  newAddresses?: Readonly<Record<string, string>> | null;
  /** See `Decision.raftProtocol`. */
  raftProtocol?: 2 | 3 | null;
  targetMembers: 3 | 5;
  /** Rules the operator lifted. */
  overrides: string[];
  /** Version of the tool. */
  tool: string;
  /** The names or ids of the members that the operator declared permanently gone. */
  dead: string[];
  connection: RecoveryPlan['connection'];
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
export async function draftDisk(
  request: PlanRequest,
  disk: SurveyedDisk,
  decision: Decision,
  cutsAtSnapshot = false,
): Promise<DraftedDisk> {
  const source = await findSource(disk, request.disks);
  const scope = await memberScope(source.dataDir, disk.evidence.report.store);
  const ops = memberOps(scope === null ? {} : { scope }, source.dataDir);
  const before = listing(source.dataDir, ops);
  const target = request.targets?.(source) ?? (await chooseTarget(source, cutsAtSnapshot));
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
