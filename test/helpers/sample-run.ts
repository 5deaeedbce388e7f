import type { HostRow, RunEvent, RunReport, RunStep } from '../../src/engine/model/run-report.ts';

const BEGAN_MS = Date.parse('2026-03-14T02:20:00.000Z');

export function runTime(seconds: number): string {
  return new Date(BEGAN_MS + seconds * 1000).toISOString();
}

export function runEvent(
  step: RunStep,
  host: string | null,
  from: number,
  to: number,
  more: Partial<RunEvent> = {},
): RunEvent {
  return { step, host, startedAt: runTime(from), endedAt: runTime(to), status: 'done', detail: '', ...more };
}

export function hostRow(number: number, found: string, action: HostRow['action']): HostRow {
  const [host, member, endpoint] = [`cp-${number}`, `n${number}`, `https://10.0.0.1${number}:2379`];
  return { host, member, endpoint, dataDir: '/var/lib/etcd', version: '3.5.16', found, action };
}

/** A run that recovered three members from one survivor. It is written by hand. */
export function sampleRun(caseDir: string, change: Partial<RunReport> = {}): RunReport {
  return {
    state: 'done',
    situation: 'recover',
    summary: 'Only 1 of 3 voters has its data.',
    confirm: '8c6d8b45',
    product: 'etcd',
    clusterId: '8c6d8b45601ffaf2',
    source: 'cp-1',
    loss: { verdict: 'possible', lines: ['Writes made after 2026-03-14 02:11:09 UTC are not on cp-1.'] },
    risks: [],
    hosts: [hostRow(1, 'no leader', 'recover'), hostRow(2, 'no data', 'join'), hostRow(3, 'damaged', 'rejoin')],
    caseDir,
    planFile: null,
    operators: ['alice@laptop'],
    events: [
      runEvent('stop', 'cp-1', 0, 2),
      runEvent('rehearse', null, 2, 6),
      runEvent('apply', 'cp-1', 6, 8),
      runEvent('start', 'cp-1', 8, 12),
      runEvent('verify', 'cp-1', 12, 13),
      runEvent('join', 'cp-2', 13, 20),
      runEvent('set-aside', 'cp-3', 20, 21),
      runEvent('join', 'cp-3', 21, 30),
    ],
    startedAt: runTime(0),
    servingAt: runTime(12),
    fullStrengthAt: runTime(30),
    voters: { healthy: 3, wanted: 3 },
    ...change,
  };
}
