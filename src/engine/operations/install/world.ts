import fs from 'node:fs';
import path from 'node:path';
import type { RecoveryTarget } from '../../disk/recovery-target.ts';
import type { StoreName } from '../../model/member-report.ts';
import type { AskOthers } from '../../model/other-voters.ts';
import { type RecoveryPlan, shortPlanId } from '../../model/plan.ts';
import type { MemberReading } from '../../model/reading.ts';
import { findDirectoryUsers } from '../../sites/paths/directory-use.ts';
import { openPlaces } from '../../sites/paths/open.ts';
import { findProduct } from '../../products/index.ts';
import { lockRunDirectory } from '../steps/run-lock.ts';
import type { FileOps } from '../../system/file-ops.ts';
import { unlessFailed } from '../../live/failures.ts';
import { CASE_JOURNAL } from './case/case-files.ts';
import { memberOps } from './plan/data-directory.ts';
import { targetNamed } from './plan/targets.ts';
import {
  type Machine,
  THIS_MACHINE,
  type ApplyOptions,
  findPlanWorkArea,
  followLink,
  type WorkArea,
} from './work-area.ts';

/** Access to this machine, which is all that an undo needs. Tests replace it. */
export type LocalWorld = Readonly<typeof REAL_WORLD>;

/** An apply also asks the other members. There is no default for that, so that no caller can forget it. */
export interface ApplyWorld extends LocalWorld {
  readonly askOthers: AskOthers;
}

export const REAL_WORLD = {
  ...THIS_MACHINE,
  now: (): Date => new Date(),
  /** Monotonic milliseconds. */
  nowMs: (): number => performance.now(),
  useOf: findDirectoryUsers,
  /** The user who will own the new files; null for root, who can give them to anyone. */
  user: thisUser(),
  /** Allows one run at a time for each data directory. @throws {RefusedError} `apply-running`. */
  lock(work: string): { release(): void } {
    return lockRunDirectory(work, {
      rule: 'apply-running',
      reason: 'another run is using this directory',
      hint: 'Wait until it has ended; if it hangs, stop it and run this again: it continues where that one stopped',
    });
  },
  loadTarget: (kind: string): RecoveryTarget | Promise<RecoveryTarget> => targetNamed(kind).load(),
  /** The client addresses of the members by id, as far as the data directory records them. */
  async readClientAddresses(plan: RecoveryPlan, dataDir: string): Promise<ReadonlyMap<string, readonly string[]>> {
    return (await findProduct(plan)?.recovery.readClientAddresses(dataDir)) ?? new Map();
  },
  /** Which member the data belongs to; null when it cannot be read. */
  async identify(
    dataDir: string,
  ): Promise<{ store: StoreName; clusterId: string | null; memberId: string | null } | null> {
    return (await tryReadMember(dataDir, 'report'))?.report ?? null;
  },
  /** Whether clients have written since a plan was applied; null if the log does not show it. */
  async hasWritesSince(dataDir: string, plan: Pick<RecoveryPlan, 'outcome' | 'target'>): Promise<boolean | null> {
    const reading = await tryReadMember(dataDir, 'records');
    return reading === null ? null : hasWrites(reading, plan);
  },
  /** Copies a journal line to the case directory, for people to read. */
  copyToCase(caseDir: string, line: string): void {
    try {
      if (fs.existsSync(caseDir)) fs.appendFileSync(path.join(caseDir, CASE_JOURNAL), line, { mode: 0o600 });
    } catch {
      // The journal beside the data is authoritative, so a case on a full disk must not stop a recovery.
    }
  },
};

function thisUser(): { uid: number; groups: readonly number[] } | null {
  const uid = process.geteuid?.() ?? 0;
  return uid === 0 ? null : { uid, groups: [process.getegid?.() ?? -1, ...(process.getgroups?.() ?? [])] };
}

/** A plan, the place of its data on this machine, and the way in which its result is swapped in there. */
export interface LocatedPlan extends WorkArea {
  readonly plan: RecoveryPlan;
  /** The file that the start blocker replaces during a swap of files that only work together; otherwise null. */
  readonly blocked: string | null;
  /** File operations that see only the member's files in the data directory. */
  readonly ops: FileOps;
}

/** Everything that the steps of an apply or an undo need to know. */
export interface RecoveryJob<World extends LocalWorld = LocalWorld> extends LocatedPlan {
  /** The plan's name in messages and directories. */
  readonly shortId: string;
  readonly options: ApplyOptions;
  readonly world: World;
  /** The rules that were overridden, either now or when the plan was made. */
  readonly lifted: ReadonlySet<string>;
}

export function locatePlan(
  plan: RecoveryPlan,
  options: Pick<ApplyOptions, 'dataDir' | 'undo'>,
  machine: Machine,
): LocatedPlan {
  const at = findPlanWorkArea(plan, options, machine);
  return {
    ...at,
    plan,
    blocked: plan.swap.kind === 'directory' ? at.mainFile : null,
    ops: memberOps(plan, at.dataDir, machine.ops),
  };
}

export function createJob<World extends LocalWorld>(
  plan: RecoveryPlan,
  options: ApplyOptions,
  world: World,
): RecoveryJob<World> {
  return {
    ...locatePlan(plan, options, world),
    shortId: shortPlanId(plan),
    options: options.into === undefined ? options : { ...options, into: followLink(options.into) },
    world,
    lifted: new Set([...options.overrides, ...plan.overrides.map((override) => override.rule)]),
  };
}

/** For applying a plan to a copy, which cannot harm a cluster. No address is contacted. */
export const OFFLINE_WORLD: ApplyWorld = {
  ...REAL_WORLD,
  readClientAddresses: () => Promise.resolve(new Map()),
  askOthers: ({ voters }) =>
    Promise.resolve(voters.map(({ id }) => ({ id, life: 'silent', address: null, detail: '' }))),
};

async function tryReadMember(dataDir: string, need: 'report' | 'records'): Promise<MemberReading | null> {
  const [member] = (await unlessFailed(openPlaces([dataDir], { depth: 'log', need }))) ?? [];
  return member?.kind === 'reading' ? member.reading : null;
}

/** Ignores the entries that a server writes just by starting: its term, its configuration and its attributes. */
async function hasWrites(
  reading: MemberReading,
  plan: Pick<RecoveryPlan, 'outcome' | 'target'>,
): Promise<boolean | null> {
  const { report } = reading;
  const { index, term } = plan.outcome.lastEntry;
  // A newer snapshot may cover writes that are no longer in the log.
  if (report.snapshots.some((snapshot) => snapshot.index > index)) return null;
  const target = await targetNamed(plan.target).load();
  let isJoined =
    report.log.entries === 0 && report.snapshots.some((snapshot) => snapshot.index === index && snapshot.term === term);
  for (const record of reading.records({ from: index })) {
    if (record.type === 'damage') return null;
    if (record.index === index) isJoined = record.term === term;
    else if (!['noop', 'confChange'].includes(record.kind) && target.isHousekeeping?.(record.data) !== true)
      return true;
  }
  return isJoined ? false : null;
}
