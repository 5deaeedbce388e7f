import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import path from 'node:path';
import { readSettings } from '../../../../src/engine/sites/settings/read-settings.ts';
import { readLocalSettings, serverFrom } from '../../../../src/engine/sites/settings/local-start.ts';
import { kindInContainer, readContainedServer } from '../../../../src/engine/sites/servers/find/contained.ts';
import { findStartDirectory } from '../../../../src/engine/sites/servers/find/start-directory.ts';
import { type ConfiguredHost, configuredHosts } from '../../../helpers/configured-host.ts';
import { programLoaded } from '../../../helpers/program-loaded.ts';
import { onlyOnLinux, HOST_SCRIPTS } from '../../../helpers/linux-only.ts';

const VAULT = 'storage "raft" { path = "./data" }\n';
/** With this file, the scratch directory counts as the root of another machine. */
const MACHINE = { 'etc/os-release': '' };
const unit = (...lines: string[]): string => ['[Service]', ...lines, ''].join('\n');

describe('a relative path in the settings of a server', () => {
  onlyOnLinux(HOST_SCRIPTS);
  const configure = configuredHosts();
  const standIns: ChildProcess[] = [];
  afterEach(() => standIns.splice(0).forEach((each) => each.kill()));

  /** A shell that waits stands in for the server. It has its name, arguments and working directory. */
  async function start(cwd: string, argv0: string, words: string[], env = {}): Promise<void> {
    const standIn = spawn('/bin/sh', ['-s', ...words], { argv0, cwd, env, stdio: ['pipe', 'ignore', 'ignore'] });
    standIns.push(standIn);
    await programLoaded(standIn);
  }
  const startVault = ({ at }: ConfiguredHost, cwd: string) =>
    start(at(cwd), 'vault', ['server', `-config=${at('config')}`]);

  it('starts where the process runs, for a file and for its directory', async () => {
    const host = configure({ 'config/vault.hcl': VAULT, 'config/data/old': '', 'run/.keep': '' });
    await startVault(host, 'run');
    for (const from of ['config', 'config/vault.hcl']) {
      const { dataDir, assumption } = await serverFrom(host.at(from));
      assert.deepEqual([dataDir, assumption], [host.at('run/data'), undefined]);
    }
  });

  it('is refused if two processes give it different meanings', async () => {
    const host = configure({ 'config/vault.hcl': VAULT, 'a/.keep': '', 'b/.keep': '' });
    await Promise.all([startVault(host, 'a'), startVault(host, 'b')]);
    await assert.rejects(serverFrom(host.at('config')), /start in different directories/);
  });

  it('starts where the process with the variables of an environment file runs', async () => {
    const host = configure({ 'etc/etcd.env': 'ETCD_NAME=relative\nETCD_DATA_DIR=own\n', 'run/.keep': '' });
    await start(host.at('run'), 'etcd', [], { ETCD_NAME: 'relative', ETCD_DATA_DIR: 'own' });
    assert.equal((await serverFrom(host.at('etc/etcd.env'))).dataDir, host.at('run/own'));
  });

  for (const [title, lines, directory] of [
    [
      'the working directory of its unit',
      ['WorkingDirectory=/srv', 'ExecStart=/usr/bin/consul agent -config-dir=/etc/consul.d'],
      'srv',
    ],
    ['the root, if its unit names none', ['ExecStart=/usr/bin/consul agent -config-dir=/etc/consul.d'], '.'],
    [
      'the directory to which its script changes',
      ['WorkingDirectory=/srv', 'ExecStart=/bin/sh -c "cd own && exec consul agent -config-dir=/etc/consul.d"'],
      'srv/own',
    ],
  ] as const)
    it(`starts at ${title}`, async () => {
      const host = configure({
        ...MACHINE,
        'etc/consul.d/consul.hcl': 'server = true\ndata_dir = "/opt/consul"\ncert_file = "certs/s.pem"\n',
        'lib/systemd/system/consul.service': unit(...lines),
      });
      const { certificates, assumption } = await serverFrom(host.at('etc/consul.d/consul.hcl'));
      assert.deepEqual([certificates.cert, assumption], [host.at(`${directory}/certs/s.pem`), undefined]);
    });

  it('is not taken to start at the root if the unit starts in a home directory', async () => {
    const host = configure({ 'etcd.service': unit('WorkingDirectory=~', 'ExecStart=/usr/bin/etcd --data-dir own') });
    await assert.rejects(serverFrom(host.at('etcd.service')), /the value of ~ is not known/);
  });

  it('is assumed to start at its file, and that is said, if nothing shows more', async () => {
    const host = configure({ 'config/vault.hcl': VAULT });
    const { dataDir, assumption } = await serverFrom(host.at('config/vault.hcl'));
    assert.equal(dataDir, host.at('config/data'));
    assert.match(assumption ?? '', /relative path \.\/data, .* so .+\/config\/data is assumed$/);
  });

  it('does start at its file for the embedded engine', async () => {
    const host = configure({ 'member.yaml': 'clusterId: shop\nlisten: 127.0.0.1:7000\ndataDir: data\n' });
    const { dataDir, assumption } = await serverFrom(host.at('member.yaml'));
    assert.deepEqual([dataDir, assumption], [host.at('data'), undefined]);
  });

  it('is refused on a host for the data of a stopped server, and is a stated guess for a certificate', async () => {
    const host = configure({
      relative: 'ETCD_NAME=stopped\nETCD_DATA_DIR=own\n',
      absolute: 'ETCD_NAME=stopped\nETCD_DATA_DIR=@/own\nETCD_CERT_FILE=s.pem\n',
    });
    await assert.rejects(host.find('relative'), /relative data directory/);
    assert.match((await host.find('absolute')).notice ?? '', /relative path s\.pem, .* is assumed$/);
  });

  it('starts at the directory to which the script of a container changes', async () => {
    const words = ['/bin/sh', '-c', 'cd "$HOME" && exec etcd --data-dir own'];
    const container = {
      name: 'etcd',
      image: 'etcd',
      words,
      environment: new Map([['HOME', '/srv']]),
      workingDirectory: '/',
    };
    const { host } = configure({});
    const findData = async (dataDir: string) => ({ host, dataDir, walDir: null, owner: null });
    const server = await readContainedServer(container, kindInContainer(container, {})!, { host, findData } as never);
    assert.equal(server.data.dataDir, '/srv/own');
  });
});

