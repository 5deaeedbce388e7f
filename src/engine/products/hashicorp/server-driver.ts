import type { DrillProfile, ServerDriver } from '../../live/servers/driver.ts';

const consulServer: ServerDriver = {
  binaryVariable: 'CONSUL_BINARY',
  prepareRehearsal: async (copy) => (await import('./consul-server.ts')).prepareRehearsal(copy),
  openDrill: async () => (await import('./consul-drill.ts')).openDrill(),
  openBench: null,
};

export const server = { consul: consulServer, nomad: null, vault: null } as const;

/**
 * Consul takes 2 to 3 s with the timing that it recommends for production, and up to 17 s with its default timing.
 * Nomad and Vault use the same Raft library.
 */
const electionMs = { fast: 5000, calm: 20_000 };

export const drill: Readonly<Record<keyof typeof server, DrillProfile>> = {
  consul: { electionMs, writesKeys: true },
  // A drill must not write to the state of Nomad or Vault.
  nomad: { electionMs, writesKeys: false },
  vault: { electionMs, writesKeys: false },
};
