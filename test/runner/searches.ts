// The searches of the soak. A turn of each takes minutes, and no two turns try the same seeds.

export interface Search {
  readonly name: string;
  /** The words after `npm run`. */
  readonly words: readonly string[];
  readonly env: Readonly<Record<string, string | number>>;
}

/** The hosts' interruptions are split into so many turns. */
const SHARDS = 100;
/** So are the rows of the tier `soak`. */
export const COMBINATION_SHARDS = 12;
/** Fixed tests use smaller seeds. */
const FIRST_SEED = 100_000;

/** @param turn Counts on from the seed of the soak. */
export function listSearches(turn: number): Search[] {
  const from = (count: number): number => FIRST_SEED + turn * count;
  const range = (count: number): string => `${from(count)}-${from(count) + count - 1}`;
  const program = (name: string, script: string, ...words: (string | number)[]): Search => ({
    name,
    words: [script, '--', ...words.map(String)],
    env: {},
  });
  const tests = (name: string, files: readonly string[], env: Search['env']): Search => ({
    name,
    words: ['test', '--', ...files.map((file) => `test/${file}.test.ts`), '--jobs', '1'],
    env: Object.fromEntries(Object.entries(env).map(([key, value]) => [`RAFT_INSPECTOR_${key}`, value])),
  });
  const crashes = ['apply-recorded', 'mount-recorded', 'apply-killed', 'corpus-killed'].map((name) => `crash/${name}`);
  const stopped = [...crashes, 'engine/sites/data', 'live/data/repository'];

  return [
    program('mutants', 'test:mutants', '--seed', from(1), '--count', 60),
    program(
      'combinations',
      'test:combinations',
      '--again',
      '--shard',
      `${(turn % COMBINATION_SHARDS) + 1}/${COMBINATION_SHARDS}`,
    ),
    program('outages', 'test:outages', '--seeds', range(5000)),
    program('outages-in-pods', 'test:outages', '--pods', '--seeds', range(5000)),
    program('outages-on-hosts', 'test:outages:hosts', '--seeds', range(8), '--jobs', 2),
    program('accidents', 'test:accidents', '--seeds', range(10)),
    program('salvage', 'test:salvage', '--seeds', range(40), '--no-surgery'),
    tests('repositories', ['repository/model'], { REPOSITORY_SEEDS: range(4000) }),
    tests('repositories-on-servers', ['live/data/sequences'], { REPOSITORY_SEEDS: range(2) }),
    tests('replays', ['live/data/replay-etcd', 'live/data/products'], { REPLAY_SEEDS: range(2) }),
    tests('damaged-inputs', ['fuzz/campaign'], { FUZZ_COUNT: 1000, FUZZ_SEED: from(1) }),
    tests('interruptions-on-hosts', ['hosts/campaigns/interruptions'], { SHARD: `${(turn % SHARDS) + 1}/${SHARDS}` }),
    tests('interruptions-in-pods', ['kubernetes/campaigns/interruptions'], { CRASH: 'long' }),
    tests('interruptions-of-files', [stopped[turn % stopped.length]!], { CRASH: 'long' }),
    tests('live-etcd', ['live/etcd', 'live/etcd-recovery'], { LIVE_ROUNDS: 60, RECOVERY_ROUNDS: 10 }),
    tests('engine-simulator', ['sim/long/campaign'], { SIM_SEEDS: 400, SIM_FROM: from(400) }),
    tests('engine-power-failures', ['engine/raft/storage/write-ahead-crashes'], {
      WAL_SEEDS: 200,
      WAL_FROM: from(200),
    }),
    tests('engine-salvage', ['engine/products/embedded/recover/salvage'], {
      SALVAGE_SEEDS: 50,
      SALVAGE_FROM: from(50),
    }),
    tests('engine-kills', ['lab/long/kill-loop', 'lab/long/kill-in-proposal', 'lab/long/kill-in-change'], {
      KILLS: 50,
      KILL_SEED: from(1),
      CHAOS_RUNS: 2,
      JUDGE_TIME: 1,
    }),
    tests('engine-failovers', ['lab/long/failover', 'lab/long/partition'], {
      FAILOVERS: 50,
      FAILOVER_LIMIT_MS: 1000,
      PARTITIONS: 2,
      PARTITION_MS: 10_000,
      JUDGE_TIME: 1,
    }),
    tests('drills', ['lab/long/drills', 'live/data/drill'], { DRILLS: 5, JUDGE_TIME: 1 }),
  ];
}

/** The shell command that repeats a turn. */
export function renderSearch({ words, env }: Search): string {
  return [...Object.entries(env).map(([name, value]) => `${name}=${value}`), 'npm run', ...words].join(' ');
}
