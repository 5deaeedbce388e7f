import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import path from 'node:path';
import { withContainedCopy } from '../../src/engine/operations/rehearse/contained-copy.ts';
import { BIN, ensureBuilt, runJson } from '../helpers/cli.ts';
import { etcdMissing, LoneEtcd } from '../helpers/etcd-server.ts';
import { shellQuote } from '../../src/engine/model/shell-quote.ts';
import { hashicorpBinary } from '../helpers/hashicorp-servers.ts';
import { until } from '../helpers/lab.ts';
import { startLone } from '../helpers/lone-server.ts';
import { skipWithout } from '../helpers/skip-without.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';
import { isolationMissing } from '../helpers/without-network.ts';

async function call(url, route, token, body) {
  const request = body === undefined ? {} : { method: 'PUT', body: JSON.stringify(body) };
  const reply = await fetch(`${url}/v1/${route}`, { ...request, headers: { Authorization: `Bearer ${token}` } });
  const bytes = Buffer.from(await reply.arrayBuffer());
  assert.ok(reply.ok, `${route}: ${reply.status} ${bytes.toString()}`);
  return bytes;
}

const read = async ({ endpoints, token }, route) => JSON.parse(await call(endpoints[0], route, token ?? ''));

/** Has a real server filled, and keeps its snapshot. No test may leave anything in the scratch directory. */
function useBackup(product, fill) {
  const options = { program: [process.execPath] };
  let root;
  before(async function () {
    const found = hashicorpBinary(product);
    skipWithout(this, found.missing ?? isolationMissing());
    ensureBuilt();
    root = temporaryDirectory('raft-inspector-contained-');
    const scratch = fs.mkdtempSync(path.join(root, 'scratch-'));
    Object.assign(options, { binary: found.binary, file: path.join(root, 'night.snap'), scratch });
    const lone = await startLone(product, found.binary, path.join(root, 's1'), '');
    try {
      fs.writeFileSync(options.file, await fill(lone));
    } finally {
      await lone.server.kill();
    }
  });
  afterEach(() => assert.deepEqual(fs.readdirSync(options.scratch), []));
  after(() => root && fs.rmSync(root, { recursive: true, force: true }));
  return options;
}

/** Starts `snapshot rehearse --shell` in the directory of the backup. @param wrap Changes the command line. */
function startShell({ file, binary, scratch }, flags = [], env = {}, wrap = (words) => words) {
  const home = path.dirname(scratch);
  const given = [file ?? [], '--scratch', scratch, binary ? ['--binary', binary] : [], flags].flat();
  const [program, ...args] = wrap([process.execPath, BIN, 'snapshot', 'rehearse', '--shell', ...given]);
  const child = spawn(program, args, { cwd: home, env: { ...process.env, HOME: home, SHELL: '/bin/bash', ...env } });
  const shell = { child, stdout: '', stderr: '', type: (text) => child.stdin.write(text) };
  for (const name of ['stdout', 'stderr']) child[name].on('data', (chunk) => (shell[name] += chunk));
  shell.ended = once(child, 'exit').then(([code]) => ({ ...shell, code }));
  shell.sees = (pattern) => until(`${pattern}`, () => pattern.test(shell.stdout), 60_000);
  return shell;
}

async function runShell(options, input, flags, env) {
  const shell = startShell(options, flags, env);
  shell.child.stdin.end(input);
  const [code] = await once(shell.child, 'close');
  return { ...shell, code };
}

