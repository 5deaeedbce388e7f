// Faults that the simulator has to notice. Each is planted by editing the shipped source as it is bundled.
import { parseStory } from '../story.ts';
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
const NO_NOTES: Choices = { job: 'no-notes', events: 0 };
const LOST_MAJORITY: Choices = { story: parseStory('3/wipe:1,wipe:2'), events: 2 };

const IGNORES_RECORD: Edit = [
  'engine/workflows/recover/run/follow-record.ts',
  '  const { run, doubt } = readRecordedRun(records);',
  '  if (PLANTED) return NOTHING;\n  const { run, doubt } = readRecordedRun(records);',
];

export const FAULTS: readonly PlantedFault[] = [
  {
    id: 'no-block',
    title: 'old voters are not blocked',
    edits: [
      [
        'engine/workflows/recover/run/block-voters.ts',
        'const isBlocked = blocksOldVoters &&',
        'const isBlocked = !PLANTED && blocksOldVoters &&',
      ],
    ],
    breaks: 'old-voters',
    choices: NO_NOTES,
  },
  {
    id: 'joiner-unblocked',
    title: 'a later member does not get the block',
    edits: [
      [
        'engine/operations/rejoin/blocks.ts',
        'if (differsFrom(own, blocks.voters))',
        'if (!PLANTED && differsFrom(own, blocks.voters))',
      ],
    ],
    breaks: 'old-voters',
    choices: { ...NO_NOTES, product: 'consul' },
  },
  {
    id: 'no-attestation',
    title: 'a silent majority needs no attestation',
    edits: [['engine/cluster/situation/silent-majority.ts', 'if (silent === null)', 'if (PLANTED || silent === null)']],
    breaks: 'serving-majority',
    choices: NO_NOTES,
  },
  {
    id: 'falling-revision',
    title: 'every restore adds the same amount to the revision of its backup',
    edits: [
      ['engine/model/revision.ts', '  const floor = ', '  if (PLANTED) return own + DEFAULT_BUMP;\n  const floor = '],
    ],
    breaks: 'revision',
    choices: { ...NO_NOTES, product: 'etcd' },
  },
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
    choices: { story: parseStory('3/remove:1,write,crash:3,write,rollback:2,start:2'), events: 0 },
  },
  {
    id: 'set-aside-unseen',
    title: 'a disk is set aside without a comparison',
    edits: [
      [
        'engine/cluster/situation/accounts.ts',
        "action === 'join' ||",
        "action === 'join' || (PLANTED && action === 'rejoin') ||",
      ],
    ],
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
        'if (PLANTED) return observed(hosts.find((each) => findClashes([member], each.identity).length > 0) ?? null);' +
          'const subject =',
      ],
    ],
    breaks: 'right-server',
    choices: { ...CALM, product: 'etcd' },
  },
  {
    id: 'silent-nodes',
    title: 'a majority on silent nodes is called lost',
    edits: [
      ['engine/cluster/situation/unseen-voters.ts', 'unseen.length < quorum', '(PLANTED || unseen.length < quorum)'],
    ],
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
  {
    id: 'stale-case',
    title: 'a case that a colleague has finished stops the healthy cluster',
    edits: [
      IGNORES_RECORD,
      [
        'engine/cluster/situation/earlier-rebuild.ts',
        '!hasGrown(notes, rebuild, clusters)',
        '(PLANTED || !hasGrown(notes, rebuild, clusters))',
      ],
    ],
    breaks: 'serving-majority',
    choices: LOST_MAJORITY,
  },
  {
    id: 'blind-undo',
    title: 'an undo trusts its own journal, and takes new writes back',
    edits: [
      [
        'cli/recover/undo-run.ts',
        'if (run !== undefined && (',
        'if (!(PLANTED && hasJournal) && run !== undefined && (',
      ],
      [
        'engine/workflows/recover/run/undo.ts',
        'if (within === undefined) refuseNewerRecord',
        'if (!PLANTED && within === undefined) refuseNewerRecord',
      ],
      [
        'engine/workflows/recover/run/undo.ts',
        'refuseLoss === undefined ? { kind',
        'PLANTED || refuseLoss === undefined ? { kind',
      ],
      [
        'engine/cluster/may-undo.ts',
        '  const pending = hosts.filter',
        '  if (PLANTED) return { hasMovedOn: false, refusal: null };\n  const pending = hosts.filter',
      ],
    ],
    breaks: 'stated-loss',
    choices: LOST_MAJORITY,
  },
  {
    id: 'forgotten-loss',
    title: 'the report of a second operator denies the loss',
    edits: [IGNORES_RECORD],
    breaks: 'stated-loss',
    choices: { story: parseStory('3/lag:3,wipe:1,wipe:2'), events: 2 },
  },
  {
    id: 'stale-margin',
    title: 'member replace stops a voter after another has died',
    edits: [
      [
        'engine/workflows/membership/leaving.ts',
        "permit: { kind: 'spare', cluster, memberIn }",
        "permit: PLANTED ? { kind: 'confirmed-outage' } : { kind: 'spare', cluster, memberIn }",
      ],
    ],
    breaks: 'serving-majority',
    choices: { job: 'member', product: 'nomad', events: 3 },
  },
  {
    id: 'no-lock',
    title: 'two restart jobs on Vault do not exclude each other',
    edits: [
      [
        'engine/operations/change/connected-cluster.ts',
        'hosts: hosts?.servers.map',
        'needsLock: !PLANTED && request.needsLock, hosts: PLANTED ? [] : hosts?.servers.map',
      ],
    ],
    breaks: 'one-change',
    choices: { job: 'upgrade', product: 'vault', events: 3 },
  },
  {
    id: 'woken',
    title: 'a command that has slept takes its lock again after a colleague has had it',
    edits: [
      ['engine/sites/lock-holder.ts', 'const isAgain = me', 'const isAgain = !PLANTED && me'],
      ['engine/operations/change/change.ts', 'hostLock?.release(true)', 'hostLock?.release(!PLANTED)'],
    ],
    breaks: 'one-change',
    choices: { job: 'drill', product: 'vault', events: 3 },
  },
  {
    id: 'forgets-crash',
    title: 'an upgrade goes on past a member that has crashed and come back',
    edits: [
      [
        'engine/workflows/upgrade/upgraded-members.ts',
        "signs[at] === 'restarted')",
        "!PLANTED && signs[at] === 'restarted')",
      ],
    ],
    breaks: 'bad-release',
    choices: { job: 'release', events: 0 },
  },
  {
    id: 'retry-join',
    title: 'a new Vault node joins the neighbour through retry_join',
    edits: [['engine/operations/observe/outside-joins.ts', 'if (ways === null ||', 'if (PLANTED || ways === null ||']],
    breaks: 'own-cluster',
    choices: { ...LOST_MAJORITY, product: 'vault' },
  },
];
