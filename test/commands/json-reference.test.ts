import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { Ajv2020 } from 'ajv/dist/2020.js';
import { CORPUS } from '../helpers/corpus.ts';
import { ensureBuilt, ROOT, runCli, runJson, runNode } from '../helpers/cli.ts';
import { TestLab } from '../helpers/lab.ts';
import { assertAnswer, assertEvents, SCHEMA_TEXT } from '../helpers/schema.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';

describe('docs/schema.json', function () {
  this.timeout(180_000);
  let work: string;
  before(() => {
    ensureBuilt();
    work = temporaryDirectory('raft-inspector-json-');
    execFileSync('tar', ['-xzf', path.join(CORPUS, 'etcd/acked-beyond-commit-34/n1.tar.gz'), '-C', work]);
  });
  after(() => fs.rmSync(work, { recursive: true, force: true }));

  const answer = (...words: string[]) => runJson(words, { cwd: work }).envelope;

  // In this order: a plan is made before it is shown.
  const commands: [string, ...string[]][] = [
    ['version'],
    ['inspect member', 'n1'],
    ['inspect log', 'n1', '--tail', '1'],
    ['inspect membership', 'n1'],
    ['inspect timeline', 'n1'],
    ['inspect fsck', 'n1'],
    ['recover pick', 'n1'],
    ['recover plan', 'n1'],
    ['recover show'],
    ['recover apply'],
    ['recover status'],
    ['recover report'],
    ['runbook render', '-o', 'runbook.yaml'],
    ['runbook run', 'runbook.yaml'],
    ['inspect keys', 'n1'],
    ['inspect history', 'n1', '--prefix', ''],
    ['recover collect', 'n1', '-o', 'n1.evidence'],
    ['recover lint'],
    ['recover undo'],
    ['snapshot list', 'n1'],
    ['snapshot inspect', 'n1/member/snap/db'],
    ['snapshot verify', 'n1/member/snap/db'],
    ['drill history'],
    ['doctor host', 'n1', '--no-write'],
  ];
  for (const [command, ...words] of commands) {
    it(`${command}: every field is documented, and every documented field is there`, () => {
      const envelope = answer(...command.split(' '), ...words);
      assert.notEqual(envelope.data, null);
      assertAnswer(envelope);
    });
  }

  it('has the fields of the current types', () => {
    const ran = runNode([path.join(ROOT, 'scripts/schema.mjs'), '--check']);
    assert.equal(ran.code, 0, ran.stderr);
  });

  it('is a valid schema of draft 2020-12 as it is shipped', () => {
    const validate = new Ajv2020({ allowUnionTypes: true }).compile(JSON.parse(SCHEMA_TEXT) as object);
    const envelope = answer('version');
    assert.deepEqual([validate(envelope), validate({ ...envelope, command: 'recover pick' })], [true, false]);
  });

  it('describes findings', () => {
    fs.truncateSync(path.join(work, 'n1/member/snap/db'), 5000);
    const envelope = answer('inspect', 'member', 'n1');
    assert.notDeepEqual(envelope.findings, []);
    assertAnswer(envelope);
  });
});

describe('docs/schema.json, for a running cluster', function () {
  this.timeout(180_000);
  let lab: TestLab;
  before(async () => {
    ensureBuilt();
    lab = await TestLab.up(3);
  });
  after(() => lab?.end());

  const commands: [string, ...string[]][] = [
    ['member list'],
    ['member add', 'n4', '127.0.0.1:1'],
    ['leader show'],
    ['leader stepdown'],
    ['doctor'],
    ['doctor join', '127.0.0.1:1'],
    // The version lies ahead of every release, because a downgrade is refused.
    ['upgrade plan', '--to', '99.0.0', '-o', 'up.yaml'],
    ['upgrade run', 'up.yaml'],
    ['upgrade status', 'up.yaml'],
    ['upgrade abort', 'up.yaml'],
    ['upgrade enable'],
    ['kv put', 'colour', 'red'],
    ['kv get', 'colour'],
    ['snapshot save', '--repo', 'backups'],
  ];
  for (const [command, ...words] of commands) {
    it(`${command}: every field is documented, and every documented field is there`, () => {
      const { envelope } = runJson([...command.split(' '), ...words, '--lab', lab.dir], { cwd: lab.root });
      assert.notEqual(envelope.data, null);
      assertAnswer(envelope);
    });
  }

  const streams: [string, ...string[]][] = [
    ['kv watch', 'colour', '--from-revision', '1', '--count', '1'],
    ['member list', '--watch', '--time-limit', '2s'],
    ['snapshot follow', '--repo', 'followed', '--verbose', '--timeout', '5s'],
  ];
  for (const [command, ...words] of streams) {
    it(`${command}: every line of the stream is documented`, () => {
      const ran = runCli([...command.split(' '), ...words, '--lab', lab.dir, '--json'], { cwd: lab.root });
      assert.equal(ran.code, 0, ran.stdout + ran.stderr);
      assertEvents(command, ran.stdout);
    });
  }
});
