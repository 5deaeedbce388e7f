import { UsageError } from '../../errors.ts';
import type { ClusterKind } from '../../live/cluster.ts';
import type { Connection } from '../../live/connection.ts';
import { probePort } from '../../live/probes.ts';
import { readSettings } from '../../places/from.ts';
import { productNamed } from '../../products/index.ts';
import { run } from '../../system/process.ts';
import { accessThroughHosts, type OperatorCredentials } from './access.ts';
import { identify } from './find/candidates.ts';
import { SERVER_KINDS } from './find/kinds.ts';
import type { Gateway } from './route.ts';

/** This machine, with the rights of this process. */
const THIS_MACHINE: Gateway = {
  name: 'localhost',
  async run(script, args = [], { maxBytes = 65_536 } = {}) {
    const { code, stdout, stderr } = await run('sh', ['-c', script, 'sh', ...args], { maxBytes });
    return { code: code ?? 1, stdout, stderr };
  },
  forward: (address) => Promise.resolve(address),
  reach: (address, timeoutMs) => probePort(address, AbortSignal.timeout(timeoutMs)),
};

/**
 * Takes the endpoint and the certificates from the settings of a server on this machine.
 * @param file A static pod manifest, a unit, an environment file or a configuration.
 * @throws {UsageError}
 */
export async function connectionFrom(
  file: string,
  kind: ClusterKind | undefined,
  credentials: OperatorCredentials,
): Promise<[ClusterKind, Connection]> {
  const read = await readSettings(file);
  const found = identify(
    read,
    SERVER_KINDS.find(({ profile }) => profile.kind === kind),
  )?.profile.kind;
  if (found === undefined)
    throw new UsageError(
      `${file} does not show which kind of server it is for`,
      'Name the unit, manifest, environment file or configuration of a server, or add --cluster-kind',
    );
  if (kind !== undefined && found !== kind)
    throw new UsageError(`${file} holds settings of ${productNamed(found).title}`, 'Leave out --cluster-kind');
  const product = productNamed(found);
  const server = { host: THIS_MACHINE, product, settings: read.settings, locate: read.locate, foundIn: file };
  const connection = await accessThroughHosts(credentials).connection([server]);
  const listener = product.client.readListener(read.settings);
  if (listener?.isSecure === true && listener.clientPairs.length > 0 && connection.tls?.key == null)
    throw new UsageError(
      `the server asks for a certificate, and this user can read none of those in ${file} with its key`,
      'Run the command with sudo, or add --cert and --key',
    );
  return [found, connection];
}
