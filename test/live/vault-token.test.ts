import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { renewToken } from '../../src/engine/products/hashicorp/live/vault-token.ts';
import { type Exchange, FaultyProxy } from '../helpers/faulty-proxy.ts';
import { hashicorpBinary } from '../helpers/hashicorp-servers.ts';
import { type LoneServer, startLone } from '../helpers/lone-server.ts';
import { skipWithout } from '../helpers/skip-without.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';

const deny = (exchange: Exchange) => exchange.send({ status: 403, body: '{"errors":["permission denied"]}' });

describe('live: the state of a token that may not look itself up', function () {
  this.timeout(120_000);
  let directory: string;
  let vault: LoneServer;
  let proxy: FaultyProxy;

  before(async function () {
    const found = hashicorpBinary('vault');
    if ('missing' in found) return skipWithout(this, found.missing);
    directory = temporaryDirectory('raft-inspector-token-');
    vault = await startLone(
      'vault',
      process.env['RAFT_INSPECTOR_OPENBAO'] || found.binary,
      path.join(directory, 'data'),
    );
    proxy = await FaultyProxy.start(new URL(vault.url).host);
  });
  after(async () => {
    proxy?.close();
    await vault?.server.kill();
    if (directory !== undefined) fs.rmSync(directory, { recursive: true });
  });

  async function call(route: string, body: object): Promise<string> {
    const request = { method: 'POST', headers: { 'x-vault-token': vault.token }, body: JSON.stringify(body) };
    return (await fetch(`${vault.url}/v1/auth/token/${route}`, request)).text();
  }
  const look = async (token: string) =>
    (await renewToken({ endpoints: [proxy.url], clusterId: null, tls: null, token })).kind;

  it('is told from that of a token that has ended, also with the words of OpenBao', async () => {
    const token = JSON.parse(await call('create', { policies: ['none'], no_default_policy: true })).auth.client_token;
    assert.equal(await look(token), 'hidden');
    proxy.on(/ui\/mounts/, deny, 2);
    assert.equal(await look(token), 'hidden');
    await call('revoke', { token });
    assert.equal(await look(token), 'rejected');
    proxy.on(/lookup-self/, deny);
    assert.equal(await look(token), 'rejected');
  });
});
