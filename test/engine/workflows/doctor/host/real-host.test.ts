import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import fs from 'node:fs';
import net from 'node:net';
import path from 'node:path';
import { type DoctorCheck, checkStatus } from '../../../../../src/engine/model/doctor-check.ts';
import { readSockets } from '../../../../../src/engine/sites/examine/kernel.ts';
import { readListeners } from '../../../../../src/engine/sites/examine/listeners.ts';
import { measureSyncs } from '../../../../../src/engine/sites/examine/syncs.ts';
import { LOCAL_HOST } from '../../../../../src/engine/sites/servers/local-server.ts';
import {
  examineHost,
  examineHosts,
  type HostOptions,
} from '../../../../../src/engine/workflows/doctor/host/examine-host.ts';
import { freePorts } from '../../../../../src/engine/system/free-ports.ts';
import { copyMember } from '../../../../helpers/corpus.ts';
import { localHost } from '../../../../helpers/local-host.ts';
import { programMissing, skipSaying, skipWithout } from '../../../../helpers/skip-without.ts';

const NOBODY = 65_534;

describe('doctor host on real files and sockets', () => {
  let root: string;
  let dataDir: string;
  beforeEach(() => {
    dataDir = fs.realpathSync(copyMember('etcd/healthy-34', 'n1'));
    root = path.dirname(dataDir);
    fs.chmodSync(dataDir, 0o700);
  });
  afterEach(() => fs.rmSync(root, { recursive: true, force: true }));

  /** The checks by name, as of a host on which no program answers. */
  async function examine(options: Partial<HostOptions> = {}): Promise<(name: string) => DoctorCheck> {
    const { checks } = await examineHost({ dataDir, measures: false, ask: async () => null, places: [], ...options });
    return (name) => {
      const found = checks.find((check) => check.name === name);
      assert.ok(found !== undefined, `no check ${name}: ${checks.map((check) => check.name).join(', ')}`);
      return found;
    };
  }

  it('measures the disk, and leaves nothing behind', async () => {
    const before = fs.readdirSync(dataDir, { recursive: true });
    for (const kind of ['ext4', 'btrfs']) {
      const times = await measureSyncs(LOCAL_HOST, dataDir, kind);
      if (typeof times === 'string') assert.fail(times);
      const { writes, medianMs, p99Ms } = times;
      assert.ok(writes > 0 && writes <= 100 && medianMs > 0 && p99Ms >= medianMs);
    }
    assert.deepEqual(fs.readdirSync(dataDir, { recursive: true }), before);
    assert.match((await examine({ measures: true }))('fsync').detail, /^99 % of \d+ writes within/);
  });

  it('names the data that changes have set aside, and not their journals', async () => {
    const kept = path.join(dataDir, '.raft-inspector');
    fs.mkdirSync(kept);
    fs.writeFileSync(path.join(kept, 'steps'), 'block');
    const named = async () => {
      const { checks } = await examineHost({ dataDir, measures: false, ask: async () => null, places: [] });
      return checks.filter(({ detail }) => detail.includes(kept));
    };
    assert.deepEqual(await named(), []);
    fs.writeFileSync(path.join(kept, 'db'), randomBytes(3e6));
    const [check] = await named();
    assert.deepEqual([check?.name, check?.ok, check?.fix], ['leftovers', null, undefined]);
    assert.match(check?.detail ?? '', /set aside is in \S.* \([23](?:\.\d)? MB\); recover clean removes it$/);
  });

  it('makes the same checks on a host as on this machine', async () => {
    fs.chmodSync(dataDir, 0o755);
    const options = { dataDir, measures: false };
    const here = (await examineHost({ ...options, ask: async () => null, places: [], settingsFiles: [] })).checks;
    const there = (await examineHosts([localHost()], { from: '/nonexistent' }, options)).hosts[0]?.checks ?? [];
    const names = (checks: readonly DoctorCheck[]): string[] => checks.map(({ name }) => name);
    const ofFiles = (checks: readonly DoctorCheck[]): string[] =>
      checks.filter(({ name }) => ['owner', 'mode', 'file-system'].includes(name)).map(({ detail }) => detail);
    // Only the settings of a server tell its product on a host, and the product's rules compare them with the data.
    const expected = 'data fsync disk-space inodes file-system owner mode clock open-files memory swap cores ports';
    assert.deepEqual(names(there), expected.split(' '));
    assert.deepEqual(
      names(here).filter((name) => names(there).includes(name)),
      names(there),
    );
    assert.deepEqual(ofFiles(there), ofFiles(here));
    assert.match(ofFiles(there).join(), /0755, not 0700/);
  });

  it('writes nothing with --no-write', async () => {
    const { mtimeMs, ctimeMs } = fs.statSync(dataDir);
    const check = await examine();
    assert.equal(check('fsync').detail, 'not known: not measured, because of --no-write');
    assert.equal(check('data').ok, true);
    const after = fs.statSync(dataDir);
    assert.deepEqual([after.mtimeMs, after.ctimeMs], [mtimeMs, ctimeMs]);
  });

  it('files of another owner, and a directory that is open to others', async function () {
    if (process.getuid?.() !== 0) return skipSaying(this, 'only root can give files away');
    fs.chownSync(path.join(dataDir, 'member/snap/db'), NOBODY, NOBODY);
    fs.chmodSync(dataDir, 0o755);
    const check = await examine();
    assert.match(check('owner').detail, /^member\/snap\/db belongs to nobody, the directory to root/);
    assert.equal(check('owner').fix, `chown -R root: ${dataDir}`);
    assert.deepEqual([checkStatus(check('mode')), check('mode').fix], ['warning', `chmod 700 ${dataDir}`]);
  });

  it('repairs the owner with a command that works for a user without a name', async function () {
    if (process.getuid?.() !== 0) return skipSaying(this, 'only root can give files away');
    const nameless = 54_321;
    fs.chownSync(dataDir, nameless, nameless);
    execFileSync('sh', ['-c', (await examine())('owner').fix ?? 'false']);
    assert.equal(fs.statSync(path.join(dataDir, 'member/snap/db')).uid, nameless);
  });

  it('the user that a unit names is whom the files should belong to', async function () {
    if (process.getuid?.() !== 0) return skipSaying(this, 'the files belong to this user');
    const unit = path.join(root, 'etcd.service');
    fs.writeFileSync(unit, `[Service]\nUser=nobody\nExecStart=/usr/bin/etcd --data-dir ${dataDir}\n`);
    const owner = (await examine({ dataDir: undefined, from: unit }))('owner');
    assert.match(owner.detail, /^the directory and \d+ more belong to root, the unit runs the server as nobody$/);
    assert.equal(owner.fix, `chown -R nobody: ${dataDir}`);
  });

  it('a port of the member that another process has', async () => {
    const [client = 0, peer = 0] = await freePorts(2);
    const from = path.join(root, 'etcd.yaml');
    const urls = [client, peer].map((port) => `http://127.0.0.1:${port}`);
    fs.writeFileSync(from, `data-dir: ${dataDir}\nlisten-client-urls: ${urls[0]}\nlisten-peer-urls: ${urls[1]}\n`);
    assert.equal((await examine({ from }))('ports').detail, `${client}, ${peer} free`);
    const server = net.createServer().listen(peer, '127.0.0.1');
    await new Promise((resolve) => server.once('listening', resolve));
    try {
      assert.deepEqual(
        (await readListeners(LOCAL_HOST, await readSockets(LOCAL_HOST), new Set([client, peer]), null))?.map(
          ({ address, port, pid }) => [address, port, pid],
        ),
        [['127.0.0.1', peer, process.pid]],
      );
      const ports = (await examine({ from }))('ports');
      assert.equal(ports.ok, false);
      assert.match(ports.detail, new RegExp(`^${peer} is taken by .+ \\(pid ${process.pid}\\)$`));
    } finally {
      server.close();
    }
  });

  it('certificates: end, names, key and who can read it', async function () {
    skipWithout(this, programMissing('openssl', 'version'));
    const make = (name: string, days: number): { certificate: string; key: string; ca: null } => {
      const [certificate, key] = ['crt', 'key'].map((end) => path.join(root, `${name}.${end}`)) as [string, string];
      const subject = ['-subj', `/CN=${name}`, '-addext', `subjectAltName=DNS:${name}.example.org`];
      const words = ['req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', ...subject];
      execFileSync('openssl', [...words, '-days', String(days), '-keyout', key, '-out', certificate], {
        stdio: 'ignore',
      });
      fs.chmodSync(key, 0o600);
      return { certificate, key, ca: null };
    };
    const [good, short, other] = [make('n1', 400), make('n2', 3), make('n3', 400)];
    const judged = async (certificate: HostOptions['certificate']) =>
      (await examine({ ...(certificate && { certificate }) }))('certificate');
    assert.match((await judged(good)).detail, /^valid until \d{4}-\d\d-\d\d, for n1\.example\.org$/);
    assert.match((await judged(short)).detail, /^expires on .+, in 2 days$/);
    assert.match((await judged({ ...good, key: other.key })).detail, /n3\.key is the key of another certificate$/);
    assert.match((await judged({ ...good, ca: other.certificate })).detail, /^not issued by an authority in/);
    assert.equal((await judged({ ...good, ca: good.certificate })).ok, true);
    fs.chmodSync(good.key, 0o644);
    assert.equal((await judged(good)).fix, `chmod 600 ${good.key}`);

    const from = path.join(root, 'etcd.yaml');
    fs.writeFileSync(
      from,
      `data-dir: ${dataDir}\nadvertise-client-urls: https://10.0.0.11:2379\n` +
        `client-transport-security: { cert-file: ${short.certificate}, key-file: ${short.key} }\n` +
        `peer-transport-security: { cert-file: ${other.certificate}, key-file: ${other.key} }\n`,
    );
    const check = await examine({ from });
    assert.match(check('certificate').detail, /^not valid for 10\.0\.0\.11, only for n2\.example\.org$/);
    assert.equal(check('peer-certificate').ok, true);
  });

  it('a directory that this user may not see is not known, never ok', async function () {
    if (process.getuid?.() !== 0) return skipSaying(this, 'only root can become another user');
    fs.chmodSync(root, 0o755);
    skipWithout(this, programMissing('setpriv', '--version'));
    // A shell returns to the real user, so the scripts have to give up root by themselves.
    const { run } = LOCAL_HOST;
    const asNobody = `exec setpriv --reuid ${NOBODY} --regid ${NOBODY} --clear-groups sh -c "$@"`;
    LOCAL_HOST.run = (script, args = [], options) => run(asNobody, [script, 'sh', ...args], options);
    process.seteuid?.(NOBODY);
    try {
      const check = await examine({ measures: true });
      for (const name of ['data', 'fsync', 'owner', 'mode']) assert.match(check(name).detail, /^not known: /, name);
    } finally {
      process.seteuid?.(0);
      LOCAL_HOST.run = run;
    }
  });

  it('finds the only member of a host by its data, and asks which one when there are several', async () => {
    const proc = path.join(root, 'proc');
    fs.mkdirSync(proc);
    const found = await examineHost({ measures: false, proc, places: [dataDir, root], ask: async () => null });
    assert.deepEqual([found.dataDir, found.kind, found.pid], [dataDir, 'etcd', null]);
    const second = path.join(root, 'second');
    fs.cpSync(dataDir, second, { recursive: true });
    await assert.rejects(
      examineHost({ measures: false, proc, places: [dataDir, second] }),
      /more than one member on this host/,
    );
    const none = await examineHost({ measures: false, proc, places: [], ask: async () => null });
    assert.equal(none.dataDir, null);
    await assert.rejects(examineHost({ measures: false, dataDir: path.join(root, 'gone') }), /no such directory/);
  });
});
