import type { DrillProfile, ServerDriver } from '../../live/servers/driver.ts';

export const server: ServerDriver = {
  binaryVariable: 'ETCD_BINARY',
  prepareRehearsal: async (copy) => (await import('./rehearsal.ts')).prepareRehearsal(copy),
  openDrill: async () => (await import('./drill.ts')).openDrill(),
  openBench: async () => (await import('./bench.ts')).openBench(),
};

export const drill: DrillProfile = {
  // etcd waits for a second or more before it starts an election.
  electionMs: { fast: 5000, calm: 5000 },
  writesKeys: true,
};
