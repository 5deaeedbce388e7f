import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { ensureBuilt, runCli, runJson } from '../helpers/cli.ts';
import { CORPUS, unpackCase } from '../helpers/corpus.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';
import { zipOf } from '../helpers/zip.ts';

const CASE = 'etcd/quorum-loss-3516';

describe('a zip of a data directory', () => {
  let cwd = '';
  before(() => {
    ensureBuilt();
    cwd = temporaryDirectory('raft-inspector-zip-');
    const root = unpackCase(CASE);
    for (const member of ['n1', 'n2']) {
      const files = fs
        .readdirSync(path.join(root, member), { recursive: true, encoding: 'utf8' })
        .map((name) => path.join(member, name))
        .filter((name) => fs.statSync(path.join(root, name)).isFile())
        .map((name) => ({ name, body: fs.readFileSync(path.join(root, name)) }));
      fs.writeFileSync(path.join(cwd, `${member}.zip`), zipOf(files));
      fs.copyFileSync(path.join(CORPUS, CASE, `${member}.tar.gz`), path.join(cwd, `${member}.tgz`));
    }
    fs.copyFileSync(path.join(cwd, 'n1.zip'), path.join(cwd, 'attachment'));
  });
  after(() => fs.rmSync(cwd, { recursive: true, force: true }));

  it('is read like the tgz, whatever its name', () => {
    const [tgz, ...zips] = ['n1.tgz', 'n1.zip', 'attachment'].map((file) => {
      const { members } = runJson<{ members: object[] }>(['inspect', 'member', file], { cwd }).envelope.data;
      return { ...members[0], path: null, lastWritten: null };
    });
    assert.deepEqual(zips, [tgz, tgz]);
  });

  for (const verb of ['pick', 'plan'])
    it(`is accepted by recover ${verb}`, () => {
      const [tgz, zip] = ['tgz', 'zip'].map((ending) => {
        const more = verb === 'plan' ? ['--dead', 'n3,n4,n5', '--case', ending] : [];
        const { code, stdout } = runCli(['recover', verb, `n1.${ending}`, `n2.${ending}`, ...more], { cwd });
        // The headline of a plan also has its id and the time of day.
        return { code, facts: stdout.split('\n')[0]?.match(/\bn\d\b|LOSS \w+/g) };
      });
      assert.deepEqual([zip?.code, zip?.facts?.[0]], [0, 'n2']);
      assert.deepEqual(zip, tgz);
    });

  for (const file of ['n1.zip', 'n1.tgz'])
    it(`snapshot list ${file} suggests a command that works`, () => {
      const [next = ''] = runJson(['snapshot', 'list', file], { cwd }).envelope.next;
      assert.ok(next.startsWith(`raft-inspector snapshot verify ${file}/member/snap/`), next);
      const { code, stdout } = runCli(next.split(' ').slice(1), { cwd });
      assert.deepEqual([code, stdout.split('\n')[0]], [0, 'VERIFIED  1 of 1 snapshot']);
    });

  it('is listed as a backup if it holds only a database and a note', () => {
    const db = fs.readFileSync(path.join(unpackCase(CASE), 'n1/member/snap/db'));
    const files = [
      { name: 'backup.db', body: db },
      { name: 'README', body: Buffer.from('nightly') },
    ];
    fs.writeFileSync(path.join(cwd, 'backup.zip'), zipOf(files));
    const { data } = runJson<{ snapshots: { path: string }[] }>(['snapshot', 'list', 'backup.zip'], { cwd }).envelope;
    assert.deepEqual(
      data.snapshots.map((row) => row.path),
      ['backup.zip/backup.db'],
    );
  });
});
