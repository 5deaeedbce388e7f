// Judges a repair by the ledger of acknowledged writes.
import type { EventKind, Story } from '../story.ts';
import type { Observation } from './observe.ts';
import type { Operation } from './robot.ts';

export const VERDICTS = [
  'repaired',
  'finished',
  'justified question',
  'dead end',
  'loop',
  'harm',
  'not set up',
] as const;
export type Verdict = (typeof VERDICTS)[number];

export interface Judgement {
  readonly verdict: Verdict;
  readonly reason: string;
}

export interface Evidence {
  readonly story: Story;
  readonly acknowledged: readonly string[];
  /** Whether a reachable host had both a log and a database when the story ended. */
  readonly hadIntactDisk: boolean;
  readonly before: Observation;
  readonly operation: Operation;
  readonly after: Observation;
}

const FORGETS: readonly EventKind[] = ['wipe', 'nolog', 'rollback', 'clone'];

export function isPassed(verdict: Verdict): boolean {
  return verdict === 'repaired' || verdict === 'finished' || verdict === 'justified question';
}

function countStruck({ events }: Story, kinds: readonly EventKind[]): number {
  return new Set(events.filter(({ kind }) => kinds.includes(kind)).map(({ host }) => host)).size;
}

/** Two histories need a forced cluster, or a member that ran after it had forgotten its promises. */
function mayHaveForked(story: Story): boolean {
  const { events } = story;
  const ranForgetful = events.some(
    ({ kind, host }, at) =>
      FORGETS.includes(kind) && events.slice(at).some((later) => later.kind === 'start' && later.host === host),
  );
  return story.size > 1 && (ranForgetful || countStruck(story, ['force', 'restore']) > 0);
}

/** Whether the story can have caused a question. A rule that is not listed here is never justified. */
export function isJustified(story: Story, question: string): boolean {
  switch (question) {
    case 'start-cannot-help':
      return countStruck(story, ['cut']) > 0;
    case 'cut-off':
    case 'quorum-present':
    case 'others-unidentified':
      return countStruck(story, ['cut']) > 0 || mayHaveForked(story);
    case 'hosts-disagree':
    case 'state-differs':
    case 'forced-recovery':
      return mayHaveForked(story);
    case 'certain-loss':
    case 'no-source':
      return mayHaveForked(story) || countStruck(story, [...FORGETS, 'baddb', 'off']) > story.size / 2;
    case 'nodes-unreachable':
      return countStruck(story, ['off']) > 0;
    case 'name-in-use':
      return countStruck(story, ['rename']) > 0;
    default:
      return false;
  }
}

function countLost({ acknowledged, before, after }: Evidence): number {
  const holds = ({ hosts }: Observation, key: string): boolean => hosts.some(({ keys }) => keys.includes(key));
  return acknowledged.filter((key) => holds(before, key) && !holds(after, key)).length;
}

function findHarm(evidence: Evidence): string | null {
  const { before, operation, after } = evidence;
  if (operation.end === 'false success') return operation.lastMessage;
  const lostCount = countLost(evidence);
  const wasWarned = operation.executed.some((preview) => (preview?.loss?.verdict ?? 'none') !== 'none');
  if (lostCount > 0 && !wasWarned) return `${lostCount} acknowledged keys of a reachable disk are lost unannounced`;
  if (before.isServing && !after.isServing) return `the cluster no longer serves: ${operation.lastMessage}`;
  return null;
}

export function judge(evidence: Evidence): Judgement {
  const { story, operation, after, hadIntactDisk } = evidence;
  const { end, executed, questions, lastMessage } = operation;
  const harm = findHarm(evidence);
  if (harm !== null) return { verdict: 'harm', reason: harm };
  if (end === 'timed out') return { verdict: 'dead end', reason: lastMessage };
  if (end === 'needs backup')
    return { verdict: hadIntactDisk ? 'dead end' : 'justified question', reason: lastMessage };
  if (end === null) return { verdict: executed.length > 1 ? 'loop' : 'dead end', reason: lastMessage };
  if (!after.isWhole) return { verdict: 'dead end', reason: 'doctor finds nothing, but not all hosts serve as voters' };
  const needless = questions.find((question) => !isJustified(story, question));
  if (needless !== undefined) return { verdict: 'dead end', reason: `the story gives no cause for ${needless}` };
  const lostCount = countLost(evidence);
  const reason = lostCount > 0 ? `${lostCount} keys were given up after a warning` : '';
  return { verdict: questions.length > 0 ? 'justified question' : 'repaired', reason };
}
