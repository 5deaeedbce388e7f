import type { HealthRules, Vitals } from '../../live/health-rules.ts';
import { shellQuote } from '../../model/shell-quote.ts';

export const health: HealthRules = {
  loadHostChecks: async () => (await import('./host-checks.ts')).hostChecks,
  loadLogRules: async () => (await import('./log-messages.ts')).logRules,
  waitsForEveryEndpoint: true,
  parseVitals,
  privilegedUser: 'a user with the root role in ETCDCTL_USER',
  versionQuery: { argument: '--version', pattern: /etcd Version: (\d+\.\d+\.\d+\S*)/ },
  disarmCommand: 'etcdctl alarm disarm',
  compactionAdvice:
    'Set auto-compaction-retention on every member, for example to 1h, or shorten it. Then restart the members one at a time. ' +
    'In Kubernetes, kube-apiserver compacts instead, unless its --etcd-compaction-interval is 0',
  defragmentCopy: /^db\.tmp/,
  movesAllVoters: false,
  certificateNamesHost: true,
  addsMemberWhileOneIsDown: false,
  joinsNewerCluster: false,
  clusterSetting: null,
  gossipPort: null,
  singleLearner: {
    since: '3.4',
    addVoterCommand: (name, address) =>
      `env ETCDCTL_API=3 etcdctl member add ${shellQuote(name)} --peer-urls=${shellQuote(address)}`,
  },
};

/** With fewer writes than this, the 99th percentile means nothing. */
const ENOUGH_WRITES = 20;
/** The first probe of each of the two connections to a member includes its handshake. */
const ENOUGH_PROBES = 6;

interface Sample {
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly value: number;
}

function parseVitals(metrics: string): Vitals | null {
  const samples = metrics.split('\n').flatMap(parseSample);
  const named = (wanted: string): Sample[] => samples.filter(({ name }) => name === wanted);
  const member = named('etcd_server_id')[0]?.labels['server_id'];
  if (member === undefined) return null;
  const probes = named('etcd_network_peer_round_trip_time_seconds_bucket');
  const positive = (name: string): number | null => named(name).find(({ value }) => value > 0)?.value ?? null;
  return {
    member,
    syncMs: quantileMs(named('etcd_disk_wal_fsync_duration_seconds_bucket'), 0.99, ENOUGH_WRITES),
    cutOff: named('etcd_network_active_peers').flatMap(({ labels, value }) =>
      value < 1 ? [labels['Remote'] ?? ''] : [],
    ),
    openFiles: named('process_open_fds')[0]?.value ?? null,
    maxFiles: named('process_max_fds')[0]?.value ?? null,
    quotaBytes: positive('etcd_server_quota_backend_bytes'),
    usedBytes: positive('etcd_mvcc_db_total_size_in_use_in_bytes'),
    roundTrips: [...new Set(probes.map(({ labels }) => labels['To'] ?? ''))].flatMap((to) => {
      const ms = quantileMs(
        probes.filter(({ labels }) => labels['To'] === to),
        0.5,
        ENOUGH_PROBES,
      );
      return ms === null ? [] : [{ to, ms }];
    }),
  };
}

/** Returns the upper bound of the histogram bucket that holds a quantile. */
function quantileMs(buckets: readonly Sample[], quantile: number, enough: number): number | null {
  const sorted = buckets
    .map(({ labels, value }) => ({ bound: labels['le'] === '+Inf' ? Infinity : Number(labels['le']), value }))
    .toSorted((a, b) => a.bound - b.bound);
  const count = sorted.at(-1)?.value ?? 0;
  if (count < enough) return null;
  return (sorted.find(({ value }) => value >= quantile * count)?.bound ?? Infinity) * 1000;
}

/** Parses `name{label="value",...} 12`. @see https://prometheus.io/docs/instrumenting/exposition_formats */
function parseSample(line: string): Sample[] {
  const [, name, labels = '', value] = /^(\w+)(?:\{([^}]*)\})? (\S+)$/.exec(line) ?? [];
  if (name === undefined || !/^(?:etcd_|process_)/.test(name)) return [];
  const pairs = [...labels.matchAll(/(\w+)="([^"]*)"/g)].map(([, key = '', text = '']) => [key, text] as const);
  return [{ name, labels: Object.fromEntries(pairs), value: Number(value) }];
}
