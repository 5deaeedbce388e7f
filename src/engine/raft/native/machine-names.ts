/** The state machines that a member can run without code of a service's own. */
export const MACHINE_NAMES = ['kv', 'jobs', 'config', 'registry'] as const;

export type MachineName = (typeof MACHINE_NAMES)[number];

/** Whether its state and snapshots are the table that all built-in machines have in common. */
export function isBuiltIn(machine: string): boolean {
  return (MACHINE_NAMES as readonly string[]).includes(machine);
}

/** Whether a member that runs it can serve HTTP. */
export function hasGateway(machine: string): boolean {
  return machine === 'config' || machine === 'registry';
}
