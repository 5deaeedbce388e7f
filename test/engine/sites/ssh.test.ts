import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import fs from 'node:fs';
import net from 'node:net';
import path from 'node:path';
import { PassThrough } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { type Host, HostError } from '../../../src/engine/sites/host.ts';
import { sshHost } from '../../../src/engine/sites/ssh/ssh.ts';
import { waitUntil } from '../../../src/engine/system/wait.ts';
import { skipUnlessLinux } from '../../helpers/linux-only.ts';
import { skipWithout } from '../../helpers/skip-without.ts';
import { temporaryDirectory } from '../../helpers/temporary-directory.ts';

const SSHD = '/usr/sbin/sshd';
/** The sshd of root needs a directory that its service would create. It gets one that nobody else sees. */
const LAUNCHER =
  process.getuid?.() === 0 ? `unshare -m sh -c 'mount -t tmpfs none /run && mkdir /run/sshd && exec "$@"' sh` : '';
const SERVE = `${LAUNCHER} ${SSHD} -i -f sshd_config -E log`;
const AS_USER = { asLoginUser: true };

// Each ProxyCommand starts an sshd of its own, which serves that one connection.
describe('real ssh through a stand-in for a tunnel', () => {
  let directory: string;
  let closers: (() => unknown)[];
  const at = (name: string): string => path.join(directory, name);
  const lines = (name: string): string[] => fs.readFileSync(at(name), 'utf8').split('\n').slice(0, -1);

  before(function () {
    skipUnlessLinux(this, 'sshd in /usr/sbin');
    skipWithout(this, fs.existsSync(SSHD) ? null : 'sshd is not installed');
  });
  beforeEach(() => {
    directory = temporaryDirectory('raft-inspector-ssh-');
    closers = [];
    for (const key of ['host', 'user']) execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', at(key)]);
    fs.writeFileSync(at('known'), `far ${fs.readFileSync(at('host.pub'), 'utf8')}`);
  });
  afterEach(async () => {
    for (const close of closers) await close();
    fs.rmSync(directory, { recursive: true });
  });

  /** @param tunnel Runs before sshd. Each start of it adds a line to `logins`. */
  function open({ tunnel = '', client = '', server = '', seconds = '' }): Host {
    const files = {
      tunnel: `#!/bin/sh\ncd '${directory}'; echo >>logins\n${tunnel}\nexec ${SERVE}\n`,
      ssh: `#!/bin/sh\nexec ssh -F '${at('config')}' "$@"\n`,
      sshd_config: `HostKey "${at('host')}"\nAuthorizedKeysFile "${at('user.pub')}"\nStrictModes no\n${server}\n`,
      config: [
        `ProxyCommand '${at('tunnel')}'`,
        `IdentityFile "${at('user')}"`,
        `UserKnownHostsFile "${at('known')}"`,
        'IdentityAgent none',
        'KexAlgorithms curve25519-sha256',
        `${client}\n`,
      ].join('\n'),
    };
    for (const [name, text] of Object.entries(files)) fs.writeFileSync(at(name), text, { mode: 0o700 });
    Object.assign(process.env, { RAFT_INSPECTOR_SSH: at('ssh'), RAFT_INSPECTOR_SSH_TIMEOUT: seconds });
    const host = sshHost('far');
    delete process.env['RAFT_INSPECTOR_SSH'];
    delete process.env['RAFT_INSPECTOR_SSH_TIMEOUT'];
    closers.push(() => host.close());
    return host;
  }

  async function failureOf(host: Host): Promise<HostError> {
    const error = await host.run(':', [], AS_USER).catch((thrown: unknown) => thrown);
    assert.ok(error instanceof HostError, String(error));
    return error;
  }

  describe('that is slow', () => {
    it('tries again although no ConnectTimeout is configured', async () => {
      const host = open({ tunnel: '[ -e tried ] || { : >tried; sleep 30; }' });
      assert.equal((await host.run('echo here', [], AS_USER)).stdout, 'here\n');
      assert.equal(lines('logins').length, 2);
    });

    it('waits as long as ConnectTimeout says, but only once', async () => {
      const host = open({ tunnel: 'echo Starting session >&2; sleep 30', client: 'ConnectTimeout 6' });
      const { fault, message, connection } = await failureOf(host);
      assert.deepEqual([fault, connection?.waitedSeconds], ['unreachable', 6]);
      assert.equal(
        message,
        'far does not answer (the connection timed out after 6 s; its tunnel said: Starting session)',
      );
      assert.equal((await failureOf(host)).connection?.waitedSeconds, 5);
      assert.equal(lines('logins').length, 3);
    });

    it('lets RAFT_INSPECTOR_SSH_TIMEOUT win', async () => {
      const host = open({ tunnel: 'sleep 30', client: 'ConnectTimeout 60', seconds: '1' });
      assert.equal((await failureOf(host)).connection?.waitedSeconds, 1);
      assert.equal(lines('logins').length, 1);
    });
  });

  describe('that fails', () => {
    const failWith = (words: string): Promise<HostError> => {
      fs.writeFileSync(at('words'), words);
      return failureOf(open({ tunnel: 'cat words >&2; exit 254' }));
    };

    it('quotes its reason, and does not call the host lost', async () => {
      const ssm =
        'An error occurred (TargetNotConnected) when calling the StartSession operation: i-1 is not connected';
      const iap = "ERROR: (gcloud.compute.start-iap-tunnel) Error while connecting [4003: 'failed to connect']";
      for (const [words, quoted] of [
        [`\n${ssm}.\n`, ssm],
        [`WARNING: slow\n${iap}\na\nb\nc\nd\n`, `${iap} a b`],
        ['\u001b[31mERROR: \u001b[0mnode not found\n', 'ERROR: node not found'],
        ['./tunnel: line 3: aws: command not found\n', './tunnel: line 3: aws: command not found'],
        ['connect: Connection refused\n', 'connect: Connection refused'],
      ] as const) {
        const { message, mayBeLost, connection } = await failWith(words);
        assert.equal(message, `the connection to far failed (its tunnel said: ${quoted})`);
        assert.deepEqual([mayBeLost, connection?.isProxyAtFault], [false, true]);
      }
      assert.match((await failWith('')).message, /its tunnel ended without giving a reason/);
    });

    it('takes its word for it that there is no route', async () => {
      const { fault, message } = await failWith('./tunnel: line 5: connect: No route to host\n');
      assert.equal(fault, 'unreachable');
      assert.match(message, /its tunnel said: \.\/tunnel: line 5: connect: No route to host/);
    });

    it('makes its words printable and short', async () => {
      const { message } = await failWith(`${'x\u0007\u202e'.repeat(5000)}\n`);
      assert.match(message, /^[ -~…]{300,400}$/u);
    });
  });

  describe('with few sessions and no second login', () => {
    const ONE_LOGIN = '[ ! -e used ] || rm -f user.pub; : >used';

    async function borrow(sessions: number): Promise<Host> {
      const client = `ControlPath /tmp/raft-shared-${randomBytes(6).toString('hex')}`;
      const host = open({ tunnel: ONE_LOGIN, server: `MaxSessions ${sessions}`, client });
      const master = spawn(at('ssh'), ['-M', '-N', 'far'], { stdio: 'ignore', timeout: 120_000 });
      closers.push(() => master.kill());
      assert.ok(await waitUntil(() => fs.existsSync(client.slice('ControlPath '.length)), { timeoutMs: 60_000 }));
      return host;
    }

    /** Keeps a session open until the test ends, as a lock does. */
    async function hold(host: Host): Promise<void> {
      const [input, output] = [new PassThrough(), new PassThrough()];
      host.run('echo held; cat', [], { ...AS_USER, input, output }).catch(() => undefined);
      await new Promise((resolve) => output.once('data', resolve));
      host.guard?.('leave() { :; }', true);
    }

    async function assertEachRunsOnce(host: Host): Promise<void> {
      const numbers = ['0', '1', '2', '3', '4', '5', '6', '7'];
      const script = 'echo "$2" >>"$1"; cat';
      await Promise.all(
        numbers.map(async (number, index) => {
          const args = [at('ran'), number];
          if (index % 2 === 0)
            return assert.equal((await host.run(script, args, { ...AS_USER, inputText: number })).stdout, number);
          const input = Array.from({ length: index }, () => randomBytes(1024 ** 2));
          const output = new PassThrough();
          const [copy] = await Promise.all([buffer(output), host.run(script, args, { ...AS_USER, input, output })]);
          assert.ok(copy.equals(Buffer.concat(input)));
        }),
      );
      assert.deepEqual(lines('ran').sort(), numbers);
    }

    for (const sessions of [2, 4])
      it(`runs each script once beside a lock, with ${sessions} on the operator's connection`, async () => {
        const host = await borrow(sessions);
        await hold(host);
        await assertEachRunsOnce(host);
        // The operator's login, and the one that shows that the tool cannot make its own.
        assert.equal(lines('logins').length, 2);
      });

    it("forwards through the operator's connection, and says when that has ended", async () => {
      const host = await borrow(1);
      const server = net.createServer((socket) => socket.on('error', () => undefined).end('hello'));
      await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
      closers.push(() => server.close());
      await hold(host);
      const [, port] = (await host.forward(`127.0.0.1:${(server.address() as net.AddressInfo).port}`)).split(':');
      assert.equal(String(await buffer(net.connect(Number(port), '127.0.0.1'))), 'hello');
      execFileSync(at('ssh'), ['-O', 'stop', 'far'], { stdio: 'ignore' });
      assert.equal((await failureOf(host)).message, 'the shared connection to far has ended');
    });

    it('leaves one to its own connection', async () => {
      await assertEachRunsOnce(open({ tunnel: ONE_LOGIN, server: 'MaxSessions 2' }));
    });

    it('works with one, and names the limit once a lock holds it', async () => {
      const host = await borrow(1);
      await assertEachRunsOnce(host);
      await hold(host);
      assert.match((await failureOf(host)).message, /beside the one that holds the lock \(MaxSessions\)/);
    });

    it('names the limit if its own connection takes the only one', async () => {
      const { message, mayBeLost } = await failureOf(open({ tunnel: ONE_LOGIN, server: 'MaxSessions 1' }));
      assert.match(message, /^sshd on far does not allow another session \(MaxSessions\)/);
      assert.equal(mayBeLost, false);
    });
  });
});
