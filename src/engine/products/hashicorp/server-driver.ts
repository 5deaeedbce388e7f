import type { DrillProfile, ServerDriver } from '../../live/servers/driver.ts';

const consulServer: ServerDriver = {
  binaryVariable: 'CONSUL_BINARY',
  prepareRehearsal: async (copy) => (await import('./rehearsal/consul.ts')).prepareRehearsal(copy),
  loadBackupRules: async () => (await import('./rehearsal/consul.ts')).backupRules,
  openDrill: async () => (await import('./consul-drill.ts')).openDrill(),
  openBench: null,
};

const nomadServer: ServerDriver = {
  binaryVariable: 'NOMAD_BINARY',
  prepareRehearsal: async (copy) => (await import('./rehearsal/nomad.ts')).prepareRehearsal(copy),
  loadBackupRules: async () => (await import('./rehearsal/nomad.ts')).backupRules,
  openDrill: async () => (await import('./nomad-drill.ts')).openDrill(),
  openBench: null,
};

const vaultServer: ServerDriver = {
  binaryVariable: 'VAULT_BINARY',
  startsSealed: true,
  prepareRehearsal: async (copy) => (await import('./rehearsal/vault.ts')).prepareRehearsal(copy),
  loadBackupRules: async () => (await import('./rehearsal/vault.ts')).backupRules,
  openDrill: async () => (await import('./vault-drill.ts')).openDrill(),
  openBench: null,
};

export const server = { consul: consulServer, nomad: nomadServer, vault: vaultServer } as const;

/**
 * Consul takes 2 to 3 s with the timing that it recommends for production, and up to 17 s with its default timing.
 * Nomad and Vault use the same Raft library.
 */
const electionMs = { fast: 5000, calm: 20_000 };

export const drill: Readonly<Record<keyof typeof server, DrillProfile>> = {
  consul: { electionMs, writesKeys: true, numbersWrites: true },
  // Stopping the operator's Nomad or Vault servers needs no right to write.
  nomad: { electionMs, writesKeys: false, numbersWrites: true },
  // After the election, the new leader has to load its mounts before it serves.
  vault: { electionMs: { ...electionMs, fast: 10_000 }, writesKeys: false, numbersWrites: false },
};
