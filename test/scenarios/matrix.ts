// Which scenario runs on which product. The table of abilities in docs/stores.md is generated from this file.

export const PRODUCTS = {
  etcd: 'etcd',
  consul: 'Consul',
  nomad: 'Nomad',
  vault: 'Vault',
  native: 'embedded',
} as const;

export type ProductName = keyof typeof PRODUCTS;

export interface Row {
  readonly state: string;
  /** What the scenario shows. */
  readonly ability: string;
  /** Why a product lacks the ability, or cannot be in the state. */
  readonly gaps?: Readonly<Partial<Record<ProductName, string>>>;
}

const ALL = Object.keys(PRODUCTS) as ProductName[];
const NO_SEAL = 'Only Vault has a seal.';
const WITHOUT_SEAL = { etcd: NO_SEAL, consul: NO_SEAL, nomad: NO_SEAL, native: NO_SEAL };
const NO_KEYS =
  'Nomad and Vault have no plain key-value store. Use their own clients for variables and secrets, and `kv restore` to bring those back.';

/** One cluster of each product goes through these in order. The first needs the older build, and the last leaves two members. */
export const MATRIX = {
  'half-upgraded': {
    state: 'half upgraded',
    ability: 'shows both versions, and its advice finishes the upgrade',
  },
  healthy: {
    state: 'healthy',
    ability: 'shows members and leader, saves a snapshot, plans a restart',
  },
  detection: {
    state: 'healthy',
    ability: 'detects the product',
  },
  'wrong-rights': {
    state: 'healthy',
    ability: 'says where credentials go if they are missing or wrong',
  },
  keys: {
    state: 'healthy',
    ability: '`kv put`, `get` and `delete`',
    gaps: { nomad: NO_KEYS, vault: NO_KEYS },
  },
  stepdown: {
    state: 'healthy',
    ability: '`leader stepdown`',
    gaps: { consul: 'Consul hands over the leadership from 1.15 on, and the suite runs 1.8. The command says so.' },
  },
  'member-down': {
    state: 'one member down',
    ability: 'names it, still saves a snapshot, refuses an upgrade',
  },
  'member-frozen': {
    state: 'one member frozen',
    ability: 'does not call it healthy, even if only the leader is asked',
  },
  'needless-recovery': {
    state: 'one member down',
    ability: 'refuses to recover it while the others serve',
  },
  'majority-down': {
    state: 'no leader',
    ability: 'says that the majority is missing',
  },
  'all-down': {
    state: 'no leader',
    ability: 'says that no member answers',
  },
  'one-sealed': {
    state: 'sealed',
    ability: 'names the sealed member, still saves a snapshot',
    gaps: WITHOUT_SEAL,
  },
  'all-sealed': {
    state: 'sealed',
    ability: 'says that all members are sealed',
    gaps: WITHOUT_SEAL,
  },
  'two-clusters': {
    state: 'two clusters',
    ability: 'refuses to choose, and shows which endpoint is whose',
  },
  'member-certificate': {
    state: 'expired certificate',
    ability: "reports a member's, and works through the others",
  },
  'own-certificate': {
    state: 'expired certificate',
    ability: "reports the operator's own",
  },
  removed: {
    state: 'removed',
    ability: 'removes a member that is down, and no longer counts it',
  },
} as const satisfies Record<string, Row>;

export type ScenarioId = keyof typeof MATRIX;

export const ROWS = Object.entries(MATRIX) as [ScenarioId, Row][];

/** The table in Markdown, followed by the reasons for its gaps. */
export function abilityTable(): string {
  const reasons = [...new Set(ROWS.flatMap(([, { gaps = {} }]) => Object.values(gaps)))];
  const line = (...cells: string[]): string => `| ${cells.join(' | ')} |`;
  const cell = (reason?: string): string => (reason === undefined ? 'yes' : `no (${reasons.indexOf(reason) + 1})`);
  return [
    line('state', 'the tool', ...Object.values(PRODUCTS)),
    `|${'---|'.repeat(2 + ALL.length)}`,
    ...ROWS.map(([, { state, ability, gaps }]) => line(state, ability, ...ALL.map((name) => cell(gaps?.[name])))),
    '',
    ...reasons.map((reason, at) => `${at + 1}. ${reason}`),
  ].join('\n');
}

/** The page with the current table between its two markers. */
export function withAbilityTable(page: string): string {
  const table = /(?<=<!-- Generated from test\/scenarios\/matrix\.ts .*-->\n)[^]*?(?=<!-- End of the table\. -->)/;
  if (!table.test(page)) throw new Error('the page has no place for the table of abilities');
  return page.replace(table, () => `\n${abilityTable()}\n\n`);
}