describe('live: a contained copy of Vault', function () {
  this.timeout(240_000);
  let key, token;
  const options = useBackup('vault', async (lone) => {
    ({ token, unsealKey: key } = lone);
    await call(lone.url, 'sys/mounts/kv', token, { type: 'kv' });
    await call(lone.url, 'kv/canary', token, { value: 'swordfish' });
    return call(lone.url, 'sys/storage/raft/snapshot', token);
  });
  const unsealed = (given = key) => ({
    ...options,
    unsealCommand: `${options.binary} operator unseal ${given}`,
    token: () => token,
  });

  it('serves a secret, and is gone after its work has failed', async () => {
    const failure = new Error('of the work');
    let url;
    const work = async ({ product, connection, isolation, asOf, snapshot }) => {
      [url] = connection.endpoints;
      assert.deepEqual([product.name, isolation.kind, asOf.index], ['vault', 'namespace', snapshot.index]);
      assert.equal((await read(connection, 'kv/canary')).data.value, 'swordfish');
      throw failure;
    };
    await assert.rejects(withContainedCopy(unsealed(), work), (error) => assert.equal(error, failure) ?? true);
    await assert.rejects(fetch(`${url}/v1/sys/health`));
  });

  it("gives a shell the copy's address and token, in place of those of production", async () => {
    fs.writeFileSync(`${options.file}.token`, token);
    const flags = ['--unseal-command', unsealed().unsealCommand, '--token-file', `${options.file}.token`];
    const env = { VAULT_ADDR: 'http://127.0.0.1:1', VAULT_TOKEN: 'of production' };
    const { code, stdout, stderr } = await runShell(
      options,
      `${options.binary} read -field=value kv/canary`,
      flags,
      env,
    );
    assert.deepEqual([code, stdout], [0, 'swordfish'], stderr);
  });

  it('is refused without keys, with wrong keys, and without its program', async () => {
    const refuses = (given, rule, message) =>
      assert.rejects(withContainedCopy(given, assert.fail), { code: 'REFUSED', rule, message });
    await refuses(options, 'copy-sealed', /only after it has been unsealed/);
    await refuses(unsealed('ab'.repeat(32)), 'copy-sealed', /still sealed, with 0 of 1 key/);
    await refuses({ ...unsealed(), binary: '/none/vault' }, 'no-copy', /\/none\/vault cannot be run here/);
  });
});

describe('live: a contained copy of Nomad', function () {
  this.timeout(240_000);
  let job;
  const options = useBackup('nomad', async ({ url }) => {
    await until('a keyring', () => call(url, 'var/a', '', { Items: { value: 'secret' } }).then(() => true), 90_000);
    const Tasks = [{ Name: 't', Driver: 'exec', Config: { command: 'true' } }];
    await call(url, 'jobs', '', { Job: { ID: 'web', TaskGroups: [{ Name: 'g', Tasks }] } });
    job = await read({ endpoints: [url] }, 'job/web');
    return call(url, 'operator/snapshot', '');
  });

  it('serves a variable and a job as they were, and schedules nothing', async () => {
    await withContainedCopy(options, async ({ connection }) => {
      assert.deepEqual((await read(connection, 'var/a')).Items, { value: 'secret' });
      const { TaskGroups, JobModifyIndex } = await read(connection, 'job/web');
      assert.deepEqual([TaskGroups, JobModifyIndex], [job.TaskGroups, job.JobModifyIndex]);
      assert.deepEqual((await read(connection, 'agent/schedulers')).Schedulers ?? [], []);
    });
  });
});

