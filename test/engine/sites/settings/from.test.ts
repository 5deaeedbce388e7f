import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { serverFrom } from '../../../../src/engine/sites/settings/local-start.ts';
import { UsageError } from '../../../../src/engine/errors.ts';
import { ROOT } from '../../../helpers/cli.ts';
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts';
import { programMissing } from '../../../helpers/skip-without.ts';

const MACHINES = path.join(ROOT, 'fixtures/cases/files');

/** Each machine is a root file system: what a unit or manifest there names lies below it. */
const CASES: { file: string; is: string; dataDir: string; name?: string | null }[] = [
  {
    file: 'debian/lib/systemd/system/etcd.service',
    is: 'the file that %p names wins over Environment=',
    dataDir: 'debian/srv/etcd',
    name: 'db-1.example.org',
  },
  {
    file: 'debian/lib/systemd/system/consul.service',
    is: 'flags come out of $DAEMON_ARGS',
    dataDir: 'debian/var/lib/consul',
    name: 'consul-1',
  },
  { file: 'debian/etc/default/etcd', is: 'an environment file by itself', dataDir: 'debian/srv/etcd' },
  {
    file: 'hashicorp/usr/lib/systemd/system/consul.service',
    is: 'a directory of HCL and JSON, the later file wins; blocks lend no name',
    dataDir: 'hashicorp/srv/consul',
    name: 'consul-1',
  },
  {
    file: 'hashicorp/etc/consul.d/consul.hcl',
    is: 'what stands in a comment does not count',
    dataDir: 'hashicorp/opt/consul',
    name: null,
  },
  { file: 'hashicorp/etc/consul.d', is: 'the directory itself', dataDir: 'hashicorp/srv/consul', name: 'consul-1' },
  {
    file: 'hashicorp/usr/lib/systemd/system/nomad.service',
    is: 'the copy that an editor left is no configuration',
    dataDir: 'hashicorp/opt/nomad/data',
    name: 'nomad-1',
  },
  {
    file: 'hashicorp/usr/lib/systemd/system/vault.service',
    is: 'the path of Raft storage',
    dataDir: 'hashicorp/opt/vault/data',
    name: 'vault-1',
  },
  {
    file: 'redhat/usr/lib/systemd/system/etcd.service',
    is: 'a shell starts the server',
    dataDir: 'redhat/var/lib/etcd/default.etcd',
    name: 'default',
  },
  {
    file: 'redhat/etc/etcd/etcd.conf',
    is: 'quoted variables',
    dataDir: 'redhat/var/lib/etcd/default.etcd',
    name: 'default',
  },
  {
    file: 'rke2/var/lib/rancher/rke2/agent/pod-manifests/etcd.yaml',
    is: 'the configuration that a static pod names',
    dataDir: 'rke2/var/lib/rancher/rke2/server/db/etcd',
    name: 'cp-1-ab12cd34',
  },
  {
    file: 'instances/etc/systemd/system/etcd@shop.service',
    is: 'an instance is its template with %i in place; flags win over variables',
    dataDir: 'instances/var/lib/etcd/shop',
    name: 'shop of etcd',
  },
  {
    file: 'instances/etc/systemd/system/db.service',
    is: 'drop-ins of all directories, in the order of their names',
    dataDir: 'instances/var/lib/consul new',
    name: 'n1',
  },
  {
    file: 'instances/etc/systemd/system/configured.service',
    is: 'with --config-file etcd looks at no flag and no variable',
    dataDir: 'instances/var/lib/etcd-new',
    name: 'm1',
  },
  {
    file: 'instances/etc/systemd/system/docker.service',
    is: 'the volume of a container',
    dataDir: 'instances/srv/etcd-data',
    name: 's1',
  },
];

