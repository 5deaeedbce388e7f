import assert from 'node:assert/strict';
import crypto from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { startEtcd } from '../../src/engine/products/etcd/server.ts';
import { etcdBinaries, etcdBinariesMissing } from '../helpers/etcd-binaries.ts';
import { compareWithFullCopy, copyWithoutReserve } from '../helpers/partial-copy.ts';
import { skipWithout } from '../helpers/skip-without.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';

type Call = (route: string, body: object | string) => Promise<void>;

const base64 = (text: string): string => Buffer.from(text).toString('base64');

describe('a partial copy of etcd, with something that matters in the middle of its data', function () {
  this.timeout(300_000);
  let root = '';
  before(function () {
    skipWithout(this, etcdBinariesMissing());
  });
  beforeEach(() => void (root = temporaryDirectory('raft-inspector-partial-etcd-')));
  afterEach(() => fs.rmSync(root, { recursive: true, force: true }));

  /** Runs a server that takes many writes before and after `act`, and compares the recoveries of its data. */
  async function compare(act: (call: Call) => Promise<void>) {
    const dataDir = path.join(root, 'written');
    const server = await startEtcd({
      binary: `${etcdBinaries('3.5')}/etcd`,
      dataDir,
      name: 'n1',
      extra: ['--enable-v2'],
    });
    const call: Call = async (route, body) => {
      const sent = typeof body === 'string' ? new URLSearchParams(body) : JSON.stringify(body);
      const answer = await fetch(`${server.clientUrl}${route}`, {
        method: route.startsWith('/v2') ? 'PUT' : 'POST',
        body: sent,
      });
      assert.ok(answer.ok, await answer.text());
    };
    const fill = async (prefix: string): Promise<void> => {
      for (let at = 0; at < 40; at++)
        await call('/v3/kv/put', {
          key: base64(`${prefix}/${at}`),
          value: crypto.randomBytes(2000).toString('base64'),
        });
    };
    try {
      await fill('before');
      await act(call);
      await fill('after');
    } finally {
      await server.stop();
    }
    const copy = copyWithoutReserve(dataDir, path.join(root, 'data'));
    const { unread, refusal, decision } = await compareWithFullCopy(copy, root, {
      bumpRevision: 1000,
      overrides: ['quorum-present'],
    });
    assert.equal(refusal, undefined);
    return { isLogPartial: unread.some((file) => file.path.endsWith('.wal')), decision: JSON.stringify(decision) };
  }

  it('finds a key of Kubernetes, and leaves the middle of the log on the host', async () => {
    const put = (call: Call) => call('/v3/kv/put', { key: base64('/registry/pods/a/b'), value: base64('pod') });
    const { isLogPartial, decision } = await compare(put);
    assert.deepEqual([isLogPartial, decision.includes('"kubernetes":')], [true, true]);
  });

  it('does not take a value that mentions the prefix of Kubernetes for a key', async () => {
    const put = (call: Call) =>
      call('/v3/kv/put', { key: base64('image'), value: base64('example.invalid/registry/a') });
    assert.doesNotMatch((await compare(put)).decision, /"kubernetes":/);
  });

  // The second path has ten characters, so its length is a line break.
  for (const key of ['leader', 'primary'])
    it(`keeps the key ${key} of the v2 API`, async () => {
      const { decision } = await compare((call) => call(`/v2/keys/${key}`, 'value=n1'));
      assert.match(decision, /Keys of the v2 API are taken over\./);
    });

  it('notices a member that was added', async () => {
    const add = (call: Call) => call('/v3/cluster/member/add', { peerURLs: ['http://127.0.0.1:1'], isLearner: true });
    assert.match((await compare(add)).decision, /"removed":\["[0-9a-f]+"\]/);
  });
});
