import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import fs from 'node:fs';
import net, { type AddressInfo } from 'node:net';
import path from 'node:path';
import { BIN, ensureBuilt, runCli } from '../helpers/cli.ts';
import { ClusterCertificates } from '../helpers/cluster-certificates.ts';
import { unpackMember } from '../helpers/corpus.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';

/** Ends a command that would never end. It is not a measure of speed. */
const KILL_MS = 90_000;

describe('every command ends', () => {
  const root = temporaryDirectory('raft-inspector-ends-');
  const sockets: net.Socket[] = [];
  /** A stand-in for a member without its majority: it accepts connections and never says anything. */
  const mute = net.createServer((socket) => sockets.push(socket.on('error', () => undefined)));
  const tls = ['--cacert', 'ca.crt', '--cert', 'client.crt', '--key', 'client.key'];
  let address = '';

  /** Runs the tool with a standard input that stays open and silent. */
  const run = (...words: string[]): Promise<{ code: number | null; text: string }> => {
    const child = spawn(process.execPath, [BIN, ...words], { cwd: root, timeout: KILL_MS, killSignal: 'SIGKILL' });
    let text = '';
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (piece) => (text += String(piece)));
    return new Promise((resolve) =>
      child.once('close', (code) => resolve({ code, text: text.replaceAll(/\s+/g, ' ') })),
    );
  };

  before(async () => {
    ensureBuilt();
    const { ca, certificate, key } = await (await ClusterCertificates.make('mute')).client('operator');
    for (const [name, text] of Object.entries({ 'ca.crt': ca, 'client.crt': certificate, 'client.key': key }))
      fs.writeFileSync(path.join(root, name), text);
    execFileSync('mkfifo', ['pipe'], { cwd: root });
    await new Promise<void>((resolve) => mute.listen(0, '127.0.0.1', resolve));
    address = `127.0.0.1:${(mute.address() as AddressInfo).port}`;
  });
  after(() => {
    for (const socket of sockets) socket.destroy();
    mute.close();
    fs.rmSync(root, { recursive: true, force: true });
  });

  it('when a TLS handshake is never answered, a pipe is silent, or a step runs past --timeout', async () => {
    const at = (kind: string): string[] => ['--cluster-kind', kind, '--endpoint', address, ...tls, '--timeout', '1s'];
    const step = 'format: raft-inspector/runbook/v1\ntitle: wait\nsteps:\n  - id: wait\n    run: cat pipe\n';
    fs.writeFileSync(path.join(root, 'runbook.yaml'), step);
    const [etcd, native, vault, watch, stdin, runbook] = await Promise.all([
      run('member', 'list', ...at('etcd')),
      run('doctor', ...at('native')),
      run('snapshot', 'save', '-o', 'saved.snap', ...at('vault')),
      run('member', 'list', '--watch', '--time-limit', '1s', ...at('etcd')),
      run('kv', 'put', 'key', '-', ...at('etcd')),
      run('runbook', 'run', 'runbook.yaml', '--execute', '--timeout', '1s'),
    ]);
    // The step goes on without the tool, until its pipe ends.
    fs.closeSync(fs.openSync(path.join(root, 'pipe'), fs.constants.O_RDWR));
    assert.deepEqual(
      [etcd, native, vault, watch, stdin, runbook].map(({ code }) => code),
      [6, 6, 6, 0, 6, 8],
    );
    assert.match(etcd.text, /accepts connections but does not answer in time .* recover pick/);
    assert.match(stdin.text, /not done within 1(?:\.0)? s \(--timeout\)/);
    assert.match(runbook.text, /Next: raft-inspector runbook run runbook.yaml --execute/);
  });

  it('at --time-limit, whereas --timeout limits each look of a watch', async () => {
    const list = ['member', 'list', '--cluster-kind', 'etcd', '--endpoint', address, ...tls];
    const [watch, once] = await Promise.all([
      run(...list, '--watch=200ms', '--timeout', '300ms', '--time-limit', '8s'),
      run(...list, '--timeout', '10m', '--time-limit', '1s'),
    ]);
    assert.deepEqual([watch.code, once.code], [0, 6]);
    const looks = [...watch.text.matchAll(/"at":"([^"]+)","error"/g)].map(([, at = '']) => Date.parse(at));
    assert.ok(looks.length > 3 && Math.max(...looks) - Math.min(...looks) > 5500, watch.text);
  });

  it('when a device is named as a certificate', () => {
    const data = unpackMember('etcd/quorum-loss-3516', 'n1');
    assert.equal(runCli(['recover', 'plan', data, '--case', 'case'], { cwd: root }).code, 0);
    for (const flag of ['--cacert', '--cert', '--key']) {
      const ran = runCli(['recover', 'apply', '--case', 'case', flag, '/dev/zero'], { cwd: root });
      assert.match(ran.stderr, /\/dev\/zero: is a device/, flag);
    }
    for (const file of ['/dev/zero', 'pipe'])
      assert.match(
        runCli(['doctor', 'host', data, '--no-write', '--cert', file], { cwd: root }).stdout,
        /cannot be read/,
      );
  });

  it('when the aliases of a YAML file expand without bounds, or a quote of HCL is never closed', () => {
    const levels = Array.from({ length: 30 }, (_, at) => `l${at + 1}: &l${at + 1} [*l${at}, *l${at}, *l${at}]`);
    const text = ['l0: &l0 [x]', ...levels, 'scenario: leader-killed', 'title: *l30', 'profiles: *l30'].join('\n');
    fs.mkdirSync(path.join(root, 'raft-inspector'));
    for (const name of ['big.yaml', 'raft-inspector/config.yaml']) fs.writeFileSync(path.join(root, name), text);
    fs.writeFileSync(path.join(root, 'circle.yaml'), 'scenario: leader-killed\ntitle: &title [*title]\n');
    fs.writeFileSync(path.join(root, 'open.hcl'), `"${String.raw`a\"`.repeat(300_000)}`);
    for (const [line, reason] of [
      ['drill run big.yaml', /aliases expand/],
      ['drill run circle.yaml', /alias/],
      ['upgrade status big.yaml', /aliases expand/],
      ['inspect member --from big.yaml', /aliases expand/],
      ['member list --profile any', /aliases expand/],
      ['inspect member --from open.hcl', /line 1: this quote is not closed/],
    ] as const) {
      const ran = runCli(line.split(' '), { cwd: root, env: { XDG_CONFIG_HOME: root } });
      assert.equal(ran.code, 2, line);
      assert.match(ran.stderr.replaceAll(/\s+/g, ' '), reason);
    }
  });
});
