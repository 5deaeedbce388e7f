import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import crypto from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import {
  finishInterruptedChange,
  type HostData,
  installData,
  measureData,
  setDataAside,
  undoDataChange,
} from '../../../src/engine/sites/data.ts';
import { listData } from '../../../src/engine/sites/data/listing.ts';
import { updateMirror } from '../../../src/engine/sites/data/mirror.ts';
import { type Host, HostError } from '../../../src/engine/sites/host.ts';
import { START_BLOCKER } from '../../../src/engine/system/start-blocker.ts';
import { dataOn, dyingHost, metered, readFiles, writeFiles } from '../../helpers/host-data.ts';
import { localHost } from '../../helpers/local-host.ts';
import { describeWithMounts, Mounts } from '../../helpers/mounts.ts';
import { temporaryDirectory } from '../../helpers/temporary-directory.ts';
import { treeFingerprint } from '../../helpers/tree-fingerprint.ts';
import { programLoaded } from '../../helpers/program-loaded.ts';

const OLD = { 'member/snap/db': 'old db', 'member/snap/1.snap': 'old snap', 'member/wal/0.wal': 'old log' };
const NEW = { 'member/snap/db': 'new db', 'member/snap/2.snap': 'new snap', 'member/wal/0.wal': 'new log' };
const MIB = 1 << 20;
/** The soak takes every point. */
const STRIDE = process.env['RAFT_INSPECTOR_CRASH'] === 'long' ? 1 : 5;

let root: string;
let dataDir: string;
let result: string;
const at = (...parts: string[]): string => path.join(root, ...parts);

function useDirectories(before: () => void = () => undefined): void {
  beforeEach(() => {
    root = temporaryDirectory('raft-inspector-host-data-');
    dataDir = writeFiles(at("data 'dir' $(x) *"), OLD);
    result = writeFiles(at('result'), NEW);
  });
  afterEach(() => {
    before();
    fs.rmSync(root, { recursive: true, force: true });
  });
}

async function mirror(data: HostData): Promise<Record<string, string>> {
  await updateMirror(await listData(data), at('copy'));
  return readFiles(at('copy'));
}

/** Resolves to whether the host died before the call was done. */
function dies(call: Promise<unknown>): Promise<boolean> {
  return call.then(
    () => false,
    (error: unknown) => (assert.ok(error instanceof HostError, error as Error), true),
  );
}

/** Interrupts a change at each point, and then finishes it or undoes it. */
async function interruptEverywhere(lay: () => HostData, now: () => Record<string, string>): Promise<void> {
  const assertSafe = (point: number): void => {
    const files = now();
    if (files['member/snap/db'] !== START_BLOCKER)
      assert.deepEqual(files, files['member/snap/db'] === 'old db' ? OLD : NEW, `at ${point}`);
  };
  for (let point = 1; ; point += STRIDE) {
    const data = lay();
    const dying = (): HostData => ({ ...data, host: dyingHost(at('programs'), point) });
    const hasDied = await dies(installData(dying(), 'a', result));
    assertSafe(point);
    const { keptIn } = await installData(data, 'a', result);
    assert.deepEqual([now(), readFiles(keptIn!)], [NEW, OLD], `at ${point}`);
    const hasUndoDied = await dies(undoDataChange(dying(), 'a'));
    assertSafe(point);
    const undone = await undoDataChange(data, 'a');
    assert.deepEqual([now(), readFiles(undone.keptIn!)], [OLD, NEW], `at ${point}`);

    await dies(installData(dying(), 'b', result));
    await dies(undoDataChange(dying(), 'b'));
    assertSafe(point);
    await undoDataChange(data, 'b');
    assert.deepEqual(now(), OLD, `at ${point}`);
    if (!hasDied && !hasUndoDied) return assert.ok(point > 10);
  }
}

