import { formatArguments } from '../../engine/model/command.ts';
import { hideSecrets } from '../../engine/model/secrets.ts';
import type { Protector } from '../../engine/workflows/repository/protection/protector.ts';
import type { ShipperUnit } from '../../engine/workflows/repository/protection/unit.ts';
import { liveFlags, type LiveFlagValues } from '../cluster/live-flags.ts';
import { givenFlags, withJoinedLists } from '../flags/common.ts';

/** @throws {UsageError} If the address cannot be used. */
export async function openMetrics(
  address: string | undefined,
  unit: ShipperUnit | null,
  protector: Protector,
  flags: LiveFlagValues,
): Promise<{ close(): void }> {
  const [{ defineMetrics }, { MetricsPort }] = await Promise.all([
    import('../../engine/workflows/repository/protection/metrics.ts'),
    import('../../engine/workflows/repository/protection/metrics-port.ts'),
  ]);
  const read = defineMetrics(protector, { flags: nameInAlerts(flags), unit: unit?.name });
  const port = new MetricsPort(address, unit, { read, isReady: () => protector.isReady });
  await port.open().catch((error: unknown) => {
    port.close();
    throw error;
  });
  return port;
}

/** The flags with which `doctor` reaches the cluster. Anybody can read the metrics, so they hold no command of the operator. */
export function nameInAlerts(flags: LiveFlagValues, env: NodeJS.ProcessEnv = process.env): string {
  const given = givenFlags(liveFlags, withJoinedLists(flags));
  const profile = given.profile ?? (env['RAFT_INSPECTOR_PROFILE'] || undefined);
  const named = { ...given, profile, 'service-stop': undefined, 'service-start': undefined };
  return hideSecrets(formatArguments({ id: '', args: [], flags: named }));
}
