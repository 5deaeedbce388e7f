import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import net from 'node:net';
import path from 'node:path';
import type { DrillHistoryReport } from '../../src/commands/drill/history.ts';
import type { SnapshotRehearseData } from '../../src/commands/snapshot/rehearse.ts';
import type { CheckLine } from '../../src/engine/model/check-line.ts';
import type { RehearsalReport } from '../../src/engine/model/verify-report.ts';
import { shellQuote } from '../../src/engine/model/shell-quote.ts';
import { freePorts } from '../../src/engine/system/free-ports.ts';
import { BIN, ensureBuilt, runCli, runJson } from '../helpers/cli.ts';
import { etcdctl, etcdMissing, LoneEtcd } from '../helpers/etcd-server.ts';
import { hashicorpBinary, type HashicorpProduct } from '../helpers/hashicorp-servers.ts';
import { until } from '../helpers/lab.ts';
import { type LoneServer, startLone } from '../helpers/lone-server.ts';
import { IS_ROOT } from '../helpers/ordinary-user.ts';
import { skipSaying, skipWithout } from '../helpers/skip-without.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';
import { STRANGER } from '../helpers/stranger.ts';
import { inOwnNetwork, isolationMissing } from '../helpers/without-network.ts';

let root = '';
const inRoot = (name: string): string => path.join(root, name);
const results = (checks: readonly CheckLine[]) => Object.fromEntries(checks.map(({ name, ok }) => [name, ok]));
const detailOf = (checks: readonly CheckLine[], name: string): string =>
  checks.find((check) => check.name === name)?.detail ?? '';

function json<T>(words: readonly string[], env: Record<string, string> = {}, user: { uid?: number } = {}) {
  const { envelope } = runJson<T>(words, {
    cwd: root,
    env: { HOME: root, VAULT_TOKEN: '', ...env },
    members: 'own',
    ...user,
  });
  return { ...envelope, code: envelope.exit.code, shown: JSON.stringify(envelope, null, 1) };
}

/** Runs a rehearsal, and checks that it leaves nothing in its scratch space. */
function rehearse(words: readonly string[], env: Record<string, string> = {}) {
  const answer = json<SnapshotRehearseData>(['snapshot', 'rehearse', ...words, '--scratch', 'scratch'], env);
  assert.deepEqual(fs.readdirSync(inRoot('scratch')), []);
  return answer;
}

function useRoot(): void {
  before(() => {
    ensureBuilt();
    root = temporaryDirectory('raft-inspector-rehearse-');
    fs.mkdirSync(inRoot('scratch'));
  });
  after(() => fs.rmSync(root, { recursive: true, force: true }));
}

/**
 * Rehearses on a machine that allows no namespace, with and without /proc. While the copy runs, a check reads it, and
 * another user tries every port of that machine.
 * @param read Exits with 0 if the copy serves it.
 * @param needsProc Set for a program that does not start on Linux without it.
 */
function itAdmitsOnlyItsUser(read: () => string, words: () => readonly string[] = () => [], needsProc = false): void {
  for (const hasProc of needsProc ? [true] : [true, false])
    it(`admits a check and no other user without a namespace${hasProc ? '' : ' and without /proc'}`, function () {
      if (!IS_ROOT) return skipSaying(this, 'only root can connect as another user');
      const bin = fs.mkdtempSync(inRoot('bin-'));
      fs.writeFileSync(`${bin}/unshare`, '#!/bin/sh\nexit 1\n', { mode: 0o755 });
      const ports = `$(ss -ltnH | sed 's/.*127.0.0.1:\\([0-9]*\\) .*/\\1/' | tee ${bin}/ports)`;
      const checks = [read(), `${STRANGER.map(shellQuote).join(' ')} ${ports} >${bin}/served`];
      const boot = `${hasProc ? '' : 'mount -t tmpfs none /proc && '}PATH=${bin}:$PATH exec "$@"`;
      const tool = [
        process.execPath,
        BIN,
        'snapshot',
        'rehearse',
        'night.snap',
        '--json',
        '--label',
        'guarded',
        ...words(),
      ];
      const all = ['--mount', 'sh', '-c', boot, 'sh', ...tool, ...checks.flatMap((check) => ['--check', check])];
      const { status, stdout, stderr } = spawnSync(...inOwnNetwork('unshare', all), { cwd: root, encoding: 'utf8' });
      assert.equal(status, 0, stdout + stderr);
      assert.equal((JSON.parse(stdout) as { data: SnapshotRehearseData }).data.isolation?.kind, 'settings');
      assert.match(fs.readFileSync(`${bin}/ports`, 'utf8'), /^(?:\d+\n){3,}$/);
      assert.equal(fs.readFileSync(`${bin}/served`, 'utf8'), '');
    });
}

