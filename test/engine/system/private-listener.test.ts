import assert from 'node:assert/strict';
import { execFile, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import net from 'node:net';
import path from 'node:path';
import { promisify } from 'node:util';
import { findOwnerInTable, isHeldByUsers, listenPrivately } from '../../../src/engine/system/private-listener.ts';
import { splitAddress } from '../../../src/engine/system/route.ts';
import { ROOT } from '../../helpers/cli.ts';
import { AS_ORDINARY_USER, IS_ROOT, NOBODY } from '../../helpers/ordinary-user.ts';
import { skipWithout } from '../../helpers/skip-without.ts';
import { inOwnNetwork, isolationMissing } from '../../helpers/without-network.ts';

const ONLY_ROOT = IS_ROOT ? null : 'only root can connect as another user';
const source = (file: string): string => JSON.stringify(path.join(ROOT, 'src/engine', file));

/** Connects to its own private listener from this process, from a child and as another user, and prints the answers. */
const TRIAL = `
import { execFile } from 'node:child_process';
import http from 'node:http';
import https from 'node:https';
import { HttpClient } from ${source('system/http.ts')};
import { listenPrivately } from ${source('system/private-listener.ts')};
import { makeLoopbackPair } from ${source('system/x509.ts')};
const { certificate, key } = await makeLoopbackPair();
let served = 0;
const serve = (_request, response) => response.end(String((served += 1)));
const [plain, secure] = [http.createServer(serve), https.createServer({ cert: certificate, key }, serve)];
const open = await listenPrivately((socket) => plain.emit('connection', socket.resume()));
const closed = await listenPrivately((socket) => secure.emit('connection', socket));
const client = new HttpClient({ tls: { ca: certificate, certificate: null, key: null } });
const ask = async (url) => (await client.ask(url, { timeoutMs: 30000 })).status;
const shell = (script, ...prefix) => new Promise((resolve) => {
  const [file, ...words] = [...prefix, 'bash', '-c', 'exec 3<>/dev/tcp/' + open.address.replace(':', '/') + '; ' + script];
  execFile(file, words, (_error, stdout) => resolve(stdout.slice(9, 12)));
});
const [write, other] = ["printf 'GET / HTTP/1.0\\\\r\\\\n\\\\r\\\\n' >&3", ${JSON.stringify(AS_ORDINARY_USER)}];
await shell(write, ...other);
const stranger = await shell(write + '; cat <&3', ...other);
const child = await shell(write + '; cat <&3');
console.log(JSON.stringify({ own: [await ask('http://' + open.address), await ask('https://' + closed.address)], child, stranger, served }));`;

describe('a private listener', () => {
  async function runTrial(prepare: string): Promise<unknown> {
    const node = [process.execPath, '--import=tsx', '--input-type=module', '--eval', TRIAL];
    const command = inOwnNetwork('unshare', ['--mount', 'sh', '-c', `${prepare} && exec "$@"`, 'sh', ...node]);
    return JSON.parse((await promisify(execFile)(...command, { cwd: ROOT })).stdout);
  }

  it('serves this process and its children, and not even a request that another user sends before leaving', async function () {
    skipWithout(this, ONLY_ROOT ?? isolationMissing());
    assert.deepEqual(await runTrial(':'), { own: [200, 200], child: '200', stranger: '', served: 3 });
  });

  it('serves only this process where nothing tells the owner of a connection', async function () {
    skipWithout(this, ONLY_ROOT ?? isolationMissing());
    const seen = await runTrial('mount -t tmpfs none /proc');
    assert.deepEqual(seen, { own: [200, 200], child: '', stranger: '', served: 2 });
  });

  it('finds the owner with lsof, as on macOS', async function () {
    skipWithout(this, spawnSync('lsof', ['-v']).error === undefined ? null : 'lsof is not installed');
    const listener = await listenPrivately((accepted) => accepted.resume());
    const socket = net.connect(splitAddress(listener.address));
    try {
      await once(socket, 'connect');
      const ends = { client: socket.localPort ?? 0, listener: socket.remotePort ?? 0 };
      const own = [process.geteuid?.() ?? 0];
      const asked = [
        isHeldByUsers(own, ends),
        isHeldByUsers([NOBODY - 1], ends),
        isHeldByUsers(own, { ...ends, listener: 1 }),
      ];
      assert.deepEqual(await Promise.all(asked), [true, false, false]);
    } finally {
      socket.destroy();
      listener.close();
    }
  });

  it('takes neither a closed socket nor one at another address for the client', () => {
    const row = (from: string, uid: number, inode: number, prefix = ''): string =>
      `   1: ${prefix}${from}:1000 ${prefix}0100007F:2000 01 00000000:00000000 00:00000000 00000000 ${uid} 0 ${inode} 1`;
    const owner = (...rows: string[]) => findOwnerInTable(rows.join('\n'), { client: 0x1000, listener: 0x2000 });
    assert.equal(owner(row('0200007F', 0, 5), row('0100007F', 1001, 6)), 1001);
    assert.equal(owner(row('0100007F', 1001, 6, '0000000000000000FFFF0000')), 1001);
    assert.equal(owner(row('0100007F', 0, 0)), null);
  });

  it('is the only way in which the code that reaches servers opens a port', () => {
    const files = ['sites', 'live', 'operations', 'products', 'cluster'].flatMap((folder) => {
      const directory = path.join(ROOT, 'src/engine', folder);
      return fs.readdirSync(directory, { recursive: true, encoding: 'utf8' }).map((file) => path.join(directory, file));
    });
    const opensPort = /(?<!this)\.listen\((?!'dev\/log')|'port-forward'/;
    assert.deepEqual(
      files.filter((file) => file.endsWith('.ts') && opensPort.test(fs.readFileSync(file, 'utf8'))),
      [],
    );
  });
});
