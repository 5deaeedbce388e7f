import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { findOutsideJoins, type OwnCluster } from '../../src/engine/operations/observe/outside-joins.ts';
import { accessThroughHosts } from '../../src/engine/sites/servers/access.ts';
import { configuredHosts } from '../helpers/configured-host.ts';
import { hashicorpBinary, type HashicorpProduct } from '../helpers/hashicorp-servers.ts';
import { type LoneServer, startLone } from '../helpers/lone-server.ts';
import { skipWithout } from '../helpers/skip-without.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';

/** A server on other peer ports, whose join settings name the running one. An agent shares the port of its API. */
function writeSettings(product: HashicorpProduct, { url, gossip }: LoneServer): string {
  const http = new URL(url).port;
  return {
    vault: `storage "raft" {\npath = "@/data"\nretry_join { leader_api_addr = "${url}" }\n}
listener "tcp" {\naddress = "127.0.0.1:2"\ntls_disable = true\n}`,
    consul: `server = true\ndata_dir = "@/data"\nports { http = ${http} }\nretry_join = ["${gossip}"]`,
    nomad: `data_dir = "@/data"\nports { http = ${http} }
server {\nenabled = true\nserver_join { retry_join = ["${gossip}"] }\n}`,
  }[product];
}

for (const product of ['vault', 'consul', 'nomad'] as const)
  describe(`live: join settings that lead to a running ${product}`, function () {
    this.timeout(120_000);
    const configure = configuredHosts();
    const access = accessThroughHosts(() => ({ endpoints: [], tls: null, clusterId: null }));
    let root: string | undefined;
    let lone: LoneServer | undefined;
    before(async function () {
      const found = hashicorpBinary(product);
      if ('missing' in found) return skipWithout(this, found.missing);
      root = temporaryDirectory('raft-inspector-joins-');
      lone = await startLone(product, found.binary, path.join(root, product));
    });
    after(async () => {
      await lone?.server.kill();
      if (root !== undefined) fs.rmSync(root, { recursive: true, force: true });
    });

    async function forecast(cluster: Partial<OwnCluster>, more = ''): Promise<string[]> {
      const file = `${product}.hcl`;
      const server = await configure({ [file]: `${writeSettings(product, lone!)}\n${more}\n` }).find(file);
      const { obstacles, warnings } = await findOutsideJoins(server, { hosts: [server], ...cluster }, access);
      return [...obstacles.map(({ message }) => `refused: ${message}`), ...warnings];
    }

    it('refuses a rebuilt server', async () => {
      assert.match(
        (await forecast({ isRebuilt: true })).join('\n'),
        /^refused: .*retry_join on db-1 .*another cluster/,
      );
    });

    it('accepts it if that is the cluster which is kept', async () => {
      const route = product === 'vault' ? 'sys/leader' : 'status/leader';
      const told = (await (await fetch(`${lone!.url}/v1/${route}`)).json()) as string | Record<string, string>;
      const addresses = [typeof told === 'string' ? told : told['leader_cluster_address']];
      assert.deepEqual(await forecast({ list: { members: [{ addresses }] } as never }), []);
    });

    if (product === 'vault')
      it('only warns while that one is sealed', async () => {
        await fetch(`${lone!.url}/v1/sys/seal`, { method: 'PUT', headers: { 'X-Vault-Token': lone!.token } });
        assert.match((await forecast({ isRebuilt: true })).join('\n'), /^Something answers at 127\.0\.0\.1:/);
      });
    else
      it('accepts a server of another datacenter', async () => {
        const scope = product === 'consul' ? 'datacenter = "west"' : 'region = "west"';
        assert.deepEqual(await forecast({ isRebuilt: true }, scope), []);
      });
  });
