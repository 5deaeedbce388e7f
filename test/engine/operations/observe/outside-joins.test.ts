import assert from 'node:assert/strict';
import { judgeOutsideJoins, type OutsideAnswer } from '../../../../src/engine/cluster/outside-joins.ts';
import { findOutsideJoins, type OwnCluster } from '../../../../src/engine/operations/observe/outside-joins.ts';
import { accessThroughHosts } from '../../../../src/engine/sites/servers/access.ts';
import { configuredHosts } from '../../../helpers/configured-host.ts';
import { HOST_SCRIPTS, onlyOnLinux } from '../../../helpers/linux-only.ts';

describe('the judgment of join settings', () => {
  const place = (name: string) => ({ names: [name], ports: [8300, 8301] });
  const cluster = (leader: string | null, ...peers: string[]): OutsideAnswer => ({
    kind: 'cluster',
    leader: leader && `${leader}:8300`,
    peers: peers.map((peer) => `${peer}:8300`),
  });
  const UNIDENTIFIED = { kind: 'unidentified' } as const;
  const cases: [string, OutsideAnswer, object, string][] = [
    ['an address that is silent', { kind: 'silent' }, {}, 'fine'],
    ['a load balancer in front of the hosts', cluster('a', 'a'), {}, 'fine'],
    ['the original of a copy', cluster('x', 'x'), {}, 'refused'],
    ['the same with the override', cluster('x', 'x'), { isOverridden: true }, 'warning'],
    ['the old cluster, which serves and lists a host', cluster('x', 'x', 'a'), {}, 'refused'],
    ['the same cluster if the host is only started', cluster('x', 'x', 'a'), { isRebuilt: false }, 'fine'],
    ['the same while another one is kept', cluster('x', 'x', 'a'), { isRebuilt: false, isListed: true }, 'refused'],
    ['an old voter without a leader', cluster(null, 'x', 'a'), {}, 'fine'],
    ['strangers without a leader, by gossip', cluster(null, 'x'), {}, 'refused'],
    ['strangers without a leader, without gossip', cluster(null, 'x'), { isGossip: false }, 'warning'],
    ['an agent that does not say who it is', UNIDENTIFIED, {}, 'refused'],
    ['the same at the address of an old voter', UNIDENTIFIED, { recorded: [place('x')] }, 'fine'],
    ['the same beside a cluster that is kept', UNIDENTIFIED, { isRebuilt: false }, 'warning'],
    ['a load balancer without a server behind it', UNIDENTIFIED, { isGossip: false }, 'warning'],
  ];
  for (const [is, answer, more, expected] of cases)
    it(`calls ${is}: ${expected}`, () => {
      const { obstacles, warnings } = judgeOutsideJoins({
        host: 'a',
        isGossip: true,
        isRebuilt: true,
        isListed: false,
        isOverridden: false,
        own: [place('a')],
        recorded: [],
        answers: [{ setting: 'retry_join', address: 'x:8301', isSecure: false, answer }],
        ...more,
      });
      assert.equal([...obstacles.map(() => 'refused'), ...warnings.map(() => 'warning')].join() || 'fine', expected);
    });
});

describe('the addresses that join settings lead to', () => {
  onlyOnLinux(HOST_SCRIPTS);
  const configure = configuredHosts();
  const CONSUL = 'server = true\ndata_dir = "@/data"\nbind_addr = "198.51.100.1"\n';

  /** No connection is made. The host notes each address, and finds it silent. */
  async function follow(from: string, files: Record<string, string>, cluster: Partial<OwnCluster> = {}) {
    const found = await configure(files).find(from);
    const tried: string[] = [];
    const reach = async (address: string) => (tried.push(address), 'silent' as const);
    const server = { ...found, host: { ...found.host, reach } };
    const access = accessThroughHosts(() => assert.fail('no server is asked'));
    const { warnings } = await findOutsideJoins(server, { hosts: [server], isRebuilt: true, ...cluster }, access);
    return { tried: tried.sort(), warnings };
  }

  it('are those of all lists and files of Consul', async () => {
    const files = {
      'consul.d/a.hcl': `${CONSUL}retry_join = ["198.51.100.2"]\nstart_join = ["198.51.100.3:9"]`,
      'consul.d/b.hcl': 'retry_join = ["198.51.100.1", "[2001:db8::4]:8301"]\nretry_join_wan = ["198.51.100.5"]',
    };
    assert.deepEqual(await follow('consul.d', files), {
      tried: ['198.51.100.2:8301', '198.51.100.3:9', '198.51.100.5:8302', '[2001:db8::4]:8301'],
      warnings: [],
    });
  });

  it('are not tried for a host, a member, or a voter that was silent just now', async () => {
    const files = { 'consul.hcl': `${CONSUL}retry_join = ["db-1", "198.51.100.1", "198.51.100.2", "198.51.100.3"]` };
    const list = { members: [{ addresses: ['198.51.100.2:8300'] }] } as never;
    assert.deepEqual((await follow('consul.hcl', files, { list, silent: ['198.51.100.3:8300'] })).tried, []);
  });

  it('are not tried for a container that has got another address since the last look', async () => {
    const found = await configure({ 'consul.hcl': `${CONSUL}retry_join = ["alias"]` }).find('consul.hcl');
    let ip = '';
    const container = { readNetwork: async () => ({ own: [ip], resolved: { alias: [ip] } }) };
    const reach = async () => assert.fail('it is taken for another machine');
    const host = { ...found.host, container, reach, abilities: { ...found.host.abilities, showsMachine: false } };
    const hosts = [{ ...found, host }];
    for (ip of ['198.51.100.2', '198.51.100.3'])
      assert.deepEqual((await findOutsideJoins(hosts[0], { hosts, isRebuilt: true }, null)).obstacles, []);
  });

  it('are unknown for a rebuilt Nomad whose host has a Consul agent, unless it does not ask that', async () => {
    const warn = async (block: string, answer: string, isRebuilt = true) => {
      const found = await configure({ 'nomad.hcl': `data_dir = "@/data"\nserver { enabled = true }\n${block}` }).find(
        'nomad.hcl',
      );
      const reach = async (address: string) => (address === '127.0.0.1:8500' ? answer : 'silent');
      const hosts = [{ ...found, host: { ...found.host, reach } }];
      return (await findOutsideJoins(hosts[0], { hosts, isRebuilt }, null)).warnings.join();
    };
    assert.match(await warn('', 'open'), /where all of server_auto_join on db-1 leads/);
    const quiet = [warn('', 'closed'), warn('', 'open', false), warn('consul { server_auto_join = false }', 'open')];
    assert.deepEqual(await Promise.all(quiet), ['', '', '']);
  });

  it('are unknown with a discovery, whose text is not shown', async () => {
    const discovery = '"provider=aws secret_access_key=hidden"';
    for (const [name, text] of Object.entries({
      'consul.hcl': `${CONSUL}retry_join = [${discovery}]`,
      'vault.hcl': `storage "raft" {\npath = "@/data"\nretry_join { auto_join = ${discovery} }\n}`,
    })) {
      const { tried, warnings } = await follow(name, { [name]: text });
      assert.deepEqual(tried, []);
      assert.match(warnings.join(), /^It could not be checked where all of (retry|auto)_join on db-1 leads/);
      assert.doesNotMatch(warnings.join(), /hidden/);
    }
  });
});
