import type { DrillProfile, ServerDriver } from '../../live/servers/driver.ts';

export const server: ServerDriver = {
  binaryVariable: null,
  prepareRehearsal: async (copy) => (await import('./server.ts')).prepareRehearsal(copy),
  // Drills run on the practice cluster, which can also inject faults into links, disks and clocks.
  openDrill: null,
  openBench: async (tool) => (await import('./bench.ts')).openBench(tool),
};

export const drill: DrillProfile = {
  // With fast timing, the scenario's own limit applies.
  electionMs: { fast: 0, calm: 5000 },
  writesKeys: true,
};
