import { quorumOf } from '../../raft/core/types.ts';
import { calledIn, type RecoveryPlan } from '../../model/plan.ts';
import { mdBlock, mdCode, mdTable, mdText } from '../../model/markdown-text.ts';

/** When the plan is the wrong thing to do. */
export function notToAct(plan: RecoveryPlan): string[] {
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

/** What the exit codes of the commands above mean for whoever holds this page. */
export function exitTable(undo: string): string[] {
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
          'do what the message says; lift a rule only when two people agree',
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

/** Each file as the plan changes it. */
export function changeAppendix(plan: RecoveryPlan): string[] {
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
