// What every platform promises to the workflows. Each clause gets the three servers of a healthy etcd, and leaves them healthy.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import fs from 'node:fs';
import net from 'node:net';
import path from 'node:path';
import { PassThrough } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import tls from 'node:tls';
import { installData, setDataAside, undoDataChange } from '../../src/engine/sites/data.ts';
import { listData } from '../../src/engine/sites/data/listing.ts';
import { updateMirror } from '../../src/engine/sites/data/mirror.ts';
import { lockHosts } from '../../src/engine/sites/lock.ts';
import { findServer, loadCut } from '../../src/engine/sites/platforms.ts';
import { placesBeside } from '../../src/engine/sites/record-places.ts';
import type { HostServer } from '../../src/engine/sites/servers/find-server.ts';
import { waitFor } from '../hosts/bed/processes.ts';

/** It has characters that a shell would act on. */
const TEXT = 'é \'"$(false) `x` \\n %s -n *\n';

/** Runs a clause as a command that changes the cluster does. */
const locked = (clause) => async (servers: HostServer[]) => {
  const lock = await lockHosts(hostsOf(servers), 'alice');
  await clause(servers).finally(() => lock.release());
};

const hostsOf = (servers: HostServer[]) => servers.map(({ host }) => host);

/** The owner, the mode and the digest of each file, as the host itself gives them. */
async function describeFiles({ data }: HostServer): Promise<string[]> {
  const { files } = await listData(data);
  const { stdout } = await data.host.run(
    'sha256sum "$@" </dev/null',
    files.map(({ source }) => source),
  );
  return files.map((file, at) => `${file.path} ${file.owner} ${file.mode} ${stdout.split('\n')[at].slice(0, 64)}`);
}

