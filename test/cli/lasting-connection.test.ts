import assert from 'node:assert/strict';
import path from 'node:path';
import { lastingEndpoints, lastingFlags } from '../../src/cli/cluster/lasting-connection.ts';
import type { ClusterKind } from '../../src/engine/live/cluster.ts';
import type { LiveMember } from '../../src/engine/live/member-list.ts';
import { down, member } from '../helpers/fake-live-cluster.ts';

const at = (n: number, port: number): string => `http://10.0.0.1${n}:${port}`;
const etcd = (n: number, rest: Partial<LiveMember> = {}): LiveMember =>
  member(`n${n}`, { addresses: [at(n, 2380)], clientUrls: [at(n, 2379)], ...rest });
const server = (n: number, make = member): LiveMember => make(`s${n}`, { addresses: [`10.0.0.1${n}:8300`] });
const away = { healthy: false };
const [etcds, servers] = [
  [etcd(1), etcd(2), etcd(3)],
  [server(1), server(2), server(3)],
];

describe('how commands that run later reach a cluster', () => {
  const cases: readonly [
    name: string,
    given: { kind?: ClusterKind; members: readonly LiveMember[]; endpoints: readonly string[]; leaving?: string },
    stays: readonly string[],
  ][] = [
    ['as it was named', { members: etcds, endpoints: [at(1, 2379), at(2, 2379)] }, [at(1, 2379), at(2, 2379)]],
    [
      'never through a member that is down',
      { members: [etcd(1), etcd(2, away)], endpoints: [at(2, 2379)] },
      [at(1, 2379)],
    ],
    [
      'never through the one that leaves',
      { members: etcds, endpoints: [at(1, 2379), at(3, 2379)], leaving: 'n3' },
      [at(1, 2379)],
    ],
    [
      'with the scheme left out',
      { members: etcds, endpoints: ['10.0.0.13:2379', '10.0.0.11:2379'], leaving: 'n3' },
      ['10.0.0.11:2379'],
    ],
    [
      'not through this host, where members are elsewhere',
      { members: etcds, endpoints: ['127.0.0.1:2379'], leaving: 'n3' },
      [at(1, 2379), at(2, 2379)],
    ],
    [
      'through a balancer that leads to no member alone',
      { members: etcds, endpoints: ['https://etcd.example:2379'], leaving: 'n3' },
      ['https://etcd.example:2379'],
    ],
    [
      'by the host, where members do not say where clients go',
      { kind: 'consul', members: servers, endpoints: [at(1, 8500), at(3, 8500)], leaving: 's3' },
      [at(1, 8500)],
    ],
    [
      'nothing is known of the others',
      { kind: 'consul', members: servers, endpoints: [at(3, 8500)], leaving: 's3' },
      [],
    ],
    [
      'all on this host',
      {
        kind: 'native',
        members: [member('n1'), member('n2'), down('n3')],
        endpoints: ['127.0.0.1:7003', '127.0.0.1:7001'],
      },
      ['127.0.0.1:7001'],
    ],
  ];
  for (const [name, { kind = 'etcd', members, endpoints, leaving }, stays] of cases)
    it(name, () =>
      assert.deepEqual(
        lastingEndpoints({ members }, kind, endpoints, (leaving ?? null) as LiveMember['id'] | null),
        stays,
      ),
    );

  it('with the files that the environment names, from every directory, and never with a secret', () => {
    const env = { ETCDCTL_CACERT: 'pki/ca.crt', ETCDCTL_USER: 'root:secret', RAFT_INSPECTOR_PROFILE: 'shop' };
    const flags = lastingFlags({ cert: 'own.crt' }, 'etcd', null, env);
    assert.deepEqual(
      [flags.cacert, flags.cert, flags.key, flags.profile],
      [path.resolve('pki/ca.crt'), path.resolve('own.crt'), undefined, 'shop'],
    );
    assert.doesNotMatch(JSON.stringify(flags), /secret/);
  });
});