describe('the data on a host', function () {
  this.timeout(600_000);
  useDirectories();

  it('keeps its changes in order if the clock of a laptop was ahead', async () => {
    const { now } = Date;
    Date.now = () => now() + 3_600_000;
    await installData(dataOn(dataDir), 'b', result).finally(() => (Date.now = now));
    await setDataAside(dataOn(dataDir), 'a');
    const { journals } = await listData(dataOn(dataDir));
    assert.deepEqual(
      journals.toSorted((a, b) => a.at.localeCompare(b.at)).map(({ name }) => name),
      ['change-b', 'change-a'],
    );
  });

  describe('whose image may delete the data directory', () => {
    const exposed = (): HostData => ({ ...dataOn(dataDir), mayBeDeleted: true });

    it('is set aside beside it, and comes back after that has been deleted', async () => {
      const { keptIn } = await setDataAside(exposed(), 'a');
      assert.equal(keptIn, `${dataDir}.raft-inspector/change-a/data`);
      // In an empty directory, the image would add the member again, or found a cluster.
      assert.notDeepEqual(fs.readdirSync(dataDir), []);
      fs.rmSync(dataDir, { recursive: true });
      await undoDataChange(exposed(), 'a');
      assert.deepEqual(readFiles(dataDir), OLD);
    });

    it('is still found inside it, where an earlier release has put it', async () => {
      await installData(dataOn(dataDir), 'a', result);
      const { keptIn } = await undoDataChange(exposed(), 'a');
      assert.deepEqual([readFiles(dataDir), keptIn], [OLD, `${dataDir}.raft-inspector/undo-a/data`]);
    });

    it('is changed and undone wherever the host dies', () => {
      const lay = (): HostData => {
        for (const each of [dataDir, `${dataDir}.raft-inspector`]) fs.rmSync(each, { recursive: true, force: true });
        writeFiles(dataDir, OLD);
        return exposed();
      };
      return interruptEverywhere(lay, () => readFiles(dataDir));
    });
  });

  describe('a copy', () => {
    it('fetches neither zeros nor spare files, and later only the blocks that differ', async () => {
      const db = crypto.randomBytes(5 * MIB + 17);
      writeFiles(dataDir, { 'member/snap/db': db, 'member/wal/0.tmp': 'spare' });
      fs.truncateSync(path.join(dataDir, 'member/wal/0.wal'), 8 * MIB);
      const meter = metered(localHost());
      const data = dataOn(dataDir, { host: meter.host });
      const expected = (): object => (({ 'member/wal/0.tmp': _, ...rest }) => rest)(readFiles(dataDir));
      const before = treeFingerprint(dataDir, 'bytes');
      assert.deepEqual(await mirror(data), expected());
      assert.equal(meter.take().fetched, db.length + MIB + 'old snap'.length);
      assert.deepEqual(treeFingerprint(dataDir, 'bytes'), before);
      await mirror(data);
      assert.deepEqual(meter.take(), { calls: 1, sent: 0, fetched: 0 });

      writeFiles(dataDir, { 'member/snap/db': db.fill(7, 2 * MIB, 2 * MIB + 9).fill(0, 3 * MIB, 4 * MIB) });
      fs.rmSync(path.join(dataDir, 'member/snap/1.snap'));
      assert.deepEqual(await mirror(data), expected());
      assert.equal(meter.take().fetched, MIB);
      const [there, here] = [dataDir, at('copy')].map((top) => fs.statSync(path.join(top, 'member/snap/db')).mtimeMs);
      assert.ok(Math.abs(there! - here!) < 2);
    });

    it('fetches a large file once, and again only a block that was damaged on the way or has changed', async () => {
      const log = Buffer.concat([crypto.randomBytes(18 * MIB), Buffer.alloc(22 * MIB + 5)]);
      writeFiles(dataDir, { 'member/wal/0.wal': log });
      const meter = metered(localHost());
      let isDamaged = false;
      const run: Host['run'] = (script, args, options) => {
        if (options?.output === undefined || isDamaged) return meter.host.run(script, args, options);
        isDamaged = true;
        // The log is read with a wrong byte, and is whole again afterwards.
        writeFiles(dataDir, { 'member/wal/0.wal': Buffer.from(log).fill(~log[MIB]! & 255, MIB, MIB + 1) });
        return meter.host.run(script, args, options).finally(() => writeFiles(dataDir, { 'member/wal/0.wal': log }));
      };
      const update = async (): Promise<number> => {
        await updateMirror(await listData(dataOn(dataDir, { host: { ...meter.host, run } })), at('copy'));
        assert.ok(fs.readFileSync(at('copy/member/wal/0.wal')).equals(log));
        return meter.take().fetched;
      };
      assert.equal(await update(), 18 * MIB + MIB + 'old dbold snap'.length);
      writeFiles(dataDir, { 'member/wal/0.wal': log.fill(1, 9 * MIB, 9 * MIB + 9).fill(1, 40 * MIB) });
      assert.equal(await update(), MIB + 5);
    });

    it('repairs a copy that was damaged here, and leaves a linked backup as it is', async () => {
      await mirror(dataOn(dataDir));
      fs.linkSync(at('copy/member/snap/db'), at('backup'));
      writeFiles(dataDir, { 'member/snap/db': 'newer!' });
      writeFiles(at('copy'), { 'member/wal/0.wal': 'damaged', stray: '' });
      assert.deepEqual(await mirror(dataOn(dataDir)), readFiles(dataDir));
      assert.equal(fs.readFileSync(at('backup'), 'utf8'), 'old db');
    });

    it('is kept when the host has lost its data', async () => {
      await mirror(dataOn(dataDir));
      fs.rmSync(dataDir, { recursive: true });
      assert.deepEqual(await mirror(dataOn(dataDir)), {});
      assert.deepEqual(readFiles(at(fs.readdirSync(root).find((name) => name.startsWith('copy-until-'))!)), OLD);
    });

    it('refuses a listing that leads out of the directory, and more bytes than were asked for', async () => {
      const real = localHost();
      const escaping: Host['run'] = async (...call) => {
        const ran = await real.run(...call);
        return { ...ran, stdout: ran.stdout.replace('member/snap/1.snap', '../outside') };
      };
      await assert.rejects(mirror(dataOn(dataDir, { host: { ...real, run: escaping } })), /cannot be understood/);
      const flooding: Host['run'] = (script, args, options) =>
        real.run(options?.output === undefined ? script : 'cat /dev/zero', args, options);
      await assert.rejects(mirror(dataOn(dataDir, { host: { ...real, run: flooding } })), /more than was asked for/);
    });
  });

  it('refuses a directory of 100,000 files without reading all of it', async () => {
    fs.mkdirSync(path.join(dataDir, 'many'));
    execFileSync('sh', ['-c', 'seq 100000 | xargs touch'], { cwd: path.join(dataDir, 'many') });
    const programs = writeFiles(at('programs'), { calls: '' });
    const counting = `#!/bin/sh\necho $# >>'${programs}/calls'\nPATH=\${PATH#*:} exec stat "$@"\n`;
    fs.writeFileSync(path.join(programs, 'stat'), counting, { mode: 0o755 });
    const host = localHost('db-1', { PATH: `${programs}:${process.env['PATH']}` });
    await assert.rejects(measureData(dataOn(dataDir, { host })), { rule: 'too-many-files' });
    const sizes = fs.readFileSync(path.join(programs, 'calls'), 'utf8').trim().split('\n').map(Number);
    assert.ok(sizes.length < 120 && Math.max(...sizes) < 300, `${sizes.length} calls of stat`);
  });

  it('compresses in both directions if that is preferred', async () => {
    const text = 'a value that repeats itself '.repeat(100_000);
    writeFiles(dataDir, { 'member/snap/db': text });
    writeFiles(result, { 'member/snap/db': text.toUpperCase() });
    const meter = metered(localHost());
    const data = dataOn(dataDir, { host: meter.host, prefersCompression: true });
    assert.deepEqual(await mirror(data), readFiles(dataDir));
    await installData(data, 'a', result);
    assert.deepEqual(readFiles(dataDir), readFiles(result));
    const { sent, fetched } = meter.take();
    assert.ok(sent + fetched < text.length / 10, `${sent} and ${fetched}`);
  });

  it('sets the files aside once, and brings the same files back', async () => {
    const data = dataOn(dataDir);
    const inode = (): number => fs.statSync(path.join(dataDir, 'member/snap/db')).ino;
    const before = inode();
    assert.equal((await measureData(data)).files, 3);
    const { keptIn } = await setDataAside(data, 'a');
    assert.deepEqual([fs.readdirSync(dataDir), readFiles(keptIn!)], [['.raft-inspector'], OLD]);
    assert.equal((await measureData(data)).files, 0);
    writeFiles(dataDir, NEW);
    assert.deepEqual(await setDataAside(data, 'a'), { keptIn });
    assert.deepEqual(readFiles(dataDir), NEW);

    assert.deepEqual(await undoDataChange(data, 'unknown'), { keptIn: null });
    const undone = await undoDataChange(data, 'a');
    assert.deepEqual([readFiles(dataDir), readFiles(undone.keptIn!), inode()], [OLD, NEW, before]);
    assert.deepEqual(await undoDataChange(data, 'a'), undone);
    await assert.rejects(setDataAside(data, 'a'), { rule: 'other-plan' });
  });

  it('creates a missing directory, and remembers that it was empty', async () => {
    const data = dataOn(at('a/b'));
    assert.deepEqual(await setDataAside(data, 'a'), { keptIn: null });
    assert.equal(fs.statSync(data.dataDir).mode & 0o777, 0o700);
    await installData(data, 'b', result);
    await setDataAside(data, 'a');
    assert.deepEqual(readFiles(data.dataDir), NEW);
    await undoDataChange(data, 'b');
    assert.deepEqual(fs.readdirSync(data.dataDir), ['.raft-inspector']);
  });

  it('neither fetches nor moves keys, and what is not the member’s', async () => {
    const own = { 'server/raft/raft.db': 'log', 'server/-a *\\n "b" ': 'odd', 'server/.hidden': '' };
    const others = { 'server/serf.keyring': 'k', 'server/keystore/1.nks.json': 'k', 'alloc/x': 'x', 'server/a\nb': '' };
    const data = dataOn(writeFiles(at('nomad'), { ...own, ...others }), { only: ['server'] });
    assert.deepEqual(await mirror(data), own);
    const { keptIn } = await setDataAside(data, 'a');
    assert.deepEqual([readFiles(data.dataDir), readFiles(keptIn!)], [others, own]);
    await undoDataChange({ ...data, only: null }, 'a');
    assert.deepEqual(readFiles(data.dataDir), { ...own, ...others });
  });

  it('follows links to the server’s directories, and no others', async () => {
    fs.renameSync(path.join(dataDir, 'member/wal'), at('log'));
    fs.symlinkSync(at('log'), path.join(dataDir, 'member/wal'));
    fs.symlinkSync(result, path.join(dataDir, 'backups'));
    fs.symlinkSync(dataDir, at('link'));
    const data = dataOn(at('link'));
    assert.deepEqual(await mirror(data), OLD);
    await installData(data, 'a', result);
    assert.deepEqual([readFiles(at('log')), readFiles(result)], [{ '0.wal': 'new log' }, NEW]);
    fs.rmSync(at('log'), { recursive: true });
    await assert.rejects(measureData(data), { rule: 'symlink', message: /member\/wal on db-1/ });
  });

  it('refuses while a process has a file open', async () => {
    const fd = fs.openSync(path.join(dataDir, 'member/wal/0.wal'), 'r+');
    const server = spawn('sleep', ['60'], { stdio: ['ignore', fd, 'ignore'] });
    fs.closeSync(fd);
    try {
      await programLoaded(server);
      const message = new RegExp(`sleep \\(pid ${server.pid}\\) on db-1 has .*0\\.wal open`);
      await assert.rejects(setDataAside(dataOn(dataDir), 'a'), { rule: 'process-running', message });
      assert.deepEqual(fs.readdirSync(dataDir), ['member']);
      assert.deepEqual(await mirror(dataOn(dataDir)), OLD);
    } finally {
      server.kill();
    }
  });

  it('swaps nothing if a file changed while the new ones were sent', async () => {
    const real = localHost('db-1');
    const run: Host['run'] = async (script, args, options) => {
      const ran = await real.run(script, args, options);
      if (options?.input !== undefined) writeFiles(dataDir, { 'member/wal/0.wal': 'longer log' });
      return ran;
    };
    await assert.rejects(installData(dataOn(dataDir, { host: { ...real, run } }), 'a', result), { rule: 'drift' });
    assert.deepEqual(readFiles(dataDir), { ...OLD, 'member/wal/0.wal': 'longer log' });
  });

  it('leaves the old data, the new data or a blocked start wherever the host dies', () =>
    interruptEverywhere(
      () => (fs.rmSync(dataDir, { recursive: true }), dataOn(writeFiles(dataDir, OLD))),
      () => readFiles(dataDir),
    ));

  it('finishes setting the data aside for another command, and says where it is', async () => {
    for (let point = 1; readFiles(dataDir)['member/snap/db'] !== START_BLOCKER; point += 1)
      await dies(setDataAside(dataOn(dataDir, { host: dyingHost(at('programs'), point) }), 'a'));
    const { keptIn } = await setDataAside(dataOn(dataDir), 'b');
    assert.deepEqual([readFiles(dataDir), readFiles(keptIn!)], [{}, OLD]);
  });

  it('begins no other change before an interrupted one is finished', async () => {
    for (let point = 1; readFiles(dataDir)['member/snap/db'] !== START_BLOCKER; point += 1)
      await dies(installData(dataOn(dataDir, { host: dyingHost(at('programs'), point) }), 'a', result));
    await assert.rejects(setDataAside(dataOn(dataDir), 'b'), { rule: 'other-plan' });
    assert.equal(await finishInterruptedChange(dataOn(dataDir)), true);
    assert.deepEqual(readFiles(dataDir), NEW);
  });
});

