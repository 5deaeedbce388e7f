import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { CheckFailedError } from '../../../../src/engine/errors.ts';
import { changeSettings, undoSettingsChange } from '../../../../src/engine/sites/settings/change/change-settings.ts';
import { renderSettings } from '../../../../src/engine/sites/settings/change/render.ts';
import { type ConfiguredHost, configuredHosts, KUBEADM_MANIFEST } from '../../../helpers/configured-host.ts';

const CLUSTER = 'a=https://192.0.2.1:2380,b=https://192.0.2.2:2380';
const JOIN = { 'initial-cluster': CLUSTER, 'initial-cluster-state': 'existing', 'force-new-cluster': null };
const REJOIN = { 'bootstrap-expect': null, bootstrap: null, 'retry-join': '192.0.2.1,192.0.2.2' };
const DROP_IN = 'etcd.service.d/zz-raft-inspector.conf';
const ADDED = '# Added by raft-inspector.\n';

interface Shape {
  readonly is: string;
  /** The first file is the one that is named. */
  readonly files: Readonly<Record<string, string>>;
  readonly from?: string;
  readonly changes: Readonly<Record<string, string | null>>;
  /** The files that differ afterwards. */
  readonly after: Readonly<Record<string, string>>;
}

const withScript = (script: string, rest = ''): string =>
  KUBEADM_MANIFEST.replace(
    / {4}- etcd\n[^]*- --name=cp-1\n/,
    () => `    - sh\n    - -ec\n    - |\n${script.replaceAll(/^/gm, '      ')}\n${rest}`,
  );
const UNIT = '[Service]\nEnvironmentFile=@/etcd\nExecStart=/usr/bin/etcd\n';
const SELECTOR = String.raw`"provider=k8s label_selector=\"app=consul,component=server\""`;