describe('live: snapshot rehearse of etcd', function () {
  this.timeout(240_000);
  useRoot();

  before(async function () {
    skipWithout(this, etcdMissing() ?? isolationMissing());
    const lone = await LoneEtcd.start(inRoot('etcd'), { name: 'm1', flags: ['--quota-backend-bytes', '300000'] });
    try {
      for (const key of ['a', 'b', 'c']) await lone.put(key, 'value');
      await lone.call('auth/user/add', { name: 'root', password: 'swordfish' });
      await lone.call('auth/user/grant', { user: 'root', role: 'root' });
      await lone.call('auth/enable');
      // Each login hashes the password, which may take longer than etcdctl waits on a busy machine.
      const login = ['--user', 'root:swordfish', '--dial-timeout', '60s', '--command-timeout', '60s'];
      const asRoot = (...words: string[]) => etcdctl([lone.clientUrl], [...login, ...words]);
      await until('the alarm', () => {
        assert.throws(() => asRoot('put', 'a', 'x'.repeat(120_000)), { stderr: /space exceeded/ });
        return true;
      });
      asRoot('snapshot', 'save', inRoot('night.snap'));
    } finally {
      await lone.stop();
    }
  });

  it('proves a backup with authentication and NOSPACE without a password, and the history follows it', () => {
    const due = (...words: string[]) =>
      json<DrillHistoryReport>(['drill', 'history', '--due', '--scenario', 'snapshot-rehearsal', ...words]);
    assert.deepEqual([due().code, due().next], [10, ['raft-inspector snapshot rehearse <snapshot>']]);

    const { code, data, next, shown } = rehearse(['night.snap']);
    assert.equal(code, 0, shown);
    assert.deepEqual(results(data.checks), { state: true, keys: true, write: true, alarms: true });
    assert.deepEqual(
      data.phases.map(({ name }) => name),
      ['verify', 'restore', 'start', 'check'],
    );
    assert.deepEqual([data.product, data.isolation?.kind], ['etcd', 'namespace']);
    assert.match(data.limits.join(), /Authentication is on.*NOSPACE/);
    assert.equal(due().code, 0);

    assert.equal(runCli((next[0] ?? '').split(' ').slice(1), { cwd: root }).code, 0);
    assert.match(fs.readFileSync(inRoot(next[0]?.split(' ').at(-1) ?? ''), 'utf8'), /3 keys, as in the snapshot/);
    const [again = ''] = due('--max-age', '1ms').next;
    assert.equal(json(again.split(' ').slice(1), { ETCDCTL_USER: 'root:swordfish' }).code, 0);

    fs.writeFileSync(inRoot('empty.db'), '');
    assert.deepEqual([rehearse(['empty.db']).code, due().code], [3, 10], 'a backup that fails is due at once');
  });

  it('does not pass when a login, the program or the checksum is missing, and fails a damaged file', () => {
    const label = ['--label', 'unproven'];
    const refused = rehearse(['night.snap', ...label], { ETCDCTL_USER: 'root:wrong' });
    assert.deepEqual([refused.code, refused.data.verdict], [11, 'unverifiable'], refused.shown);
    const absent = rehearse(['night.snap', '--binary', inRoot('none'), ...label]);
    assert.deepEqual([absent.code, absent.data.server, absent.data.restoreMs], [11, null, null]);

    const bytes = fs.readFileSync(inRoot('night.snap'));
    fs.writeFileSync(inRoot('bare.db'), bytes.subarray(0, -32));
    const bare = rehearse(['bare.db', ...label]);
    assert.deepEqual(
      [bare.code, results(bare.data.checks)['checksum'], results(bare.data.checks)['state']],
      [11, null, true],
    );
    fs.writeFileSync(inRoot('cut.db'), bytes.subarray(0, 10_000));
    const cut = rehearse(['cut.db', ...label]);
    assert.deepEqual([cut.code, cut.data.verdict, cut.data.server], [3, 'fail', null]);

    const { standings } = json<DrillHistoryReport>(['drill', 'history']).data;
    const standing = standings.find(({ cluster }) => cluster?.id === 'unproven');
    assert.deepEqual([standing?.runs, standing?.passed, standing?.isDue], [4, 0, true]);
  });

  it("runs the operator's checks against the copy", () => {
    const check = (key: string) => ['--check', `ETCDCTL_API=3 etcdctl get ${key} | grep -q value`];
    const { code, data } = rehearse(['night.snap', ...check('b'), ...check('missing'), '--label', 'own']);
    assert.deepEqual([code, data.checks.slice(-2).map(({ ok }) => ok)], [3, [true, false]]);
  });

  itAdmitsOnlyItsUser(() => 'ETCDCTL_API=3 etcdctl get b | grep -q value');

  it('is what recover rehearse and snapshot verify point to', () => {
    const next = ['raft-inspector snapshot rehearse night.snap'];
    const confused = json(['recover', 'rehearse', 'night.snap']);
    assert.deepEqual([confused.code, confused.next], [2, next]);
    assert.deepEqual(json(['snapshot', 'verify', 'night.snap', '--trial-restore']).next, next);
  });

  for (const signal of ['SIGINT', 'SIGTERM'] as const)
    it(`leaves no server, no copy and no record after ${signal}`, async () => {
      const history = `history-${signal}`;
      const wait = `echo "$ETCDCTL_ENDPOINTS" > ${signal}; sleep 100`;
      const words = [
        'snapshot',
        'rehearse',
        'night.snap',
        '--scratch',
        'scratch',
        '--history',
        history,
        '--check',
        wait,
      ];
      const child = spawn(process.execPath, [BIN, ...words], { cwd: root, stdio: 'ignore' });
      const ended = once(child, 'exit');
      await until('the check', async () => fs.readFileSync(inRoot(signal), 'utf8').endsWith('\n'), 120_000);
      const url = `${fs.readFileSync(inRoot(signal), 'utf8').trim()}/health`;
      assert.equal((await fetch(url)).status, 200);
      child.kill(signal);
      assert.deepEqual(await ended, [signal === 'SIGINT' ? 5 : 143, null]);
      assert.deepEqual([fs.readdirSync(inRoot('scratch')), fs.readdirSync(inRoot(history))], [[], []]);
      await assert.rejects(fetch(url));
    });
});

