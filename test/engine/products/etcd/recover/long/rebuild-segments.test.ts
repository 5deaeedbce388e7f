import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import type { RefusedError } from '../../../../../../src/engine/errors.ts';
import type { Decision } from '../../../../../../src/engine/disk/recovery-target.ts';
import { copyMember } from '../../../../../helpers/corpus.ts';
import { dbOf, stage, stageWhole } from '../staged.ts';

describe('etcd rebuild target, from a log of several segments', () => {
  const made: string[] = [];
  afterEach(() => {
    for (const directory of made.splice(0)) fs.rmSync(directory, { recursive: true, force: true });
  });

  const staged = (root: string, changes: Partial<Decision> = {}) => stageWhole(root, changes, made);

  it('says so where keys of the v2 API may have been in what cannot be read', async () => {
    const root = copyMember('etcd/multi-segment-34', 'n1');
    made.push(path.dirname(root));
    const [snap, wal] = [path.join(root, 'member/snap'), path.join(root, 'member/wal')];
    const { draft: whole } = await staged(root, { newClusterId: 'new' });
    assert.doesNotMatch(whole.notes.join(' '), /v2/);
    for (const name of fs.readdirSync(snap))
      if (name.endsWith('.snap')) fs.writeFileSync(path.join(snap, name), 'torn');
    fs.rmSync(path.join(wal, fs.readdirSync(wal).sort()[0] ?? ''));
    const { draft } = await staged(root, { newClusterId: 'new' });
    assert.match(draft.notes.join(' '), /Keys of the v2 API, where that was used, are lost/);
  });

  it('leaves nothing of the old log and snapshots, and what is not etcd’s alone', async () => {
    const root = copyMember('etcd/multi-segment-34', 'n1');
    made.push(path.dirname(root));
    fs.writeFileSync(path.join(root, 'member/snap/README'), 'by the operator');
    fs.writeFileSync(path.join(root, 'member/wal/1.tmp'), '');
    const { directory, draft } = await staged(root, { newClusterId: 'new' });
    assert.equal(fs.readdirSync(path.join(directory, 'member/wal')).length, 1);
    assert.deepEqual(
      fs
        .readdirSync(path.join(directory, 'member/snap'))
        .sort()
        .map((name) => name.replace(/^[0-9a-f-]{33}/, '')),
      ['.snap', 'README', 'db'],
    );
    assert.ok(draft.changes.some(({ kind, path: file }) => kind === 'remove' && file.endsWith('.tmp')));
  });

  it('refuses without a sound db when the log begins later, or behind a restored snapshot', async () => {
    const root = copyMember('etcd/multi-segment-34', 'n1');
    made.push(path.dirname(root));
    fs.writeFileSync(path.join(root, 'member/snap/db'), Buffer.alloc(65_536, 7));
    const [oldest] = fs.readdirSync(path.join(root, 'member/wal')).sort();
    fs.rmSync(path.join(root, 'member/wal', oldest ?? ''));
    await assert.rejects(stage(root), (error: RefusedError) => error.rule === 'db-unusable');
  });

  it('takes the db that a leader had sent where the own one is damaged and the log begins later', async () => {
    const root = copyMember('etcd/multi-segment-34', 'n1');
    made.push(path.dirname(root));
    const [snap, wal] = [path.join(root, 'member/snap'), path.join(root, 'member/wal')];
    const applied = dbOf(root).consistentIndex ?? 0;
    const keys = dbOf(root).liveKeys;
    fs.renameSync(path.join(snap, 'db'), path.join(snap, `${applied.toString(16).padStart(16, '0')}.snap.db`));
    fs.writeFileSync(path.join(snap, 'db'), Buffer.alloc(65_536, 7));
    fs.rmSync(path.join(wal, fs.readdirSync(wal).sort()[0] ?? ''));
    const { draft, directory } = await staged(root);
    assert.match(
      draft.notes.join(' '),
      /The db is taken from member\/snap\/[0-9a-f]{16}\.snap\.db, which a leader had sent/,
    );
    assert.equal(dbOf(directory).liveKeys, keys);
  });
});
