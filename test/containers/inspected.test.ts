import assert from 'node:assert/strict';
import { volumeFlags } from '../../src/engine/sites/containers/helper.ts';
import {
  findNeighbours,
  hasProcess,
  type Inspected,
  isStopped,
  parseInspected,
  pathOnMachine,
  publishedAt,
} from '../../src/engine/sites/containers/inspected.ts';
import { firstFreeAddress } from '../../src/engine/sites/containers/next-address.ts';
import { resolveHere } from '../../src/engine/sites/containers/this-machine.ts';
import { containerTargets, flagsOfTargets } from '../../src/engine/sites/containers/transport.ts';
import { kindInContainer } from '../../src/engine/sites/servers/find/contained.ts';
import { startOf, whyUnchangeable } from '../../src/engine/sites/servers/find/container.ts';

function container(changes: object = {}): Inspected {
  const plain = {
    Id: 'f6919b39bc53',
    Name: '/one',
    Path: 'sleep',
    Args: null,
    State: { Status: 'running' },
    Config: { Image: 'busybox', Labels: null },
    HostConfig: {},
    Mounts: [{ Type: 'volume', Name: 'one', Destination: '/data', RW: true }],
    NetworkSettings: { Ports: null, Networks: {} },
  };
  return parseInspected(JSON.stringify([{ ...plain, ...changes }]))![0]!;
}

describe('the description of a container', () => {
  it('is not taken from other output', () => {
    for (const output of ['', 'Error: No such container', '[{"Id":"a"}]']) assert.equal(parseInspected(output), null);
  });

  it('counts as stopped only in a state that is known to last', () => {
    const states = ['running', 'paused', 'restarting', 'unheard-of', 'exited'].map((Status) =>
      container({ State: { Status } }),
    );
    assert.deepEqual(states.map(hasProcess), [true, true, false, false, false]);
    assert.deepEqual(states.map(isStopped), [false, false, false, false, true]);
  });

  it('gets the lowest free address of its network', () => {
    const docker = (...Config: object[]) => JSON.stringify([{ IPAM: { Config } }]);
    const usual = docker({ Subnet: 'fd00::/64' }, { Subnet: '172.18.0.0/16' });
    assert.equal(firstFreeAddress(usual, ['172.18.0.2', '172.18.0.4']), '172.18.0.3');
    assert.equal(firstFreeAddress(docker({ Subnet: '10.0.0.0/24', Gateway: '10.0.0.254' }), []), '10.0.0.1');
    assert.equal(firstFreeAddress(docker(), []), null);
  });

  it('shows which server the usual images run', () => {
    const kindOf = (Image: string, Path: string, ...Args: string[]): string | null =>
      kindInContainer(startOf(container({ Path, Args, Config: { Image } })), {})?.profile.kind ?? null;
    assert.equal(kindOf('quay.io/coreos/etcd:v3.5.16', '/usr/local/bin/etcd', '/usr/local/bin/etcd'), 'etcd');
    assert.equal(
      kindOf('bitnami/etcd:3.5', '/opt/bitnami/scripts/etcd/entrypoint.sh', '/opt/bitnami/scripts/etcd/run.sh'),
      'etcd',
    );
    assert.equal(kindOf('hashicorp/vault:1.21', 'docker-entrypoint.sh', 'server'), 'vault');
    assert.equal(kindOf('hashicorp/consul', 'docker-entrypoint.sh', 'agent', '-server'), 'consul');
    assert.equal(kindOf('hashicorp/vault:1.21', 'docker-entrypoint.sh', 'agent'), null);
    assert.equal(kindOf('nginx', 'nginx'), null);
  });

  it('resolves a name only on a shared network', () => {
    const on = (network: string, Name: string): Inspected =>
      container({ Name, NetworkSettings: { Networks: { [network]: { Aliases: ['etcd2'] } } } });
    const all = [on('other', 'other-etcd2-1'), on('shop', 'shop-etcd2-1')];
    assert.deepEqual(findNeighbours(on('shop', 'shop-etcd1-1'), all, 'etcd2'), [all[1]]);
  });

  it('gives the address of a published port', () => {
    const Ports = { '2379/tcp': [{ HostIp: '', HostPort: '12379' }], '2380/tcp': null };
    const published = container({ NetworkSettings: { Ports } });
    assert.deepEqual(publishedAt(published, 2379), { host: '127.0.0.1', port: 12_379 });
    assert.equal(publishedAt(published, 2380), null);
  });

  it('leads to the part of a volume that the container sees, as newer engines describe it', () => {
    const mount = { Type: 'volume', Name: 'one', Source: '/volumes/one', Destination: '/data', RW: true };
    for (const changes of [
      { Mounts: [mount], HostConfig: { Mounts: [{ Target: '/data/', VolumeOptions: { Subpath: 'n1' } }] } },
      { Mounts: [{ ...mount, SubPath: 'n1' }] },
      {
        Mounts: [mount],
        Config: { CreateCommand: ['podman', 'run', '--mount=type=volume,src=one,dst=/data,subpath=n1'] },
      },
    ]) {
      const found = container(changes);
      assert.equal(pathOnMachine(found.Mounts[0]!, '/data/etcd'), '/volumes/one/n1/etcd');
      assert.deepEqual(volumeFlags({ name: 'podman' }, found), ['--volume=/volumes/one/n1:/data']);
    }
    assert.equal(pathOnMachine(container({ Mounts: [mount] }).Mounts[0]!, '/data/etcd'), '/volumes/one/etcd');
  });

  it('resolves other names on a machine without getent', async () => {
    const { PATH } = process.env;
    process.env['PATH'] = '/nonexistent';
    const resolved = await resolveHere(['localhost', '192.0.2.1']).finally(() => (process.env['PATH'] = PATH));
    assert.ok(resolved['localhost']?.some((address) => address === '127.0.0.1' || address === '::1'));
    assert.deepEqual(resolved['192.0.2.1'], ['192.0.2.1']);
  });

  it('shows why it must not be stopped', () => {
    assert.equal(whyUnchangeable(container(), ['/data/etcd']), null);
    assert.match(whyUnchangeable(container(), ['/data', '/data2'])!.message, /^\/data2 .* not on a writable volume/);
    const inMemory = container({
      Mounts: [...container().Mounts, { Type: 'tmpfs', Destination: '/data/etcd/', RW: true }],
    });
    assert.match(whyUnchangeable(inMemory, ['/data/etcd'])!.message, /not on a writable volume/);
    const task = container({ Config: { Labels: { 'com.docker.swarm.task.id': 'x' } } });
    assert.match(whyUnchangeable(task, ['/data'])!.message, /Docker Swarm/);
  });
});

describe('the flags that name containers', () => {
  it('can be printed again from the targets', () => {
    const again = (containers: string[], hosts: string[]) => flagsOfTargets(containerTargets(containers, hosts));
    assert.deepEqual(again(['a1', 'a2'], []), { container: ['a1,a2'] });
    assert.deepEqual(again(['vault'], ['ops@h1', '[::1]']), { host: ['ops@h1,[::1]'], container: ['vault'] });
    assert.deepEqual(again(['a1', 'a2'], ['h1', 'h2']), { host: ['h1,h2'], container: ['a1,a2'] });
    assert.deepEqual(flagsOfTargets(['h1', 'h2']), { host: ['h1,h2'] });
  });

  it('must be names, and fit the hosts', () => {
    assert.throws(() => containerTargets(['--all'], []), /not the name of a container/);
    assert.throws(() => containerTargets([], []), /names no container/);
    assert.throws(() => containerTargets(['a1', 'a2'], ['h1']), /2 containers, and --host one host/);
  });
});