/** Calls the HTTP API of a server, and fails unless it succeeds. */
async function call(url: string, route: string, token: string, body?: object | string): Promise<Buffer> {
  const request =
    body === undefined ? {} : { method: 'PUT', body: typeof body === 'string' ? body : JSON.stringify(body) };
  const reply = await fetch(`${url}/v1/${route}`, { ...request, headers: { Authorization: `Bearer ${token}` } });
  const bytes = Buffer.from(await reply.arrayBuffer());
  assert.ok(reply.ok, `${route}: ${reply.status} ${bytes.toString()}`);
  return bytes;
}

const field = (answer: Buffer, name: string): string =>
  (JSON.parse(answer.toString()) as Record<string, string>)[name] ?? '';
const eventually = (what: string, work: () => Promise<Buffer>) =>
  until(what, async () => (await work()) !== null, 90_000);

/** Starts a server, has it filled, and leaves its snapshot and its data directory. Returns the flag with its program. */
function useServer(product: HashicorpProduct, settings: string, fill: (lone: LoneServer) => Promise<Buffer>): string[] {
  const binary = ['--binary', ''];
  useRoot();
  before(async function () {
    const found = hashicorpBinary(product);
    if ('missing' in found) return skipWithout(this, found.missing);
    skipWithout(this, isolationMissing());
    binary[1] = found.binary;
    const lone = await startLone(product, found.binary, inRoot('s1'), settings);
    try {
      fs.writeFileSync(inRoot('night.snap'), await fill(lone));
    } finally {
      await lone.server.kill();
    }
  });
  return binary;
}

/** Plans a recovery of the stopped server at an address that nothing has, and rehearses it. */
function rehearseRecovery(words: readonly string[], env: Record<string, string> = {}) {
  if (!fs.existsSync(inRoot('plan.json'))) {
    const flags = ['--source', 's1', '--override', 'quorum-present', '--self-address', 'lost.invalid:8300'];
    const planned = json(['recover', 'plan', 's1', ...flags, '-o', 'plan.json']);
    assert.equal(planned.code, 0, planned.shown);
  }
  return json<RehearsalReport>(['recover', 'rehearse', 'plan.json', ...words], env);
}

