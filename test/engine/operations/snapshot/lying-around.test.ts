import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import zlib from 'node:zlib';
import { listBackups } from '../../../../src/engine/operations/snapshot/backups.ts';
import { SnapshotFinder } from '../../../../src/engine/operations/snapshot/find.ts';
import { openPlainSnapshot } from '../../../../src/engine/operations/snapshot/unpack.ts';
import { scratchRoom as makeRoom } from '../../../../src/engine/sites/paths/unpack-room.ts';
import { verifySnapshotPath } from '../../../../src/engine/operations/snapshot/index.ts';
import { verifyAll } from '../../../../src/engine/operations/snapshot/verify-all.ts';
import { zipOf } from '../../../helpers/zip.ts';
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts';

const CASES = path.resolve(import.meta.dirname, '../../../../fixtures/cases/snapshots');
const ZIP = path.join(CASES, 'on-demand-cp1-1643147887.zip');
const GZIP = path.join(CASES, 'backup.db.gz');
/** HashKV of the snapshot that both hold. */
const HASH = 3047791886;

describe('backups as they lie around', () => {
  let place = '';
  const plain = zlib.gunzipSync(fs.readFileSync(GZIP));
  beforeEach(() => {
    place = temporaryDirectory('raft-inspector-around-');
  });
  afterEach(() => fs.rmSync(place, { recursive: true, force: true }));

  const write = (name: string, bytes: string | Buffer): string => {
    const file = path.join(place, name);
    fs.mkdirSync(path.dirname(file), { recursive: true });
    fs.writeFileSync(file, bytes);
    return file;
  };
  const untar = (name: string): string => {
    execFileSync('tar', ['-xzf', path.join(CASES, name), '-C', place]);
    return place;
  };
  const verdicts = async (target: string) => {
    const { reports } = await verifySnapshotPath(target, { makeRoom });
    return Object.fromEntries(reports.map((report) => [path.relative(place, report.path), report.verdict]));
  };
  const judge = async (file: string) => {
    const { reports, findings } = await verifySnapshotPath(file, { depth: 'restore', makeRoom });
    assert.equal(reports.length, 1);
    return { report: reports[0], said: findings.map((finding) => finding.message).join('\n') };
  };

  describe('packed', () => {
    it('reads a zip of k3s and a gzip of a cron job as the snapshot they hold, whatever they are called', async () => {
      for (const file of [ZIP, GZIP, write('nightly', fs.readFileSync(ZIP)), write('x.snap', fs.readFileSync(GZIP))]) {
        const { report, said } = await judge(file);
        assert.equal(report?.verdict, 'verified', said);
        assert.equal(report?.format, 'etcd-db');
        assert.equal(report?.path, file);
        assert.equal(report?.state?.hash, HASH);
        assert.equal(report?.bytes, fs.statSync(file).size);
      }
    });

    it('takes the age from the name that k3s gives, not from the copy', async () => {
      const { report } = await judge(write('on-demand-cp1-1643147887.zip', fs.readFileSync(ZIP)));
      assert.equal(report?.takenAt, '2022-01-25T21:58:07.000Z');
    });

    it('judges each snapshot of an archive by itself', async () => {
      write('backups/one', plain);
      write('backups/half.db', plain.subarray(0, 90_000));
      write('backups/notes.txt', 'nothing here');
      const files = ['backups/one', 'backups/half.db', 'backups/notes.txt'];
      const zip = write(
        'all.zip',
        zipOf(files.map((name) => ({ name, body: fs.readFileSync(path.join(place, name)) }))),
      );
      const tgz = path.join(place, 'all.tgz');
      execFileSync('tar', ['-czf', tgz, '-C', place, 'backups']);
      for (const archive of [zip, tgz]) {
        const name = path.basename(archive);
        assert.deepEqual(await verdicts(archive), {
          [`${name}/backups/one`]: 'verified',
          [`${name}/backups/half.db`]: 'bad',
        });
        await assert.rejects(openPlainSnapshot(archive), /holds 2 snapshots, one was expected/);
      }
    });

    it('reads what was packed twice, a Consul archive too, and stops at the fourth layer', async () => {
      const consul = fs.readFileSync(path.join(CASES, 'autopilot-last.snap'));
      assert.equal((await judge(write('consul.snap.gz', zlib.gzipSync(consul)))).report?.format, 'consul-archive');
      const inZip = await judge(write('consul.zip', zipOf([{ name: 'consul.snap', body: consul }])));
      assert.equal(inZip.report?.verdict, 'verified', inZip.said);
      let nested = plain;
      for (let layer = 0; layer < 5; layer++) nested = zlib.gzipSync(nested);
      assert.match((await judge(write('nested.gz', nested))).said, /packed more than 3 times/);
    });

    it('knows a Consul archive that lost its gzip, which no restore takes', async () => {
      const tar = zlib.gunzipSync(fs.readFileSync(path.join(CASES, 'autopilot-last.snap')));
      const { report, said } = await judge(write('consul.tar', tar));
      assert.deepEqual([report?.format, report?.verdict], ['consul-archive', 'unverifiable']);
      assert.match(said, /without its gzip/);
    });

    it('says of a download that stopped what is missing, and never calls it good', async () => {
      for (const source of [ZIP, GZIP]) {
        const bytes = fs.readFileSync(source);
        for (let part = 1; part < 16; part++) {
          const { report, said } = await judge(
            write('half', bytes.subarray(0, Math.floor((bytes.length * part) / 16))),
          );
          assert.equal(report?.verdict, 'bad');
          assert.match(said, /cut short/);
        }
      }
    });

    it('never throws on a changed byte of a zip, and never calls the changed content good', async () => {
      const bytes = fs.readFileSync(ZIP);
      for (let at = 0; at < bytes.length; at += 211) {
        const changed = Buffer.from(bytes);
        changed[at] = (changed[at] as number) ^ 0x21;
        const { report } = await judge(write('changed.zip', changed));
        if (report?.verdict === 'verified') assert.equal(report.state?.hash, HASH, `byte ${at}`);
      }
    });

    it('refuses bombs by a limit that it names', async function () {
      this.timeout(60_000);
      const zeros = Buffer.alloc(64 << 20);
      const layers = Buffer.concat(Array<Buffer>(5).fill(zlib.gzipSync(Buffer.concat([Buffer.from('x'), zeros]))));
      const gzip = await judge(write('bomb.db.gz', layers));
      assert.equal(gzip.report?.verdict, 'bad');
      assert.match(gzip.said, /the limit is 200 times/);
      const zip = zipOf(Array.from({ length: 5 }, (_, at) => ({ name: `${at}.db`, body: zeros })));
      assert.match((await judge(write('bomb.zip', zip))).said, /the limit is 200 times/);
    });

    it('refuses names that lead outside, and writes nothing there', async () => {
      const { report, said } = await judge(write('evil.zip', zipOf([{ name: '../../evil.db', body: plain }])));
      assert.equal(report?.verdict, 'bad');
      assert.match(said, /leads outside/);
    });

    it('leaves nothing in the temporary directory', async () => {
      const before = process.env['TMPDIR'];
      process.env['TMPDIR'] = temporaryDirectory('tmp-', place);
      try {
        await judge(ZIP);
        using opened = await openPlainSnapshot(ZIP);
        assert.deepEqual(fs.readFileSync(opened.path), plain);
        opened[Symbol.dispose]();
        assert.deepEqual(fs.readdirSync(process.env['TMPDIR']), []);
      } finally {
        if (before === undefined) delete process.env['TMPDIR'];
        else process.env['TMPDIR'] = before;
      }
    });

    it('opens what is not packed where it lies', async () => {
      const file = write('plain.db', plain);
      for (const text of [file, path.join(CASES, 'autopilot-last.snap')]) {
        using opened = await openPlainSnapshot(text);
        assert.equal(opened.path, text);
      }
    });
  });

  describe('directories', () => {
    it("reads k3s's own, whatever it is called, with other files in it", async () => {
      for (const name of ['snapshots', 'backups', 'server/db/snapshots']) {
        write(`${name}/etcd-snapshot-cp-1-1699876800`, plain);
        write(`${name}/on-demand-cp1-1643147887.zip`, fs.readFileSync(ZIP));
        write(`${name}/README.txt`, 'made every night');
        write(`${name}/sums.sha256`, 'abc');
        const { reports, findings } = await verifySnapshotPath(path.join(place, name), { makeRoom });
        assert.deepEqual(
          reports.map((report) => [path.basename(report.path), report.verdict]),
          [
            ['etcd-snapshot-cp-1-1699876800', 'verified'],
            ['on-demand-cp1-1643147887.zip', 'verified'],
          ],
        );
        assert.match(findings.map((finding) => finding.message).join(), /passed over: "README.txt", "sums.sha256"/);
      }
      assert.equal(Object.keys(await verdicts(path.join(place, 'server'))).length, 2);
    });

    it('shows the one that went wrong among the good ones', async () => {
      write('snapshots/etcd-snapshot-cp1-1699876800', plain);
      write('snapshots/etcd-snapshot-cp1-1699880400', '');
      write('snapshots/etcd-snapshot-cp1-1699884000', 'Error: context deadline exceeded\n');
      assert.deepEqual(Object.values(await verdicts(path.join(place, 'snapshots'))), ['verified', 'bad', 'bad']);
    });

    it('lists backups newest first', async () => {
      write('snapshots/etcd-snapshot-cp1-1643147887', plain);
      write('snapshots/etcd-snapshot-cp1-1699876800', plain);
      const found = await listBackups(path.join(place, 'snapshots'), Date.now());
      assert.deepEqual(
        found?.rows.map((row) => [row.file, row.verdict, row.member]),
        [
          ['etcd-snapshot-cp1-1699876800', 'verified', null],
          ['etcd-snapshot-cp1-1643147887', 'verified', null],
        ],
      );
      assert.equal(await listBackups(temporaryDirectory('empty-', place), Date.now()), null);
    });
  });

  describe('what is no snapshot', () => {
    const strangers: { name: string; bytes: string | Buffer; verdict: string; says: RegExp }[] = [
      {
        name: 'an HTML page',
        bytes: '\n<!DOCTYPE html>\n<html><title>502 "Bad"\u001b[31m</title>',
        verdict: 'bad',
        says: /is an HTML page, not a snapshot: "<!DOCTYPE html> <html><title>502 'Bad'\\x1b\[31m<\/title>"/,
      },
      {
        name: 'a JSON answer',
        bytes: '{"errors":["permission denied"]}',
        verdict: 'bad',
        says: /is a JSON answer.*permission denied/,
      },
      {
        name: 'an XML answer',
        bytes: '<?xml version="1.0"?><Error><Code>NoSuchKey</Code></Error>',
        verdict: 'bad',
        says: /is an XML answer/,
      },
      { name: 'a message', bytes: 'Unexpected response code: 403', verdict: 'bad', says: /is text.*403/ },
      { name: 'nothing', bytes: '', verdict: 'bad', says: /is empty, 0 bytes/ },
      { name: 'zeros', bytes: Buffer.alloc(9000), verdict: 'bad', says: /zero bytes: space was reserved/ },
      {
        name: 'a file packed with zstd',
        bytes: Buffer.from('28b52ffd0458', 'hex'),
        verdict: 'unverifiable',
        says: /compressed with Zstandard/,
      },
      {
        name: 'an encrypted file',
        bytes: 'age-encryption.org/v1\n-> X25519 abc',
        verdict: 'unverifiable',
        says: /encrypted with age/,
      },
      {
        name: 'an SQLite database',
        bytes: `SQLite format 3\0${'\0'.repeat(200)}`,
        verdict: 'unverifiable',
        says: /SQLite database/,
      },
    ];
    for (const { name, bytes, verdict, says } of strangers) {
      it(`says what it is: ${name}`, async () => {
        for (const file of ['backup', 'backup.db', 'backup.snap', '0000000000000002-0000000000000010.snap']) {
          const { report, said } = await judge(write(file, bytes));
          assert.equal(report?.verdict, verdict, file);
          assert.match(said, says);
        }
      });
    }
  });

  describe('data that is not etcd', () => {
    it('takes a whole Vault or rqlite directory, and each part of it, for what it is', async () => {
      untar('vault-rqlite-8.tgz');
      for (const part of [
        'vault',
        'vault/vault.db',
        'rqlite',
        'rqlite/rsnapshots',
        'rqlite/rsnapshots/2-11-1797600000000',
      ]) {
        const { reports } = await verifyAll([path.join(place, part)]);
        assert.deepEqual(
          reports.map((report) => [report.format, report.verdict, report.index]),
          [part.startsWith('vault') ? ['vault-state', 'unverifiable', 42] : ['rqlite-snapshot', 'unverifiable', 11]],
          part,
        );
      }
      const log = await judge(path.join(place, 'rqlite/raft.db'));
      assert.equal(log.report?.verdict, 'unverifiable');
      assert.match(log.said, /Raft log, not a snapshot/);
    });

    it('passes over what Vault leaves of a snapshot that it took in', async () => {
      const { reports, findings } = await verifySnapshotPath(
        path.join(untar('vault-after-install.tgz'), 'vault-after-install'),
      );
      assert.deepEqual(
        reports.map((report) => [report.format, report.verdict, report.index]),
        [['vault-state', 'unverifiable', 50]],
      );
      assert.ok(findings.some((finding) => finding.rule === 'snapshot-taken-in' && finding.severity === 'info'));
    });

    it('reads the layouts of rqlite 9 and 10, and holds a file to its checksum', async () => {
      untar('rqlite.tgz');
      for (const version of ['v9', 'v10'])
        assert.deepEqual(Object.values(await verdicts(path.join(place, 'rqlite', version))), ['unverifiable']);
      const snapshot = path.join(place, 'rqlite/v10/wsnapshots/2-9-1771175155788');
      const sum = (crc: string) =>
        fs.writeFileSync(path.join(snapshot, 'data.db.crc32'), JSON.stringify({ crc, type: 'castagnoli' }));
      const { crc32c } = await import('../../../../src/engine/system/crc32c.ts');
      sum(
        crc32c(fs.readFileSync(path.join(snapshot, 'data.db')))
          .toString(16)
          .padStart(8, '0'),
      );
      assert.equal((await judge(snapshot)).report?.verdict, 'verified');
      sum('00000001');
      assert.equal((await judge(snapshot)).report?.verdict, 'bad');
    });

    it('misses the full snapshot that the changes of an rqlite 10 build on', async () => {
      const store = path.join(untar('rqlite.tgz'), 'rqlite/v10/wsnapshots');
      const full = path.join(store, '2-9-1771175155788');
      const later = path.join(store, '2-20-1771175155999');
      fs.mkdirSync(later);
      fs.copyFileSync(path.join(full, 'meta.json'), path.join(later, 'meta.json'));
      fs.writeFileSync(path.join(later, '00000000000000000001.wal'), Buffer.from('377f0682', 'hex'));
      assert.equal((await judge(later)).report?.verdict, 'unverifiable');
      fs.rmSync(full, { recursive: true });
      assert.match((await judge(later)).said, /the full snapshot before it is missing/);
    });
  });

  it('finds the newest of any number of backups', async () => {
    for (let hour = 1000; hour <= 2100; hour++) write(`backup-${hour}.db`, '');
    const found = (await SnapshotFinder.load()).findInDirectory(place, []);
    assert.deepEqual([found.length, found.at(-1)?.name], [1101, 'backup-2100.db']);
  });

  it('restores sound Consul snapshots on trial: a header that lags, a key called __proto__', async () => {
    for (const [name, index] of [
      ['autopilot-last.snap', 40],
      ['meta-proto.snap', 91],
    ] as const) {
      const { report, said } = await judge(path.join(CASES, name));
      assert.equal(report?.verdict, 'verified', said);
      assert.equal(report?.index, index);
    }
  });

  it('an unpacked archive is checked by its SHA256SUMS, and does not hide the backups beside it', async () => {
    execFileSync('tar', ['-xzf', path.join(CASES, '../../corpus/consul/snapshot-archives-187/good.snap'), '-C', place]);
    const { findings } = await verifySnapshotPath(place);
    execFileSync('tar', findings[0]?.fix.split(': tar ')[1]?.split(' ') ?? [], { cwd: place });
    assert.deepEqual(await verdicts(place), { '': 'unverifiable', 'repacked.snap': 'verified' });
    fs.appendFileSync(path.join(place, 'meta.json'), ' ');
    assert.deepEqual(await verdicts(place), { '': 'bad', 'repacked.snap': 'verified' });
  });

  it('reports a link that leads to itself, and verifies the file beside it', async () => {
    write('good.db', plain);
    const name = '0000000000000002-00000000000004ca.snap';
    fs.symlinkSync(name, path.join(place, name));
    assert.deepEqual(await verdicts(place), { [name]: 'bad', 'good.db': 'verified' });
  });
});
