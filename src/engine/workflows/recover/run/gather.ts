import type { AskOthers } from '../../../model/other-voters.ts';
import type { OldVoter } from '../../../model/run-report.ts';
import { productNamed, SNAPSHOT_FORMATS } from '../../../products/index.ts';
import type { Product } from '../../../products/product.ts';
import { settleAll } from '../../../system/parallel.ts';
import type { RunBackup } from './backup.ts';
import { decideCourse, type Decided } from '../../../cluster/situation/decide.ts';
import {
  type BackupFacts,
  type CourseFacts,
  type HostHistory,
  type RunFacts,
  type About,
  type AnswerTo,
  type DiskFacts,
  keyOf,
  type Question,
  type QuestionKind,
} from '../../../cluster/situation/facts.ts';
import type { RunJournal } from './journal.ts';
import type { RunOptions } from './options.ts';
import type { RunCase } from './run-case.ts';
import type { Survey, SurveyedHost } from './survey.ts';

const ASK_OTHERS_MS = 2000;

/** Where the facts of a decision come from. */
export interface Sources extends RunBackup {
  readonly survey: Survey;
  readonly runCase: RunCase;
  readonly options: RunOptions;
}

/** Reduces the survey, the backup, the journal and the flags to plain data. */
export function gatherFacts(sources: Sources): CourseFacts {
  const { survey, options } = sources;
  return {
    product: describeProduct((survey.hosts[0] as SurveyedHost).server.product),
    installer: survey.hosts[0]?.server.owner?.title,
    hosts: survey.hosts.map(({ server: _server, ...facts }) => facts),
    missing: survey.missing,
    backup: describeBackup(sources),
    run: describeRun(sources.runCase.journal, sources),
    flags: {
      keep: options.keep ?? null,
      replace: options.replace ?? [],
      selfAddress: options.selfAddress ?? null,
      overrides: options.overrides ?? [],
    },
  };
}

export type Answering = { [Kind in QuestionKind]: (about: About<Kind>) => Promise<AnswerTo<Kind>> };

/** Gives `decideCourse` the facts that it asks for, until it has decided. */
export async function decideWith(facts: CourseFacts, answering: Partial<Answering>): Promise<Decided> {
  const answers = new Map<string, unknown>();
  const answer = async (question: Question): Promise<void> => {
    const ask = answering[question.kind] as ((about: Question['about']) => Promise<unknown>) | undefined;
    if (ask === undefined) throw new Error(`the question "${question.kind}" cannot be answered here`);
    answers.set(keyOf(question), await ask.call(answering, question.about));
  };
  for (;;) {
    const result = decideCourse(facts, answers);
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

export function describeProduct({ name, title, membership, recovery }: Product): CourseFacts['product'] {
  return {
    name,
    title,
    rejoinsWithOldId: membership.rejoinsWithOldId,
    learnsNewAddresses: membership.learnsNewAddresses,
    recognisesDefaults: recovery.holdsOnlyDefaults !== null,
    recognisesOwnCommands: recovery.loadOwnCommandTest !== undefined,
  };
}

function describeBackup({ snapshot, fetched }: RunBackup): BackupFacts | null {
  if (snapshot === null) return null;
  const name = SNAPSHOT_FORMATS.get(snapshot.format)?.product ?? null;
  return {
    snapshot,
    flag: fetched === undefined ? '--snapshot' : '--repo',
    shippedTo: fetched?.shipped.commitFloor ?? 0,
    product: name === null ? null : { name, title: productNamed(name).title },
  };
}

function describeRun(journal: RunJournal, { survey, options }: Sources): RunFacts {
  const confirmed = journal.all('confirmed');
  const { rebuild } = journal;
  const joined = journal.sinceRebuild('joined').map(({ host }) => host);
  const history = (host: string): HostHistory => ({
    rejoin: journal.rejoin(host)?.stage ?? null,
    mayHoldOldData: journal.mayHoldOldData(host),
    isRenewed: rebuild?.host === host || joined.includes(host),
  });
  return {
    caseDir: journal.caseDir,
    rebuild: rebuild && {
      ...rebuild,
      source: confirmed.findLast(({ preview }) => preview.source !== null)?.preview.source ?? null,
      loss: journal.all('rebuild').at(-1)?.loss ?? { verdict: 'possible', lines: [] },
    },
    oldVoters: (rebuild && confirmed.at(-1)?.preview.oldVoters) ?? null,
    // The journal of an older release does not record the words.
    repeated: (options.replace ?? []).filter((word) =>
      confirmed.some(({ replace }) => replace?.includes(word) ?? true),
    ),
    hosts: new Map(survey.hosts.map(({ name }) => [name, history(name)])),
  };
}
