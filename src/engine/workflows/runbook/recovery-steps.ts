import { keptAlarmFindings } from '../../model/kept-alarms.ts';
import { kubernetesSteps } from '../../model/kubernetes.ts';
import { formerMembers, ownTools, whyRehearsedOffline } from '../recover/plan-product.ts';
import { mdBlock, mdText } from '../../model/markdown-text.ts';
import { calledIn, type RecoveryPlan, shortPlanId, startHints } from '../../model/plan.ts';
import type { LossVerdict } from '../../model/pick-report.ts';
import { addressBlank, grow } from './growth-steps.ts';
import { type Blank, blank, type RunbookStep } from './runbook.ts';
import { type RunbookWords, saveStep, startedBy } from './words.ts';
import { planCommand } from '../recover/commands.ts';
import { commandText, flagWords, formatCommand, shellCommand, unquoted, withFlags } from '../../model/command.ts';

const DATA_DIRECTORY = blank('DATA_DIRECTORY', '<directory>', 'data directory of the source');
const CHECK: Blank = {
  name: 'CHECK',
  what: 'a check of your own: a command that exits with 0 when the data is right; empty: none',
  typed: '${CHECK:+--check "$CHECK"}',
  shown: '',
  isOptional: true,
};

/** What the plan does not tell. */
export function blanksOf({ joins }: RecoveryPlan): Blank[] {
  return [DATA_DIRECTORY, CHECK, ...joins.map(({ member }, at) => addressBlank(member, at))];
}

/** All steps of a recovery, in the order that keeps data safe: gates and fences before anything starts. */
export function stepsOf(plan: RecoveryPlan, words: RunbookWords): RunbookStep[] {
  return [
    ...stopEverything(plan),
    ...agree(plan, words),
    ...change(plan, words),
    ...startAndVerify(plan, words),
    ...restartKubernetes(plan),
    ...grow(plan, words),
    ...finish(plan, words),
  ];
}

/** Before the source may be touched, nothing else may write or come back. */
function stopEverything(plan: RecoveryPlan): RunbookStep[] {
  const dead = plan.dead.map(calledIn(plan)).map(mdText).sort().join(', ');
  return [
    {
      id: 'majority-gone',
      title: 'The majority cannot return',
      text: [
        `${dead === '' ? 'The other members' : dead} will not come back with the data they had. ` +
          'Someone who knows the machines has to confirm this.',
      ],
      gate: 'Is the majority gone permanently? Who confirms it?',
    },
    {
      id: 'stop-writes',
      title: 'Stop write traffic',
      text: [
        'Take clients off: at the load balancer, in the applications, or with a firewall on the client port. ' +
          'A write that reaches another copy of the data now is lost.',
      ],
      expect: 'no client is connected and none retries',
      otherwise: 'find out which clients still write; do not continue',
      gate: 'Is write traffic stopped? How was it checked?',
    },
    fence(plan),
    {
      id: 'stop-source',
      title: 'Stop the server of the source',
      text: ['Nothing may have the directory open: a unit that restarts it, a static pod, a backup job.'],
      expect: 'the preview below finds no process that has the directory open',
      otherwise: 'the refusal names the process and how to stop it',
      isDone: 'Is it stopped?',
    },
  ];
}

function fence(plan: RecoveryPlan): RunbookStep {
  const { fences } = plan;
  const [id, title] = ['fence', 'Fence the others first'];
  if (fences.length === 0) return { id, title, text: ['The plan names nothing to fence.'] };
  const lines = [...fences]
    .sort((a, b) => (a.member < b.member ? -1 : 1))
    .map(({ member, addresses, action }) => {
      const name = calledIn(plan)(member);
      const known = [member, ...addresses].filter((text) => text !== name);
      const where = known.length === 0 ? '' : ` (${known.map(mdText).join(', ')})`;
      return `- **${mdText(name)}**${where}: ${mdText(action)}`;
    });
  return {
    id,
    title,
    text: [
      'A member that comes back with old data forms a second cluster. Before anything is started:',
      lines.join('\n'),
      'On each of their hosts:',
      ...formerMembers(plan).steps.flatMap(({ text, command }) => [
        mdText(text),
        ...(command === undefined ? [] : [mdBlock([command], 'text').join('\n')]),
      ]),
    ],
    expect: 'each of them is off and cannot start by itself (unit disabled, manifest moved, volume detached)',
    otherwise: 'do not continue: two clusters with one name are worse than none',
    gate: 'Is each of them fenced? By whom, how?',
  };
}

