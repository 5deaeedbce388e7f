import assert from 'node:assert/strict';
import crypto from 'node:crypto';
import { once } from 'node:events';
import fs from 'node:fs';
import http from 'node:http';
import http2 from 'node:http2';
import path from 'node:path';
import { PassThrough } from 'node:stream';
import { buffer, text } from 'node:stream/consumers';
import { mock } from 'node:test';
import { receiveSnapshot } from '../../../../src/engine/operations/snapshot/receive.ts';
import { EtcdClient } from '../../../../src/engine/products/etcd/live/etcd-client.ts';
import { openHashicorpCluster } from '../../../../src/engine/products/hashicorp/live/hashicorp-cluster.ts';
import { openRepository } from '../../../../src/engine/workflows/repository/open.ts';
import { saveToRepository } from '../../../../src/engine/workflows/repository/save.ts';
import { toBackedUpCluster } from '../../../../src/engine/workflows/repository/source.ts';
import { writeEtcdSnapshot } from '../../../bench/inputs.ts';
import { writeConsulSnapshot } from '../../../bench/restore-inputs.ts';
import { HOST_SCRIPTS, onlyOnLinux } from '../../../helpers/linux-only.ts';
import { localHost } from '../../../helpers/local-host.ts';
import { pause } from '../../../helpers/pause.ts';
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts';
import { makeCluster } from '../../../repository/stand-in-cluster.ts';

const offerOf = (chunks: any): any => ({ id: 'x', member: 'n1', index: null, term: null, isCurrent: true, chunks });
const portOf = (server: any): number => server.address().port;

describe('the time that a transfer may take', () => {
  async function* trickle(): AsyncGenerator<Buffer> {
    for (let at = 0; at < 8; at++) yield await pause(50).then(() => Buffer.from('x'));
  }

  it('has no limit while data arrives, also if that cannot be passed on yet', async () => {
    assert.equal(await text(receiveSnapshot(offerOf(trickle), { silenceMs: 1 })), 'xxxxxxxx');
    async function* copyFirst({ onProgress }: any): AsyncGenerator<Buffer> {
      for await (const _ of trickle()) onProgress();
      yield Buffer.from('copy');
    }
    assert.equal(await text(receiveSnapshot(offerOf(copyFirst), { silenceMs: 1 })), 'copy');
  });

  it('ends with silence, and the stream is cancelled', async () => {
    let signal!: AbortSignal;
    async function* stall(watch: any): AsyncGenerator<Buffer> {
      signal = watch.signal;
      yield Buffer.from('x');
      await new Promise(() => undefined);
    }
    await assert.rejects(
      text(receiveSnapshot(offerOf(stall), { silenceMs: 1 })),
      /nothing has arrived for .*, after 1 B/,
    );
    assert.equal(signal.aborted, true);
  });

  it("ends at the operator's limit, which the advice names", async () => {
    await assert.rejects(text(receiveSnapshot(offerOf(trickle), { timeoutMs: 10 })), { hint: /longer --timeout/ });
  });

  it('is not that of the call, for a stand-in for Consul', async () => {
    const server = http.createServer(async (request, response) => {
      if (!request.url!.includes('snapshot'))
        return response.end(JSON.stringify({ Servers: [{ ID: 'a', Address: 'a:1', Leader: true, Voter: true }] }));
      response.flushHeaders();
      await pause(1100);
      response.end('whole');
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    try {
      const endpoints = [`http://127.0.0.1:${portOf(server)}`];
      const cluster = openHashicorpCluster('consul', { endpoints, clusterId: null, tls: null });
      assert.equal(await text(receiveSnapshot(await cluster.takeSnapshot({ timeoutMs: 1000 }))), 'whole');
    } finally {
      server.close().closeAllConnections();
    }
  });

  it('is not sent to a stand-in for etcd, which may have megabytes under way', async () => {
    const server = http2.createServer();
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const [client, stop] = [new EtcdClient({ tls: null }), new AbortController()];
    try {
      const first = client.snapshot(`127.0.0.1:${portOf(server)}`, 1000, stop.signal).next();
      const [stream, headers] = await once(server, 'stream');
      assert.equal(headers['grpc-timeout'], undefined);
      assert.ok(stream.session.remoteSettings.initialWindowSize >= 16 << 20);
      assert.ok(stream.session.state.remoteWindowSize >= 16 << 20);
      stop.abort();
      await assert.rejects(first, /Cancelled/);
    } finally {
      client.close();
      server.close();
    }
  });
});

describe('the time that a script on a host may take', () => {
  onlyOnLinux(HOST_SCRIPTS);

  it('begins again with each output, unless that is collected', async () => {
    const script = 'for n in 1 2 3 4 5 6 7 8; do printf x; sleep 0.2; done';
    const [host, output] = [localHost(), new PassThrough()];
    const [streamed] = await Promise.all([
      text(output),
      host.run(script, [], { output, timeoutMs: 1400 }),
      assert.rejects(host.run(script, [], { timeoutMs: 1400 }), { fault: 'timeout' }),
      assert.rejects(host.run('exec sleep 2', [], { output: new PassThrough(), timeoutMs: 100 }), { fault: 'timeout' }),
    ]);
    assert.equal(streamed, 'xxxxxxxx');
  });
});

describe('the work of saving a snapshot into a repository', () => {
  let root: string;
  beforeEach(() => void (root = temporaryDirectory('raft-inspector-transfer-')));
  afterEach(() => {
    mock.restoreAll();
    fs.rmSync(root, { recursive: true });
  });

  const writers = {
    etcd: async (file: string, bytes: number) => (
      writeEtcdSnapshot(file, Math.ceil(bytes / 1700), 1000),
      fs.statSync(file).size
    ),
    consul: async (file: string, bytes: number) => (await writeConsulSnapshot(file, bytes), bytes),
  };
  for (const [kind, write] of Object.entries(writers))
    for (const size of [2e6, 6e6])
      it(`is two hashes of ${size / 1e6} MB of ${kind}, and few writes`, async () => {
        const file = path.join(root, 'sent');
        const bytes = await write(file, size);
        const offer = offerOf(() => fs.createReadStream(file, { highWaterMark: 32 << 10 }));
        const cluster = { kind, takeSnapshot: async () => offer, memberList: async () => ({ members: [] }) };
        const source = toBackedUpCluster({ ...makeCluster('n1'), cluster }, { scratch: root });
        const store = await openRepository(path.join(root, 'repo'));
        const handle = await fs.promises.open(file);
        await handle.close();
        const writes = mock.method(Object.getPrototypeOf(handle), 'writeFile');
        const updates = mock.method(crypto.Hash.prototype, 'update');
        const { record } = await saveToRepository(store, source, { recipients: undefined, overrides: [] });
        // Texts are the modules that are loaded meanwhile.
        const pieces = updates.mock.calls.map((call) => call.arguments[0]).filter((piece) => typeof piece !== 'string');
        const hashed = pieces.reduce((sum, piece) => sum + piece.length, 0);
        assert.ok(hashed > bytes && hashed <= 2.05 * bytes, `${hashed} of ${bytes} bytes`);
        assert.ok(writes.mock.callCount() <= 2);
        assert.equal(record.sha256, crypto.hash('sha256', await buffer((await store.get(record.object))!)));
      });
});