describe('live: snapshot rehearse of Consul', function () {
  this.timeout(240_000);
  const token = '6f2b4f1e-0000-4000-8000-000000000001';
  const acl = `acl { enabled = true default_policy = "deny" tokens { master = "${token}" agent = "${token}" } }`;
  const binary = useServer('consul', acl, async ({ url }) => {
    await eventually('ACLs', () => call(url, 'kv/a', token, 'one'));
    await call(url, 'kv/empty', token, '');
    // The restored server ends this session, because it cannot see the node, and so deletes the key.
    await eventually('the node', () => call(url, 'session/create', token, {}));
    const session = field(await call(url, 'session/create', token, { Behavior: 'delete' }), 'ID');
    await call(url, `kv/lock?acquire=${session}`, token, 'held');
    return call(url, 'snapshot', token);
  });

  it('proves a backup with ACLs and a lock, without a token', () => {
    const { code, data, shown } = rehearse(['night.snap', ...binary]);
    assert.equal(code, 0, shown);
    assert.deepEqual(results(data.checks), { state: true, write: true });
    assert.match(detailOf(data.checks, 'state'), /^2 keys, 2 ACL tokens, 1 ACL policy, as in the snapshot/);
  });

  itAdmitsOnlyItsUser(
    () => `${binary[1]} kv get a | grep -q one`,
    () => binary,
  );
});

describe('live: rehearsals of Nomad', function () {
  this.timeout(240_000);
  const binary = useServer('nomad', 'acl { enabled = true }', async ({ url }) => {
    const token = field(await call(url, 'acl/bootstrap', '', {}), 'SecretID');
    await eventually('a keyring', () => call(url, 'var/a', token, { Items: { value: 'secret' } }));
    const Tasks = [{ Name: 't', Driver: 'exec', Config: { command: 'true' } }];
    await call(url, 'jobs', token, { Job: { ID: 'web', TaskGroups: [{ Name: 'g', Tasks }] } });
    return call(url, 'operator/snapshot', token);
  });

  it('proves a backup with ACLs without a token, and decrypts a variable', () => {
    const { code, data, shown } = rehearse(['night.snap'], { NOMAD_BINARY: binary[1] ?? '' });
    assert.equal(code, 0, shown);
    assert.deepEqual(results(data.checks), { state: true, keyring: true, write: true });
    assert.match(detailOf(data.checks, 'state'), /^1 job, 1 variable, 1 ACL token, as in the snapshot/);
  });

  itAdmitsOnlyItsUser(
    () => `${binary[1]} var get -item value a | grep -q secret`,
    () => binary,
    true,
  );

  it('rehearses a recovery', () => {
    const { code, data, shown } = rehearseRecovery(binary);
    assert.equal(code, 0, shown);
    assert.deepEqual([data.isolation?.kind, results(data.checks)['write']], ['namespace', true]);
  });
});

