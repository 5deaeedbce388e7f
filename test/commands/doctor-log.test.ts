import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import zlib from 'node:zlib';
import { explainLog, type LogReport } from '../../src/engine/workflows/doctor/log/explain.ts';
import { BIN, ensureBuilt, ROOT, runCli, runJson, runNode } from '../helpers/cli.ts';
import { findCommand, GUIDE } from '../helpers/manual.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';

const captured = (product: string): string => path.join(ROOT, 'fixtures/logs', `${product}.txt`);
const lineWith = (product: string, text: string): string =>
  fs
    .readFileSync(captured(product), 'utf8')
    .split('\n')
    .find((line) => line.includes(text)) ?? assert.fail(text);

const coloured = (line: string): string => line.replace('already', '\u001b[01;31m\u001b[Kalready\u001b[m\u001b[K');
const FORMS: Record<string, (line: string) => string | Buffer> = {
  journalctl: (line) => `Dec 01 03:00:00 etcd-3 etcd[71]: ${line}\n`,
  'journalctl -o json': (line) => JSON.stringify({ _PID: '71', MESSAGE: line }),
  'journalctl -o json, with colours': (line) => JSON.stringify({ MESSAGE: [...Buffer.from(coloured(line))] }),
  "Docker's log file": (line) => JSON.stringify({ log: `${line}\n`, stream: 'stderr' }),
  'kubectl logs --prefix --timestamps': (line) => `[pod/etcd-2/etcd] 2026-12-01T03:00:00.1Z ${line}\n`,
  'CRLF and colours': (line) => `${coloured(line)}\r\n`,
  'a byte order mark and Latin-1': (line) => Buffer.concat([Buffer.from(`\ufeff${line}\r\nZ`), Buffer.of(0xfc)]),
};

