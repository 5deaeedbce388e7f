// Connects the pure decisions with whatever answers their questions.
import type { AskOthers } from '../model/other-voters.ts';
import type { OldVoter } from '../model/run-report.ts';
import type { Product } from '../products/product.ts';
import { settleAll } from '../system/parallel.ts';
import {
  type About,
  type Answers,
  type AnswerTo,
  type CourseFacts,
  type DiskFacts,
  keyOf,
  type OpenQuestions,
  type Question,
  type QuestionKind,
} from './situation/facts.ts';

const ASK_OTHERS_MS = 2000;

export type Answering = { [Kind in QuestionKind]: (about: About<Kind>) => Promise<AnswerTo<Kind>> };

/** Gives a decision the facts that it asks for, until it has decided. */
export async function decideWith<T extends object>(
  decide: (facts: CourseFacts, answers: Answers) => T | OpenQuestions,
  facts: CourseFacts,
  answering: Partial<Answering>,
): Promise<T> {
  const answers = new Map<string, unknown>();
  const answer = async (question: Question): Promise<void> => {
    const ask = answering[question.kind] as ((about: Question['about']) => Promise<unknown>) | undefined;
    if (ask === undefined) throw new Error(`the question "${question.kind}" cannot be answered here`);
    answers.set(keyOf(question), await ask.call(answering, question.about));
  };
  for (;;) {
    const result = decide(facts, answers);
    if (!('questions' in result)) return result;
    await settleAll(result.questions.map(answer));
  }
}

/** Asks whether these voters of the cluster that a disk belongs to are running. */
export function askAboutVoters(ask: AskOthers, { evidence }: DiskFacts, product: Product, voters: readonly OldVoter[]) {
  const { store, software, clusterId } = evidence.report;
  return ask({
    store,
    product: software?.name ?? product.name,
    clusterId,
    voters: voters.map((voter) => ({ ...voter, clientAddresses: [] })),
    timeoutMs: ASK_OTHERS_MS,
  });
}

export function describeProduct({ name, title, membership, recovery, data }: Product): CourseFacts['product'] {
  return {
    name,
    title,
    rejoinsWithOldId: membership.rejoinsWithOldId,
    learnsNewAddresses: membership.learnsNewAddresses,
    recognisesDefaults: recovery.holdsOnlyDefaults !== null,
    recognisesOwnCommands: recovery.foundsWithoutRevision,
    restoresKeys: data !== null,
    forcingCutsLog: recovery.forcingCutsLog,
  };
}
