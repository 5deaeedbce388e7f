import assert from 'node:assert/strict';
import crypto from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { Readable } from 'node:stream';
import { SnapshotFinder } from '../../../../src/engine/operations/snapshot/find.ts';
import { Stamper } from '../../../../src/engine/operations/snapshot/stamper.ts';
import { verifyOne } from '../../../../src/engine/operations/snapshot/one-snapshot.ts';
import type { SnapshotOffer } from '../../../../src/engine/live/cluster.ts';
import { downloadSnapshot } from '../../../../src/engine/operations/snapshot/save.ts';
import { verifyAll } from '../../../../src/engine/operations/snapshot/verify-all.ts';
import { unpackCase, unpackMember } from '../../../helpers/corpus.ts';
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts';

const HOUR_MS = 3_600_000;

describe('the age of an etcd snapshot', () => {
  let root: string;
  let plain: Buffer;
  beforeEach(() => {
    root = temporaryDirectory('raft-inspector-age-');
    plain = fs.readFileSync(path.join(unpackCase('etcd/snapshot-files-34'), 'good.snap.db'));
  });
  afterEach(() => fs.rmSync(root, { recursive: true, force: true }));

  async function stamped(bytes: Buffer, agoMs: number, chunkBytes = 4096): Promise<Buffer> {
    const { readers } = await SnapshotFinder.load();
    const stamper = new Stamper(readers, { takenAt: new Date(Date.now() - agoMs), isUnconfirmed: false });
    stamper.update(bytes.subarray(0, 4096));
    for (let at = 4096; at < bytes.length; at += chunkBytes) stamper.update(bytes.subarray(at, at + chunkBytes));
    const file = path.join(root, 'stamped');
    fs.writeFileSync(file, bytes);
    const sha256 = await stamper.write(file);
    assert.equal(sha256, crypto.hash('sha256', fs.readFileSync(file)));
    return fs.readFileSync(file);
  }

  /** With a limit of one hour. */
  async function judge(bytes: Buffer, name = 'copy.snap', fileAgoMs = 0): Promise<string | undefined> {
    const file = path.join(root, name);
    fs.writeFileSync(file, bytes);
    fs.utimesSync(file, new Date(), new Date(Date.now() - fileAgoMs));
    const { reports, tooOld, isAgeUnproven } = await verifyAll([file], { maxAgeMs: HOUR_MS });
    const verdict = reports[0]?.verdict;
    if (tooOld && verdict !== 'bad') return 'too old';
    return verdict === 'verified' && isAgeUnproven ? 'unproven' : verdict;
  }

  it('is shown in days and hours if it is over the limit', async () => {
    const file = path.join(root, 'copy.snap');
    fs.writeFileSync(file, await stamped(plain, 50 * HOUR_MS));
    const { findings } = await verifyAll([file], { maxAgeMs: 26 * HOUR_MS });
    assert.equal(
      findings.find(({ rule }) => rule === 'snapshot-too-old')?.message,
      `${file}: the newest usable snapshot is 2 d 2 h old, which is over the limit of 1 d 2 h`,
    );
  });

  it('is the time that was recorded in it, however new the file is', async () => {
    for (const chunkBytes of [31, 4096, plain.length])
      assert.equal(await judge(await stamped(plain, 0, chunkBytes)), 'verified');
    assert.equal(await judge(await stamped(plain, 2 * HOUR_MS)), 'too old');
  });

  it('is not proven by the time of the file, if it records no time or one in the future', async () => {
    assert.equal(await judge(plain), 'unproven');
    assert.equal(await judge(await stamped(plain, -HOUR_MS)), 'unproven');
    assert.equal(await judge(await stamped(plain, -HOUR_MS), 'old.snap', 2 * HOUR_MS), 'too old');
    assert.equal(await judge(plain, '2099-01-01T000000Z.snap'), 'unproven');
  });

  it('stays unknown to workflows, which take takenAt to be exact', async () => {
    await judge(plain);
    const { report } = await verifyOne(path.join(root, 'copy.snap'), {});
    assert.deepEqual([report.takenAt, typeof report.fileTime], [null, 'string']);
  });

  it('is not that of a recent file which is not a snapshot', async () => {
    assert.equal(
      await judge(fs.readFileSync(path.join(unpackMember('consul/quorum-loss-187', 'consul-2'), 'raft/raft.db'))),
      'too old',
    );
  });

  it('is at least that of its file', async () => {
    assert.equal(await judge(plain, 'old.snap', 2 * HOUR_MS), 'too old');
  });

  it('is the time in UTC that a backup script put into its name', async () => {
    const named = (agoMs: number): string =>
      `${new Date(Date.now() - agoMs).toISOString().slice(0, 19).replaceAll(':', '')}Z.snap`;
    assert.deepEqual([await judge(plain, named(0)), await judge(plain, named(2 * HOUR_MS))], ['verified', 'too old']);
  });

  it('is recorded without hiding damage, and without touching other formats', async () => {
    const damaged = Buffer.from(plain);
    damaged.writeUInt8(damaged.readUInt8(2000) ^ 1, 2000);
    for (const sent of [damaged, plain.subarray(0, -32)]) {
      const offer = {
        id: 'x',
        member: 'n1',
        index: null,
        term: null,
        isCurrent: true,
        chunks: () => Readable.from([sent]),
      };
      const saved = downloadSnapshot({ takeSnapshot: async () => offer }, path.join(root, 'saved.snap'), {});
      await assert.rejects(saved, /did not send a whole snapshot/);
      assert.deepEqual(fs.readdirSync(root), []);
    }
    for (const other of [Buffer.alloc(5000, 7), Buffer.from('short')])
      assert.deepEqual(await stamped(other, 0, 100), other);
  });
});

