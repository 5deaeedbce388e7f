import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import net from 'node:net';
import os from 'node:os';
import path from 'node:path';
import type { Host } from '../../../src/engine/sites/host.ts';
import { tryConnection } from '../../../src/engine/sites/try-connection.ts';
import { localHost } from '../../helpers/local-host.ts';
import { skipSaying } from '../../helpers/skip-without.ts';

/** The programs of each host, by the names under which it has them. */
const HOSTS: Record<string, Record<string, string>> = {
  bash: { bash: 'bash', timeout: 'timeout' },
  'bash and the timeout of BusyBox': { bash: 'bash', timeout: 'busybox' },
  perl: { perl: 'perl' },
  python: { python3: 'python3' },
  curl: { curl: 'curl' },
  nc: { nc: 'nc.openbsd' },
  BusyBox: { nc: 'busybox', timeout: 'busybox' },
};

function locate(program: string): string | undefined {
  return ['/usr/bin', '/bin'].map((directory) => path.join(directory, program)).find((file) => fs.existsSync(file));
}

describe('trying a connection from a host', () => {
  let root: string;
  const listener = net.createServer((socket) => socket.on('error', () => undefined).resume());
  const at = { open: '', closed: '', silent: '' };
  const cleanUps: (() => unknown)[] = [];

  /** A stopped process accepts nothing. Once its queue is full, the kernel drops further attempts without an answer. */
  async function silentAddress(): Promise<string> {
    const code = `const s = require('net').createServer().listen({ port: 0, host: '127.0.0.1', backlog: 1 }, () => {
      require('fs').writeSync(1, String(s.address().port));
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 300000);
      process.exit();
    });`;
    const child = spawn(process.execPath, ['-e', code]);
    cleanUps.push(() => child.kill('SIGKILL'));
    const port = Number(String(await once(child.stdout, 'data')));
    for (let filled = 0; filled < 2; filled += 1) {
      const socket = net.connect(port, '127.0.0.1').on('error', () => undefined);
      cleanUps.push(() => socket.destroy());
      await once(socket, 'connect');
    }
    return `127.0.0.1:${port}`;
  }

  before(async function () {
    if (process.platform !== 'linux') skipSaying(this, 'it needs Linux');
    root = fs.mkdtempSync(path.join(os.tmpdir(), 'try-connection-'));
    await once(listener.listen(0, '127.0.0.1'), 'listening');
    cleanUps.push(
      () => listener.close(),
      () => fs.rmSync(root, { recursive: true }),
    );
    const { port } = listener.address() as net.AddressInfo;
    Object.assign(at, { open: `127.0.0.1:${port}`, closed: `127.0.0.2:${port}`, silent: await silentAddress() });
  });
  after(() => cleanUps.forEach((cleanUp) => cleanUp()));

  /** A host whose scripts find only the programs in `bin`. */
  function hostWith(fill: (bin: string) => void): Pick<Host, 'run'> {
    const bin = fs.mkdtempSync(path.join(root, 'bin-'));
    fill(bin);
    const host = localHost('probing', { ONLY: bin });
    return { run: (script, args, options) => host.run(`PATH=$ONLY\n${script}`, args, options) };
  }

  for (const [title, programs] of Object.entries(HOSTS))
    it(`tells an open, a closed and a silent port apart with ${title}`, async function () {
      const absent = Object.values(programs).find((program) => locate(program) === undefined);
      if (absent !== undefined) skipSaying(this, `${absent} is not installed`);
      const host = hostWith((bin) => {
        for (const [name, program] of Object.entries(programs)) fs.symlinkSync(locate(program)!, path.join(bin, name));
      });
      const answers = await Promise.all(Object.values(at).map((address) => tryConnection(host, address, 2000)));
      assert.deepEqual(answers, Object.keys(at));
    });

  it('sends nothing to the port from a host that has both curl and nc', async function () {
    const programs = { curl: locate('curl'), nc: locate('nc.openbsd') };
    if (Object.values(programs).includes(undefined)) skipSaying(this, 'curl or nc.openbsd is not installed');
    const host = hostWith((bin) => {
      for (const [name, program] of Object.entries(programs)) fs.symlinkSync(program!, path.join(bin, name));
    });
    const received = new Promise((resolve) =>
      listener.once('connection', (socket) => socket.once('close', () => resolve(socket.bytesRead))),
    );
    assert.deepEqual([await tryConnection(host, at.open, 2000), await received], ['open', 0]);
  });

  it('gives no answer on a host without such a program', async () => {
    const host = hostWith(() => undefined);
    assert.equal(await tryConnection(host, at.open, 1000), null);
  });

  it('does not take the failure of a program for a silent port', async () => {
    const host = hostWith((bin) => {
      const standIn = '#!/bin/sh\necho "socket: Permission denied" >&2; exit 1\n';
      for (const name of ['bash', 'perl', 'python3', 'curl', 'nc'])
        fs.writeFileSync(path.join(bin, name), standIn, { mode: 0o755 });
      fs.symlinkSync(locate('timeout')!, path.join(bin, 'timeout'));
    });
    assert.equal(await tryConnection(host, at.open, 1000), null);
  });
});
