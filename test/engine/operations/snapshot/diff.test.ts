import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { UnreadableError, UsageError } from '../../../../src/engine/errors.ts';
import { diffSnapshots } from '../../../../src/engine/operations/snapshot/diff.ts';
import { ROOT } from '../../../helpers/cli.ts';
import { identityOf, NativeWriter, threeMembers } from '../../../helpers/native-writer.ts';
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts';

const ARCHIVES = path.join(ROOT, 'fixtures/corpus/consul/snapshot-archives-187');

describe('snapshot diff', () => {
  let root: string;
  let older: string;
  let newer: string;

  before(async () => {
    root = temporaryDirectory('raft-inspector-diff-');
    const writer = await NativeWriter.create(path.join(root, 'n1'), identityOf('n1'), threeMembers());
    const save = async (name: string): Promise<string> => {
      const { id } = await writer.snapshot();
      const file = path.join(root, `${name}.snap`);
      fs.copyFileSync(path.join(root, 'n1/snapshots', `${id}.snap`), file);
      return file;
    };
    const write = (pairs: [string, string][], commit: number) => writer.puts(1, pairs, { commit });
    await write(
      Array.from({ length: 200 }, (_, at) => [`k${at}`, 'first']),
      201,
    );
    older = await save('older');
    await write(
      [
        ['k7', 'second'],
        ['k8', 'first'],
        ['new', 'x'],
      ],
      204,
    );
    newer = await save('newer');
    await writer.close();
  });
  after(() => fs.rmSync(root, { recursive: true, force: true }));

  it('tells records that are new, gone or different', async () => {
    const whole = await diffSnapshots(older, newer, { maxChanges: 10 });
    assert.deepEqual(whole.parts, [{ type: 'key', added: 1, changed: 1, removed: 0, same: 199 }]);
    assert.deepEqual(whole.changes, [
      { type: 'key', key: 'k7', change: 'changed' },
      { type: 'key', key: 'new', change: 'added' },
    ]);
    const back = await diffSnapshots(newer, older, { maxChanges: 1 });
    assert.deepEqual([back.parts[0]?.removed, back.changes.length], [1, 1]);
  });

  it('reads the archives of Consul', async () => {
    const good = path.join(ARCHIVES, 'good.snap');
    const { parts, changes } = await diffSnapshots(good, good, { maxChanges: 10 });
    assert.deepEqual(changes, []);
    assert.ok(parts.some(({ type, same }) => type === 'KVS' && same > 0));
  });

  it('refuses a damaged snapshot, two kinds, and several at once', async () => {
    const good = path.join(ARCHIVES, 'good.snap');
    const options = { maxChanges: 10 };
    await assert.rejects(diffSnapshots(good, path.join(ARCHIVES, 'state-flipped.snap'), options), UnreadableError);
    await assert.rejects(diffSnapshots(good, newer, options), UsageError);
    await assert.rejects(diffSnapshots(path.join(root, 'n1'), newer, options), /holds 2 snapshots/);
  });
});
