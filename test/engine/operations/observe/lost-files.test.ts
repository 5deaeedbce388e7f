import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import fs from 'node:fs';
import { observed, unknown } from '../../../../src/engine/cluster/fact.ts';
import { endpointState } from '../../../../src/engine/live/endpoint-state.ts';
import { command, formatCommand } from '../../../../src/engine/model/command.ts';
import { findLostFiles } from '../../../../src/engine/model/lost-files.ts';
import { planRescue } from '../../../../src/engine/workflows/doctor/diagnose/lost-files.ts';
import { judgeLostFiles } from '../../../../src/engine/workflows/doctor/host/lost-files.ts';
import { kindNamed } from '../../../../src/engine/sites/servers/find/kinds.ts';
import {
  confirmLostFiles,
  listHeldFiles,
  readLostFiles,
  refuseStops,
} from '../../../../src/engine/operations/observe/lost-files.ts';
import { type ConfiguredHost, configuredHosts } from '../../../helpers/configured-host.ts';
import { skipWithout } from '../../../helpers/skip-without.ts';
import { programLoaded } from '../../../helpers/program-loaded.ts';
import { IS_ROOT, withoutRoot } from '../../../helpers/ordinary-user.ts';
import { onlyOnLinux, HOST_SCRIPTS } from '../../../helpers/linux-only.ts';

describe('the files that only a process has', () => {
  /** A path that begins with `=` is in its place. */
  function lost(product: string, ...shown: string[]): string[] {
    const open = shown.map((each, at) => ({
      link: `/proc/7/fd/${at}`,
      shown: each.replace(/^=/, ''),
      isInPlace: each.startsWith('='),
    }));
    return findLostFiles(open, listHeldFiles(kindNamed(product).installation, '/d', null)).map(({ path }) => path);
  }
  const [DB, WAL] = ['/d/member/snap/db', '/d/member/wal/0002-0009.wal'];

  const NORMAL: Record<string, [string, ...string[]]> = {
    'a purged segment': ['etcd', `=${DB}`, `=${WAL}`, '/d/member/wal/0001-0004.wal (deleted)'],
    'the database from before a snapshot was installed': ['etcd', `${DB} (deleted)`, `=${DB}`, `=${WAL}`],
    'a defragmentation that has closed the database': ['etcd', `${DB}.tmp.81`, `=${WAL}`],
    'the first log, which is built aside': ['etcd', `=${DB}`, '/d/member/wal.tmp/0000-0000.wal'],
    'a rotated log and an old program': ['etcd', '/var/log/etcd.log (deleted)', '/usr/bin/etcd (deleted)'],
    'a file with a longer name': ['etcd', '/var/lib/dbus/dbus-id (deleted)'],
    'a snapshot that Vault receives': ['vault', '/d/raft/snapshots/2-9-1.tmp/vault.db', '=/d/raft/raft.db'],
    "a compacted file of Consul's gossip": ['consul', '/d/serf/local.snapshot (deleted)', '=/d/raft/raft.db'],
  };
  for (const [title, words] of Object.entries(NORMAL))
    it(`do not include ${title}`, () => assert.deepEqual(lost(...words), []));

  it('include a database or a log that is deleted, renamed or hidden', () => {
    assert.deepEqual(lost('etcd', `${DB} (deleted)`, `=${WAL}`), [DB]);
    assert.deepEqual(lost('etcd', `${DB}.old`, `${WAL} (deleted)`), [DB, WAL]);
    assert.deepEqual(lost('vault', '/d/vault.db', '=/d/raft/raft.db'), ['/d/vault.db']);
    assert.deepEqual(lost('nomad', '/old/server/raft/raft.db'), ['/d/server/raft/raft.db']);
    assert.deepEqual(lost('native', '/d/raft/data.mdb (deleted)', '/d/raft/data.mdb (deleted)'), ['/d/raft/data.mdb']);
  });
});

