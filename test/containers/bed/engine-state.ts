import { HELPER_LABEL } from '../../../src/engine/sites/containers/helper.ts';
import { parseInspected } from '../../../src/engine/sites/containers/inspected.ts';
import { waitFor } from '../../hosts/bed/processes.ts';
import { IMAGES } from '../../kubernetes/bed/images.ts';
import type { Machine } from './bed.ts';

/** What a drill has to leave as it was: the networks, the volumes, and how each container is attached. */
export async function engineState(machine: Machine): Promise<unknown> {
  const list = async (...words: string[]) => (await machine.engine(...words)).split('\n').filter(Boolean).sort();
  await waitFor(
    'the helpers to end',
    async () => (await list('ps', '-aq', `--filter=label=${HELPER_LABEL}`)).length === 0,
  );
  const containers = parseInspected(await machine.engine('container', 'inspect', ...(await list('ps', '-aq'))))!;
  const attachments = containers.flatMap(({ Id, Name, NetworkSettings }) =>
    Object.entries(NetworkSettings.Networks).map(([network, { Aliases, IPAMConfig }]) => {
      const aliases = Aliases.filter((alias) => !Id.startsWith(alias)).sort();
      return [Name, network, ...aliases, IPAMConfig?.IPv4Address ?? ''].join(' ');
    }),
  );
  return {
    networks: await list('network', 'ls', '--format={{.Name}}'),
    volumes: await list('volume', 'ls', '--quiet'),
    attachments: attachments.sort(),
  };
}

export async function addressOf(machine: Machine, container: string): Promise<string> {
  return (
    await machine.engine('inspect', '--format={{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}', container)
  ).trim();
}

/** Those of the addresses, written as `host port`, that accept a connection from the network of a running container. */
export async function reachedFrom(
  machine: Machine,
  container: string,
  addresses: readonly string[],
): Promise<string[]> {
  const script = 'for each; do timeout 3 nc -w 2 $each -e true && echo "$each" & done; wait';
  const words = ['run', '--rm', `--network=container:${container}`, IMAGES.busybox, 'sh', '-c', script, 'sh'];
  const reached = (await machine.engine(...words, ...addresses)).split('\n');
  return addresses.filter((address) => reached.includes(address));
}
