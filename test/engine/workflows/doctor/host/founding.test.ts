import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { checkStatus } from '../../../../../src/engine/model/doctor-check.ts';
import { examineHost } from '../../../../../src/engine/workflows/doctor/host/examine-host.ts';
import { temporaryDirectory } from '../../../../helpers/temporary-directory.ts';
import { onlyOnLinux, HOST_SCRIPTS } from '../../../../helpers/linux-only.ts';

const ALONE = /creates a new, empty cluster of its own/;
const TOGETHER = /creates a new, empty cluster if enough other servers/;

const pod = (...flags: string[]): string =>
  JSON.stringify({
    kind: 'Pod',
    spec: {
      containers: [
        { name: 'etcd', command: ['etcd', '--data-dir=/d', ...flags], volumeMounts: [{ name: 'd', mountPath: '/d' }] },
      ],
      volumes: [{ name: 'd', hostPath: { path: 'DATA' } }],
    },
  });
const unit = (command: string): string => `[Service]\nExecStart=/usr/bin/${command}\n`;

const CONFIGURATIONS: [what: string, file: string, text: string, expected: RegExp | null][] = [
  ["kubeadm's first member", 'etcd.yaml', pod('--initial-cluster=cp1=https://a:2380'), ALONE],
  ['etcd without --initial-cluster', 'etcd.service', unit('etcd --data-dir "DATA"'), ALONE],
  ['etcd that names three members', 'etcd', 'ETCD_DATA_DIR=DATA\nETCD_INITIAL_CLUSTER=a=u,b=v,c=w\n', TOGETHER],
  ["etcd's own file", 'etcd.yml', 'data-dir: DATA\ninitial-cluster: a=u,a=v\ninitial-cluster-state: new\n', ALONE],
  ['etcd that joins', 'etcd.yaml', pod('--initial-cluster=a=u,b=v', '--initial-cluster-state=existing'), null],
  ['Consul with -bootstrap', 'consul.service', unit('consul agent -server -bootstrap -data-dir "DATA"'), ALONE],
  ['Consul with bootstrap', 'consul.hcl', 'data_dir = "DATA"\nbootstrap = true\n', ALONE],
  ['Consul that expects three', 'consul.json', '{"data_dir": "DATA", "bootstrap_expect": 3}', TOGETHER],
  ['Consul that joins', 'consul.json', '{"data_dir": "DATA", "bootstrap": false}', null],
  ['Nomad that expects one', 'nomad.hcl', 'data_dir = "DATA"\nserver {\n  bootstrap_expect = 1\n}\n', ALONE],
];

describe('doctor host on an empty data directory', () => {
  onlyOnLinux(HOST_SCRIPTS);
  let root: string;
  beforeEach(() => {
    root = temporaryDirectory('raft-inspector-founding-');
    fs.mkdirSync(path.join(root, 'data/lost+found'), { recursive: true });
  });
  afterEach(() => fs.rmSync(root, { recursive: true, force: true }));

  function examine(file: string, text: string) {
    const from = path.join(root, file);
    fs.writeFileSync(from, text.replace(/\bDATA\b/, path.join(root, 'data')));
    return examineHost({ from, measures: false, ask: async () => null, places: [] });
  }

  for (const [what, file, text, expected] of CONFIGURATIONS)
    it(`${expected === null ? 'does not warn' : 'warns'} of a new cluster for ${what}`, async () => {
      const data = (await examine(file, text)).checks.find(({ name }) => name === 'data');
      assert.ok(data !== undefined);
      if (expected === null) return assert.doesNotMatch(data.detail, /cluster/);
      assert.equal(checkStatus(data), 'warning');
      assert.match(data.detail, expected);
      assert.match(data.fix ?? '', /keep the server from starting/);
    });

  it('says so too when the directory is gone', async () => {
    fs.rmSync(path.join(root, 'data'), { recursive: true });
    await assert.rejects(examine('etcd.yaml', pod()), { hint: ALONE });
  });
});
