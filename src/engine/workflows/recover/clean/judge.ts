// Decides what may be removed. Data goes only with a proof that the cluster has all its writes, and a clock or a name
// can only make it stay.
import { isOfMember } from '../../../cluster/may-undo.ts';
import type { HistoryComparison } from '../../../cluster/history.ts';
import { describeWrites, type StatedLoss } from '../../../cluster/verdicts.ts';
import { isPartOf } from '../../../operations/change/removals.ts';
import { type Found, type Leftover, type LeftoverKind, REMOVING } from './leftover.ts';

/** A recovery, a restore or a rewind, as its record or its case has it. */
export interface KnownRun {
  readonly id: string;
  readonly loss: StatedLoss['verdict'];
  readonly isRewind: boolean;
  /** Whether it is finished and not undone, and nothing has rebuilt the cluster since. */
  readonly stands: boolean;
  /** The last entry of the old cluster that it has kept, if it has rebuilt one. */
  readonly keptTo?: number | undefined;
}

export interface History {
  readonly runs: readonly KnownRun[];
  /** The ids of the drills of this cluster. */
  readonly drills: readonly string[];
  /** Whether the host of some data has the journal of the change that has set it aside. */
  hasJournal(data: Found): boolean;
}

/** What a look at a data directory has shown. `blank` has files, but no client has written to them. */
export type Content =
  | { readonly kind: 'empty' | 'blank' }
  | { readonly kind: 'unreadable'; readonly reason: string }
  /** `isAhead` is set if it has committed more entries than the cluster has by now. */
  | ({ readonly kind: 'compared'; readonly isAhead: boolean } & HistoryComparison);

export interface Limits {
  readonly olderThanMs: number;
  /** Whether the operator gives up writes that exist nowhere else. */
  readonly givesUp: boolean;
}

const LOST_WITH: Readonly<Partial<Record<LeftoverKind, string>>> = {
  'set-aside': 'Data that was set aside. Without it, the change that replaced it can no longer be undone.',
  snapshot: 'An unencrypted snapshot from before an upgrade. Without it, only a backup leads back to the old release.',
  settings: 'The earlier versions of settings files. Without them, those edits can no longer be undone.',
  case: 'A finished case. Its report goes with it, and no undo can be run from it. To keep a report, first run recover report -o <file>.',
  'upgrade-plan': 'The plan and the journal of a finished upgrade. A rollback has to be given its hooks again.',
  scratch: 'What an interrupted command has left. Nothing depends on it.',
};

const KEPT_FOR: Readonly<Partial<Record<LeftoverKind, string>>> = {
  journal: 'The journals of changes, which keep an old undo from overwriting newer data. They hold no stored values.',
  record: 'The last record of each kind of change and of removals, and the records of descent, which the backups need.',
  generation: 'The generation of the lock, which stops a command that was overtaken.',
  block: 'The block of old voters, which keeps them from disturbing the cluster.',
  'server-note': 'How the server was started, and the output of its start. A recovery of a stopped server needs that.',
  'server-file': 'Settings and key files that the server uses.',
  'drill-evidence': 'The records of drills, which are your evidence.',
  'repository-note': 'The repositories that this user has written to, so that one which vanishes is noticed.',
};

export function runOf({ changes }: Found, { runs }: History): KnownRun | undefined {
  const own = runs.filter(({ id }) => changes.some((changeId) => isPartOf(changeId, id)));
  return own.find(({ loss }) => loss !== 'none') ?? own.find(({ stands }) => !stands) ?? own[0];
}

/** Why the records alone forbid to remove some data, or null. It completes "…, because ". */
export function findRecordedDoubt(data: Found, history: History): string | null {
  const run = runOf(data, history);
  if (run?.isRewind === true) return 'a rewind has discarded the writes after its point';
  if (run !== undefined && run.loss !== 'none') return `its recovery has a ${run.loss} loss`;
  if (data.kind === 'case') {
    // A case may hold several incidents, and a run vouches only for its own copies.
    const isVouched = run?.stands === true && data.changes.every((changeId) => isPartOf(changeId, run.id));
    return isVouched ? null : 'its copies of data were not compared with the cluster';
  }
  if (data.isDataDir !== true) return 'it is not in a form that can be compared with the cluster';
  // A change of the members and a drill's fault state no loss, so the journal on the host is all their record.
  const needsRun = !data.changes.some((id) => isOfMember(id) || history.drills.includes(id));
  const isRecorded = history.hasJournal(data) && (run !== undefined || !needsRun);
  return isRecorded ? null : 'the record of the change that set it aside is missing';
}

