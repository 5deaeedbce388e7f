// A server that has been made a member has to come back after a reboot.
import { InspectorError } from '../../errors.ts';
import { HostError } from '../../sites/host.ts';
import type { HostServer } from '../../sites/servers/find-server.ts';
import { type Gate, isLockRefusal } from '../change/gate.ts';

/**
 * Enables the unit of a server that serves. A unit that cannot be enabled is no reason to give up the member.
 * @param record Is called before the change, for an undo.
 * @returns What the operator has to know, without a full stop, or null if the unit was enabled already.
 */
export async function enableAtBoot(server: HostServer, gate: Gate, record?: () => void): Promise<string | null> {
  const { host, service, disabledUnit } = server;
  if (disabledUnit === undefined) return null;
  const left = `${disabledUnit} is not enabled, so it does not start after a reboot`;
  const { autostart } = service;
  if (autostart === undefined) return left;
  const enabled = `${disabledUnit} was enabled, so that it starts after a reboot`;
  const state = await autostart.read();
  if (state !== 'disabled') return state === 'enabled' ? enabled : left;
  record?.();
  try {
    await gate.enable(host.name, autostart);
    return enabled;
  } catch (error) {
    if (!(error instanceof InspectorError) || error instanceof HostError || isLockRefusal(error)) throw error;
    return `${left} (${error.message})`;
  }
}