export const CLAUSES: Record<string, (servers: HostServer[]) => Promise<void>> = {
  async 'runs scripts with their words, input, output and exit code unchanged'([{ host }]) {
    const words = [TEXT, '', '--help'];
    assert.deepEqual(await host.run('printf "[%s]" "$@"; printf oops >&2; exit 255', words), {
      code: 255,
      stdout: words.map((word) => `[${word}]`).join(''),
      stderr: 'oops',
    });
    const [bytes, output] = [randomBytes(2_000_000), new PassThrough()];
    const [copy] = await Promise.all([buffer(output), host.run('cat', [], { input: [bytes], output })]);
    assert.ok(copy.equals(bytes));
    const numbers = Array.from({ length: 12 }, (_, n) => String(n));
    const echo = async (n: string) => (await host.run('cat', [], { inputText: n })).stdout;
    assert.deepEqual(await Promise.all(numbers.map(echo)), numbers);
    await assert.rejects(host.run('head -c 5000 /dev/zero', [], { maxBytes: 1000 }));
    await assert.rejects(host.run('sleep 20', [], { timeoutMs: 300 }), { fault: 'timeout' });
    await host.close();
    assert.equal(await echo('again'), 'again');
  },

  async 'carries connections to the server, and tells a closed port from an open one'([{ host, facts }]) {
    const { protocol, hostname, port } = new URL(facts.peerAddresses[0]);
    assert.equal(await host.reach(`${hostname}:9`, 10_000, { toForward: true }), 'closed');
    assert.equal(await host.reach(`${hostname}:${port}`, 10_000, { toForward: true }), 'open');
    const local = new URL(`tcp://${await host.forward(`${hostname}:${port}`)}`);
    const socket = net.connect(Number(local.port), local.hostname);
    if (protocol === 'https:') await once(tls.connect({ socket, rejectUnauthorized: false }), 'secureConnect');
    else {
      socket.write('GET /version HTTP/1.0\r\n\r\n');
      assert.match(String(await buffer(socket)), /etcdserver/);
    }
    socket.destroy();
  },

  'stops, starts and kills a server, twice as well as once, and finds the same server while it is stopped': locked(
    async ([server]: HostServer[]) => {
      const { service } = server;
      const describe = ({ product, facts, data, service }: HostServer) => [
        [product.name, facts.name, facts.peerAddresses],
        [data.dataDir, service.kind, service.title],
      ];
      const first = await service.identify();
      await service.stop();
      await service.stop();
      assert.deepEqual([await service.isRunning(), (await listData(server.data)).user], [false, null]);
      const stopped = await findServer(server.host, {});
      assert.deepEqual(describe(stopped), describe(server));
      await stopped.service.start();
      const second = await service.identify();
      await service.start();
      assert.deepEqual([await service.isRunning(), await service.identify()], [true, second]);
      assert.ok(first !== null && second !== null && first !== second);
      await waitFor('the log', async () => assert.match(await service.readLog(500), /etcd/));
      await service.kill();
      assert.equal(await service.isRunning(), false);
      await service.start();
    },
  ),

  async 'keeps a second operator out, and lets that one in once the first has been killed'(servers) {
    const words = [...process.execArgv, ...process.argv.slice(1, 3), 'hold'];
    const first = spawn(process.execPath, words, { stdio: ['ignore', 'pipe', 'inherit'] });
    const ended = once(first, 'exit');
    try {
      assert.equal(String(await Promise.race([once(first.stdout, 'data'), ended])), 'locked\n');
      await assert.rejects(lockHosts(hostsOf(servers), 'alice'), { rule: 'hosts-locked', message: /bob since/ });
    } finally {
      first.kill('SIGKILL');
      await ended;
    }
    for (const holder of ['alice', 'carol']) {
      const lock = await lockHosts(hostsOf(servers), holder);
      assert.equal((await servers[0].host.run('echo in')).stdout, 'in\n');
      await lock.confirm();
      await lock.release();
    }
  },

  'keeps the files of a record, and replaces one at a time': locked(async (servers: HostServer[]) => {
    const long = TEXT.repeat(20_000);
    for (const place of await placesBeside(servers)) {
      await place.write('one.json', long);
      await place.write('two.json', long);
      await place.write('two.json', '{}');
    }
    const found = await placesBeside(await Promise.all(hostsOf(servers).map((host) => findServer(host, {}))));
    assert.equal(found.length, found[0].isShared ? 1 : servers.length);
    for (const place of found) {
      const files = await place.read();
      assert.ok(files.get('one.json') === long && files.get('two.json') === '{}' && files.size === 2, place.name);
    }
  }),

  'swaps the data of a stopped server only, once for each change, and brings every file back': locked(
    async ([server]: HostServer[]) => {
      const { data, service } = server;
      await assert.rejects(setDataAside(data, 'early'), { rule: 'process-running' });
      await service.stop();
      const original = await describeFiles(server);
      const copy = path.join(fs.mkdtempSync('copy-'), 'data');
      await updateMirror(await listData(data), copy);

      const aside = await setDataAside(data, 'aside');
      assert.deepEqual((await listData(data)).files, []);
      assert.deepEqual(await setDataAside(data, 'aside'), aside);
      await undoDataChange(data, 'aside');
      assert.deepEqual(await describeFiles(server), original);

      fs.appendFileSync(path.join(copy, 'member/snap/db'), Buffer.alloc(4096, 1));
      await installData(data, 'other', copy);
      const changed = (await describeFiles(server)).filter((line) => !original.includes(line));
      const withoutDigest = (line: string) => line.slice(0, -64);
      assert.deepEqual(changed.map(withoutDigest), original.filter((line) => /\/db /.test(line)).map(withoutDigest));
      await undoDataChange(data, 'other');
      await undoDataChange(data, 'other');
      assert.deepEqual(await describeFiles(server), original);
      await assert.rejects(installData(data, 'other', copy), { rule: 'other-plan' });
      await service.start();
    },
  ),

  'keeps a cut and its record across a restart, and lifts both without remains': locked(
    async (servers: HostServer[]) => {
      const [cut, request] = [await loadCut(servers), { allowed: [] }];
      const assertAll = async (state: object) =>
        assert.deepEqual(
          await cut.read(servers),
          servers.map(({ host }) => ({ host: host.name, ...state })),
        );
      const { gap, obstacles } = await cut.forecast(servers, request);
      assert.deepEqual([gap, obstacles], [null, []]);
      await assertAll({ record: null, stands: false, hasRemains: false });
      await cut.impose(servers, request, TEXT);
      await cut.impose(servers, request, TEXT);
      await servers[0].service.stop();
      await servers[0].service.start();
      await assertAll({ record: TEXT, stands: true, hasRemains: true });
      await cut.lift(servers);
      await cut.lift(servers);
      await assertAll({ record: null, stands: false, hasRemains: false });
      // The cut of containers stops them.
      for (const { service } of servers) await service.start();
    },
  ),
};
