import assert from 'node:assert/strict';
import { useBed } from './bed/bed.ts';
import { previewAndExecute, writeKeys } from './run-helpers.ts';

describe("etcd's revision after recover run has restored one snapshot again", function () {
  this.timeout(480_000);
  const theBed = useBed({ product: 'etcd', hosts: 1 });
  let seen = 0;

  async function readRevision(): Promise<number> {
    const answer = await theBed().client(['etcdctl', '--endpoints', theBed().endpoint(1), 'get', 'none', '-w', 'json']);
    return (JSON.parse(answer) as { header: { revision: number } }).header.revision;
  }

  async function restore(...flags: string[]): Promise<void> {
    const done = await previewAndExecute(theBed(), 'restore', ['--snapshot', 'night.db', ...flags]);
    assert.equal(done.code, 0, done.said);
    const now = await readRevision();
    assert.ok(now > seen, `${now} after ${seen}`);
    await writeKeys(theBed(), 'later', 1);
    seen = await readRevision();
  }

  async function loseRecords(): Promise<void> {
    await theBed().laptop('rm -r case-*');
    await theBed().root(1, 'rm -rf /var/lib/raft-inspector');
  }

  it('rises for data that is not that of Kubernetes', async () => {
    await writeKeys(theBed(), 'before', 1);
    await theBed().client(['etcdctl', '--endpoints', theBed().endpoint(1), 'snapshot', 'save', 'night.db']);
    await writeKeys(theBed(), 'lost', 1);
    seen = await readRevision();
    await restore('--replace', 'etcd-1');
  });

  it('rises when the disk and every record are gone', async () => {
    await theBed().wipe(1);
    await loseRecords();
    await restore();
  });

  it('rises above a revision that is ahead of the clock, and that only a stopped disk or a record shows', async () => {
    await restore('--replace', 'etcd-1', '--bump-revision', String(2 * seen));
    await theBed().stopService(1);
    await loseRecords();
    await restore('--replace', 'etcd-1');
    await theBed().wipe(1);
    await restore();
  });
});
