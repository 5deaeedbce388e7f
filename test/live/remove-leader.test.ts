import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import type { LiveMember, MemberList } from '../../src/engine/live/member-list.ts';
import { openEtcdCluster } from '../../src/engine/products/etcd/live/etcd-cluster.ts';
import { ensureBuilt } from '../helpers/cli.ts';
import { etcdBinariesMissing } from '../helpers/etcd-binaries.ts';
import { EtcdTrio } from '../helpers/etcd-trio.ts';
import { hashicorpBinary, HashicorpServers } from '../helpers/hashicorp-servers.ts';
import { cli, until } from '../helpers/lab.ts';
import { skipWithout } from '../helpers/skip-without.ts';

const WITHOUT_STEP_DOWN = `
  path "sys/storage/raft/configuration" { capabilities = ["read"] }
  path "sys/storage/raft/autopilot/state" { capabilities = ["read"] }
  path "sys/storage/raft/remove-peer" { capabilities = ["update"] }`;

function waitForList(access: readonly string[], voters: number): Promise<MemberList> {
  const read = async () => {
    const list: MemberList | null = JSON.parse((await cli('member', 'list', '--json', ...access)).stdout).data;
    return list?.members?.length === voters && list.members.every(({ healthy }) => healthy) && list;
  };
  return until(`${voters} healthy voters`, read, 60_000);
}

async function removeLeader(access: readonly string[]): Promise<LiveMember> {
  const { clusterId, members } = await waitForList(access, 3);
  const leader = members.find(({ isLeader }) => isLeader) ?? assert.fail('there is no leader');
  const removed = await cli('member', 'remove', leader.name, '--execute', '--confirm', clusterId, ...access);
  assert.equal(removed.code, 0, removed.stdout + removed.stderr);
  return leader;
}

describe('live: member remove of the leader', function () {
  this.timeout(240_000);
  let servers: EtcdTrio | HashicorpServers | undefined;
  before(ensureBuilt);
  afterEach(() => servers?.end());

  it('moves the leadership of etcd first', async function () {
    skipWithout(this, etcdBinariesMissing());
    const trio = (servers = await EtcdTrio.start('3.5'));
    const access = ['--endpoint', trio.endpoints.join(',')];
    const cluster = await openEtcdCluster({ endpoints: trio.endpoints, clusterId: null, tls: null });
    const { id } = await removeLeader(access);
    // Until an election, the others would name the old leader or none.
    const { leader } = await cluster.leader({ timeoutMs: 5000 }).finally(() => cluster.close());
    assert.ok(leader !== null && leader !== id, `the leader is ${leader}`);
    await waitForList(access, 2);
  });

  /** Returns the log of the removed node, once the other two serve without it. */
  async function removeActiveNode(context: Mocha.Context, policy: string): Promise<string> {
    const found = hashicorpBinary('vault');
    if ('missing' in found) return skipWithout(context, found.missing) as never;
    const vault = (servers = await HashicorpServers.start('vault', found.binary, null, 0, 'tls', { isQuick: true }));
    await vault.call(0, '/v1/sys/policies/acl/members', { policy });
    const { auth } = await vault.call(0, '/v1/auth/token/create', { policies: ['members'], no_default_policy: true });
    const tokenFile = path.join(vault.root, 'members.token');
    fs.writeFileSync(tokenFile, (auth as { client_token: string }).client_token, { mode: 0o600 });
    const access = ['--endpoint', vault.endpoints.join(','), '--token-file', tokenFile, ...vault.tlsWords];
    const { name } = await removeLeader(access);
    await waitForList(access, 2);
    return vault.server(Number(name[1]) - 1)?.outputTail() ?? assert.fail('the server has no process');
  }

  it('lets the active node of Vault step down first', async function () {
    const policy = `${WITHOUT_STEP_DOWN}\npath "sys/step-down" { capabilities = ["update", "sudo"] }`;
    assert.match(await removeActiveNode(this, policy), /stepping down from active operation to standby/);
  });

  it('removes the active node of Vault with a token that may not make it step down', async function () {
    assert.doesNotMatch(await removeActiveNode(this, WITHOUT_STEP_DOWN), /stepping down from active operation/);
  });
});