describeWithMounts('the data on a host with several disks', import.meta.filename, function () {
  this.timeout(600_000);
  const mounts = new Mounts();
  useDirectories(() => mounts.unmountAll());

  it('changes a separate log directory on its own disk, wherever the host dies', () => {
    const walDir = at('log');
    mounts.disk(walDir);
    const { 'member/wal/0.wal': log, ...rest } = OLD;
    const lay = (): HostData => {
      fs.rmSync(dataDir, { recursive: true });
      return dataOn(writeFiles(dataDir, rest), { walDir: writeFiles(walDir, { '0.wal': log }) });
    };
    const logFiles = () => Object.entries(readFiles(walDir)).map(([name, text]) => [`member/wal/${name}`, text]);
    return interruptEverywhere(lay, () => ({ ...readFiles(dataDir), ...Object.fromEntries(logFiles()) }));
  });

  it('keeps the files inside a mount point, even if its image may delete them', async () => {
    mounts.bind(dataDir);
    const { keptIn } = await setDataAside({ ...dataOn(dataDir), mayBeDeleted: true }, 'a');
    assert.equal(keptIn, path.join(dataDir, '.raft-inspector/change-a/data'));
  });

  it('keeps the files on the disk of the database, and gives new ones to the server’s user', async () => {
    mounts.bind(path.join(dataDir, 'member'));
    const { keptIn } = await installData(dataOn(dataDir, { owner: '2379' }), 'a', result);
    assert.equal(keptIn, path.join(dataDir, 'member/.raft-inspector-member/change-a/data'));
    assert.deepEqual([readFiles(dataDir), readFiles(keptIn)], [NEW, OLD]);
    assert.equal(fs.statSync(path.join(dataDir, 'member/snap/2.snap')).uid, 2379);
    await undoDataChange(dataOn(dataDir), 'a');
    assert.deepEqual(readFiles(dataDir), OLD);
  });

  it('names the host whose disk is full, and changes nothing', async () => {
    mounts.disk(dataDir, '2m');
    writeFiles(result, { 'member/snap/db': crypto.randomBytes(3 * MIB) });
    await assert.rejects(installData(dataOn(dataDir), 'a', result), { rule: 'no-space', message: /db-1 has .* free/ });
    assert.throws(() => fs.writeFileSync(path.join(dataDir, 'lost+found/filler'), Buffer.alloc(2 * MIB)));
    await assert.rejects(setDataAside(dataOn(dataDir), 'a'), { rule: 'no-space', message: /on db-1 is full/ });
    assert.deepEqual(readFiles(dataDir), OLD);
  });
});
