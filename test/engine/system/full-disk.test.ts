import assert from 'node:assert/strict';
import fs from 'node:fs';
import os from 'node:os';
import { toFailure } from '../../../src/cli/frame/failure.ts';
import { CheckFailedError, PartialError, UnreadableError } from '../../../src/engine/errors.ts';
import { ChildServer } from '../../../src/engine/live/servers/child-server.ts';
import { LocalRehearsal } from '../../../src/engine/operations/rehearse/local-rehearsal.ts';
import { scratchDirectory } from '../../../src/engine/sites/paths/unpack-room.ts';
import { cannotWrite } from '../../../src/engine/system/new-file.ts';
import { toEnding } from '../../../src/engine/workflows/repository/attempts/recorder.ts';
import { temporaryDirectory } from '../../helpers/temporary-directory.ts';

const failed = (facts: object): Error =>
  Object.assign(new Error('failed'), { syscall: 'write', path: '/gone-4711/file', ...facts });
const cause = failed({ code: 'ENOSPC' });

describe('a full disk', () => {
  it('is a refusal, also inside an error that blames the data or the command line', () => {
    for (const error of [
      cause,
      new Error('wrapped', { cause }),
      new CheckFailedError('it is damaged', '', { cause }),
      new UnreadableError('file', 'cannot be read', '', { cause }),
      cannotWrite('file', cause),
    ]) {
      const { exit, body } = toFailure(error, 'any');
      assert.deepEqual([exit, body.rule, body.message], [4, 'no-space', 'no-space: the disk is full at /']);
      assert.deepEqual(toEnding(error), {
        outcome: 'incomplete',
        detail: 'a disk of the machine that ran it had no room',
      });
    }
  });

  it('includes a quota, for which Node has no code, and not the limit on watches', () => {
    const quota = failed({ code: 'UNKNOWN', errno: -os.constants.errno.EDQUOT });
    assert.equal(toFailure(quota, 'any').body.message, 'no-space: the quota is used up at /');
    assert.equal(toFailure(failed({ code: 'ENOSPC', syscall: 'watch' }), 'any').exit, 1);
  });

  it('does not hide that a change is partly done', () => {
    const { exit, body } = toFailure(new PartialError('step 2 failed', 'Run it again', { cause }), 'any');
    assert.equal(exit, 8);
    assert.match(body.hint, /^Run it again\nthe disk is full at \/\. Free some space/);
  });

  it('is that of the directory which the operator has named, for a temporary file', () => {
    const parent = temporaryDirectory('full-disk-');
    const { body } = toFailure(failed({ code: 'ENOSPC', path: `${scratchDirectory(parent)}/a/b` }), 'any');
    assert.equal(body.message, `no-space: the disk is full at ${parent}`);
    assert.match(body.hint, /with --scratch/);
    fs.rmSync(parent, { recursive: true });
  });

  it('gives no verdict on a backup, if a stand-in for its server ends with it', async () => {
    const start = async () => {
      const server = ChildServer.start('etcd', 'sh', [
        '-c',
        'echo "write /gone-4711/wal/0.tmp: no space left on device"; sleep 0.2',
      ]);
      await server.ready(async () => false, 20_000);
    };
    const subject: any = {
      prepare: async () => ({ server: { start } }),
      isUnproven: () => false,
      judge: () => 'failed',
    };
    await assert.rejects(new LocalRehearsal(subject).run(), { message: 'no-space: the disk is full at /' });
  });
});
