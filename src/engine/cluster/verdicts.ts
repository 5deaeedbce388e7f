// Good news can be made only here, and only from the evidence for it.
import type { MemberList } from '../live/member-list.ts';
import { counted } from '../model/measure-words.ts';
import type { IndexRange } from '../model/pick-report.ts';
import type { RunReport } from '../model/run-report.ts';
import type { Fact } from './fact.ts';
import type { UnsharedWrites } from './history.ts';

declare const proven: unique symbol;

/** No other module can write a value of this type. */
interface Proven {
  readonly [proven]: true;
}

export type StatedLoss = RunReport['loss'];
export type Loss = StatedLoss & ({ readonly verdict: 'possible' | 'certain' } | Proven);

/**
 * Why a course takes no write away from a host.
 * - `kept`: its server goes on serving, or its data is what survives.
 * - `empty`: no client has written to its data.
 * - `follows`: it follows the leader whose history survives.
 * - `contained`: its log was compared with the one that survives.
 * - `rebuild`: the statement about the rebuild covers it.
 * - `confirmed`: an interrupted command has accounted for its data, and begun to set it aside.
 */
export type Proof = 'kept' | 'empty' | 'follows' | 'contained' | 'rebuild' | 'confirmed';

/** Writes that a course gives up, or of which that is unknown. */
export interface WritesAtRisk {
  readonly host: string;
  readonly writes: Fact<UnsharedWrites>;
  /** How the data outlives the course. */
  readonly keptBy: keyof typeof KEPT_BY;
}

const KEPT_BY = {
  copy: 'A copy of its data is kept before it starts.',
  'set-aside': 'Its data is set aside on that host.',
  nothing: 'That data ends with the process.',
} as const;

/**
 * @param accounts One for each host of the course.
 * @param rebuild What the ranking of the disks or the restore has found, if the cluster is rebuilt.
 * @param earlier What the operator's own attempts are seen to have lost.
 */
export function judgeLoss(
  accounts: readonly (Proof | WritesAtRisk)[],
  rebuild: StatedLoss | null,
  earlier: readonly StatedLoss[] = [],
): Loss {
  if (accounts.length === 0 || (rebuild === null && accounts.includes('rebuild')))
    throw new Error('a loss needs evidence');
  const losses = accounts.flatMap((account) => (typeof account === 'string' ? [] : describeRisk(account)));
  return worstLoss([...earlier, ...(rebuild === null ? [] : [rebuild]), ...losses]) as Loss;
}

export function worstLoss(losses: readonly StatedLoss[]): StatedLoss {
  const verdict = (['certain', 'possible'] as const).find((each) => losses.some((loss) => loss.verdict === each));
  // A certain loss must not stand below good news.
  const ordered = losses.toSorted((a, b) => Number(b.verdict === 'certain') - Number(a.verdict === 'certain'));
  return { verdict: verdict ?? 'none', lines: [...new Set(ordered.flatMap(({ lines }) => lines))] };
}

export function describeRisk({ host, writes, keptBy }: WritesAtRisk): StatedLoss {
  const kept = KEPT_BY[keptBy];
  if (!writes.isKnown) {
    const line = `It is not proven that the cluster has every write of ${host}, because ${writes.reason}. ${kept}`;
    return { verdict: 'possible', lines: [line] };
  }
  const held = `${host} holds ${describeWrites(writes.value)}`;
  if (writes.value.isCommitted)
    return { verdict: 'certain', lines: [`${held} that the cluster will not have. ${kept}`] };
  const fate = keptBy === 'copy' ? 'a start may cut from its log' : 'the cluster will not have';
  return { verdict: 'possible', lines: [`${held} that may have been acknowledged, and that ${fate}. ${kept}`] };
}

/** @param cut The commands that a forced start has cut from the log of this host. */
export function describeCut(host: string, cut: IndexRange): StatedLoss {
  const line =
    `A forced start has cut ${describeEntries(cut)} from the log of ${host}. Such entries may have been ` +
    'acknowledged, and the cluster has only the writes that its database had already applied.';
  return { verdict: 'possible', lines: [line] };
}

function describeEntries({ from, to }: IndexRange): string {
  return from === to ? `entry ${from}` : `entries ${from}-${to}`;
}

/** For example `4 committed writes (entries 18-21)`. */
export function describeWrites({ from, to, count, isCommitted }: UnsharedWrites): string {
  const noun = isCommitted ? 'committed write' : 'write';
  return `${count === null ? `${noun}s` : counted(count, noun)} (${describeEntries({ from, to })})`;
}

/** How the states of the members differ, or null if they are equal as far as the product can show. */
export type StateDifference = Fact<string | null> & {
  /** The servers that differ from their leader, if that is how they were compared. */
  readonly oddEndpoints?: readonly string[];
};

export type Health = {
  readonly healthyVoters: number;
  /** Why the states could not be compared, as a sentence. */
  readonly notChecked: string | null;
} & (
  | ({ readonly verdict: 'healthy' } & Proven)
  | { readonly verdict: 'degraded' }
  | { readonly verdict: 'diverged'; readonly difference: string; readonly oddEndpoints: readonly string[] }
);

/** @param list The members after a read that needs a majority, with the silent ones marked as down. */
export function judgeHealth(list: MemberList, states: StateDifference): Health {
  const voters = list.members.filter(({ role }) => role === 'voter');
  const found = {
    healthyVoters: voters.filter(({ healthy }) => healthy).length,
    notChecked: states.isKnown ? null : `The members' data was not compared: ${states.reason}.`,
  };
  const difference = list.unequalStates ?? (states.isKnown ? states.value : null);
  if (difference !== null)
    return { ...found, verdict: 'diverged', difference, oddEndpoints: states.oddEndpoints ?? [] };
  if (list.leader === null || found.healthyVoters < voters.length) return { ...found, verdict: 'degraded' };
  return { ...found, verdict: 'healthy' } as Health;
}

/** @param health Null if no cluster was seen to serve. */
export function judgeOutcome(health: Health | null, wantedVoters: number): 'done' | 'partial' {
  return health?.verdict === 'healthy' && health.healthyVoters >= wantedVoters ? 'done' : 'partial';
}