describe('a server for which a process that only holds the database open stands in', function () {
  this.timeout(30_000);
  onlyOnLinux(HOST_SCRIPTS);
  const configure = configuredHosts();
  const DB = 'data/member/snap/db';
  let standIn: ChildProcess;
  let host: ConfiguredHost;
  beforeEach(async () => {
    host = configure({ etcd: 'ETCD_NAME=held\nETCD_DATA_DIR=@/data\n', [DB]: 'own' });
    const database = fs.openSync(host.at(DB), 'r+');
    const env = { ETCD_NAME: 'held', ETCD_DATA_DIR: host.at('data') };
    standIn = spawn(process.execPath, [], { argv0: 'etcd', env, stdio: ['pipe', 'ignore', 'ignore', database] });
    await programLoaded(standIn);
    fs.closeSync(database);
  });
  afterEach(() => standIn.kill());

  const look = (pause: () => unknown = () => undefined) =>
    confirmLostFiles({ run: (...call) => host.host.run(...call), pids: [standIn.pid!] }, [host.at(DB)], async () =>
      pause(),
    );

  it('may be stopped while that file is in place, also through a link', async () => {
    fs.renameSync(host.at('data'), host.at('volume'));
    fs.symlinkSync(host.at('volume'), host.at('data'));
    const server = await host.find('etcd');
    assert.deepEqual(await readLostFiles(server), observed([]));
    await refuseStops([server]);
  });

  it('may not be stopped once its directory has been exchanged for a copy', async () => {
    fs.renameSync(host.at('data'), host.at('old'));
    fs.cpSync(host.at('old'), host.at('data'), { recursive: true });
    await assert.rejects(refuseStops([await host.find('etcd')]), {
      rule: 'deleted-files',
      message: /data\/member\/snap\/db that is now .+\/old\/member\/snap\/db/,
    });
  });

  it('can still be read after the deletion', async () => {
    fs.rmSync(host.at('data'), { recursive: true });
    const found = await look();
    assert.deepEqual(found.isKnown && found.value.map(({ link }) => fs.readFileSync(link, 'utf8')), ['own']);
  });

  it('is not accused if the file is in place a moment later', async () => {
    fs.renameSync(host.at(DB), host.at(`${DB}.1`));
    assert.deepEqual(await look(() => fs.renameSync(host.at(`${DB}.1`), host.at(DB))), observed([]));
  });

  it('is not known to be well if its process may not be read', async function () {
    // Root runs the script as another user. Any other user looks at a process of root.
    const pid = IS_ROOT ? standIn.pid! : 1;
    skipWithout(this, fs.statSync(`/proc/${pid}`).uid === 0 ? null : 'no process of root is known');
    fs.chmodSync(host.root, 0o755);
    const found = await confirmLostFiles({ run: withoutRoot(host.host), pids: [pid] }, [host.at(DB)]);
    assert.deepEqual(found, unknown('its open files may not be read without root'));
    assert.equal(judgeLostFiles({ state: null, lastCopy: found as never })[0]?.isUnknown, true);
  });
});

describe('the way out for a server on deleted files', () => {
  function next(product: string, states: Record<string, string>, affected: string, hasLeader = true): string[] {
    const members = Object.entries(states).map(([id, state]) => ({
      id,
      name: id,
      addresses: [],
      role: 'voter',
      healthy: state === 'serving',
    }));
    const files = [{ link: '/proc/7/fd/8', path: '/d/raft/db', nowAt: null }];
    const hostFindings = members.map((member) => {
      const { id } = member;
      const copy = { files: affected.includes(id) ? files : [], target: id, dataDir: '/d', ...kindNamed(product) };
      const state = endpointState(id, { state: states[id] as never, memberId: id });
      return { host: id, member, server: { state, lastCopy: observed(copy) } };
    });
    const connection = { host: Object.keys(states).join(',') };
    const list = { members, leader: hasLeader ? 'a' : null };
    const rescue = planRescue({
      list,
      hostFindings,
      connection,
      recover: command('recover run', [], connection),
    } as never);
    return rescue?.verdict.next.map((each) => formatCommand(each).replace('raft-inspector ', '')) ?? [];
  }
  const ALL = { a: 'serving', b: 'serving', c: 'serving' };
  const SAVE = 'snapshot save -o rescued.snap --host a,b,c';

  it('is not needed while all files are in place', () => assert.deepEqual(next('etcd', ALL, ''), []));

  it('is a replacement if a healthy voter has its files, even for a sealed server', () => {
    assert.deepEqual(next('etcd', ALL, 'bc'), [SAVE, 'recover run --host a,b,c --replace b,c']);
    assert.deepEqual(next('vault', { ...ALL, c: 'sealed' }, 'c'), [SAVE, 'recover run --host a,b,c --replace c']);
  });

  it('is a restore if none has', () => {
    const restore = 'recover run --host a,b,c --snapshot rescued.snap --replace a,b,c';
    assert.deepEqual(next('consul', ALL, 'abc'), [SAVE, restore]);
    assert.deepEqual(next('etcd', { a: 'no-leader', b: 'closed', c: 'closed' }, 'a', false), [SAVE, restore]);
  });

  it('begins with a copy of the open files if the server gives no snapshot', () => {
    const [copy, ...others] = next('consul', { a: 'no-leader', b: 'closed', c: 'closed' }, 'a', false);
    assert.match(copy ?? '', /^ssh a .*cp -pL \/proc\/7\/fd\/8 \/d\/rescued-7\/raft\/db/);
    assert.deepEqual(others, []);
  });
});