const SHAPES: readonly Shape[] = [
  {
    is: "a unit's environment file with spaces, a byte order mark, and lines that systemd ignores",
    files: {
      'etcd.service': UNIT,
      etcd: '\ufeffETCD_INITIAL_CLUSTER_STATE=new\nETCD_DATA_DIR = @/data\nETCD_INITIAL_CLUSTER = a=b\nexport ETCD_X=3\n',
    },
    changes: JOIN,
    after: {
      etcd: `\ufeffETCD_INITIAL_CLUSTER_STATE=new\nETCD_DATA_DIR = @/data\nETCD_INITIAL_CLUSTER = ${CLUSTER}\nexport ETCD_X=3\nETCD_INITIAL_CLUSTER_STATE=existing\n`,
    },
  },
  {
    is: 'a file that the shell of a unit sources',
    files: {
      'etcd.service': `[Service]\nExecStart=/bin/sh -c '. @/etcd; exec /usr/bin/etcd $ETCD_OPTS'\n`,
      etcd: 'export ETCD_OPTS="--data-dir @/data --initial-cluster a=b"\n',
    },
    changes: JOIN,
    after: {
      etcd: `export ETCD_OPTS="--data-dir @/data --initial-cluster=${CLUSTER} --initial-cluster-state=existing"\n`,
    },
  },
  {
    is: 'repeated keys',
    files: {
      'etcd.yml':
        'data-dir: @/data\nforce-new-cluster: true\ninitial-cluster: a=b\ninitial-cluster-state: new\nforce-new-cluster: true\ninitial-cluster-state: new\n',
    },
    changes: JOIN,
    after: {
      'etcd.yml': `data-dir: @/data\n# force-new-cluster: true\ninitial-cluster: ${CLUSTER}\ninitial-cluster-state: new\n# force-new-cluster: true\ninitial-cluster-state: existing\n`,
    },
  },
  {
    is: 'a script with comments and other commands in a manifest',
    files: {
      'etcd.yaml': withScript(
        "# don't touch\nmkdir -p /var/log/etcd\netcd --version\netcd --name $(hostname -s) \\\n  --force-new-cluster \\\n  --data-dir=@/inside # --initial-cluster=a=b\necho -n ended",
      ),
    },
    changes: JOIN,
    after: {
      'etcd.yaml': withScript(
        `# don't touch\nmkdir -p /var/log/etcd\netcd --version\netcd --name $(hostname -s) \\\n  --data-dir=@/inside --initial-cluster=${CLUSTER} --initial-cluster-state=existing # --initial-cluster=a=b\necho -n ended`,
      ),
    },
  },
  {
    is: 'a script that exports a setting and passes its arguments on',
    files: {
      'etcd.yaml': withScript(
        'export ETCD_INITIAL_CLUSTER_STATE=new\nexec etcd --data-dir=@/inside "$@"',
        '    - sh\n    - --initial-cluster=a=b\n',
      ),
    },
    changes: JOIN,
    after: {
      'etcd.yaml': withScript(
        'export ETCD_INITIAL_CLUSTER_STATE=existing\nexec etcd --data-dir=@/inside "$@"',
        `    - sh\n    - --initial-cluster=${CLUSTER}\n`,
      ),
    },
  },
  {
    is: 'a list with a comma in an item, and comments',
    files: { 'consul.hcl': `server = true\ndata_dir = "@/data"\nretry_join = [\n  # All\n  ${SELECTOR} # pods\n]\n` },
    changes: REJOIN,
    after: {
      'consul.hcl': `server = true\ndata_dir = "@/data"\nretry_join = [\n  # All\n  ${SELECTOR}, # pods\n  "192.0.2.1",\n  "192.0.2.2",\n]\n`,
    },
  },
  {
    is: 'a list with a comma in an item, in JSON with a repeated block',
    files: {
      'nomad.json': `{"data_dir": "@/data", "server": {"enabled": true, "bootstrap_expect": 3}, "server": {"server_join": {"retry_join": [${SELECTOR}]}}}`,
    },
    changes: REJOIN,
    after: {
      'nomad.json': `{"data_dir": "@/data", "server": {"enabled": true}, "server": {"server_join": {"retry_join": [${SELECTOR}, "192.0.2.1", "192.0.2.2"]}}}`,
    },
  },
  {
    is: 'an environment file',
    files: {
      etcd: '# Ours\nETCD_DATA_DIR=@/data\n#ETCD_INITIAL_CLUSTER=x\nETCD_INITIAL_CLUSTER=a=b\nETCD_FORCE_NEW_CLUSTER=true',
    },
    changes: JOIN,
    after: {
      etcd: `# Ours\nETCD_DATA_DIR=@/data\n#ETCD_INITIAL_CLUSTER=x\nETCD_INITIAL_CLUSTER=${CLUSTER}\n#ETCD_FORCE_NEW_CLUSTER=true\nETCD_INITIAL_CLUSTER_STATE=existing\n`,
    },
  },
  {
    is: 'a file for a shell, with export, quotes, variables, comments and a continued line',
    files: {
      etcd: `BASE=@/\nexport ETCD_INITIAL_CLUSTER="a=b,\\\nc=d" # it's old\nexport ETCD_DATA_DIR="\${BASE}data"\n`,
    },
    changes: JOIN,
    after: {
      etcd: `BASE=@/\n# it's old\nexport ETCD_INITIAL_CLUSTER="${CLUSTER}"\nexport ETCD_DATA_DIR="\${BASE}data"\nexport ETCD_INITIAL_CLUSTER_STATE="existing"\n`,
    },
  },
  {
    is: 'a file with the line breaks of Windows',
    files: { etcd: 'ETCD_DATA_DIR=@/data\r\nETCD_INITIAL_CLUSTER=a=b\r\n' },
    changes: JOIN,
    after: {
      etcd: `ETCD_DATA_DIR=@/data\r\nETCD_INITIAL_CLUSTER=${CLUSTER}\r\nETCD_INITIAL_CLUSTER_STATE=existing\r\n`,
    },
  },
  {
    is: 'a variable that holds the arguments of a unit',
    files: {
      'etcd.service': '[Service]\nEnvironmentFile=@/etcd\nExecStart=/usr/bin/etcd $ETCD_OPTS\n',
      etcd: 'ETCD_OPTS="--data-dir @/data \\\n  --force-new-cluster \\\n  --initial-cluster a=b"\n',
    },
    changes: JOIN,
    after: {
      etcd: `ETCD_OPTS="--data-dir @/data \\\n  --initial-cluster=${CLUSTER} --initial-cluster-state=existing"\n`,
    },
  },
  {
    is: 'the flags of a unit',
    files: {
      'etcd.service':
        '[Service]\nExecStart=/usr/bin/etcd \\\n --name %H \\\n --data-dir=@/data --force-new-cluster --initial-cluster a=b\n',
    },
    changes: JOIN,
    after: {
      [DROP_IN]: `${ADDED}[Service]\nExecStart=\nExecStart=/usr/bin/etcd   --name %H   --data-dir=@/data --initial-cluster=${CLUSTER} --initial-cluster-state=existing\n`,
    },
  },
  {
    is: 'the variables of a unit, after a drop-in that sorts late',
    files: {
      'etcd.service':
        '[Service]\nEnvironment=ETCD_DATA_DIR=@/data "ETCD_FORCE_NEW_CLUSTER=true"\nExecStart=/usr/bin/etcd\n',
      'etcd.service.d/zzz.conf': '[Service]\nEnvironment=ETCD_INITIAL_CLUSTER=a=b\n',
    },
    changes: JOIN,
    after: {
      'etcd.service.d/zzz.conf.raft-inspector.conf': `${ADDED}[Service]\nEnvironment=ETCD_INITIAL_CLUSTER=${CLUSTER}\nEnvironment=ETCD_INITIAL_CLUSTER_STATE=existing\nEnvironment=ETCD_FORCE_NEW_CLUSTER=\n`,
    },
  },
  {
    is: 'a unit whose shell passes variables on as flags',
    files: {
      'etcd.service':
        '[Service]\nEnvironmentFile=-@/etcd.conf\nExecStart=/bin/bash -c "GOMAXPROCS=$(nproc) /usr/bin/etcd --data-dir=\\"${ETCD_DATA_DIR}\\" --initial-cluster=\\"${ETCD_INITIAL_CLUSTER}\\""\n',
      'etcd.conf': 'ETCD_DATA_DIR="@/data"\nETCD_INITIAL_CLUSTER="a=b"\n',
    },
    changes: JOIN,
    after: {
      'etcd.conf': `ETCD_DATA_DIR="@/data"\nETCD_INITIAL_CLUSTER="${CLUSTER}"\nETCD_INITIAL_CLUSTER_STATE="existing"\n`,
    },
  },
  {
    is: 'flags in the shell script of a unit',
    files: {
      'etcd.service': `[Service]\nExecStart=/bin/sh -c 'exec /usr/bin/etcd --data-dir @/data --initial-cluster a=b >>/dev/null 2>&1'\n`,
    },
    changes: JOIN,
    after: {
      [DROP_IN]: `${ADDED}[Service]\nExecStart=\nExecStart=/bin/sh -c "exec /usr/bin/etcd --data-dir @/data --initial-cluster=${CLUSTER} --initial-cluster-state=existing >>/dev/null 2>&1"\n`,
    },
  },
  {
    is: 'a unit that runs a container',
    files: {
      'etcd.service':
        '[Service]\nExecStart=/usr/bin/docker run -v @/data:/d -e ETCD_INITIAL_CLUSTER=a=b quay.io/coreos/etcd:v3.5.1 etcd --data-dir /d\n',
    },
    changes: JOIN,
    after: {
      [DROP_IN]: `${ADDED}[Service]\nExecStart=\nExecStart=/usr/bin/docker run -v @/data:/d -e ETCD_INITIAL_CLUSTER=${CLUSTER} quay.io/coreos/etcd:v3.5.1 etcd --data-dir /d --initial-cluster-state=existing\n`,
    },
  },
  {
    is: "etcd's configuration file, which makes it ignore its variables",
    files: {
      etcd: 'ETCD_CONFIG_FILE=@/etcd.yml\nETCD_INITIAL_CLUSTER=ignored\n',
      'etcd.yml':
        '# Ours\ndata-dir: @/data\ninitial-cluster:\nforce-new-cluster: true # once\npeer-transport-security:\n  auto-tls: true\n# End\n',
    },
    changes: JOIN,
    after: {
      'etcd.yml': `# Ours\ndata-dir: @/data\ninitial-cluster: ${CLUSTER}\n# force-new-cluster: true # once\npeer-transport-security:\n  auto-tls: true\ninitial-cluster-state: existing\n# End\n`,
    },
  },
  ...['manifests', 'manifests.parked'].map((directory) => ({
    is: `a manifest in ${directory}`,
    files: { [`${directory}/etcd.yaml`]: KUBEADM_MANIFEST.replace('- --name', '- --force-new-cluster\n    - --name') },
    from: 'manifests/etcd.yaml',
    changes: JOIN,
    after: {
      [`${directory}/etcd.yaml`]: KUBEADM_MANIFEST.replace('cp-1=https://192.0.2.1:2380', CLUSTER).replace(
        '- --name=cp-1',
        '# - --force-new-cluster\n    - --name=cp-1\n    - --initial-cluster-state=existing',
      ),
    },
  })),
  {
    is: 'a manifest in JSON, with arguments and variables',
    files: {
      'etcd.json':
        '{"kind": "Pod", "spec": {"volumes": [{"name": "d", "hostPath": {"path": "@/data"}}], "containers": [{"command": ["etcd"], "args": ["--force-new-cluster", "--data-dir", "/d"], "env": [{"name": "ETCD_INITIAL_CLUSTER", "value": "a=b"}], "volumeMounts": [{"name": "d", "mountPath": "/d"}]}]}}',
    },
    changes: JOIN,
    after: {
      'etcd.json': `{"kind": "Pod", "spec": {"volumes": [{"name": "d", "hostPath": {"path": "@/data"}}], "containers": [{"command": ["etcd"], "args": ["--data-dir", "/d", "--initial-cluster-state=existing"], "env": [{"name": "ETCD_INITIAL_CLUSTER", "value": "${CLUSTER}"}], "volumeMounts": [{"name": "d", "mountPath": "/d"}]}]}}`,
    },
  },
  {
    is: 'a directory of Consul',
    files: {
      'consul.d/a.hcl': 'server = true\nbootstrap_expect = 3 # all\ndata_dir = "@/data"\nretry_join = ["192.0.2.9"]\n',
      'consul.d/b.json': '{\n  "ui": true,\n  "bootstrap": true\n}\n',
    },
    from: 'consul.d',
    changes: REJOIN,
    after: {
      'consul.d/a.hcl':
        'server = true\n# bootstrap_expect = 3 # all\ndata_dir = "@/data"\nretry_join = ["192.0.2.9"]\n',
      'consul.d/b.json': '{\n  "ui": true\n}\n',
      'consul.d/zz-raft-inspector.hcl': `${ADDED}retry_join = ["192.0.2.9", "192.0.2.1", "192.0.2.2"]\n`,
    },
  },
  {
    is: 'the flags of Consul',
    files: {
      'consul.service':
        '[Service]\nExecStart=/usr/bin/consul agent -server -bootstrap-expect 3 -data-dir=@/data -retry-join 192.0.2.1 -retry-join 192.0.2.9\n',
    },
    changes: REJOIN,
    after: {
      'consul.service.d/zz-raft-inspector.conf': `${ADDED}[Service]\nExecStart=\nExecStart=/usr/bin/consul agent -server -data-dir=@/data -retry-join 192.0.2.1 -retry-join 192.0.2.9 --retry-join=192.0.2.2\n`,
    },
  },
  {
    is: 'one file of Nomad',
    files: {
      'nomad.hcl':
        'data_dir = "@/data"\nserver { enabled = true, bootstrap_expect = 3 }\nclient {\n  server_join { retry_join = ["x"] }\n}\n',
    },
    changes: REJOIN,
    after: {
      'nomad.hcl':
        'data_dir = "@/data"\nserver { enabled = true,\n  server_join {\n    retry_join = ["192.0.2.1", "192.0.2.2"]\n  }\n}\nclient {\n  server_join { retry_join = ["x"] }\n}\n',
    },
  },
  {
    is: 'a directory of Nomad in JSON, with the older form of the join list',
    files: {
      'nomad.d/a.json':
        '{"data_dir": "@/data", "server": [{"enabled": true, "bootstrap_expect": 3, "retry_join": ["192.0.2.1"]}]}',
    },
    from: 'nomad.d',
    changes: REJOIN,
    after: {
      'nomad.d/a.json': '{"data_dir": "@/data", "server": [{"enabled": true, "retry_join": ["192.0.2.1"]}]}',
      'nomad.d/zz-raft-inspector.json': '{"server": {"retry_join": ["192.0.2.1", "192.0.2.2"]}}\n',
    },
  },
  {
    is: 'the storage block of Vault, which cannot be merged',
    files: { 'vault.d/a.hcl': 'storage "raft" {\n  path = "@/data"\n}\n', 'vault.d/b.hcl': 'ui = true\n' },
    from: 'vault.d',
    changes: { name: 'v2' },
    after: { 'vault.d/a.hcl': 'storage "raft" {\n  path = "@/data"\n  node_id = "v2"\n}\n' },
  },
  {
    is: 'the configuration of the embedded engine',
    files: {
      'n.yaml':
        'clusterId: shop\nmember: hostname # of the pod\ndataDir: ./data\nlisten: 127.0.0.1:1\ninitialMembers:\n- {id: n1, address: 127.0.0.1:1}\ntls: {ca: ca.crt, cert: a.crt}\n',
    },
    changes: {
      'member.id': '7',
      generation: '2',
      join: 'true',
      initialMembers: null,
      'tls.cert': 'b.crt',
      'tls.key': 'b.key',
    },
    after: {
      'n.yaml':
        'clusterId: shop\nmember: {id: "7"} # of the pod\ndataDir: ./data\nlisten: 127.0.0.1:1\n# initialMembers:\n# - {id: n1, address: 127.0.0.1:1}\ntls: {ca: ca.crt, cert: b.crt, key: b.key}\ngeneration: 2\njoin: true\n',
    },
  },
];