function agree(plan: RecoveryPlan, words: RunbookWords): RunbookStep[] {
  return [
    {
      id: 'read',
      title: 'Read the plan',
      text: ['Two people read it.'],
      commands: [
        formatCommand(planCommand('recover show', words.plan)),
        formatCommand(planCommand('recover lint', words.plan)),
      ],
      isResumable: true,
      expect: `\`PLAN ${shortPlanId(plan)}\` in the first line, no error from lint`,
      otherwise: 'make a new plan; never edit one by hand',
      gate: `Do two people agree to ${mdText(lossWords(plan))}? Which two?`,
    },
    rehearse(plan, words),
  ];
}

/** Where no server can be started on the copy, exit 11 is the best result there is, and people decide on it. */
function rehearse(plan: RecoveryPlan, words: RunbookWords): RunbookStep {
  const line = formatCommand(planCommand('recover rehearse', words.plan));
  const step: RunbookStep = {
    id: 'rehearse',
    title: 'Rehearse on a copy',
    text: ['The whole plan runs on copies; the data itself is not touched.'],
    commands: [line],
    isResumable: true,
    expect: 'PASSED, exit 0',
    otherwise:
      'read which phase failed. Unverifiable (exit 11) means that no server was there to start the copy with: ' +
      'decide whether that is enough',
  };
  const why = whyRehearsedOffline(plan);
  if (why === null) return step;
  const offline: RunbookStep = {
    ...step,
    expect: `UNVERIFIABLE, exit 11, because ${mdText(why)}`,
    otherwise: 'read which phase failed',
    gate: 'No server was started on the copy. Is the offline check enough? Who decides?',
  };
  return { ...offline, pieces: [{ ...offline, commands: [`${line} || test $? -eq 11`] }] };
}

const LOSSES: Readonly<Record<LossVerdict, string>> = {
  none: 'this plan, which loses nothing',
  possible: 'a possible loss',
  unknown: 'an unknown loss',
  certain: 'a certain loss',
};

function lossWords(plan: RecoveryPlan): string {
  const { verdict, inDoubt } = plan.why.loss;
  const doubt = inDoubt === null ? '' : `, and to ${plan.inDoubt} what is in doubt`;
  return `${LOSSES[verdict]}${doubt}`;
}

function change(plan: RecoveryPlan, words: RunbookWords): RunbookStep[] {
  const isCopy = plan.dataDir === null;
  const data = isCopy ? unquoted(DATA_DIRECTORY.typed) : undefined;
  const preview = withFlags(planCommand('recover apply', words.plan), { data });
  const apply: RunbookStep = {
    id: 'apply',
    title: 'Apply',
    text: [
      'It makes and verifies a backup, builds the result beside the data, checks it, and swaps it in. ' +
        'You can interrupt it at any point.',
    ],
    commands: [formatCommand(withFlags(preview, { execute: true, confirm: words.confirm }))],
    expect: `\`APPLIED  plan ${shortPlanId(plan)}\`, exit 0`,
    otherwise:
      'exit 8: run the same command again, it continues where it stopped. ' +
      `\`${formatCommand(planCommand('recover status', words.plan))}\` shows how far it got`,
    isResumable: true,
  };
  return [
    {
      id: 'preview',
      title: 'Preview',
      text: isCopy ? ['The plan was made from a copy: fill in the data directory, here and below.'] : [],
      commands: [formatCommand(preview)],
      expect: 'PREVIEW, every check ok, exit 0',
      otherwise: 'see the table of exit codes; what is refused here would be refused below',
      isResumable: true,
    },
    { ...apply, gate: 'Is it applied? At what time?', pieces: [apply] },
  ];
}

