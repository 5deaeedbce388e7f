import { mdBlock, mdCode, mdText } from '../../model/markdown-text.ts';
import { describeSoak } from '../upgrade/soak.ts';
import { isPlannedOnHosts, type UpgradePlan } from '../upgrade/upgrade-plan.ts';
import { judgeWayBack, upgradeRules } from '../upgrade/version-rules.ts';
import type { Runbook, RunbookStep } from './runbook.ts';
import { factsTable, type LiveWords, savedFile, saveStep } from './words.ts';
import { commandText } from '../../model/command.ts';

/** The timeout of a step, if the operator restarts the member and if the restart command does. A given soak is added. */
const MANUAL_MINUTES = 300;
const HOOK_MINUTES = 30;

/**
 * Builds the runbook for an upgrade plan, with one step for each member. Each step states how many members are done
 * after it, so a repeated step never moves on to the next member.
 * @param words `file` is the quoted path of the plan.
 */
export function upgradeRunbook(
  plan: UpgradePlan,
  words: LiveWords & { file: string; unsealCommand?: string | undefined },
): Runbook {
  const { members, from, to, kind } = plan;
  const isByHand = plan.hookRestart === null && !isPlannedOnHosts(plan);
  const isRestart = from === to;
  const what = isRestart ? `restart ${kind} ${to}` : `upgrade ${kind} from ${from} to ${to}`;
  const confirm = members.filter(({ role }) => role === 'voter').length < 3 ? words.confirm : undefined;
  const atEnd = judgeWayBack(kind, from, to, members.length, members.length);
  const unseal = { 'unseal-command': words.unsealCommand };
  const waitsForKeys = upgradeRules(kind).startsSealed === true && words.unsealCommand === undefined;
  const minutes = (isByHand || waitsForKeys ? MANUAL_MINUTES : HOOK_MINUTES) + Math.ceil((plan.soakMs ?? 0) / 60_000);
  const saved = `before-${isRestart ? 'restart' : to}-${plan.planId.slice(0, 6)}`;
  // Without hosts, the run takes no snapshot of its own.
  const isGiven = !isRestart && plan.snapshot === null && !isPlannedOnHosts(plan);
  const snapshot = isGiven ? savedFile(saved, words) : undefined;
  const steps = members.map((member, at): RunbookStep => {
    const count = `${at + 1} of ${members.length}`;
    return {
      id: `member-${at + 1}`,
      title: `${isRestart ? 'Restart' : 'Upgrade'} member ${count}`,
      text: [
        `As planned this is ${mdText(member.name)}. The member that leads at that time is restarted last.`,
        ...(isByHand ? ['The command says which member to restart, and waits for it.'] : []),
        ...describeUnsealing(plan, words.unsealCommand),
      ],
      commands: [
        commandText('upgrade run', [words.file], {
          execute: true,
          members: at + 1,
          confirm,
          ...unseal,
          snapshot: at === 0 ? snapshot : undefined,
        }),
      ],
      expect: `${count} done, exit 0`,
      otherwise: 'the others still serve. Fix the problem that it reports, and repeat the command',
      timeout: minutes % 60 === 0 ? `${minutes / 60}h` : `${minutes}m`,
      isResumable: true,
    };
  });
  const noReturn: RunbookStep = {
    id: 'no-return',
    title: 'The point of no return',
    text: [`Once the last member is upgraded, the way back is ${mdText(atEnd.explanation)}.`],
    gate: 'Do two people agree to go on? Which two?',
  };
  return {
    title: mdText(what),
    before: factsTable({
      Plan: `${plan.planId.slice(0, 6)}, made ${plan.createdAt} with raft-inspector ${mdText(plan.tool)}`,
      Cluster: `${mdCode(plan.clusterId)}, ${members.map(({ name }) => mdText(name)).join(', ')}`,
      Restart: isByHand
        ? 'by hand'
        : plan.hookRestart === null
          ? 'through the service on each host'
          : mdCode(plan.hookRestart),
      Soak: describeSoak(plan) ?? 'none',
      Rollback: mdText(plan.wayBack),
    }),
    steps: [
      {
        id: 'healthy',
        title: 'The cluster is healthy',
        text: ['An upgrade stops one member at a time, so all the others must be up.'],
        wait: commandText('member list', [], words.connection),
        timeout: '5m',
        expect: 'one leader, every member up',
        otherwise: 'bring the others back first',
      },
      saveStep(saved, words),
      {
        id: 'look',
        title: 'Look at the plan',
        text: [],
        commands: [commandText('upgrade run', [words.file], { snapshot })],
        isResumable: true,
        expect: 'the members in the order in which they are restarted, the leader last',
        otherwise: `plan again: \`${commandText('upgrade plan')}\``,
      },
      ...steps.slice(0, -1),
      ...(atEnd.isClosed ? [noReturn] : []),
      ...steps.slice(-1),
      {
        id: 'done',
        title: 'Check that all members are healthy',
        text: [],
        commands: [commandText('upgrade status', [words.file])],
        wait: commandText('member list', [], words.connection),
        timeout: '5m',
        isResumable: true,
        expect: 'DONE, and every member up',
        otherwise: 'the list shows which member is down; check the log of that member',
      },
    ],
    after: [
      '## Rolling back a partial upgrade',
      '',
      'This previews the rollback, which begins with the member that has failed. It says what has to be installed first.',
      '',
      ...mdBlock([commandText('upgrade abort', [words.file], { 'roll-back': true, ...unseal })], 'sh'),
    ],
    blanks: [],
  };
}

function describeUnsealing({ kind, hookRestart }: UpgradePlan, unsealCommand: string | undefined): string[] {
  if (upgradeRules(kind).startsSealed !== true) return [];
  if (unsealCommand !== undefined) return ['The server is sealed after its start, and the command unseals it.'];
  const unless = `Unless it has auto-unseal${hookRestart === null ? '' : ' or the restart command unseals it'}`;
  return [
    `The server is sealed after its start. ${unless}, the key holders run \`vault operator unseal\` against it ` +
      'while the command waits.',
  ];
}
