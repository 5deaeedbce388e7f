// Which source files are mutated, and which tests may catch their mutants.
import fs from 'node:fs';
import path from 'node:path';

export const AREA_NAMES = ['cluster', 'salvage', 'history'] as const;
export type AreaName = (typeof AREA_NAMES)[number];

export interface Area {
  /** Its part of a sample, relative to the other areas. */
  readonly weight: number;
  readonly sources: RegExp;
  /** None of these needs a real server. */
  readonly tests: readonly RegExp[];
}

/** Files of a salvage that find, read or write pages and rows. `npm run test:salvage` judges them with real servers. */
const SALVAGE_READERS = [
  'account-requests',
  'analysis',
  'backup-survey',
  'carve',
  'copies',
  'key-hashes',
  'member',
  'member-log',
  'rows',
  'stored-keys',
  'target',
];

export const AREAS: Readonly<Record<AreaName, Area>> = {
  cluster: {
    weight: 10,
    sources: /^src\/engine\/cluster\//,
    tests: [
      /^test\/engine\/cluster\//,
      /^test\/engine\/workflows\/recover\/(forced-alone|hashicorp-disks|pick-cases|worked-cases|run\/ranking)\./,
      /^test\/engine\/(live\/election|sites\/missing-pods|workflows\/doctor\/(diagnose|cluster\/questions))\./,
      /^test\/(cli\/live-screens|commands\/(pick-backups|recover)|one-verdict\/several-disks|outages\/simulated)\./,
      /^test\/(golden\/screens|engine\/workflows\/drill\/restore\/decisions)\./,
    ],
  },
  salvage: {
    weight: 6,
    sources: new RegExp(`^src/engine/products/\\w+/salvage/(?!(${SALVAGE_READERS.join('|')})\\.ts)`),
    tests: [/^test\/engine\/products\/(etcd|hashicorp)\/salvage/],
  },
  history: {
    weight: 5,
    sources: /^src\/engine\/workflows\/repository\/history\//,
    tests: [
      /^test\/repository\/(admission|join|model)\./,
      /^test\/commands\/repository/,
      /^test\/engine\/workflows\/repository\/history\//,
    ],
  },
};

/** Tests that plant faults of their own, that reach none of the decisions, or that repeat a quicker one. */
export const LEFT_OUT_TESTS = new RegExp(
  [
    '^(simulated outages|a backup repository, in random sequences.*) notices ',
    '^golden screens (help$|of fixtures (?!(consul/quorum-loss-187|etcd/quorum-loss-3516|native/v3-killed)$))',
    '86400 s of log',
  ].join('|'),
);

/** Makes the tests take few seeds. */
export const TEST_SETTINGS = { RAFT_INSPECTOR_REPOSITORY_SEEDS: '1-60' };

function listFiles(root: string, folder: string): string[] {
  return fs
    .readdirSync(path.join(root, folder), { recursive: true, encoding: 'utf8' })
    .map((name) => `${folder}/${name}`)
    .sort();
}

export function listSources(root: string, area: AreaName): string[] {
  return listFiles(root, 'src').filter((file) => file.endsWith('.ts') && AREAS[area].sources.test(file));
}

export function listTests(root: string, area: AreaName): string[] {
  return listFiles(root, 'test').filter(
    (file) => file.endsWith('.test.ts') && AREAS[area].tests.some((pattern) => pattern.test(file)),
  );
}
