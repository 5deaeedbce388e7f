import type { MembershipPlan } from '../../engine/operations/members/plan.ts';
import type { MemberChangeOnHosts, HostOutcome } from '../../engine/workflows/membership/on-hosts.ts';
import type { Retired, Retiring } from '../../engine/workflows/membership/leaving.ts';
import { showList, showSize } from '../../engine/model/measure-words.ts';
import { joinCaution, type ManualStep, retireWords } from '../../engine/model/old-members.ts';
import type { Product } from '../../engine/products/product.ts';
import { escapeControl } from '../frame/escape.ts';
import { showOnStderr } from '../frame/output-options.ts';
import { hang, manualLines } from './screen.ts';
import type { Lines, Style } from './style.ts';
import type { StartAdvice } from '../../engine/workflows/membership/plan-change.ts';

export function* startAdviceLines({ name, changes, command }: StartAdvice, product: Product, style: Style): Lines {
  const { hostAdvice } = product.recovery;
  const lead = changes.length === 0 ? 'Use this command' : 'If no server is installed there, use this command';
  const steps: ManualStep[] = [
    { text: `${retireWords(hostAdvice, 'any earlier member there')}.` },
    ...(changes.length === 0 ? [{ text: `${joinCaution(hostAdvice)}.` }] : changes),
    command.length === 0
      ? { text: 'Leave its other settings as they are, and start it.' }
      : { text: `${lead}. These are guesses: ${product.membership.guesses}.`, command: command.join('\n') },
  ];
  yield* manualLines(`Start it on the host of ${name}:`, steps, style);
}

/** Shows a command that the operator has to type now. It is shown with --quiet too, and is not wrapped. */
export function showInstruction({ text, command }: Required<ManualStep>): void {
  showOnStderr((style) => [...hang(style, '  ', text), `    ${command}`].map(escapeControl));
}

const LISTS = 'Take it out of your profiles, and of the hosts that snapshot follow is given.';

/** No change updates the lists of hosts that the operator keeps. */
export function* listAdviceLines({ members }: MembershipPlan, style: Style): Lines {
  const joining = members.find(({ sign }) => sign === '+');
  if (joining === undefined) return;
  yield* hang(
    style,
    '  ',
    `Add the host of ${joining.name} to your profiles, and to the hosts that snapshot follow is given.`,
  );
}

/** What the operator does on the host of a member that is removed. */
export function* retireAdviceLines({ members }: MembershipPlan, product: Product, style: Style): Lines {
  const leaving = members.find(({ sign }) => sign === '-');
  if (leaving === undefined) return;
  const when = leaving.healthy ? ', once it is removed' : '';
  const text = `${retireWords(product.recovery.hostAdvice, 'it')}. With its old settings, a server without data may found a new cluster.`;
  yield* manualLines(`On the old host of ${leaving.name}${when}:`, [text, LISTS], style);
}

/** What the command does on the host of a member that leaves, or has done there. */
export function* retiringLines(
  { server, isRunning, forecast }: Retiring,
  done: Retired | undefined,
  style: Style,
): Lines {
  const { host, product, service, data } = server;
  if (done === undefined) {
    const steps = [
      `${isRunning ? `Stop ${product.title}, and keep` : 'Keep'} ${service.title} from starting, also after a reboot.`,
      `Set the data in ${data.dataDir} aside. Nothing is deleted.`,
    ];
    yield* manualLines(`On ${host.name}, this command will:`, steps, style);
    return yield* manualLines('Before you continue:', forecast.warnings, style);
  }
  const kept = `${product.title} is stopped, and stays down until this tool makes the host a member again.`;
  const steps = [
    done.takeBack === null ? kept : { text: `${kept} To start it by hand, first type there:`, command: done.takeBack },
    ...(done.keptIn === null ? [] : [`Its data is kept in ${done.keptIn}.`]),
    LISTS,
  ];
  yield* manualLines(`On ${host.name}:`, steps, style);
}

/** What the command does on each host, or has done there. */
export function* hostChangeLines(change: MemberChangeOnHosts, outcome: HostOutcome | null, style: Style): Lines {
  const { server, leaving, oldBytes, blockedOn, blocks, forecast } = change;
  const { host, product, service, data } = server;
  if (outcome !== null) {
    const { keptIn, changedFiles, unblockedOn, bootNote } = outcome;
    const done = [
      ...(keptIn === null ? [] : [`Its earlier data is kept in ${keptIn}.`]),
      ...(unblockedOn.length === 0 ? [] : [`Its block as an old voter was lifted on ${showList(unblockedOn)}.`]),
      ...changedFiles.map((file) => `${file} was changed, and the host keeps a copy.`),
      ...(bootNote === null ? [] : [`${bootNote}.`]),
    ];
    return yield* manualLines(`On ${host.name}:`, done, style);
  }
  const steps = [
    change.isRunning && !change.isUnderWay && `Stop ${product.title} (${service.title}).`,
    oldBytes !== null && `Set the earlier data in ${data.dataDir} aside (${showSize(oldBytes)}). Nothing is deleted.`,
    blockedOn.length > 0 && `Lift its block as an old voter on ${showList(blockedOn)}.`,
    blocks.length > 0 && `Block the old voters ${showList(blocks)}, as the other members do.`,
    ...forecast.edits.map(
      ({ file, settings }) => `Change the settings in ${file} (${settings.join(', ')}), and keep a copy.`,
    ),
    `Start ${product.title}, and wait until ${change.member.name} is a healthy voter.`,
    server.disabledUnit !== undefined && `Enable ${server.disabledUnit}, so that it starts after a reboot.`,
  ].filter((step) => step !== false);
  yield* manualLines(`On ${host.name}, this command will:`, steps, style);
  if (leaving !== null)
    yield* manualLines(
      `On ${leaving.host.name}, it will:`,
      [`Stop ${product.title}, and leave its data in place.`],
      style,
    );
  yield* manualLines('Before you continue:', forecast.warnings, style);
}