describe('a relative data directory in a pod, for whose shell a fixed answer stands in', () => {
  async function find(dataDir: string, cwd: string | null, workingDir?: string) {
    const run = async () => ({ code: 0, stdout: `${cwd}\n`, stderr: '' });
    const read = async (directory: string) => ({
      settings: new Map([['data-dir', dataDir]]),
      data: { dataDir: path.resolve(directory, dataDir) },
    });
    const pod = { name: 'etcd-0', run, needsHelper: async () => cwd === null };
    const { server, remarks } = await findStartDirectory(pod, workingDir, read);
    return [server.data.dataDir, remarks.notice ?? remarks.nextStart?.drift.obstacles[0]?.hint];
  }

  it('starts at its workingDir', async () =>
    assert.deepEqual(await find('own', null, '/srv'), ['/srv/own', undefined]));

  it('starts where its process runs, and then keeps it from being stopped', async () => {
    const hint = 'Make that path absolute, or give the container the workingDir /srv';
    assert.deepEqual(await find('own', '/srv'), ['/srv/own', hint]);
    assert.deepEqual(await find('own', '/'), ['/own', undefined]);
  });

  it('is a stated guess if the process cannot be asked', async () => {
    const notice = 'etcd-0 has the relative path own and no workingDir, so / is assumed';
    assert.deepEqual(await find('own', null), ['/own', notice]);
    assert.deepEqual(await find('/own', null), ['/own', undefined]);
  });
});

describe('settings that are spread over files', () => {
  onlyOnLinux(HOST_SCRIPTS);
  const configure = configuredHosts();

  it("take the data directory of Debian's environment file from the unit that loads it", async () => {
    const host = configure({
      ...MACHINE,
      'etc/default/etcd': 'ETCD_NAME=db-1\n',
      'etc/default/comments': '# ETCD_NAME=\n',
      'lib/systemd/system/etcd.service': unit(
        'Environment=ETCD_DATA_DIR=/var/lib/etcd/default',
        'EnvironmentFile=-/etc/default/%p',
        'EnvironmentFile=-/etc/default/comments',
        'ExecStart=/usr/bin/etcd',
      ),
    });
    for (const file of ['etc/default/etcd', 'etc/default/comments']) {
      const { dataDir, name } = await serverFrom(host.at(file));
      assert.deepEqual([dataDir, name], [host.at('var/lib/etcd/default'), 'db-1']);
    }
    assert.equal((await readLocalSettings(host.at('etc/default/etcd'))).program, 'etcd');
  });

  it('leave Nomad a server with TLS, although a later file says false', async () => {
    const host = configure({
      'nomad.d/a.hcl': 'server { enabled = true }\ntls { http = true }\n',
      'nomad.d/b.hcl': 'server { enabled = false }\ntls { http = false }\n',
    });
    const { settings } = await readSettings(host.at('nomad.d'));
    assert.deepEqual([settings.get('server.enabled'), settings.get('tls.http')], ['true', 'true']);
  });
});
