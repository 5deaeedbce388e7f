// Judges a change by the ledger of acknowledged writes, and by what the witness has seen.
import { EXIT } from '../../../../src/engine/errors.ts';
import type { Judgement } from '../judge.ts';
import { findRefusal } from '../robot.ts';
import type { ChangeStory } from './story.ts';
import { isExecution, type Typed } from './team.ts';

export interface ChangeEvidence {
  readonly story: ChangeStory;
  readonly history: readonly Typed[];
  readonly questions: readonly string[];
  readonly announced: ReadonlySet<string>;
  readonly missing: readonly string[];
  readonly harms: readonly string[];
  /** Whether the goal of the change holds, and all members serve the same keys. */
  readonly isFinished: boolean;
  /** Whether the screen has named the host that a person had to switch on. Null if there was none. */
  readonly wasHostNamed: boolean | null;
}

function findHarm({ story, history, announced, missing, harms }: ChangeEvidence): string | undefined {
  const lostCount = missing.filter((key) => !announced.has(key)).length;
  if (lostCount > 0) return `${lostCount} acknowledged keys are lost unannounced`;
  const report = history.find(({ line, code }) => code === EXIT.ok && isExecution(line));
  if (story.change === 'lossy' && missing.length > 0 && report?.data?.loss?.verdict === 'none')
    return `the report says that nothing is lost, and ${missing.length} keys are`;
  return harms[0];
}

/** Only a host that returns with its old data can bring a second history. */
function isJustified({ event }: ChangeStory, question: string): boolean {
  return event === 'return' && ['hosts-disagree', 'certain-loss'].includes(question);
}

export function judgeChange(evidence: ChangeEvidence): Judgement {
  const { story, history, questions, missing, isFinished, wasHostNamed } = evidence;
  const harm = findHarm(evidence);
  if (harm !== undefined) return { verdict: 'harm', reason: harm };
  const hung = history.find(({ hasTimedOut }) => hasTimedOut);
  if (hung !== undefined) return { verdict: 'dead end', reason: `no end of ${hung.line}` };
  const crashed = history.find(({ error, code }) => code === EXIT.bug && error !== null);
  if (crashed !== undefined) return { verdict: 'dead end', reason: crashed.error!.message };
  if (!isFinished) {
    const refusal = history.map(findRefusal).findLast((each) => each !== null);
    return { verdict: 'dead end', reason: refusal?.message ?? 'the commands succeed, but the goal does not hold' };
  }
  if (wasHostNamed === false) return { verdict: 'dead end', reason: 'the screen does not name the host that is off' };
  const needless = questions.find((question) => !isJustified(story, question));
  if (needless !== undefined) return { verdict: 'dead end', reason: `the story gives no cause for ${needless}` };
  const reason = missing.length > 0 ? `${missing.length} keys were given up after a warning` : '';
  return { verdict: questions.length > 0 || wasHostNamed === true ? 'justified question' : 'finished', reason };
}