function startAndVerify(plan: RecoveryPlan, words: RunbookWords): RunbookStep[] {
  const hints = [
    ...startHints(plan),
    ...keptAlarmFindings(plan.alarms).map(({ message, fix }) => `Note that ${message}. ${fix}`),
  ];
  const { connection } = words;
  const source = mdText(plan.source);
  const start: RunbookStep = {
    id: 'start',
    title: `Start ${source}`,
    text: [hints.length === 0 ? 'Start it as usual.' : hints.map((hint) => `- ${mdText(hint)}`).join('\n')],
    ...startedBy(plan.source, words),
    expect: 'it leads alone within seconds',
    otherwise: 'stop it, keep its log, and go to the way back',
  };
  return [
    { ...start, pieces: [start, ...leads(words)] },
    {
      id: 'verify',
      title: 'Verify',
      text: [
        'Give it a check of your own as well, with `--check`: a command that exits with 0 when the data is right.',
        ...(connection === null
          ? [`This tool cannot query a running cluster of this kind. Check with ${mdText(ownTools(plan))}.`]
          : []),
      ],
      commands: verifyCommands(plan, words),
      isResumable: true,
      expect: connection === null ? `one leader, ${source} alone, a write accepted and read back` : 'VERIFIED, exit 0',
      otherwise: 'keep traffic away, stop the server, and go to the way back',
      gate: 'Is it verified, with a check of your own data? Who looked?',
    },
  ];
}

function restartKubernetes({ kubernetes }: RecoveryPlan): RunbookStep[] {
  if (kubernetes === undefined) return [];
  return [
    {
      id: 'restart-kubernetes',
      title: 'Restart the Kubernetes control plane',
      text: kubernetesSteps(kubernetes).map((step) => `${mdText(step)}.`),
      expect: 'a new Deployment gets its ReplicaSet',
      otherwise: 'look for an API server or a controller manager that was not restarted',
      isDone: 'Are they restarted on every control plane host?',
    },
  ];
}

/** Waits for the cluster before anything is asked of it. */
function leads({ connection }: RunbookWords): RunbookStep[] {
  if (connection === null) return [];
  const wait = commandText('member list', [], connection);
  return [{ id: 'leads', title: 'It leads', text: [], wait, timeout: '5m' }];
}

function verifyCommands({ checks }: RecoveryPlan, words: RunbookWords): string[] {
  if (words.connection === null) return [];
  const verify = planCommand('recover verify', words.plan);
  if (checks.length > 0) return [formatCommand(withFlags(verify, { check: checks, ...words.connection }))];
  // The shell expands the operator's check to a flag with its value, or to nothing.
  return [
    formatCommand(shellCommand(unquoted(formatCommand(verify)), unquoted(CHECK.typed), ...flagWords(words.connection))),
  ];
}

function finish(plan: RecoveryPlan, words: RunbookWords): RunbookStep[] {
  const { connection } = words;
  const list = connection === null ? [] : [commandText('member list', [], connection)];
  const shown = connection === null ? '' : 'verify exits with 0; ';
  const report = `report-${shortPlanId(plan)}-${words.made}.html`;
  const isGood = connection === null ? 'Is it healthy, by your own check as well' : 'Did verify exit with 0';
  return [
    {
      id: 'reopen',
      title: 'Reopen traffic',
      text: ['Only when the cluster is healthy and the data is right.'],
      commands: [...verifyCommands(plan, words), ...list],
      isResumable: true,
      expect: `${shown}${plan.targetMembers} voters, all healthy`,
      otherwise: 'traffic stays closed',
      gate: `${isGood}? Who opens the traffic?`,
    },
    ...(connection === null ? [] : [saveStep(`after-${shortPlanId(plan)}`, { ...words, connection })]),
    {
      id: 'report',
      title: 'Write it down',
      text: [
        connection === null ? 'First make a backup of the new cluster.' : '',
        'Two people sign the report. Put what you learned into this runbook and into a drill.',
      ].filter((text) => text !== ''),
      commands: [
        `test -e ${report} || ${formatCommand(withFlags(planCommand('recover report', words.plan), { o: report }))}`,
      ],
      isResumable: true,
      expect: 'RECOVERED in the first line',
      otherwise: 'the report says what is missing',
    },
  ];
}
