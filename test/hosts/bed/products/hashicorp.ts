// What Consul, Nomad and Vault have in common: a directory of settings, a data directory under /opt, and an HTTP API.
import assert from 'node:assert/strict';
import path from 'node:path';
import { hashicorpBinary, type HashicorpProduct } from '../../../helpers/hashicorp-servers.ts';
import type { Bed } from '../bed.ts';
import type { Disk } from '../disk.ts';
import type { Installer } from '../installer.ts';
import { CLIENT_TLS } from '../system.ts';

const found = new Map<HashicorpProduct, ReturnType<typeof hashicorpBinary>>();

function find(product: HashicorpProduct): ReturnType<typeof hashicorpBinary> {
  if (!found.has(product)) found.set(product, hashicorpBinary(product));
  return found.get(product)!;
}

export function installProgram(disk: Disk, product: HashicorpProduct): void {
  const program = find(product);
  assert.ok('binary' in program);
  disk.installPrograms(path.dirname(program.binary), `${product}-programs`, [product]);
}

export function commonParts(product: HashicorpProduct, port: number) {
  return {
    name: product,
    service: product,
    dataDir: `/opt/${product}/data`,
    settings: `/etc/${product}.d`,
    missing: () => {
      const program = find(product);
      return 'missing' in program ? program.missing : null;
    },
    installLaptop: (_bed, disk) => installProgram(disk, product),
    endpoint: (bed, n) => `https://${bed.address(n)}:${port}`,
    credentials: (bed) => {
      const prefix = product.toUpperCase();
      const token = bed.secret('token');
      return {
        [`${prefix}_CACERT`]: CLIENT_TLS.ca,
        [`${prefix}_CLIENT_CERT`]: CLIENT_TLS.certificate,
        [`${prefix}_CLIENT_KEY`]: CLIENT_TLS.key,
        ...(token === '' ? {} : { [product === 'consul' ? 'CONSUL_HTTP_TOKEN' : `${prefix}_TOKEN`]: token }),
      };
    },
  } satisfies Partial<Installer>;
}

/** A line of the settings that shortens a timer, unless the bed keeps the defaults. */
export function timer(bed: Bed, line: string): string {
  return bed.hasDefaultTimers ? '' : line;
}

/** The factor for the timeouts of hashicorp/raft, whose election timeout is a second. */
export function raftMultiplier(bed: Bed): number {
  return Math.min(10, Math.ceil(bed.electionMs / 1000));
}

/**
 * Calls the API of host `n` from the laptop, which costs far less than a start of the product's client.
 * @param body An object is sent as JSON, and a text as it is.
 */
export async function callApi<T>(bed: Bed, n: number, route: string, body?: object | string): Promise<T> {
  const tls = ['--cacert', CLIENT_TLS.ca, '--cert', CLIENT_TLS.certificate, '--key', CLIENT_TLS.key];
  const token = bed.secret('token') === '' ? [] : ['-H', `Authorization: Bearer ${bed.secret('token')}`];
  const write = body === undefined ? [] : ['-X', 'PUT', '--data-binary', '@-'];
  const input = typeof body === 'object' ? JSON.stringify(body) : (body ?? '');
  const limits = ['--connect-timeout', '5', '--max-time', '60'];
  const url = `${bed.endpoint(n)}/v1/${route}`;
  const text = await bed.client(['curl', '-sSL', '--fail-with-body', ...limits, ...tls, ...token, ...write, url], {
    input,
  });
  return JSON.parse(text || 'null') as T;
}

/** Autopilot would remove a failed server at a moment that the test cannot know. */
export async function keepFailedServers(bed: Bed): Promise<void> {
  if (!['consul', 'nomad'].includes(bed.installer.name)) return;
  const route = 'operator/autopilot/configuration';
  await callApi(bed, 1, route, { ...(await callApi<object>(bed, 1, route)), CleanupDeadServers: false });
}

/** @param servers What autopilot says of each server. */
export function assertVoters(
  bed: Bed,
  hosts: readonly number[],
  servers: readonly { address: string; isHealthyVoter: boolean }[],
): void {
  const seen = servers.map(({ address, isHealthyVoter }) => `${address.split(':')[0]} ${isHealthyVoter}`);
  assert.deepEqual(seen.toSorted(), hosts.map((n) => `${bed.address(n)} true`).toSorted());
}

/** For Consul and Nomad. Autopilot's view lags, so each server is also asked for the Raft configuration. */
export async function checkAutopilot(bed: Bed, hosts: readonly number[]): Promise<void> {
  interface Servers {
    Servers: { Address: string; Voter: boolean; Healthy?: boolean }[];
  }
  const check = async (n: number, route: string): Promise<void> => {
    const { Servers } = await callApi<Servers>(bed, n, `operator/${route}`);
    const servers = Servers.map((each) => ({
      address: each.Address,
      isHealthyVoter: each.Voter && each.Healthy !== false,
    }));
    assertVoters(bed, hosts, servers);
  };
  await check(hosts[0]!, 'autopilot/health');
  for (const n of hosts) await check(n, 'raft/configuration');
}
