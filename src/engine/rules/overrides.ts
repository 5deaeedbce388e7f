import type { RuleId } from './catalogue.ts';

const PLAN = ['certain-loss', 'other-source', 'quorum-present'] as const;
const UPGRADE = [
  'patch-too-old',
  'bad-release',
  'state-differs',
  'version-skipped',
  'v2-data',
  'flag-removed',
  'upgrade-migration',
  'precondition-unmet',
  'trial-failed',
  'client-address',
  'no-snapshot',
  'no-lock',
] as const;
const STORE = ['other-cluster', 'repository-missing', 'partial-backup'] as const;
const APPLY = ['certain-loss', 'other-plan', 'others-unidentified'] as const;

/**
 * The rules that `--override` can lift, by command. This part of the catalogue has no texts, so commands can load it.
 */
export const OVERRIDES = {
  doctor: ['no-space', 'room-unknown'],
  'recover plan': PLAN,
  'recover apply': APPLY,
  'recover rehearse': [...APPLY, 'not-isolated'],
  'recover bootstrap': [...PLAN, ...APPLY],
  'recover run': [
    'certain-loss',
    'quorum-present',
    'others-unidentified',
    'unverified-snapshot',
    'forced-recovery',
    'history-unproven',
    'transaction-in-doubt',
    'not-authorized',
    'peers-unreachable',
    'scaled-down',
    'nodes-unreachable',
    'block-impossible',
    'original-serves',
    'other-cluster',
    'joins-other-cluster',
    'source-unproven',
  ],
  'drill run': [
    'cut-unproven',
    'empty-cluster',
    'host-shared',
    'unverified-snapshot',
    'forced-recovery',
    'transaction-in-doubt',
    'not-authorized',
    'not-isolated',
    'peers-unreachable',
    'no-lock',
  ],
  'member add': ['block-impossible', 'joins-other-cluster'],
  'member replace': ['block-impossible', 'joins-other-cluster'],
  'recover undo': ['data-moved-on'],
  'recover clean': ['only-copy'],
  'snapshot rehearse': ['unverified-snapshot', 'transaction-in-doubt', 'not-isolated'],
  'snapshot restore': ['unverified-snapshot', 'forced-recovery', 'history-unproven', 'transaction-in-doubt'],
  'kv restore': [
    'history-unproven',
    'namespace-terminating',
    'unverified-snapshot',
    'transaction-in-doubt',
    'not-isolated',
  ],
  'snapshot save': STORE,
  'snapshot follow': STORE,
  'leader stepdown': ['target-lagging'],
  'upgrade plan': UPGRADE,
  'upgrade run': UPGRADE,
  'upgrade abort': ['trial-failed', 'client-address', 'no-lock'],
} as const satisfies Readonly<Record<string, readonly RuleId[]>>;