/** All files of the host but the copies that it keeps. */
function readAll(host: ConfiguredHost): Record<string, string> {
  const names = fs.readdirSync(host.root, { recursive: true, encoding: 'utf8' });
  const files = names.filter((name) => !name.startsWith('.state') && fs.statSync(host.at(name)).isFile());
  return Object.fromEntries(files.map((name) => [name, host.read(name)]));
}

describe('changeSettings', () => {
  const configure = configuredHosts();
  const join = new Map(Object.entries(JOIN));

  for (const { is, files, from, changes, after } of SHAPES)
    it(`changes ${is}, and undoes that`, async () => {
      const host = configure(files);
      const server = await host.find(from ?? Object.keys(files)[0] ?? '');
      const wanted = new Map(Object.entries(changes));
      const changed = await changeSettings(server, 'c-1', wanted);
      assert.deepEqual(readAll(host), { ...files, ...after });
      assert.equal(changed.length, Object.keys(after).length);
      assert.deepEqual(await changeSettings(server, 'c-1', wanted), []);
      assert.deepEqual(await undoSettingsChange(server, 'c-1'), changed.toSorted());
      assert.deepEqual(readAll(host), files);
      assert.deepEqual(await undoSettingsChange(server, 'c-1'), []);
    });

  // Each file gets comments that are partly UTF-8, and a byte order mark and CRLF unless a shell reads it.
  for (const { is, files, from, changes, after } of SHAPES.filter(({ is }) => !/mark|Windows/.test(is)))
    it(`keeps all other bytes of ${is}`, async () => {
      const host = configure(files);
      const spoil = (name: string, text: string): Buffer => {
        const comment = name.endsWith('.json') ? '' : `# Gr\xfc\xdfe \x93\xc3\xa4\x94 \xe2\x82\n`;
        const whole = `${comment}${text.replaceAll('@/', `${host.root}/`)}`.replaceAll(
          /# (?=once|all|pods|it's|of the)/g,
          '# \xe4 ',
        );
        const isForShell = /shell|script|arguments of a unit/.test(is);
        return Buffer.from(isForShell ? whole : `\xef\xbb\xbf${whole.replaceAll('\n', '\r\n')}`, 'latin1');
      };
      const holds = (expected: Record<string, string>): void => {
        for (const name of Object.keys(files))
          assert.equal(fs.readFileSync(host.at(name), 'latin1'), spoil(name, expected[name]!).toString('latin1'));
      };
      for (const [name, text] of Object.entries(files)) fs.writeFileSync(host.at(name), spoil(name, text));
      const server = await host.find(from ?? Object.keys(files)[0] ?? '');
      await changeSettings(server, 'c-1', new Map(Object.entries(changes)));
      holds({ ...files, ...after });
      await undoSettingsChange(server, 'c-1');
      holds(files);
    });

  it('replaces a value that is not UTF-8 by one that is, and copies no such value', async () => {
    const host = configure({ etcd: '', 'etcd.service': '' });
    const text = (name: string) => `# \xe4\nETCD_DATA_DIR=${host.at('data')}\nETCD_NAME=${name}\n# \xf6\n`;
    fs.writeFileSync(host.at('etcd'), text('Z\xfcrich'), 'latin1');
    await changeSettings(await host.find('etcd'), 'c-1', new Map([['name', 'Köln']]));
    assert.equal(fs.readFileSync(host.at('etcd'), 'latin1'), text('K\xc3\xb6ln').replace(/K.*n/, '"$&"'));
    const unit = `[Service]\nExecStart=/usr/bin/etcd --data-dir ${host.at('data')} --name Z\xfcrich\n`;
    fs.writeFileSync(host.at('etcd.service'), unit, 'latin1');
    await assert.rejects(changeSettings(await host.find('etcd.service'), 'c-2', join), /text that is not UTF-8/);
    assert.ok(!fs.existsSync(host.at(DROP_IN)));
  });

  it('keeps the mode, the link and the bytes that it does not change, and the first version of the file', async () => {
    const host = configure({ 'real/etcd': '' });
    const original = Buffer.from(`# Gr\xfc\xdfe\nETCD_DATA_DIR=${host.at('data')}\n`, 'latin1');
    fs.writeFileSync(host.at('real/etcd'), original);
    fs.chmodSync(host.at('real/etcd'), 0o640);
    fs.symlinkSync('real/etcd', host.at('etcd'));
    const server = await host.find('etcd');
    await changeSettings(server, 'c-1', new Map([['name', 'first']]));
    await changeSettings(server, 'c-1', new Map([['name', '$(a) "b"']]));
    assert.equal((await host.find('etcd')).facts.name, '$(a) "b"');
    assert.ok(fs.lstatSync(host.at('etcd')).isSymbolicLink());
    assert.equal(fs.statSync(host.at('etcd')).mode & 0o777, 0o640);
    assert.deepEqual(fs.readFileSync(host.at('etcd')).subarray(0, original.length), original);
    await undoSettingsChange(server, 'c-1');
    assert.deepEqual(fs.readFileSync(host.at('real/etcd')), original);
  });

  it('undoes the change of a parked manifest where the manifest is by then', async () => {
    const host = configure({ 'manifests.parked/etcd.yaml': KUBEADM_MANIFEST });
    const server = await host.find('manifests/etcd.yaml');
    await changeSettings(server, 'c-1', join);
    fs.renameSync(host.at('manifests.parked'), host.at('manifests'));
    await undoSettingsChange(server, 'c-1');
    assert.deepEqual(readAll(host), { [path.join('manifests', 'etcd.yaml')]: KUBEADM_MANIFEST });
  });

  it('writes nothing if one setting cannot be changed alone', async () => {
    const files = { 'etcd.yml': 'data-dir: @/data\nname: &n a\ninitial-cluster-token: *n\ninitial-cluster: a=b\n' };
    const host = configure(files);
    await assert.rejects(
      changeSettings(await host.find('etcd.yml'), 'c-1', new Map([...join, ['name', 'b']])),
      (error) => error instanceof CheckFailedError && /db-1.*initial-cluster-token would change/.test(error.message),
    );
    assert.deepEqual(readAll(host), files);
  });

  it('leaves the file alone if its copy cannot be kept', async () => {
    const files = { etcd: 'ETCD_DATA_DIR=@/data\n' };
    const host = configure({ ...files, '.state/settings': 'not a directory' });
    await assert.rejects(changeSettings(await host.find('etcd'), 'c-1', join), /cannot change .* on db-1: /);
    assert.deepEqual(readAll(host), files);
  });
});

