import type { ClusterStatus } from '../../engine/workflows/doctor/cluster-status.ts';
import { gaugeLines } from '../render/prometheus.ts';
import type { Lines } from '../render/style.ts';

const seconds = (time: string | null): number | null => (time === null ? null : Date.parse(time) / 1000);

const STATES = {
  health: ['healthy', 'degraded', 'down', 'unknown'],
  backup: ['protected', 'unproven', 'unprotected', 'unknown'],
} as const;

const GAUGES: [name: string, help: string, read: (row: ClusterStatus) => number | boolean | null][] = [
  ['voters', 'Voting members.', (row) => row.voters],
  ['healthy_voters', 'Voting members that answer.', (row) => row.healthyVoters],
  ['failures_tolerated', 'Voters that may still fail.', (row) => row.margin],
  ['loss_seconds', 'Longest period of writes that a disaster would lose.', ({ lossMs }) => lossMs && lossMs / 1000],
  ['proven_timestamp_seconds', 'When a restore was last proven.', (row) => seconds(row.provenAt)],
  [
    'drill_due',
    'Whether a restore drill is due.',
    (row) => (row.backup === null || row.backup === 'unknown' ? null : row.isDrillDue),
  ],
  ['drill_due_timestamp_seconds', 'When the next restore drill is due.', (row) => seconds(row.drillDueAt)],
  [
    'change_open',
    'Whether a change is running or unfinished.',
    (row) => (row.health === 'unknown' ? null : row.change !== null),
  ],
  [
    'certificate_expiry_timestamp_seconds',
    'When the first certificate expires.',
    (row) => seconds(row.certificateEndsAt),
  ],
];

/** `status --format prom`. A row keeps its labels while its cluster does not answer. Unknown values have no sample. */
export function* statusMetrics(rows: readonly ClusterStatus[]): Lines {
  for (const field of ['health', 'backup'] as const)
    yield* gaugeLines(
      `raft_inspector_status_${field}`,
      `Whether the ${field} is in this state.`,
      rows.flatMap(({ profile, [field]: now }) =>
        STATES[field].map((state) => [{ profile, state }, now && now === state] as const),
      ),
    );
  for (const [name, help, read] of GAUGES)
    yield* gaugeLines(
      `raft_inspector_status_${name}`,
      help,
      rows.map((row) => [{ profile: row.profile }, read(row)] as const),
    );
}
