import type { DrillProfile, ServerDriver } from '../../live/servers/driver.ts';

const MODULES = {
  consul: { rehearsal: () => import('./rehearsal/consul.ts'), drill: () => import('./consul-drill.ts') },
  nomad: { rehearsal: () => import('./rehearsal/nomad.ts'), drill: () => import('./nomad-drill.ts') },
  vault: { rehearsal: () => import('./rehearsal/vault.ts'), drill: () => import('./vault-drill.ts') },
};

const PROGRAMS = {
  consul: async (binary?: string) => (await import('./consul-server.ts')).findConsul(binary),
  nomad: async (binary?: string) => (await import('./nomad-server.ts')).findNomad(binary),
  vault: async (binary?: string) => (await import('./vault-server.ts')).findVault(binary),
};

/** Consul and Nomad hold their whole state in memory, with its indexes. Vault reads its own from a file. */
const ELSEWHERE = {
  consul: { programs: ['consul'], memoryPerByte: 4 },
  nomad: { programs: ['nomad'], memoryPerByte: 4 },
  vault: { programs: ['vault', 'bao'], memoryPerByte: 1 },
};

export function serverDriver(kind: keyof typeof MODULES): ServerDriver {
  const load = MODULES[kind];
  return {
    binaryVariable: { consul: 'CONSUL_BINARY', nomad: 'NOMAD_BINARY', vault: 'VAULT_BINARY' }[kind],
    isInstalled: async (binary) => (await PROGRAMS[kind](binary)) !== null,
    startsSealed: kind === 'vault',
    prepareRehearsal: async (copy) => (await load.rehearsal()).prepareRehearsal(copy),
    elsewhere: ELSEWHERE[kind],
    loadBackupRules: async () => (await load.rehearsal()).backupRules,
    openDrill: async () => (await load.drill()).openDrill(),
    openBench: null,
  };
}

/**
 * Consul takes 2 to 3 s with the timing that it recommends for production, and up to 17 s with its default timing.
 * Nomad and Vault use the same Raft library.
 */
const electionMs = { fast: 5000, calm: 20_000 };

export const drill: Readonly<Record<keyof typeof MODULES, DrillProfile>> = {
  consul: { electionMs, writesKeys: true, numbersWrites: true },
  // Stopping the operator's Nomad or Vault servers needs no right to write.
  nomad: { electionMs, writesKeys: false, numbersWrites: true },
  // After the election, the new leader has to load its mounts before it serves.
  vault: { electionMs: { ...electionMs, fast: 10_000 }, writesKeys: false, numbersWrites: false },
};
