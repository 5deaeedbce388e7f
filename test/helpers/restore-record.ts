import type { DrillRecord, DrillRestore } from '../../src/engine/model/drill-record.ts';
import { drillRecord } from './drill-record.ts';

export const DIGEST = '9f2c41d07be35a6688c1f0d4e7a92b5c3d18e6f04a7b9c2d5e8f1a3b6c9d0e47';
const SPARES = ['spare-1', 'spare-2', 'spare-3'];
const PHASES = { download: 4000, 'cut off': 2000, restore: 36_000, grow: 21_000, checks: 3000, 'clean up': 9000 };

/** The record of a restore drill on three hosts that went well, as far as a test does not say otherwise. */
export function restoreRecord(more: Partial<DrillRecord> = {}, facts: Partial<DrillRestore> = {}): DrillRecord {
  const { startedAt = '2027-01-12T09:30:00.000Z', rtoMs = 66_000, rpoMs = 1400 } = more;
  const at = (ms: number): string => new Date(Date.parse(startedAt) + ms).toISOString();
  let endMs = 0;
  const phases = Object.entries(PHASES).map(([name, ms]) => ({ name, fromMs: endMs, toMs: (endMs += ms), ok: true }));
  const base = drillRecord({ startedAt, ...more });
  const limit = { ok: true, clock: 'monotonic clock of the drill process' };
  return {
    ...base,
    scenario: 'restore',
    title: 'A backup is restored onto spare servers',
    engine: 'vault',
    seed: '',
    service: null,
    environment: null,
    cluster: { id: 's3://backups/vault', command: 'raft-inspector drill run restore --repo s3://backups/vault' },
    durationMs: endMs,
    rtoMs,
    rpoMs,
    rpo: { acknowledged: 0, lost: null, duplicated: null },
    electionMs: null,
    failureRatePercent: null,
    replicaLag: null,
    objectives: [
      { name: 'rtoMs', limit: 1_800_000, measured: rtoMs, from: 'the download begins', to: 'checks passed', ...limit },
      { name: 'rpoMs', limit: 300_000, isDefault: true, measured: rpoMs, from: 'state', to: 'drill begins', ...limit },
    ],
    phases: phases.map(({ name, fromMs, toMs, ok }) => ({
      name,
      ok,
      startedAt: at(fromMs),
      durationMs: toMs - fromMs,
    })),
    checks: [
      { name: 'the copy is cut off', ok: true, detail: 'no probe got through' },
      { name: 'all 3 members hold the same state', ok: true, detail: 'at entry 4711' },
      { name: 'own check: ./application-works.sh --tenant blue', ok: true, detail: 'exit 0' },
    ],
    followUps: [],
    hosts: SPARES.map((host, n) => ({
      host,
      member: host,
      address: `192.0.2.${n + 1}:8200`,
      dataDir: '/opt/vault/data',
      version: '1.21.4',
      found: 'stopped, empty',
      role: n === 0 ? 'restore the snapshot here' : 'join as a new member',
    })),
    events: SPARES.map((host, n) => ({
      at: at(6000 + n * 20_000),
      durationMs: 1200,
      host,
      what: 'start the service',
      status: 'done',
      detail: 'systemctl start vault',
    })),
    statement: [
      'Nothing was broken. The drill assumes that the backup is all that is left of the cluster.',
      'The backup was restored onto three spare hosts.',
      'The copy served, and passed every check.',
      'Your clients were not switched to the copy.',
      'All 2 objectives were met.',
    ],
    timeline: {
      ...base.timeline,
      zeroIs: 'the download begins',
      fromMs: 0,
      toMs: endMs,
      phases,
      lanes: [],
      writes: [],
      ticks: [],
      brackets: [],
    },
    steps: [],
    decision: [],
    drillFile: '',
    provenance: [{ name: 'initiator', value: 'ana' }],
    artefacts: [],
    controls: [],
    restore: {
      source: 's3://backups/vault',
      snapshot: {
        path: 's3://backups/vault/snapshots/20270112T000004120Z-5f3a9c1e.snap.age',
        bytes: 48_000_000,
        sha256: DIGEST,
        takenAt: at(-34_196_000),
      },
      point: 'latest',
      reached: { index: 4711, time: at(-rpoMs), replayed: 1312 },
      keys: 20_480,
      place: { kind: 'hosts', names: SPARES },
      cut: { isProven: true, detail: 'no probe got through', allowed: [] },
      cleanUp: { isDone: true, detail: 'the data was removed from 3 hosts' },
      ...facts,
    },
    ...more,
  };
}
