import { type Finding, finding } from '../../model/finding.ts';
import type { HostServer } from '../hosts/find-server.ts';
import { kindNamed } from '../hosts/find/kinds.ts';
import type { UpgradePlan } from './upgrade-plan.ts';

/** The operator changes the image between the plan and the run, so only the plan can say this in time. */
export async function warnOfRollout(
  { from, to, hookRestart }: Pick<UpgradePlan, 'from' | 'to' | 'hookRestart'>,
  [server]: readonly Pick<HostServer, 'host' | 'product' | 'settings'>[],
): Promise<Finding[]> {
  if (server === undefined || from === to || hookRestart !== null) return [];
  const workload = await server.host.orchestrator?.readWorkload();
  if (workload?.rollsOut !== true) return [];
  const value = kindNamed(server.product.name).installation.findOnDeleteValue?.(server.settings) ?? null;
  const message = `Kubernetes restarts the pods of ${workload.title} by itself when their image changes, without these checks`;
  const how = value === null ? '' : `: add --set ${value} to helm upgrade`;
  return [
    finding('rolling-update', 'warn', message, { fix: `Set its updateStrategy to OnDelete in the same change${how}` }),
  ];
}