describe('renderSettings', () => {
  it('writes settings in the form of each kind of file', () => {
    const [join, rejoin] = [new Map(Object.entries(JOIN)), new Map(Object.entries(REJOIN))];
    assert.deepEqual(renderSettings('etcd', 'environment', join), [
      `ETCD_INITIAL_CLUSTER=${CLUSTER}`,
      'ETCD_INITIAL_CLUSTER_STATE=existing',
    ]);
    assert.deepEqual(renderSettings('etcd', 'manifest', join), [
      `- --initial-cluster=${CLUSTER}`,
      '- --initial-cluster-state=existing',
    ]);
    assert.deepEqual(renderSettings('etcd', 'yaml', join), [
      `initial-cluster: ${CLUSTER}`,
      'initial-cluster-state: existing',
    ]);
    assert.deepEqual(renderSettings('consul', 'flags', rejoin), ['--retry-join=192.0.2.1', '--retry-join=192.0.2.2']);
    assert.deepEqual(JSON.parse(renderSettings('consul', 'json', rejoin).join('')), {
      retry_join: ['192.0.2.1', '192.0.2.2'],
    });
    assert.deepEqual(renderSettings('nomad', 'hcl', rejoin), [
      'server {',
      '  server_join {',
      '    retry_join = ["192.0.2.1", "192.0.2.2"]',
      '  }',
      '}',
    ]);
  });
});