describe('live: rehearsals of Vault', function () {
  this.timeout(240_000);
  let [key, token, connections] = ['', '', 0];
  // A socket audit device stands for every address in the data.
  const auditor = net.createServer((socket) => {
    connections += 1;
    socket.on('error', () => undefined).resume();
  });
  after(() => auditor.close());

  const binary = useServer('vault', '', async (lone) => {
    const { url } = lone;
    ({ token, unsealKey: key } = lone);
    const [port] = await freePorts(1);
    auditor.listen(port, '127.0.0.1');
    await call(url, 'sys/audit/file', token, { type: 'file', options: { file_path: inRoot('logs/audit.log') } });
    await call(url, 'sys/audit/socket', token, { type: 'socket', options: { address: `127.0.0.1:${port}` } });
    await call(url, 'sys/mounts/kv', token, { type: 'kv' });
    await call(url, 'kv/canary', token, { value: 'swordfish' });
    return call(url, 'sys/storage/raft/snapshot', token);
  });
  /** Lighter than Vault's own client, and like it takes the address from the environment. */
  const client = (route: string, request: string): string =>
    `'${process.execPath}' -e 'fetch(process.env.VAULT_ADDR + "/v1/${route}", ${request}).then((r) => process.exit(r.ok ? 0 : 2))'`;
  const unseal = (given: string) => [
    '--unseal-command',
    client('sys/unseal', `{ method: "PUT", body: JSON.stringify({ key: "${given}" }) }`),
  ];

  it('says how far the proof goes without the keys', () => {
    const { code, data } = rehearse(['night.snap', ...binary]);
    assert.deepEqual([code, results(data.checks), data.restoreMs], [11, { state: true, seal: true }, null]);
    assert.match(data.detail, /stayed sealed, so nothing was decrypted, read or written/);
  });

  it('gives the token of --token-file to a check', () => {
    fs.writeFileSync(inRoot('check-token'), token);
    const read = client('kv/canary', '{ headers: { "X-Vault-Token": process.env.VAULT_TOKEN } }');
    const words = ['night.snap', ...binary, ...unseal(key), '--token-file', inRoot('check-token'), '--check', read];
    const { code, shown } = rehearse(words, { VAULT_TOKEN: 'that of another cluster' });
    assert.equal(code, 0, shown);
  });

  it('goes all the way with keys and a token, stores neither, and reaches no audit device', async () => {
    const [audited, before] = [fs.readFileSync(inRoot('logs/audit.log')), connections];
    const read = client('kv/canary', '{ headers: { "X-Vault-Token": process.env.VAULT_TOKEN } }');
    const { code, data, shown } = rehearse(['night.snap', ...binary, ...unseal(key), '--check', read], {
      VAULT_TOKEN: token,
    });
    assert.equal(code, 0, shown);
    assert.deepEqual(results(data.checks), { state: true, seal: true, read: true, write: true, check: true });
    const record = fs.readFileSync(inRoot(`drills/history/${data.drillId}.json`), 'utf8');
    for (const secret of [key, token]) assert.ok(!`${shown}${record}`.includes(secret));
    // This process was blocked while the command ran, so a connection would be accepted only now.
    await new Promise((resolve) => setTimeout(resolve, 100));
    assert.deepEqual([fs.readFileSync(inRoot('logs/audit.log')), connections], [audited, before]);
  });

  it('needs no privileges, and proves only the keys without a token', function () {
    const uid = 65_534;
    if (process.getuid?.() !== 0) return skipSaying(this, 'only root can run the tool as another user');
    if (
      spawnSync('unshare', ['--user', '--map-root-user', '--net', 'test', '-r', BIN], { uid, gid: uid, cwd: '/' })
        .status !== 0
    )
      return skipSaying(this, 'other users cannot make a namespace here, or cannot read the tool');
    fs.chmodSync(root, 0o755);
    fs.mkdirSync(inRoot('other'));
    fs.chownSync(inRoot('other'), uid, uid);
    const words = ['snapshot', 'rehearse', 'night.snap', '--scratch', 'other', '--history', 'other/history'];
    const { code, data, shown } = json<SnapshotRehearseData>([...words, ...binary, ...unseal(key)], {}, { uid });
    assert.equal(code, 11, shown);
    assert.deepEqual(results(data.checks), { state: true, seal: true, read: null, write: null });
    assert.deepEqual([data.isolation?.kind, fs.readdirSync(inRoot('other'))], ['namespace', ['history']]);
  });

  it('fails with the keys of another Vault', () => {
    const { code, data } = rehearse(['night.snap', ...binary, ...unseal('ab'.repeat(32))]);
    assert.deepEqual([code, data.phases.at(-1)?.name, data.phases.at(-1)?.ok], [3, 'unseal', false]);
  });

  it('is not unsealed on a machine that allows no namespace', () => {
    fs.mkdirSync(inRoot('bin'));
    fs.writeFileSync(inRoot('bin/unshare'), '#!/bin/sh\nexit 1\n', { mode: 0o755 });
    const env = { PATH: `${inRoot('bin')}:${process.env['PATH']}` };
    const { code, data } = rehearse(['night.snap', ...binary, '--unseal-command', ': > ran'], env);
    assert.deepEqual([code, data.isolation?.kind, fs.existsSync(inRoot('ran'))], [11, 'settings', false]);
    assert.match(data.detail, /not-isolated/);
  });

  itAdmitsOnlyItsUser(
    () => `VAULT_TOKEN=${token} ${binary[1]} read kv/canary | grep -q swordfish`,
    () => {
      fs.writeFileSync(inRoot('own-token'), token);
      const keys = ['--unseal-command', `${binary[1]} operator unseal ${key}`, '--token-file', 'own-token'];
      return [...binary, ...keys, '--override', 'not-isolated'];
    },
  );

  it('is not unsealed if a wrapper keeps its files from being confined', () => {
    fs.writeFileSync(inRoot('wrapper'), `#!/bin/sh\nexec '${binary[1]}' "$@"\n`, { mode: 0o755 });
    const { code, data } = rehearse(['night.snap', '--binary', inRoot('wrapper'), '--unseal-command', ': > ran']);
    assert.deepEqual([code, data.isolation?.kind, fs.existsSync(inRoot('ran'))], [11, 'namespace', false]);
    assert.match(data.detail, /not-isolated/);
  });

  it('rehearses a recovery, which takes effect at the unseal', () => {
    const { code, data, shown } = rehearseRecovery([...binary, ...unseal(key)], { VAULT_TOKEN: token });
    assert.equal(code, 0, shown);
    const { leader, voters, entries, write } = results(data.checks);
    assert.deepEqual([leader, voters, entries, write], [true, true, true, true]);
  });
});
