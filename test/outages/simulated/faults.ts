// Faults that the simulator has to notice. Each is planted by editing the shipped source as it is bundled.
import type { Promised } from './checks.ts';
import type { Choices } from './simulate.ts';

/** A file below `src`, a text that it has once, and what replaces that. `PLANTED` is true while the fault is active. */
type Edit = readonly [file: string, right: string, wrong: string];

export interface PlantedFault {
  readonly id: string;
  readonly title: string;
  readonly edits: readonly Edit[];
  readonly breaks: Promised;
  /** Where to look for it. */
  readonly choices: Choices;
}

const CALM: Choices = { job: 'recovery', events: 0 };
const CALM_PODS: Choices = { inPods: true, events: 0 };

export const FAULTS: readonly PlantedFault[] = [
  {
    id: 'start-unseen',
    title: 'a disk is started without a comparison',
    edits: [
      [
        'engine/cluster/situation/accounts.ts',
        "action === 'start' && provenCluster(host) !== null",
        "action === 'start' && (PLANTED || provenCluster(host) !== null)",
      ],
    ],
    breaks: 'last-copy',
    choices: CALM,
  },
  {
    id: 'set-aside-unseen',
    title: 'a disk is set aside without a comparison',
    edits: [['engine/cluster/situation/accounts.ts', "action === 'join' ||", "action === 'join' || (PLANTED && action === 'rejoin') ||"]],
    breaks: 'stated-loss',
    choices: CALM,
  },
  {
    id: 'healthy-apart',
    title: 'members are healthy although they differ',
    edits: [['engine/cluster/verdicts.ts', 'if (difference !== null)', 'if (!PLANTED && difference !== null)']],
    breaks: 'equal-members',
    choices: { ...CALM, product: 'etcd' },
  },
  {
    id: 'namesake',
    title: 'the first host with the name of a member is stopped',
    edits: [
      [
        'engine/cluster/may-stop.ts',
        'const subject =',
        'if (PLANTED) return observed(hosts.find((each) => findClashes([member], each.identity).length > 0) ?? null); const subject =',
      ],
    ],
    breaks: 'right-server',
    choices: { ...CALM, product: 'etcd' },
  },
  {
    id: 'silent-nodes',
    title: 'a majority on silent nodes is called lost',
    edits: [['engine/cluster/situation/unseen-voters.ts', 'unseen.length < quorum', '(PLANTED || unseen.length < quorum)']],
    breaks: 'serving-majority',
    choices: CALM_PODS,
  },
  {
    id: 'scaled-down',
    title: 'the claims of a set that was scaled down are ignored',
    edits: [['engine/cluster/situation/unseen-voters.ts', 'shortfall === null', '(PLANTED || shortfall === null)']],
    breaks: 'unread-claims',
    choices: CALM_PODS,
  },
];
