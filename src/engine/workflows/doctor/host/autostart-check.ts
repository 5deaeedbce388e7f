import { unlessFailed } from '../../../live/failures.ts';
import { shellCommand } from '../../../model/command.ts';
import { type DoctorCheck, warning } from '../../../model/doctor-check.ts';
import type { HostServer } from '../../../sites/servers/find-server.ts';
import type { ServerFacts } from './server-checks.ts';

/** The unit of a spare, or of a server that has left its cluster, is rightly disabled. */
export async function checkAutostart(
  { disabledUnit, service: { autostart } }: HostServer,
  { state }: Pick<ServerFacts, 'state'>,
): Promise<DoctorCheck[]> {
  if (disabledUnit === undefined || autostart === undefined || state?.state !== 'serving') return [];
  if ((await unlessFailed(autostart.read())) !== 'disabled') return [];
  const detail = `${disabledUnit} is not enabled, so the member does not start after a reboot`;
  return [warning('autostart', detail, shellCommand('systemctl', 'enable', disabledUnit))];
}
