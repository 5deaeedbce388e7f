import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import net from 'node:net';
import path from 'node:path';
import type { ChildServer } from '../../../../src/engine/live/servers/child-server.ts';
import { isolate } from '../../../../src/engine/live/servers/isolation.ts';
import { UnprovenError } from '../../../../src/engine/live/servers/rehearsal.ts';
import { freePorts } from '../../../../src/engine/system/free-ports.ts';
import { ROOT } from '../../../helpers/cli.ts';
import { until } from '../../../helpers/lab.ts';
import { skipSaying, skipWithout } from '../../../helpers/skip-without.ts';
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts';
import { isolationMissing } from '../../../helpers/without-network.ts';

/** A stand-in for a server. For each request it tries the test's own port, and says what it found. */
const STAND_IN = `
const [port, outside] = process.argv.slice(1).map(Number);
require('node:http').createServer((_request, response) => {
  const say = (reached) => response.end(JSON.stringify({
    reached, pid: process.pid, interfaces: Object.keys(require('node:os').networkInterfaces()), proxy: process.env.HTTPS_PROXY,
  }));
  require('node:net').connect(outside, '127.0.0.1', () => say(true)).on('error', () => say(false));
}).listen(port, '127.0.0.1');`;

const NOBODY = 65_534;

describe('the isolation of a rehearsed server', function () {
  this.timeout(120_000);
  const ownPath = process.env['PATH'];
  let [scratch, port, outsidePort] = ['', 0, 0];
  let outside: net.Server;
  let server: ChildServer | undefined;

  before(function () {
    skipWithout(this, isolationMissing());
  });
  beforeEach(async () => {
    scratch = temporaryDirectory('raft-inspector-isolation-');
    [port = 0, outsidePort = 0] = await freePorts(2);
    outside = net.createServer((socket) => socket.on('error', () => undefined)).listen(outsidePort, '127.0.0.1');
  });
  afterEach(async () => {
    process.env['PATH'] = ownPath;
    await server?.kill();
    outside.close();
    fs.rmSync(scratch, { recursive: true, force: true });
  });

  const ask = async (): Promise<Record<string, unknown>> =>
    (await (await fetch(`http://127.0.0.1:${port}`)).json()) as Record<string, unknown>;

  async function startStandIn() {
    const { isolation, launch } = await isolate(scratch);
    const args = ['-e', STAND_IN, String(port), String(outsidePort)];
    server = await launch('stand-in', process.execPath, args, { env: process.env, ports: [port] });
    await server.ready(async () => (await ask().catch(() => null)) !== null, 60_000);
    return { isolation, seen: await ask(), pid: server.pid };
  }

  it('lets this process in, and the server not even out to the loopback of this machine', async () => {
    const { isolation, seen, pid } = await startStandIn();
    assert.equal(isolation.kind, 'namespace');
    assert.deepEqual(seen, { reached: false, pid, interfaces: ['lo'], proxy: 'http://127.0.0.1:1' });
    await server?.stop();
    await assert.rejects(ask());
  });

  it('turns other users away', async function () {
    if (process.getuid?.() !== 0) return skipSaying(this, 'only root can connect as another user');
    await startStandIn();
    // fetch may never settle if the connection is closed at once.
    const client = `http.get('http://127.0.0.1:${port}', () => process.exit(5)).on('error', () => process.exit(7))`;
    const other = spawn(process.execPath, ['-e', client], { uid: NOBODY, gid: NOBODY, cwd: '/', env: {} });
    assert.deepEqual(await once(other, 'exit'), [7, null]);
  });

  it('says why there is no namespace, and stops a server that then admits clients without a certificate', async () => {
    const refusing = '#!/bin/sh\necho "unshare: Operation not permitted" >&2\nexit 1\n';
    fs.writeFileSync(path.join(scratch, 'unshare'), refusing, { mode: 0o755 });
    process.env['PATH'] = `${scratch}:${ownPath}`;
    const { isolation, guard, launch } = await isolate(scratch);
    assert.equal(isolation.kind, 'settings');
    assert.match(isolation.detail, /does not allow one \(unshare: Operation not permitted\)/);
    const args = ['-e', STAND_IN, String(guard?.ports[0]), String(outsidePort)];
    server = await launch('stand-in', process.execPath, args, { env: process.env, ports: [port] });
    port = guard?.ports[0] ?? 0;
    let seen: Record<string, unknown> | null = null;
    const ready = server.ready(async () => (seen = await ask().catch(() => null)) !== null, 60_000);
    await assert.rejects(
      ready,
      (error) => error instanceof UnprovenError && /without a certificate/.test(error.message),
    );
    assert.deepEqual([seen?.['reached'], seen?.['proxy'], server.hasEnded], [true, 'http://127.0.0.1:1', true]);
  });

  it('shows a confined program only the named files', async () => {
    const [given, other] = [path.join(scratch, 'given'), path.join(scratch, 'other')];
    for (const directory of [given, other]) fs.mkdirSync(directory);
    const { isolation, launch } = await isolate(scratch, { program: 'sh', probe: ['-c', ':'], paths: [given] });
    assert.match(isolation.detail, /saw no files of this machine/);
    const script = 'echo a > "$0/a"; echo b > "$1/b"';
    server = await launch('sh', 'sh', ['-c', script, given, other], { env: process.env, ports: [] });
    await until('its end', async () => server?.hasEnded === true);
    assert.deepEqual([fs.readdirSync(given), fs.readdirSync(other)], [['a'], []]);
  });

  it('says whether a program could be confined', async () => {
    const confine = (script: string) => isolate(scratch, { program: 'sh', probe: ['-c', script], paths: [] });
    assert.deepEqual([(await confine(':')).isConfined, (await confine('test -d /etc')).isConfined], [true, false]);
  });

  it('does not blame the server for a relay that has ended', async () => {
    const { launch } = await isolate(scratch);
    const { execPath } = process;
    process.execPath = '/bin/false';
    server = await launch('sleep', 'sleep', ['60'], { env: process.env, ports: [] }).finally(() => {
      process.execPath = execPath;
    });
    const never = async (): Promise<boolean> => false;
    await assert.rejects(server.ready(never, 30_000), UnprovenError);
    assert.ok(server.hasEnded);
  });

  it('ends the server when the tool is killed', async () => {
    const tool = `
      const { isolate } = await import(${JSON.stringify(path.join(ROOT, 'src/engine/live/servers/isolation.ts'))});
      const { launch } = await isolate(${JSON.stringify(scratch)});
      const { pid } = await launch('sleep', 'sleep', ['100'], { env: process.env, ports: [] });
      console.log(pid);
      process.kill(process.pid, 'SIGKILL');`;
    const { stdout } = spawnSync(process.execPath, ['--import=tsx', '--input-type=module', '-e', tool], { cwd: ROOT });
    const pid = Number(stdout.toString());
    assert.ok(pid > 0);
    // A zombie has no command line.
    const isGone = (): boolean =>
      !fs.existsSync(`/proc/${pid}`) || fs.readFileSync(`/proc/${pid}/cmdline`).length === 0;
    await until('the end of the server', async () => isGone(), 30_000);
  });
});