describe('doctor --log', () => {
  let file: string;
  before(() => {
    ensureBuilt();
    file = path.join(temporaryDirectory('raft-inspector-log-'), 'log');
  });
  after(() => fs.rmSync(path.dirname(file), { recursive: true }));

  async function explain(content: string | Buffer): Promise<LogReport> {
    fs.writeFileSync(file, content);
    return (await explainLog(file, undefined))[0];
  }

  for (const [form, write] of Object.entries(FORMS))
    it(`reads ${form}`, async () => {
      const { kind, diagnosis } = await explain(write(lineWith('etcd', 'already been bootstrapped')));
      assert.deepEqual([kind, diagnosis?.cause], ['etcd', 'data-lost']);
      assert.match(diagnosis!.evidence[0]!, /^line 1: discovery failed: member \w+ has already been bootstrapped$/);
    });

  for (const [server, product] of Object.entries({ 'etcd-3.6': 'etcd', 'etcd-3.7': 'etcd', openbao: 'vault' }))
    it(`finds the lost majority in the log of a real ${server}`, async () => {
      const packed = fs.readFileSync(path.join(ROOT, `fixtures/logs/lost-majority/${server}.txt.gz`));
      const { kind, fork, diagnosis } = await explain(zlib.gunzipSync(packed));
      assert.deepEqual([kind, diagnosis?.cause], [product, 'majority-lost']);
      assert.equal(fork, server === 'openbao' ? server : undefined);
    });

  it('knows OpenBao by the name in a journal, and not by an address', async () => {
    const line = '[ERROR] core: failed to get raft challenge: leader_addr=https://openbao.service.consul:8200';
    assert.equal((await explain(`host bao[7]: ${line}`)).fork, 'openbao');
    assert.equal((await explain(`host vault[7]: ${line}`)).fork, undefined);
  });

  for (const product of ['etcd', 'vault', 'consul', 'nomad'])
    it(`tells the log of a real ${product} from the others`, async () => {
      assert.equal((await explainLog(captured(product), undefined))[0].kind, product);
    });

  it('prefers the reason to its symptoms, and forgets symptoms once there is a leader', async () => {
    const symptom = lineWith('etcd', 'is starting a new election');
    assert.equal((await explain(`${lineWith('etcd', 'crc mismatch')}\n${symptom}`)).diagnosis?.cause, 'data-damaged');
    assert.equal((await explain(`${symptom}\nraft.node: 1 elected leader 2 at term 3`)).diagnosis, null);
  });

  it('finds no fault in these invented logs of healthy servers', async () => {
    for (const log of [
      'member 1 has already been bootstrapped\nready to serve client requests',
      'ready to serve client requests\nrange of /pods/alarm/corrupt-check took too long\ntls: bad certificate',
      '==> Vault shutdown triggered\n[INFO]  core: vault is sealed',
      '==> Starting Nomad agent\n[INFO]  nomad: started\n[ERROR] client.alloc_runner: address already in use',
    ])
      assert.equal((await explain(log)).diagnosis, null, log);
  });

  it('does not repeat the secrets in a line', async () => {
    const report = await explain(
      'url=https://me:hidden-1@a/v1/kv?token=hidden-22&x=1 hvs.hidden-333 error="ACL not found"',
    );
    assert.equal(report.diagnosis?.cause, 'credentials-refused');
    assert.doesNotMatch(JSON.stringify(report), /hidden/);
  });

  it('exits with 3 for a fault on stdin, and says what it could not confirm', () => {
    const { code, stdout, stderr } = runCli(['doctor', '--log', '-'], { input: lineWith('etcd', 'crc mismatch') });
    assert.equal(code, 3);
    assert.match(stdout, /Unconfirmed +Only the log was read/);
    assert.equal(stderr, 'Next: raft-inspector recover run --host <hosts>\nexit 3, findings\n');
  });

  it('prints the screen that the guide shows', () => {
    const { line, screen } = findCommand(GUIDE.diagnose, /doctor --log/);
    const { stdout, stderr } = runCli(['doctor', '--log', '-'], { input: /'(.*)'/.exec(line)![1]! });
    assert.equal(stdout + stderr, screen);
  });

  it('exits with 0 for a fault that is over and an unexplained error, and shows both', () => {
    const input = [
      '2026-03-01T12:00:00.000Z [INFO]  core: vault is sealed',
      '2026-03-01T12:10:00.000Z [INFO]  core: vault is unsealed',
      '2026-03-01T12:11:00.000Z [ERROR] core: the moon is in the way',
    ].join('\n');
    const { code, stdout } = runCli(['doctor', '--log', '-'], { input });
    assert.equal(code, 0);
    assert.match(stdout, /over +sealed +03-01 12:00:00/);
    assert.match(stdout, /line 3: .*the moon is in the way/);
    assert.equal(runCli(['doctor', '--log', '-'], { input: `${input}\npanic: the sun too` }).code, 3);
  });

  it('does not call an unknown log healthy, and refuses what is no log', () => {
    const answer = (content: string | Buffer, ...more: string[]) => {
      fs.writeFileSync(file, content);
      return runJson<LogReport>(['doctor', '--log', file, ...more]).envelope;
    };
    const { exit, data } = answer('something else\n');
    assert.deepEqual([exit.code, data.diagnosis, data.kind], [0, null, null]);
    assert.match(answer('').error!.message, /empty/);
    assert.match(answer(zlib.gzipSync('crc mismatch')).error!.hint, /zcat/);
    assert.match(answer('x', '--execute').error!.message, /cannot be combined/);
    for (const name of ['/dev/zero', path.dirname(file), `${file}.gone`])
      assert.equal(runCli(['doctor', '--log', name]).code, 2, name);
  });

  it('reads each record of a JSON array on one line', async () => {
    const calm = { level: 'info', msg: `é "}],{" \\ ${'x'.repeat(200)}\\`, peers: [{ id: 1 }, { id: 2 }] };
    const records = [...Array.from({ length: 500 }, () => calm), { level: 'fatal', msg: 'walpb: crc mismatch' }];
    const array = JSON.stringify(records);
    const spaced = `\ufeff [ ${records.map((record) => JSON.stringify(record)).join(', ')} ]\r\n`;
    for (const content of [array, spaced, array.slice(0, -1)]) {
      const { lines, skipped, diagnosis } = await explain(content);
      assert.deepEqual([lines, skipped, diagnosis?.evidence], [501, undefined, ['line 501: walpb: crc mismatch']]);
    }
  });

  it('gives no good news about a log that is not text', () => {
    const wide = Buffer.from('\ufeffstarting\r\n', 'utf16le');
    for (const bytes of [wide, Buffer.from(wide).swap16(), Buffer.concat([Buffer.from('a\n'.repeat(99)), wide])]) {
      fs.writeFileSync(file, bytes);
      const { code, stdout } = runCli(['doctor', '--log', file]);
      assert.equal(code, 11);
      assert.match(stdout, /^UNVERIFIED[^]*not UTF-8 text/);
    }
  });

  it('reads the text that follows an array', async () => {
    for (const between of [' ', '\n', '\r\n']) {
      const { diagnosis } = await explain(`[{"msg":"a"},{"msg":"b"}]${between}walpb: crc mismatch, [a]`);
      assert.deepEqual(diagnosis?.evidence, ['line 3: walpb: crc mismatch, [a]']);
    }
  });

  it('counts the bytes that it skips, within a chunk and across chunks', async () => {
    const line = (extraBytes: number): string => 'x '.repeat((32_768 + extraBytes) / 2);
    assert.equal((await explain(`${line(0)}\r\n`.repeat(3))).skipped, undefined);
    const { skipped } = await explain(['short', line(2), line(100_000), 'short', line(4)].join('\n'));
    assert.deepEqual(skipped, { lines: 3, bytes: 100_006, firstLine: 2 });
  });

  it('exits with 11 if it has skipped text, unless it has found a fault', () => {
    const input = JSON.stringify({ events: [...Array.from({ length: 9000 }, () => 'calm'), 'walpb: crc mismatch'] });
    const { code, stdout } = runCli(['doctor', '--log', '-'], { input });
    assert.equal(code, 11);
    assert.match(stdout, /^UNVERIFIED {2}a part of this log was not read[^]*bytes\s+of\s+line\s+1\./);
    assert.doesNotMatch(stdout, /no known fault/);
    fs.writeFileSync(file, `${input}\nwalpb: crc mismatch`);
    const { exit, findings } = runJson<LogReport>(['doctor', '--log', file]).envelope;
    assert.deepEqual([exit.code, findings.map(({ rule }) => rule)], [3, ['doctor-log', 'doctor-log-skipped']]);
  });

  it('takes any number of carriage returns for the end of one line, in linear time', async () => {
    const before = process.cpuUsage();
    for (const end of ['\r'.repeat(65_535), `${'\r'.repeat(65_535)}\n`, '\r'.repeat(1e6)]) {
      const { skipped, diagnosis } = await explain(`a${end}crc mismatch${end}`);
      assert.deepEqual([skipped, diagnosis?.evidence], [undefined, ['line 2: crc mismatch']]);
    }
    assert.ok(process.cpuUsage(before).user < 5e6);
  });

  it('reads a line that is larger than its heap', () => {
    fs.writeFileSync(file, '');
    fs.truncateSync(file, 100e6);
    fs.appendFileSync(file, '\ncrc mismatch\n');
    const { code, stdout } = runNode(['--max-old-space-size=64', BIN, 'doctor', '--log', file]);
    assert.deepEqual([code, stdout.includes('line 2: crc mismatch')], [3, true]);
  });

  it('has its causes in docs/troubleshooting.md', () => {
    const ran = runNode(['--import', 'tsx', path.join(ROOT, 'scripts/troubleshooting.mjs'), '--check']);
    assert.equal(ran.code, 0, ran.stderr);
  });
});
