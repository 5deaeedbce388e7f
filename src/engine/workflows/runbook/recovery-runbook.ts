import { mdBlock, mdCode, mdTable, mdText } from '../../model/markdown-text.ts';
import { calledIn, type RecoveryPlan, shortPlanId } from '../../model/plan.ts';
import { renderMarkdown } from './markdown.ts';
import { changeAppendix, exitTable, notToAct } from './recovery-sections.ts';
import { blanksOf, stepsOf } from './recovery-steps.ts';
import type { Runbook } from './runbook.ts';
import { type RunbookWords } from './words.ts';
import { undoCommand } from '../recover/commands.ts';
import { formatCommand } from '../../model/command.ts';

/** What a recovery plan says, as Markdown. */
export function renderRunbook(plan: RecoveryPlan, words: RunbookWords): string {
  return renderMarkdown(recoveryRunbook(plan, words));
}

/** The steps of a recovery in order, gates in between, when not to act, and the way back. */
export function recoveryRunbook(plan: RecoveryPlan, words: RunbookWords): Runbook {
  const undo = formatCommand(undoCommand(plan, words.plan));
  return {
    title: `make ${mdText(plan.source)} a cluster of one`,
    before: [...head(plan), ...notToAct(plan)],
    steps: stepsOf(plan, words),
    after: [...wayBack(plan, undo), ...exitTable(undo), ...changeAppendix(plan)],
    blanks: [...(words.blanks ?? []), ...blanksOf(plan)],
  };
}

function head(plan: RecoveryPlan): string[] {
  const { cluster, madeBy, dataDir } = plan;
  const { loss } = plan.why;
  const members = cluster.members.map(({ id }) => mdText(calledIn(plan)(id))).sort();
  const id = cluster.clusterId === null ? 'the store has no cluster id' : mdCode(cluster.clusterId);
  const by = madeBy === undefined ? '' : ` by ${mdText(madeBy)}`;
  const facts = [
    ['Plan', `${shortPlanId(plan)}, made ${plan.createdAt}${by} with raft-inspector ${mdText(plan.tool)}`],
    ['Cluster', `${id}, ${mdText(plan.product ?? plan.store)}, ${members.join(', ')}`],
    ['Source', `${mdText(plan.source)}, ${dataDir === null ? 'from a copy' : mdCode(dataDir)}`],
    ['Loss', `**${loss.verdict.toUpperCase()}** (${loss.proof.replaceAll('-', ' ')}): ${mdText(loss.statement)}`],
    ['In doubt', loss.inDoubt === null ? 'nothing' : `${entryWords(loss.inDoubt)}, decision: **${plan.inDoubt}**`],
    ['Digest', mdCode(plan.digest)],
  ];
  return [
    ...mdTable(['', ''], facts),
    '',
    ...(plan.notes.length === 0
      ? []
      : ['Notes of the plan:', '', ...plan.notes.map((note) => `- ${mdText(note)}`), '']),
  ];
}

function entryWords({ from, to }: { from: number; to: number }): string {
  return from === to ? `entry ${from}` : `entries ${from} to ${to}`;
}

function wayBack(plan: RecoveryPlan, undo: string): string[] {
  return [
    '## The way back',
    '',
    `At any point, until ${mdText(plan.rollback.until)}: stop the server, then`,
    '',
    ...mdBlock([undo, `${undo} --execute`], 'sh'),
    '',
    'The original files come back and are compared with the backup by their digests. ' +
      'What was there before the undo is kept beside them.',
    '',
  ];
}
