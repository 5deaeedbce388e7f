import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import path from 'node:path';
import { Worker } from 'node:worker_threads';
import { toFailure } from '../../src/cli/frame/failure.ts';
import { noteCommandLine } from '../../src/cli/frame/typed-command.ts';
import { CorruptDataError, PartialError, PermissionError } from '../../src/engine/errors.ts';
import { LmdbKvStore } from '../../src/engine/raft/adapters/lmdb-kv-store.ts';
import { pathExists } from '../../src/engine/system/permission.ts';
import { IS_ROOT, NOBODY } from '../helpers/ordinary-user.ts';
import { skipSaying } from '../helpers/skip-without.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';

const systemError = (code: string, fields: object): Error => Object.assign(new Error(code), { code, ...fields });

describe('an error that comes from a missing right', () => {
  let root: string;
  beforeEach(() => {
    root = temporaryDirectory('raft-inspector-rights-');
    noteCommandLine(['recover', 'status', '--case', 'a b'], new URL('file:///tool/'));
  });
  afterEach(() => fs.rmSync(root, { recursive: true, force: true }));

  /** Root is denied nothing, so it takes the rights of another user for that time. */
  function failureOf(thrown: unknown) {
    if (IS_ROOT) process.seteuid?.(NOBODY);
    try {
      return toFailure(thrown, 'recover status');
    } finally {
      if (IS_ROOT) process.seteuid?.(0);
    }
  }
  const SUDO = "sudo raft-inspector recover status --case 'a b'";
  const denied = (): Error => systemError('EACCES', { syscall: 'open', path: path.join(root, 'new/file') });

  it('names the nearest existing directory, its owner and the command, however it is wrapped', () => {
    for (const thrown of [
      denied(),
      new Error('outer', { cause: new Error('inner', { cause: denied() }) }),
      new AggregateError([denied()]),
      new CorruptDataError('file', 0, 'cannot be read', undefined, { cause: denied() }),
    ]) {
      const { exit, body, next } = failureOf(thrown);
      assert.deepEqual([exit, body.code, body.file, next], [3, 'UNREADABLE', root, [SUDO]]);
      assert.match(body.message, /permission denied, it belongs to .+ \(mode 0700\)$/);
    }
  });

  it('keeps the exit code and the advice of an error that has its own meaning', () => {
    const { exit, body, next } = failureOf(new PartialError('half done', 'Run it again', { cause: denied() }));
    assert.deepEqual([exit, body.message, next], [8, 'half done', [SUDO]]);
    assert.match(body.hint, /^Run it again\n.*permission denied.*Run it with sudo/);
  });

  it('is recognised when a thread has ended with it', async () => {
    const script = `throw Object.assign(new Error('denied'), { code: 'EPERM', syscall: 'kill' })`;
    const [thrown] = await once(new Worker(script, { eval: true, execArgv: [] }), 'error');
    const { exit, body, next } = failureOf(thrown);
    assert.deepEqual([exit, body.message, next], [3, 'kill: permission denied', [SUDO]]);
  });

  it('names the address that may not be listened on', () => {
    const { body, next } = failureOf(systemError('EACCES', { syscall: 'listen', address: '127.0.0.1', port: 80 }));
    assert.deepEqual([body.message, next], ['listen 127.0.0.1:80: permission denied', [SUDO]]);
  });

  it('does not advise sudo for a read-only filesystem, or for a program that nobody may execute', () => {
    const program = path.join(root, 'program');
    fs.writeFileSync(program, '', { mode: 0o644 });
    for (const [thrown, problem] of [
      [systemError('EROFS', { syscall: 'open', path: program }), /program: the filesystem is mounted read-only/],
      [spawnSync(program).error, /program: this user may not execute it/],
    ] as const) {
      const { exit, body, next } = failureOf(thrown);
      assert.deepEqual([exit, next], [3, []]);
      assert.match(body.message, problem);
    }
  });

  it('does not repeat a password', () => {
    noteCommandLine(['member', 'list', '--endpoint', 'https://root:hunter2@a:2379'], new URL('file:///tool/'));
    assert.match(failureOf(denied()).next.join(), /^sudo raft-inspector member list (?!.*hunter2)/);
  });

  it('leaves other errors a bug', () => {
    const loop = new Error('EACCES');
    loop.cause = loop;
    for (const thrown of [loop, systemError('EBADF', { syscall: 'read' }), null])
      assert.equal(failureOf(thrown).exit, 1);
  });

  it('is not taken for an absent file, or for a damaged database', async function () {
    // The check of rights goes by the real user, which a process of root could not take back.
    if (IS_ROOT) return skipSaying(this, 'root is denied nothing');
    const store = path.join(root, 'store');
    await (await LmdbKvStore.open(store)).close();
    fs.chmodSync(path.join(store, 'data.mdb'), 0o400);
    await assert.rejects(LmdbKvStore.open(store), (error) => failureOf(error).body.file === `${store}/data.mdb`);
    assert.equal(pathExists(path.join(store, 'journal')), false);
    fs.chmodSync(store, 0);
    try {
      assert.throws(() => pathExists(path.join(store, 'journal')), PermissionError);
    } finally {
      fs.chmodSync(store, 0o700);
    }
  });
});