describe('--from reads a configuration as the server does', () => {
  let work = '';
  before(() => {
    work = temporaryDirectory('raft-inspector-from-');
  });
  after(() => fs.rmSync(work, { recursive: true, force: true }));

  for (const { file, is, dataDir, name } of CASES)
    it(`${file}: ${is}`, async () => {
      const server = await serverFrom(path.join(MACHINES, file));
      assert.equal(path.relative(MACHINES, server.dataDir), dataDir);
      if (name !== undefined) assert.equal(server.name, name);
    });

  const wrote = (name: string, text: string): string => {
    const file = path.join(work, name);
    fs.mkdirSync(path.dirname(file), { recursive: true });
    fs.writeFileSync(file, text);
    return file;
  };

  const quotas: Record<string, { text: string; bytes: number | null }> = {
    'flag.service': {
      text: 'ExecStart=/usr/bin/etcd --data-dir /d --quota-backend-bytes=8589934592',
      bytes: 8 * 2 ** 30,
    },
    'variable.service': {
      text: 'Environment=ETCD_QUOTA_BACKEND_BYTES=4294967296\nExecStart=/usr/bin/etcd --data-dir /d',
      bytes: 4 * 2 ** 30,
    },
    'k3s.service': { text: 'ExecStart=/bin/k3s server --etcd-arg=quota-backend-bytes=4294967296', bytes: 4 * 2 ** 30 },
    'default.service': { text: 'ExecStart=/usr/bin/etcd --data-dir /d --quota-backend-bytes 0', bytes: null },
    'none.service': { text: 'ExecStart=/usr/bin/etcd --data-dir /d', bytes: null },
    'unlimited.service': {
      text: 'ExecStart=/usr/bin/etcd --data-dir /d --quota-backend-bytes=-1',
      bytes: Number.MAX_SAFE_INTEGER,
    },
  };
  for (const [name, { text, bytes }] of Object.entries(quotas))
    it(`takes the quota of the database from ${name}`, async () => {
      assert.equal((await serverFrom(wrote(name, `[Service]\n${text}\n`))).quotaBytes, bytes);
    });

  it('takes the quota of the database from a configuration file of etcd', async () => {
    const file = wrote('etcd.yaml', 'data-dir: /d\nquota-backend-bytes: 8589934592\n');
    assert.equal((await serverFrom(file)).quotaBytes, 8 * 2 ** 30);
  });

  it('paths of this machine stay as they are', async () => {
    const dataDirs = {
      'blanks.service': '[Service]\nEnvironment = ETCD_DATA_DIR=/old\nExecStart = /usr/bin/etcd --data-dir /new\n',
      'bare.service': '[Service]\nWorkingDirectory=/new\nExecStart=/usr/bin/etcd --name n1\n',
      'crlf.service': '\ufeff[Service]\r\nExecStart=!!/usr/bin/etcd \\\r\n  --data-dir "/new"\r\n',
      'copied.txt': '# /lib/systemd/system/etcd@new.service\n[Service]\nExecStart=/bin/etcd --data-dir=/%i\n',
      'named.service':
        '[Service]\nEnvironmentFile=/nowhere/env\nExecStart=/bin/consul agent -data-dir /new -config-dir /nowhere\n',
      'env.service': '[Service]\nExecStart=/usr/bin/env ETCD_DATA_DIR=/new etcd --name a\n',
      'shell.service': "[Service]\nEnvironment=D=/new\nExecStart=/bin/sh -c 'exec etcd --data-dir=$D'\n",
      'twice.service': '[Service]\nExecStart=/bin/mkdir -p /a ; /bin/consul agent -ui -data-dir=/old -data-dir /new\n',
      'nomad.json': '{"data_dir": "/old", "server": {"enabled": true, "data_dir": "/new"}}',
      'vault.json': '{"storage": [{"raft": [{"path": "/new", "node_id": "v1"}]}]}',
      'here.hcl': 'data_dir = <<EOT\n/new\nEOT\n',
      'one.yaml': 'data-dir: /new\nlabels: {name: x}\n---\nname: second\n',
    };
    for (const [name, text] of Object.entries(dataDirs)) {
      const { dataDir } = await serverFrom(wrote(name, text));
      assert.match(dataDir, /^\/new(?:\/n1\.etcd)?$/, name);
    }
  });

  const refused: [string, string, RegExp][] = [
    [
      'template@.service',
      '[Service]\nExecStart=/bin/etcd --data-dir=/var/lib/%i\n',
      /%i, and the value of %i is not known/,
    ],
    [
      'lost.service',
      '[Service]\nEnvironment=ETCD_DATA_DIR=/old\nEnvironmentFile=/nowhere/etcd\nExecStart=/bin/etcd\n',
      /\/nowhere\/etcd, which is missing/,
    ],
    [
      'options.service',
      '[Service]\nEnvironmentFile=/nowhere/env\nExecStart=/bin/consul agent -config-file /dev/null $OPTIONS\n',
      /does not exist|is missing|device/,
    ],
    [
      'shell.service',
      "[Service]\nExecStart=/bin/sh -c 'etcd --data-dir=$${HOME}/x'\n",
      /the value of \$\{HOME\} is not known/,
    ],
    ['gone.service', '[Service]\nExecStart=/bin/etcd --config-file /nowhere/c.yml\n', /c\.yml, which does not exist/],
    [
      'inside.yaml',
      'kind: Pod\nspec:\n  containers:\n  - command: [etcd, --data-dir=/var/lib/etcd]\n',
      /is inside the container, and no volume/,
    ],
    [
      'claim.yaml',
      'kind: StatefulSet\nspec:\n  template:\n    spec:\n      containers:\n' +
        '      - command: [etcd, --data-dir=/data]\n' +
        '        volumeMounts: [{name: d, mountPath: /data}]\n' +
        '      volumes: [{name: d, persistentVolumeClaim: {claimName: c}}]\n',
      /in the volume d/,
    ],
    ['file.hcl', 'storage "file" {\n  path = "/vault"\n}\n', /storage "file", which is not Raft/],
    ['none.service', '[Service]\nExecStart=/usr/bin/true\n', /names no data directory/],
    ['broken.hcl', '/* never closed\ndata_dir = "/x"\n', /line 1: this comment is not closed/],
  ];
  for (const [name, text, reason] of refused)
    it(`${name} is refused: nothing else is read in its place`, async () => {
      const file = wrote(name, text);
      await assert.rejects(serverFrom(file), (error: Error) => reason.test(error.message));
    });

  it('aliases that would grow without an end are not written out', async () => {
    const lines = ['kind: Pod', 'a0: &a0 [x, x, x, x, x, x, x, x, x]'];
    for (let at = 1; at < 14; at += 1)
      lines.push(`a${at}: &a${at} [${Array.from({ length: 9 }, () => `*a${at - 1}`).join(',')}]`);
    lines.push('spec: {containers: [{command: *a13, args: *a13}]}');
    await assert.rejects(serverFrom(wrote('bomb.yaml', lines.join('\n'))), UsageError);
  });

  it('variables that would grow without an end are refused', async () => {
    const variables = Array.from({ length: 60 }, (_, at) => `{name: v${at + 1}, value: $(v${at})$(v${at})}`);
    const pod =
      `kind: Pod\n` +
      `spec: {containers: [{command: [etcd, --data-dir=$(v60)], env: [{name: v0, value: abc}, ${variables.join(', ')}]}]}\n`;
    await assert.rejects(serverFrom(wrote('grows.yaml', pod)), /expand without end/);
    const words = `[Service]\nEnvironment="A=${'x '.repeat(5000)}"\nExecStart=/bin/etcd ${'$A '.repeat(5000)}\n`;
    await assert.rejects(serverFrom(wrote('grows.service', words)), /more than 10000 words/);
  });

  it('splits a command line as systemd does', function () {
    const unit = wrote(
      'split.service',
      `[Service]\nExecStart=/bin/etcd --name='a b'"c" --data-dir=/x\\x20y\\tz "--wal-dir=/w;w" --listen-client-urls "$$H"\n`,
    );
    if (programMissing('systemd-analyze', '--version') === null)
      assert.doesNotMatch(
        spawnSync('systemd-analyze', ['verify', unit], { encoding: 'utf8' }).stderr,
        /Invalid|Unbalanced/,
      );
    return serverFrom(unit).then((server) =>
      assert.deepEqual(
        [server.name, server.dataDir, server.walDir, server.clientAddresses],
        ['a bc', '/x y\tz', '/w;w', ['$H']],
      ),
    );
  });
});
