import assert from 'node:assert/strict';
import fs from 'node:fs';
import type { Host } from '../../../../src/engine/sites/host.ts';
import { localHost } from '../../../helpers/local-host.ts';
import type { MemberList } from '../../../../src/engine/live/member-list.ts';
import type { Forecast } from '../../../../src/engine/model/forecast.ts';
import { type ExpectedCluster, forecastServer } from '../../../../src/engine/operations/rejoin/forecast.ts';
import {
  type HeldData,
  judgeMissingData,
  judgeSpace,
} from '../../../../src/engine/workflows/membership/forecast-hosts.ts';
import { configuredHosts, KUBEADM_MANIFEST } from '../../../helpers/configured-host.ts';
import { treeFingerprint } from '../../../helpers/tree-fingerprint.ts';
import { onlyOnLinux, HOST_SCRIPTS } from '../../../helpers/linux-only.ts';

const PEER = 'https://192.0.2.1:2380';
const ETCD = `data-dir: @/data\nname: a\ninitial-advertise-peer-urls: ${PEER}\n`;
const BOTH = 'initial-cluster initial-cluster-state';

describe('forecastServer', () => {
  onlyOnLinux(HOST_SCRIPTS);
  const configure = configuredHosts();

  async function forecast(files: Record<string, string>, change: 'first' | 'join', cluster?: ExpectedCluster) {
    const host = configure(files);
    const before = treeFingerprint(host.root, 'bytes');
    const server = await host.find(Object.keys(files)[0] ?? '', { serviceStop: 'false', serviceStart: 'false' });
    const { obstacles, edits } = await forecastServer(server, change, {}, cluster);
    assert.deepEqual(treeFingerprint(host.root, 'bytes'), before);
    const lines = [
      ...obstacles.map(({ message }) => message),
      ...edits.map((e) => `${e.file}: ${e.settings.join(' ')}`),
    ];
    return lines.map((line) => line.replaceAll(`${host.root}/`, ''));
  }

  const cases: [is: string, files: Record<string, string>, change: 'first' | 'join', expected: (string | RegExp)[]][] =
    [
      ['a join of etcd', { 'etcd.yml': ETCD }, 'join', [`etcd.yml: ${BOTH}`]],
      ['a first member', { 'etcd.yml': `${ETCD}force-new-cluster: true\n` }, 'first', ['etcd.yml: force-new-cluster']],
      [
        'a join of Consul',
        { 'consul.hcl': 'server = true\ndata_dir = "@/data"\nbootstrap_expect = 1\n' },
        'join',
        ['consul.hcl: bootstrap-expect retry-join'],
      ],
      ['a join of Vault', { 'vault.hcl': 'storage "raft" {\n  path = "@/data"\n}\n' }, 'join', []],
      [
        'a merge key, in the file that a unit names',
        {
          'etcd.service': '[Service]\nExecStart=/usr/bin/etcd --config-file "@/etcd.yml"\n',
          'etcd.yml': `x: &x {force-new-cluster: true}\n<<: *x\n${ETCD}`,
        },
        'first',
        [/^cannot remove force-new-cluster in etcd.yml on db-1: it comes from a YAML merge key/],
      ],
      [
        'a shared value',
        { 'etcd.yml': `${ETCD}initial-cluster-state: &s new\ninitial-cluster-token: *s\n` },
        'join',
        [
          /^cannot set initial-cluster-state in etcd.yml on db-1: initial-cluster-token would/,
          'etcd.yml: initial-cluster',
        ],
      ],
      [
        'a pod after another document',
        { 'etcd.yaml': `kind: Note\n---\n${KUBEADM_MANIFEST.replace('--name=cp-1', '--force-new-cluster')}` },
        'first',
        [/^cannot remove force-new-cluster in etcd.yaml on db-1: the file has several YAML documents/],
      ],
      [
        'a missing peer address',
        { 'etcd.yml': 'data-dir: @/data\ninitial-cluster: a=b\n' },
        'join',
        [/^etcd.yml on db-1 does not say at which URL/],
      ],
    ];
  for (const [is, files, change, expected] of cases)
    it(`foresees ${is}, and writes nothing`, async () => {
      const lines = await forecast(files, change);
      assert.equal(lines.length, expected.length, lines.join('\n'));
      for (const [at, line] of expected.entries())
        if (typeof line === 'string') assert.equal(lines[at], line);
        else assert.match(lines[at] ?? '', line);
    });

  it('sees that a disk with a few megabytes left is too full for the first log of etcd', async () => {
    const host = configure({ 'etcd.yml': ETCD, 'bin/stat': '#!/bin/sh\necho 1000 10 1048576 1000 500\n' });
    fs.chmodSync(host.at('bin/stat'), 0o755);
    const found = await host.find('etcd.yml', { serviceStop: 'false', serviceStart: 'false' });
    const nearlyFull = localHost('db-1', { PATH: `${host.at('bin')}:${process.env['PATH']}` });
    const run: Host['run'] = (script, ...rest) =>
      (script.includes('is_full') ? nearlyFull : host.host).run(script, ...rest);
    const { obstacles } = await forecastServer({ ...found, host: { ...found.host, run } }, 'join', {});
    assert.match(obstacles.map(({ message }) => message).join('\n'), /\/data on db-1 cannot be written: .* is full/);
  });

  it('needs no edit if the settings list the known cluster in another order', async () => {
    const list = { members: [{ name: 'b', addresses: ['https://192.0.2.2:2380'] }] } as unknown as MemberList;
    const text = `${ETCD}initial-cluster: a=${PEER},b=https://192.0.2.2:2380\ninitial-cluster-state: existing\n`;
    assert.deepEqual(await forecast({ 'etcd.yml': text }, 'join', { list }), []);
  });
});

describe('the data on the hosts of a membership change', () => {
  const held = (host: string, more: Partial<HeldData> = {}): HeldData => ({
    host,
    dataDir: '/data',
    bytes: 100,
    freeBytes: 1000,
    runsWithoutData: false,
    isReplaced: false,
    ...more,
  });
  const counts = ({ obstacles = [], warnings = [] }: Partial<Forecast>): number[] => [
    obstacles.length,
    warnings.length,
  ];

  it('needs room for the smallest member, and warns below twice that', () => {
    const members = [held('a', { bytes: 500 }), held('b')];
    const judge = (freeBytes: number): number[] => counts(judgeSpace(held('c', { freeBytes }), members));
    assert.deepEqual([99, 100, 199, 200].map(judge), [
      [1, 0],
      [0, 1],
      [0, 1],
      [0, 0],
    ]);
  });

  it('must exist where a server runs, unless such a server is being replaced', () => {
    const empty = held('a', { runsWithoutData: true });
    const replaced = held('b', { runsWithoutData: true, isReplaced: true });
    assert.deepEqual(counts(judgeMissingData('etcd', [empty, held('b', { isReplaced: true })])), [1, 0]);
    assert.deepEqual(counts(judgeMissingData('etcd', [empty, replaced])), [0, 2]);
  });
});
