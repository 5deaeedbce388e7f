// At boot, an engine starts a stopped container only if its restart policy is `always`. A retired one gets
// `unless-stopped`, and an empty volume records that for every operator.
import type { Retirement } from '../services/service.ts';
import type { ContainerHost } from './container-host.ts';
import type { Inspected } from './inspected.ts';

const noteOf = ({ Id }: Inspected): string => `raft-inspector-retired-${Id.slice(0, 12)}`;
const policyOf = ({ HostConfig }: Inspected): string => HostConfig.RestartPolicy?.Name ?? '';

export function containerRetirement(host: ContainerHost): Retirement {
  return {
    async isPossible() {
      if (policyOf(await host.look()) !== 'always') return true;
      // Podman can change the policy since 5.1.
      return (await (await host.engine()).call(['update', '--help'])).stdout.includes('--restart');
    },
    async apply() {
      const [now, engine] = [await host.look(), await host.engine()];
      if (policyOf(now) !== 'always') return null;
      if ((await engine.call(['volume', 'inspect', noteOf(now)])).code !== 0)
        await engine.demand(['volume', 'create', noteOf(now)]);
      await engine.demand(['update', '--restart=unless-stopped', now.Id]);
      return `${engine.name} update --restart=always ${now.Name}`;
    },
  };
}

/** Gives a retired container its policy back. */
export async function endRetirement(host: ContainerHost, now: Inspected): Promise<void> {
  if (policyOf(now) !== 'unless-stopped') return;
  const engine = await host.engine();
  if ((await engine.call(['volume', 'inspect', noteOf(now)])).code !== 0) return;
  await engine.demand(['update', '--restart=always', now.Id]);
  await engine.demand(['volume', 'rm', noteOf(now)]);
}
