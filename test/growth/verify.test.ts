import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { newAttempt } from '../../src/engine/workflows/repository/attempts/attempt.ts';
import { Recorder } from '../../src/engine/workflows/repository/attempts/recorder.ts';
import { openRepository } from '../../src/engine/workflows/repository/open.ts';
import { recordName } from '../../src/engine/workflows/repository/record.ts';
import { verifyRepository } from '../../src/engine/workflows/repository/verify.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';
import { CONTENT, generateBackups } from './repositories.ts';

describe('the verification of a repository', () => {
  it('reads small snapshots side by side, and still names the damaged one', async () => {
    const root = temporaryDirectory('raft-inspector-verify-');
    fs.mkdirSync(path.join(root, 'snapshots'));
    const records = generateBackups(20, { segments: 0, isIdle: true }, Date.now()).records.map((plain) => ({
      ...plain,
      object: `${plain.object}.age`,
      recipients: ['age1standin'],
    }));
    for (const [at, record] of records.entries()) {
      fs.writeFileSync(path.join(root, record.object), at === 7 ? CONTENT.toReversed() : CONTENT);
      fs.writeFileSync(path.join(root, recordName(record)), JSON.stringify(record));
    }
    const store = await openRepository(root);
    const get = store.get.bind(store);
    const calls = { now: 0, most: 0 };
    store.get = async (name, ...rest) => {
      if (name.endsWith('.age')) {
        calls.most = Math.max(calls.most, ++calls.now);
        await pause(1);
        calls.now -= 1;
      }
      return get(name, ...rest);
    };
    const recorder = new Recorder(store, newAttempt('verification', 'manual', '1'));
    const { snapshots, catalog } = await verifyRepository(store, recorder, { identity: undefined });
    fs.rmSync(root, { recursive: true });
    assert.deepEqual([snapshots, [...catalog.contents.damaged.keys()]], [20, [records[7]!.object]]);
    assert.ok(calls.most >= 8, String(calls.most));
  });
});