/** Why some data may hold writes that exist nowhere else, or null if it is proven not to. */
export function findDoubt(data: Found, history: History, content: Content | undefined): string | null {
  if (content?.kind === 'empty') return null;
  const recorded = findRecordedDoubt(data, history);
  if (recorded !== null || data.kind === 'case') return recorded;
  if (content === undefined) return 'it was not read';
  if (content.kind === 'unreadable') return `it cannot be read whole (${content.reason})`;
  if (content.kind !== 'compared') return null;
  const { unshared, isForked, isAhead } = content;
  if (unshared.isKnown && unshared.value !== null) return `the cluster lacks ${describeWrites(unshared.value)} of it`;
  if (isForked) return "its history has parted from the cluster's";
  if (unshared.isKnown) return null;
  // Logs overlap only for a while. The run has compared them when they still did.
  return runOf(data, history)?.stands === true && !isAhead ? null : unshared.reason;
}

/** Whether it is worth reading, because no flag and no obstacle keeps it anyway. */
export function isCandidate({ obstacle, ageMs, path }: Found, { olderThanMs }: Limits): boolean {
  return obstacle === undefined && (ageMs >= olderThanMs || path.endsWith(REMOVING));
}

export type Verdict = Pick<Leftover, 'action' | 'reason'>;

/** Returns one verdict for each of `found`. */
export function judgeLeftovers(
  found: readonly Found[],
  history: History,
  contents: ReadonlyMap<Found, Content>,
  limits: Limits,
): Verdict[] {
  const alone = found.map((each) => judgeAlone(each, history, contents.get(each), limits));
  const staying = found.filter(
    ({ kind }, at) => kind === 'set-aside' && ['keep', 'withhold'].includes(alone[at]?.action ?? 'keep'),
  );
  const groupsOf = ({ changes }: Found): string[] =>
    changes.map((changeId) => history.runs.find(({ id }) => isPartOf(changeId, id))?.id ?? runIdIn(changeId));
  const needed = new Set(staying.flatMap(groupsOf));
  return found.map((each, at) => {
    const verdict = alone[at] as Verdict;
    const isNeeded = ['settings', 'case'].includes(each.kind) && groupsOf(each).some((id) => needed.has(id));
    return isNeeded && ['remove', 'give-up'].includes(verdict.action)
      ? { action: 'keep', reason: 'It belongs to a change whose data stays, and an undo of that needs it.' }
      : verdict;
  });
}

/** A run numbers its changes, which shows what belongs together even if its record is missing. */
function runIdIn(changeId: string): string {
  return /^(.+Z-[\da-f]+)-\d/.exec(changeId)?.[1] ?? changeId;
}

/** The verdict on something that is only listed, because nothing can be removed now. */
export function judgeListed({ kind, obstacle }: Found): Verdict {
  const waiting = kind in LOST_WITH ? 'It is judged once the refusal is gone.' : undefined;
  return { action: 'keep', reason: KEPT_FOR[kind] ?? obstacle ?? waiting ?? 'This release does not know what it is.' };
}

function judgeAlone(found: Found, history: History, content: Content | undefined, limits: Limits): Verdict {
  const lost = LOST_WITH[found.kind];
  if (lost === undefined || found.obstacle !== undefined) return judgeListed(found);
  if (!isCandidate(found, limits)) return { action: 'keep', reason: 'It is not as old as --older-than asks.' };
  const doubt = found.kind === 'set-aside' || found.holdsData === true ? findDoubt(found, history, content) : null;
  if (doubt === null) return { action: 'remove', reason: lost };
  const risk = `It may hold writes that exist nowhere else, because ${doubt}.`;
  return limits.givesUp
    ? { action: 'give-up', reason: `${risk} They are given up, and its change can no longer be undone.` }
    : { action: 'withhold', reason: risk };
}