describe('live: a shell on a copy of Consul', function () {
  this.timeout(240_000);
  const options = useBackup('consul', async ({ url }) => {
    await until('a leader', () => call(url, 'kv/a', '', 'swordfish').then(() => true), 90_000);
    return call(url, 'snapshot', '');
  });
  const GET = 'curl -s "$CONSUL_HTTP_ADDR/v1/kv/a?raw"\n';

  for (const program of ['/bin/bash', '/bin/sh'])
    it(`survives Ctrl-C in a terminal, and keeps the startup files of ${program} out`, async () => {
      const startup = path.join(path.dirname(options.scratch), '.bashrc');
      fs.writeFileSync(startup, 'export CONSUL_HTTP_ADDR=127.0.0.1:1\n');
      const inTerminal = (words) => ['script', '-qec', `exec ${words.map(shellQuote).join(' ')}`, '/dev/null'];
      const shell = startShell(options, [], { SHELL: program, ENV: startup }, inTerminal);
      await shell.sees(/\(copy\) \$ /);
      assert.match(shell.stdout, /reach a copy, and not your cluster[^]*Type exit/);
      // Without job control, the tool gets the signal too.
      shell.type('set +m; echo sleep$((1))ng; sleep 100\n');
      await shell.sees(/sleep1ng/);
      shell.type('\u0003');
      await shell.sees(/\^C/);
      shell.type(`${GET}false\nexit\n`);
      const { code, stdout } = await shell.ended;
      assert.equal(code, 0, stdout);
      assert.match(stdout, /"swordfish"/);
    });

  for (const isIsolated of [true, false])
    it(`leaves no server and no file after a kill, ${isIsolated ? 'with' : 'without'} a namespace`, async () => {
      const bin = fs.mkdtempSync(path.join(path.dirname(options.scratch), 'bin-'));
      if (!isIsolated) fs.writeFileSync(`${bin}/unshare`, '#!/bin/sh\nexit 1\n', { mode: 0o755 });
      const shell = startShell(options, [], { PATH: `${bin}:${process.env.PATH}` });
      shell.type(GET);
      await shell.sees(/swordfish/);
      const readCommand = (pid) => fs.promises.readFile(`/proc/${pid}/cmdline`, 'utf8').catch(() => '');
      const runs = async () =>
        (await Promise.all(fs.readdirSync('/proc').map(readCommand))).some((line) =>
          line.includes(`-data-dir\0${options.scratch}`),
        );
      assert.ok(await runs());
      shell.child.kill('SIGKILL');
      shell.child.stdin.end();
      await until('the end', async () => !(await runs()) && fs.readdirSync(options.scratch).length === 0);
    });

  it('keeps its output apart from JSON, and exits with 3 if its commands fail', async () => {
    const { code, stdout, stderr } = await runShell(options, `${GET}exit 7`, ['--json']);
    assert.deepEqual([code, JSON.parse(stdout).data.shellExit], [3, 7]);
    assert.match(stderr, /swordfish/);
  });
});

describe('live: a shell on a copy from a repository of etcd', function () {
  this.timeout(240_000);

  it('serves an earlier state beyond --timeout, and records nothing', async function () {
    skipWithout(this, etcdMissing() ?? isolationMissing());
    ensureBuilt();
    const root = temporaryDirectory('raft-inspector-contained-');
    const scratch = fs.mkdtempSync(path.join(root, 'scratch-'));
    const lone = await LoneEtcd.start(path.join(root, 'etcd'), { name: 'm1' });
    const repo = ['--repo', path.join(root, 'repo')];
    try {
      const save = () => runJson(['snapshot', 'save', '--endpoint', lone.clientUrl, ...repo], { members: 'own' });
      await lone.put('a', 'swordfish');
      assert.equal(save().code, 0);
      await lone.put('a', 'overwritten');
      assert.equal(save().code, 0);
      const [first] = runJson(['snapshot', 'list', ...repo]).envelope.data.snapshots.toSorted(
        (a, b) => a.index - b.index,
      );
      const list = () => fs.readdirSync(root, { recursive: true }).filter((name) => !name.startsWith('etcd'));
      const before = list();
      const get = 'ETCDCTL_API=3 etcdctl get a --print-value-only';
      const flags = [...repo, '--until', String(first.index), '--timeout', '4s'];
      const early = await runShell({ scratch }, `sleep 10; ${get}`, flags, { ETCDCTL_ENDPOINTS: lone.clientUrl });
      assert.deepEqual([early.code, early.stdout], [0, 'swordfish\n'], early.stderr);
      assert.equal((await runShell({ scratch }, get, repo)).stdout, 'overwritten\n');
      assert.deepEqual(list(), before);
    } finally {
      await lone.stop();
      fs.rmSync(root, { recursive: true, force: true });
    }
  });
});
