import assert from 'node:assert/strict';
import { execSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { openHosts } from '../../../../src/cli/flags/hosts.ts';
import { UsageError } from '../../../../src/engine/errors.ts';
import { lockHosts } from '../../../../src/engine/sites/lock.ts';
import { openHost } from '../../../../src/engine/sites/transports.ts';
import { parseHostPath } from '../../../../src/engine/sites/paths/host-path.ts';
import { parsePlace } from '../../../../src/engine/sites/paths/place.ts';
import { fetchCopy, hostOf, writeOnHost } from '../../../../src/engine/sites/paths/remote-files.ts';
import { examineHosts } from '../../../../src/engine/workflows/doctor/host/examine-host.ts';
import * as platforms from '../../../../src/engine/sites/platforms.ts';
import { findServers } from '../../../../src/engine/sites/servers/usable-servers.ts';
import { configuredHosts } from '../../../helpers/configured-host.ts';
import { SHELL_PLATFORM } from '../../../helpers/shell-platform.ts';
import { onlyOnLinux, HOST_SCRIPTS } from '../../../helpers/linux-only.ts';

describe('platforms', () => {
  onlyOnLinux(HOST_SCRIPTS);
  const configured = configuredHosts();
  const FILES = { 'etcd.env': 'ETCD_NAME=n1\nETCD_DATA_DIR=@/data\n', 'data/note': 'kept\n' };
  /** The methods of the platform that were called, so that a test sees that nothing goes past it. */
  const called = new Set<string>();
  const entries = Object.entries(SHELL_PLATFORM).map(([name, value]: [string, unknown]) => [
    name,
    typeof value === 'function' ? (...args: unknown[]): unknown => called.add(name) && value(...args) : value,
  ]);
  let unregister: (() => void) | undefined;
  before(() => (unregister = platforms.registerPlatform(Object.fromEntries(entries) as platforms.Platform)));
  after(() => unregister?.());
  beforeEach(() => called.clear());

  it('opens, finds, locks and changes a server through the platform of its scheme', async () => {
    const files = configured(FILES);
    const opened = (await openHosts({ host: ['shell://n1'], from: files.at('etcd.env') }, {}))!;
    const [server] = (await findServers(opened.hosts, opened.hints)).servers;
    assert.deepEqual([server?.host.name, server?.data.dataDir], ['n1', files.at('data')]);
    const lock = await lockHosts(opened.hosts, 'alice');
    try {
      await platforms.changeSettings(server!, 'c1', new Map([['initial-cluster-state', 'existing']]));
      assert.match(files.read('etcd.env'), /^ETCD_INITIAL_CLUSTER_STATE=existing$/m);
      await platforms.undoSettingsChange(server!, 'c1');
      assert.equal(files.read('etcd.env'), FILES['etcd.env']);
    } finally {
      await lock.release();
    }
    assert.deepEqual([...called], ['open', 'findServer', 'lock', 'changeSettings', 'undoSettingsChange']);
  });

  it('gives advice that runs there', async () => {
    const files = configured(FILES);
    fs.chmodSync(files.at('data'), 0o755);
    const { hosts } = await examineHosts([openHost('shell://n1')], { from: files.at('etcd.env') }, { measures: false });
    const fix = hosts[0]?.checks.find(({ name }) => name === 'mode')?.fix ?? '';
    assert.match(fix, /^sh -c 'chmod 700 /);
    execSync(fix);
    assert.equal(fs.statSync(files.at('data')).mode & 0o777, 0o700);
  });

  it('reads and writes its places', async () => {
    const files = configured(FILES);
    const place = parseHostPath(`shell://n1${files.at('data')}`)!;
    assert.deepEqual(place, { host: 'shell://n1', path: files.at('data') });
    assert.deepEqual(parseHostPath(`${place.host}:${place.path}`), place);
    assert.deepEqual(parsePlace('a=shell://n1/d'), {
      kind: 'remote',
      label: 'a',
      path: 'shell://n1:/d',
      target: 'shell://n1',
      directory: '/d',
    });
    assert.equal(fs.readFileSync(path.join(await fetchCopy(place), 'note'), 'utf8'), 'kept\n');
    await writeOnHost(parseHostPath(`shell://n1${files.at('new')}`)!, { text: 'written' });
    assert.equal(files.read('new'), 'written');
  });

  it('refuses an unknown scheme, and does not take it for the name of a host', async () => {
    const isUnknown = (error: unknown): boolean =>
      error instanceof UsageError && error.message === 'kubernetes:// is not a scheme that this tool knows';
    assert.throws(() => hostOf(parseHostPath('kubernetes://ns/pod/dir')!), isUnknown);
    await assert.rejects(openHosts({ host: ['kubernetes://ns/pod'] }, {}), isUnknown);
    for (const word of [
      'etcd-1://var/lib/etcd',
      'node1://var/lib/etcd',
      'ops@node1://var/lib/etcd',
      'node1:/var/lib/etcd',
    ])
      assert.equal(hostOf(parseHostPath(word)!).target, word.split(':')[0]);
  });

  it('refuses hosts of several platforms', async () => {
    await assert.rejects(openHosts({ host: ['shell://n1', 'n2'] }, {}), /are on different platforms/);
  });
});
