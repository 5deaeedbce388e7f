import type { DrillRecord } from '../../src/engine/model/drill-record.ts';
import { drillRecord } from './drill-record.ts';
import { restoreRecord } from './restore-record.ts';

/** A rehearsal that a shipper has started. It has failed if there is a `problem`. */
export function scheduledProof(startedAt: string, rtoMs: number, problem: string | null = null): DrillRecord {
  return drillRecord({
    scenario: 'snapshot-rehearsal',
    engine: 'vault',
    nodes: 1,
    cluster: { id: 'backup', command: 'raft-inspector snapshot rehearse --repo s3://backups/vault' },
    backup: { path: 's3://backups/vault', bytes: 1, takenAt: null },
    isScheduled: true,
    objectives: [],
    startedAt,
    rtoMs: problem === null ? rtoMs : null,
    verdict: problem === null ? 'pass' : 'fail',
    problem,
  });
}

/**
 * The year 2026, oldest first. It has daily proofs, of which three fail in May and ten are missing in August. There is a
 * restore drill in the first quarter, a practice drill in the second, no drill in the third, and a restore drill that
 * fails and then passes in the fourth.
 */
export function yearOfRuns(): DrillRecord[] {
  const proofs = Array.from({ length: 365 }, (_, day) => {
    const problem = day >= 130 && day < 133 ? 'the rehearsal found damage: log/a/17 has a wrong checksum' : null;
    return scheduledProof(
      new Date(Date.UTC(2026, 0, 1 + day, 3)).toISOString(),
      9000 + day * 20 + ((day * 7919) % 900),
      problem,
    );
  });
  const failed = { verdict: 'fail', problem: 'check failed: own check: ./application-works.sh: exit 1' } as const;
  return [
    ...proofs.toSpliced(220, 10),
    restoreRecord({ startedAt: '2026-02-10T09:30:00.000Z', rtoMs: 58_000 }),
    drillRecord({ startedAt: '2026-05-19T13:00:00.000Z' }),
    restoreRecord({ startedAt: '2026-11-03T09:30:00.000Z', rtoMs: 81_000, ...failed }),
    restoreRecord({ startedAt: '2026-11-24T10:05:00.000Z', rtoMs: 74_000 }),
  ].sort((a, b) => a.startedAt.localeCompare(b.startedAt));
}