describe('a snapshot that no majority has confirmed', () => {
  const NATIVE = 'fixtures/native/v1-healthy/n1/snapshots/1-20-a2a794b7ea15f643.snap';
  const etcd = (): string => path.join(unpackCase('etcd/snapshot-files-34'), 'good.snap.db');
  let root: string;
  beforeEach(() => void (root = temporaryDirectory('raft-inspector-age-')));
  afterEach(() => fs.rmSync(root, { recursive: true, force: true }));

  function save(from: string, name: string, facts: Pick<SnapshotOffer, 'isCurrent' | 'revision'>) {
    const offer = { ...facts, id: 'x', member: 'n1', index: null, term: null, chunks: () => fs.createReadStream(from) };
    return downloadSnapshot({ takeSnapshot: async () => offer }, path.join(root, name), {});
  }

  for (const [what, from, facts] of [
    ['of etcd', etcd, { isCurrent: false }],
    ['that is behind its server', etcd, { isCurrent: true, revision: 1e9 }],
    ['of the embedded engine', () => NATIVE, { isCurrent: false }],
  ] as const)
    it(`${what} stays intact, and a copy of it still proves no age`, async () => {
      const saved = await save(from(), 'saved.snap', facts);
      const bytes = fs.readFileSync(saved.path);
      assert.deepEqual([saved.isCurrent, saved.sha256], [false, crypto.hash('sha256', bytes)]);
      const copy = path.join(root, 'copy.snap');
      fs.writeFileSync(copy, bytes);
      for (const limits of [{}, { maxAgeMs: 1e15 }, { maxAgeMs: 1e15, requiresRecordedAge: false }]) {
        const { reports, findings, isAgeUnproven } = await verifyAll([copy], limits);
        assert.deepEqual([reports[0]?.verdict, isAgeUnproven], ['verified', true]);
        assert.ok(findings.some(({ rule }) => rule === 'snapshot-unconfirmed'));
      }
    });

  it('is recognised in the stored samples, also when it is compressed', async () => {
    for (const name of ['etcd', 'native']) {
      const { report } = await verifyOne(`fixtures/unconfirmed/${name}.snap.gz`, {});
      assert.deepEqual([report.verdict, report.isUnconfirmed], ['verified', true], name);
    }
  });

  it('does not hide that the good backups beside it are too old, and no longer counts after a later one', async () => {
    await save(etcd(), '1.snap', { isCurrent: true });
    await save(etcd(), '2.snap', { isCurrent: false });
    const { reports } = await verifyAll([root]);
    const nowMs = Date.parse(reports.find(({ isUnconfirmed }) => isUnconfirmed)!.takenAt!);
    assert.equal((await verifyAll([root], { maxAgeMs: 0, nowMs })).tooOld, true);
    await save(etcd(), '3.snap', { isCurrent: true });
    assert.equal((await verifyAll([root], { maxAgeMs: HOUR_MS })).isAgeUnproven, false);
  });
});
