// The incremental files are made here, after the source of etcd-backup-restore. That tool has not written them.
import assert from 'node:assert/strict';
import crypto from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import zlib from 'node:zlib';
import { describeStateAsOf, stateOfSnapshot } from '../../../../src/engine/model/state-as-of.ts';
import { listBackups } from '../../../../src/engine/operations/snapshot/backups.ts';
import { openSnapshot, verifyOne } from '../../../../src/engine/operations/snapshot/one-snapshot.ts';
import { verifyAll } from '../../../../src/engine/operations/snapshot/verify-all.ts';
import { withLocalCopies } from '../../../../src/engine/sites/paths/remote-files.ts';
import { scratchRoom } from '../../../../src/engine/sites/paths/unpack-room.ts';
import { CORPUS } from '../../../helpers/corpus.ts';
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts';

const GZIP = fs.readFileSync(path.join(CORPUS, 'etcd/snapshot-files-34/good.snap.db.gz'));
const LZW = fs.readFileSync(path.join(CORPUS, '../snapshots/good.snap.db.Z'));
const PLAIN = zlib.gunzipSync(GZIP);
const FULL = 'Full-00000000-00001149-1700000000';
const EVENTS = Buffer.from('[{"etcdEvent":{"kv":{"key":"YQ==","mod_revision":1150}},"time":"2023-11-14T22:15:00Z"}]');
const CHANGES = Buffer.concat([EVENTS, crypto.createHash('sha256').update(EVENTS).digest()]);

function folderOf(files: Record<string, Buffer>): string {
  const root = temporaryDirectory('raft-inspector-increments-');
  for (const [name, content] of Object.entries(files)) {
    fs.mkdirSync(path.dirname(path.join(root, name)), { recursive: true });
    fs.writeFileSync(path.join(root, name), content);
  }
  return root;
}

const verify = (target: string, more = {}) => verifyAll([target], { makeRoom: scratchRoom, ...more });
const verdicts = async (target: string) => (await verify(target)).reports.map(({ verdict }) => verdict);
const reached = async (target: string) => describeStateAsOf(stateOfSnapshot((await verifyOne(target, {})).report));

describe("another tool's incremental backups", () => {
  it('verifies them in each compression, lists them, and says that they are not applied', async () => {
    const root = folderOf({
      [`v2/${FULL}.gz.final`]: GZIP,
      'v2/Incr-00001150-00001153-1700000100': CHANGES,
      'v2/Incr-00001154-00001157-1700000200.gz': zlib.gzipSync(CHANGES),
      'v2/Incr-00001160-00001160-1700000300.zlib': zlib.deflateSync(CHANGES),
      'v2/Incr-00001161-00001169-1700000400.gz/0000000001': CHANGES,
    });
    for (const target of [root, path.join(root, 'v2')]) {
      const { rows, findings } = (await listBackups(target, Date.now(), { makeRoom: scratchRoom }))!;
      assert.deepEqual(
        rows.map(({ verdict }) => verdict),
        Array(4).fill('verified'),
      );
      assert.match(findings.at(-1)!.message, /not apply revisions 1150-1157 and 1160, in 3 incremental backups/);
    }
    assert.match(await reached(root), /Not applied: revisions 1150-1157 and 1160, in 3 /);
  });

  it('opens a full snapshot in zlib and in the LZW of Go, and notices when that is cut', async () => {
    for (const [ending, content] of [
      ['.zlib', zlib.deflateSync(PLAIN)],
      ['.Z', LZW],
    ] as const) {
      const file = path.join(folderOf({ [FULL + ending]: content }), FULL + ending);
      const { report } = await verifyOne(file, {});
      assert.deepEqual([report.takenAt, report.leftOut], ['2023-11-14T22:13:20.000Z', undefined]);
      using plain = await openSnapshot(file, report);
      assert.ok(fs.readFileSync(plain.path).equals(PLAIN));
      fs.truncateSync(file, 5000);
      assert.deepEqual(await verdicts(file), ['bad']);
    }
  });

  it('finds them in the other folders of the first layout, behind a link, and on a host', async () => {
    const full = `v1/Backup-1700000000/${FULL}`;
    const root = folderOf({
      [full]: PLAIN,
      'v1/Backup-1600000000/Incr-00001000-00001149-1600000100': CHANGES,
      'v1/Backup-1700000000/Incr-00001140-00001153-1700000100': CHANGES,
      'v1/Backup-1700000200/Incr-00001154-00001155-1700000300': CHANGES,
      'v2/Incr-00001156-00001157-1700000400': CHANGES,
      // A stand-in for ssh, which runs its last argument on this machine.
      'bin/ssh': Buffer.from('#!/bin/sh\nfor last; do :; done\nexec sh -c "$last"\n'),
    });
    fs.symlinkSync(path.join(root, full), path.join(root, 'bin/latest'));
    for (const name of [full, 'bin/latest']) assert.match(await reached(path.join(root, name)), /1150-1157, in 3 /);
    fs.chmodSync(path.join(root, 'bin/ssh'), 0o755);
    process.env['RAFT_INSPECTOR_SSH'] = path.join(root, 'bin/ssh');
    const remote = withLocalCopies([`host:${root}/${full}`], ([file]) => reached(file));
    assert.match(await remote.finally(() => delete process.env['RAFT_INSPECTOR_SSH']), /1150-1157, in 3 /);
  });

  it('tells damage from an unknown form, and lets neither keep the full snapshot from a restore', async () => {
    const unknown = Buffer.alloc(600, 0xa7);
    const root = folderOf({
      [`${FULL}.gz`]: GZIP,
      'Incr-00001150-00001153-1700000100': CHANGES.subarray(0, -1),
      'Incr-00001154-00001157-1700000200.enc': unknown,
      'other-backup-20231114': unknown,
      'overwritten.db': unknown,
    });
    assert.deepEqual(await verdicts(root), ['verified', 'bad', 'unverifiable', 'unverifiable', 'bad']);
    assert.match(await reached(path.join(root, `${FULL}.gz`)), /revisions 1150-1157, in 2 /);
  });

  it('restores none of them, and takes none for a recent snapshot', async () => {
    const name = 'Incr-00001150-00001153-1700090000.gz';
    const root = folderOf({ [`${FULL}.gz`]: GZIP, [name]: zlib.gzipSync(CHANGES) });
    await assert.rejects(verifyOne(path.join(root, name), {}), /is no snapshot\. It holds only revisions 1150-1153/);
    assert.equal((await verify(root, { nowMs: 1_700_090_001_000, maxAgeMs: 3_600_000 })).tooOld, true);
  });
});
