import { mdBlock, mdCode, mdTable, mdText } from '../../model/markdown-text.ts';
import { calledIn, type RecoveryPlan, shortPlanId } from '../../model/plan.ts';
import { recoveryBlanks, recoverySteps } from './recovery-steps.ts';
import type { Runbook } from './runbook.ts';
import type { RunbookWords } from './words.ts';
import { undoCommand } from '../recover/commands.ts';
import { formatCommand } from '../../model/command.ts';
import { quorumOf } from '../../raft/core/types.ts';

/** The steps of a recovery in order, gates in between, when not to act, and how to roll back. */
export function recoveryRunbook(plan: RecoveryPlan, words: RunbookWords): Runbook {
  const undo = formatCommand(undoCommand(plan, words.plan));
  return {
    title: `make ${mdText(plan.source)} a cluster of one`,
    before: [...summary(plan), ...notToAct(plan)],
    steps: recoverySteps(plan, words),
    after: [...wayBack(plan, undo), ...exitTable(undo), ...changeAppendix(plan)],
    blanks: [...(words.blanks ?? []), ...recoveryBlanks(plan)],
  };
}

function summary(plan: RecoveryPlan): string[] {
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
    ['In doubt', loss.inDoubt === null ? 'nothing' : `${describeEntries(loss.inDoubt)}, decision: **${plan.inDoubt}**`],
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

function describeEntries({ from, to }: { from: number; to: number }): string {
  return from === to ? `entry ${from}` : `entries ${from} to ${to}`;
}

function wayBack(plan: RecoveryPlan, undo: string): string[] {
  return [
    '## Rollback',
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

/** The situations in which the plan must not be applied. */
function notToAct(plan: RecoveryPlan): string[] {
  const voters = plan.cluster.members.filter((member) => member.role === 'voter');
  const quorum = quorumOf(Math.max(1, voters.length));
  const names = voters
    .map(({ id }) => mdText(calledIn(plan)(id)))
    .sort()
    .join(', ');
  const majority =
    voters.length === 0
      ? 'If a majority of the voters can run again'
      : `If ${quorum} of the ${voters.length} voters (${names}) can run again, with the disks they had`;
  const { loss, quorum: read } = plan.why;
  const disks =
    loss.verdict === 'none' || read.needed === 0
      ? []
      : [
          `- If one more disk can be read, even a dead machine's: read it first and plan again with it. ` +
            `${read.surveyed} of ${read.voters} voters were read, ` +
            `${read.needed} more would prove that nothing is missing.`,
        ];
  return [
    '## When not to act',
    '',
    `- ${majority}: start them, and do nothing else. They elect a leader and lose nothing; ` +
      'after this plan the others can never rejoin with their data.',
    '- If a leader answers somewhere, however slowly: there is a majority. Find the network fault.',
    ...disks,
    '- If someone else is working on this cluster already: one recovery at a time.',
    `- If anything wrote to ${plan.dataDir === null ? 'the data' : mdCode(plan.dataDir)} since the plan was made: ` +
      'recover apply notices and refuses (exit 7). Plan again; do not force it.',
    '',
  ];
}

/** Explains the exit codes of the runbook's commands. */
function exitTable(undo: string): string[] {
  return [
    '## When a command does not exit with 0',
    '',
    ...mdTable(
      ['exit', 'means', 'do'],
      [
        ['2', 'wrong usage', 'read the message, correct the command'],
        ['3', 'checked, and something is wrong', 'keep traffic away; read which check failed'],
        [
          '4',
          'refused by a safety rule, nothing was changed',
          'do what the message says; override a rule only when two people agree',
        ],
        ['5', 'not confirmed, nothing was changed', 'start the step again'],
        ['6', 'not reachable in time', 'check that the server runs, then repeat the command'],
        ['7', 'the data is not as the plan saw it', 'make a new plan; do not force this one'],
        ['8', 'partly done', `repeat the same command: it continues where it stopped. Or undo it: ${mdCode(undo)}`],
      ],
      [0],
    ),
    '',
  ];
}

/** Lists the changes that the plan makes to each file. */
function changeAppendix(plan: RecoveryPlan): string[] {
  if (plan.changes.length === 0) return [];
  const signs = { create: '+', replace: '~', remove: '-' } as const;
  return [
    '## What the plan changes',
    '',
    ...mdBlock(
      plan.changes.flatMap((change) => [
        `${signs[change.kind]} ${change.path}`,
        ...change.lines.map((line) => `    ${line}`),
      ]),
      'text',
    ),
    '',
  ];
}
