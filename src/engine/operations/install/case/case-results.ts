import fs from 'node:fs';
import path from 'node:path';
import type { RecoveryPlan } from '../../../model/plan.ts';
import type { RehearsalReport, VerifyReport } from '../../../model/verify-report.ts';
import { replaceDurably } from '../../../system/durable.ts';
import { REAL_FILES } from '../../../system/file-ops.ts';
import { type MemberList, nameOf } from '../../../live/member-list.ts';
import { findLossTimes, type LossTimes } from '../../../cluster/pick/loss-time.ts';
import type { SurveyedDisk } from '../../../cluster/pick/open-survey.ts';
import { mayKeepIn } from './case-files.ts';
import type { Readers } from '../../../products/index.ts';
import { throwIfDenied } from '../../../system/denial.ts';
import { PermissionError } from '../../../errors.ts';
import { unlessThrown } from '../../../system/or-else.ts';

/** What `recover rehearse` and `recover verify` leave in the case directory. */
export const REHEARSAL_FILE = 'rehearsal.json';
export const VERIFICATION_FILE = 'verification.json';
/** What the report needs besides them: when the source's data ends, and how the cluster grew back. */
export const LOSS_TIME_FILE = 'loss-time.json';
export const MEMBERS_FILE = 'members.json';
const MAX_BYTES = 8 * 1024 ** 2;

interface Results {
  readonly [REHEARSAL_FILE]: RehearsalReport;
  readonly [VERIFICATION_FILE]: VerifyReport;
  readonly [LOSS_TIME_FILE]: LossTimes & { readonly planId: string };
  readonly [MEMBERS_FILE]: SeenMembers;
}

/** The members of a recovered cluster when they were last seen. */
interface SeenMembers {
  readonly planId: string;
  readonly at: string;
  /** `since` is when the member was first seen as a healthy voter, and null if it is none now. */
  readonly members: readonly { id: string; name: string; address: string | null; since: string | null }[];
}

/** Saves the times in the source's data, which cannot be read any more once the plan is applied. */
export function keepLossTimes(
  readers: Readers,
  caseDir: string,
  plan: RecoveryPlan,
  disks: readonly SurveyedDisk[],
): void {
  const reading = disks.find(({ evidence }) => evidence.report.label === plan.source)?.reading ?? null;
  if (reading === null || plan.why.loss.verdict === 'none') return;
  keepResult(readers, caseDir, LOSS_TIME_FILE, {
    planId: plan.planId,
    ...findLossTimes(plan.why.loss, reading, plan.keepTo),
  });
}

/** Saves which members of the recovered cluster are healthy voters, and since when. */
export function keepMembers(readers: Readers, caseDir: string, plan: RecoveryPlan, list: MemberList): void {
  const at = new Date().toISOString();
  const before = unlessThrown(PermissionError, () => readResult(caseDir, MEMBERS_FILE, plan), null)?.report.members;
  const earlier = (id: string): string | null | undefined =>
    Array.isArray(before) ? (before as SeenMembers['members']).find((member) => member?.id === id)?.since : null;
  const members = list.members.map(({ id, addresses, role, healthy }) => ({
    id,
    name: nameOf(list, id),
    address: addresses[0] ?? null,
    since: role === 'voter' && healthy ? (earlier(id) ?? at) : null,
  }));
  keepResult(readers, caseDir, MEMBERS_FILE, { planId: plan.planId, at, members });
}

/** Saves a result in an existing case, replacing the previous one. Returns false instead of failing. */
export function keepResult<Name extends keyof Results>(
  readers: Readers,
  caseDir: string,
  name: Name,
  report: Results[Name],
): boolean {
  if (!mayKeepIn(readers, caseDir)) return false;
  try {
    replaceDurably(REAL_FILES, path.join(caseDir, name), `${JSON.stringify(report, null, 2)}\n`, 0o600);
    return true;
  } catch {
    // A full disk or a read-only case must not hide the result.
    return false;
  }
}

/** Reads the last result for this plan, if there is one. `at` is the file's time, which is when the command ended. */
export function readResult<Name extends keyof Results>(
  caseDir: string | null,
  name: Name,
  { planId }: Pick<RecoveryPlan, 'planId'>,
): { readonly at: Date; readonly report: Partial<Results[Name]> } | null {
  if (caseDir === null) return null;
  try {
    const file = path.join(caseDir, name);
    const stat = fs.statSync(file);
    if (!stat.isFile() || stat.size > MAX_BYTES) return null;
    const report = JSON.parse(fs.readFileSync(file, 'utf8')) as Partial<Results[Name]> | null;
    return report?.planId === planId ? { at: stat.mtime, report } : null;
  } catch (error) {
    throwIfDenied(error);
    return null;
  }
}

/** The time and verdict of this plan's rehearsal. A plan may be applied without one, which the check then reports. */
export function lastRehearsal(plan: RecoveryPlan, caseDir: string | null): { ok: boolean | null; detail: string } {
  const found = readResult(caseDir, REHEARSAL_FILE, plan);
  const verdict = found?.report.verdict;
  if (found === null || verdict === undefined) return { ok: null, detail: 'not rehearsed' };
  const isPassed = verdict === 'pass';
  return { ok: isPassed || null, detail: `rehearsed ${found.at.toISOString()}${isPassed ? '' : `: ${verdict}`}` };
}

/** The state at the end of this plan's rehearsal; null unless it passed. */
export function passedRehearsal(
  caseDir: string,
  plan: Pick<RecoveryPlan, 'planId'>,
): Pick<RehearsalReport, 'stateHash' | 'revision' | 'compactRevision'> | null {
  const report = readResult(caseDir, REHEARSAL_FILE, plan)?.report;
  if (report?.verdict !== 'pass') return null;
  const { stateHash = null, revision = null, compactRevision = null } = report;
  return { stateHash, revision, compactRevision };
}
