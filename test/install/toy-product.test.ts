import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { promisify } from 'node:util';
import type { MemberList } from '../../src/engine/live/member-list.ts';
import type { MemberReport } from '../../src/engine/model/member-report.ts';
import type { PickReport } from '../../src/engine/model/pick-report.ts';
import { type Envelope, ROOT, runNode, runProcess } from '../helpers/cli.ts';
import { localHttp } from '../helpers/local-http.ts';
import { skipWithout } from '../helpers/skip-without.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';
import { treeFingerprint } from '../helpers/tree-fingerprint.ts';
import { isolationMissing } from '../helpers/without-network.ts';
import type { ToyStatus } from '../toy/cluster.ts';
import type { ToyEntry, ToyState } from '../toy/reader.ts';

const VOTERS = { t1: '127.0.0.1:1', t2: '127.0.0.1:2', t3: '127.0.0.1:3' };
const LOG: ToyEntry[] = [{ term: 1, voters: VOTERS }, ...['a', 'b', 'c', 'd'].map((put) => ({ term: 2, put }))];

/** Builds a copy of the tool with the steps of "Adding a product" in CONTRIBUTING.md, and returns its program. */
function buildWithToy(copy: string): string {
  for (const name of ['bin', 'scripts', 'src', 'package.json', 'tsconfig.json'])
    fs.cpSync(path.join(ROOT, name), path.join(copy, name), { recursive: true });
  for (const name of ['node_modules', 'fixtures']) fs.symlinkSync(path.join(ROOT, name), path.join(copy, name));
  const products = path.join(copy, 'src/engine/products');

  // One folder.
  fs.mkdirSync(path.join(products, 'toy'));
  for (const name of fs.readdirSync(path.join(ROOT, 'test/toy'))) {
    const text = fs.readFileSync(path.join(ROOT, 'test/toy', name), 'utf8');
    fs.writeFileSync(path.join(products, 'toy', name), text.replaceAll("'../../src/engine/", "'../../"));
  }

  // One entry in the registry, with its import.
  const registry = fs.readFileSync(path.join(products, 'index.ts'), 'utf8');
  const extended = registry.replace(/(const FAMILIES\b.* = \[.*)\];/, '$1, toy];');
  assert.notEqual(extended, registry);
  fs.writeFileSync(path.join(products, 'index.ts'), `import { toy } from './toy/index.ts';\n${extended}`);

  const built = runNode([path.join(copy, 'scripts/build.mjs')], { cwd: copy });
  assert.equal(built.code, 0, built.stderr);
  return path.join(copy, 'bin/run.js');
}

describe('a product that is added as one folder and one entry in the registry', function () {
  this.timeout(180_000);
  let top: string;
  let program: string;
  let work: string;

  before(() => {
    top = temporaryDirectory('raft-inspector-toy-');
    program = buildWithToy(path.join(top, 'tool'));
  });
  after(() => fs.rmSync(top, { recursive: true, force: true }));

  // t3 is lost. t2 has one entry more than t1, and does not know yet that it is committed.
  beforeEach(() => {
    work = temporaryDirectory('work-', top);
    writeMember({ cluster: 'playroom', member: 't1', term: 2, commit: 3 }, LOG.slice(0, 4));
    writeMember({ cluster: 'playroom', member: 't2', term: 2, commit: 4 }, LOG);
  });

  function writeMember(state: ToyState, log: readonly ToyEntry[]): void {
    const directory = path.join(work, state.member);
    fs.mkdirSync(directory);
    fs.writeFileSync(path.join(directory, 'toy.json'), JSON.stringify(state));
    fs.writeFileSync(path.join(directory, 'log.jsonl'), log.map((entry) => `${JSON.stringify(entry)}\n`).join(''));
  }

  function run(...words: string[]): string {
    const { code, stdout, stderr } = runNode([program, ...words], { cwd: work });
    assert.equal(code, 0, `${words.join(' ')}\n${stdout}${stderr}`);
    return stdout;
  }

  const json = <T>(...words: string[]): T => (JSON.parse(run(...words, '--json')) as Envelope<T>).data;
  const inspect = (member: string) => json<{ members: MemberReport[] }>('inspect', 'member', member).members[0];

  it('is listed among the stores', () => {
    assert.match(run('inspect', 'stores'), /^ {2}toy {2}toy: a log of JSON lines\n {4}toy\.json$/m);
  });

  it('can be inspected', () => {
    const report = inspect('t2');
    assert.deepEqual(
      [report?.store, report?.lastEntry, report?.confState?.voters],
      ['toy', { term: 2, index: 5 }, ['t1', 't2', 't3']],
    );
    assert.match(run('inspect', 'log', 't2', '--tail', '1'), /\b5 .*\bput +d\b/);
    assert.equal(json<{ compared: number }>('inspect', 'fsck', 't1', 't2').compared, 4);
  });

  it('can be picked from, with directories or with evidence files', () => {
    run('recover', 'collect', 't1', '-o', 't1.json');
    for (const first of ['t1', 't1.json']) {
      const { source, loss } = json<PickReport>('recover', 'pick', first, 't2');
      assert.deepEqual([source, loss.verdict], ['t2', 'none']);
    }
  });

  it('writes evidence that a build without it refuses by the name of the store', () => {
    run('recover', 'collect', 't1', '-o', 't1.json');
    const { code, stdout, stderr } = runProcess(['inspect', 'evidence', 't1.json'], { cwd: work });
    assert.equal(code, 3);
    assert.match(stdout + stderr, /the store "toy"/);
  });

  it('can be recovered, and the recovery can be undone', function () {
    skipWithout(this, isolationMissing());
    const content = (): string[] =>
      ['toy.json', 'log.jsonl'].map((name) => fs.readFileSync(path.join(work, 't2', name), 'utf8'));
    const [original, other] = [content(), treeFingerprint(path.join(work, 't1'), 'bytes')];
    run('recover', 'plan', 't2', '--dead', 't1,t3');
    assert.deepEqual(content(), original);

    run('recover', 'apply', '--execute', '--confirm', 'playroom');
    const report = inspect('t2');
    assert.deepEqual([report?.lastEntry, report?.confState?.voters], [{ term: 3, index: 6 }, ['t2']]);
    assert.ok(content()[1]?.startsWith(original[1] ?? '-'), 'all entries are kept');

    run('recover', 'undo', '--execute', '--confirm', 'playroom');
    assert.deepEqual(content(), original);
    assert.deepEqual(treeFingerprint(path.join(work, 't1'), 'bytes'), other);
  });

  it('lists the members of a running cluster', async () => {
    const status: ToyStatus = { cluster: 'playroom', leader: 't2', term: 2, commit: 5, voters: VOTERS };
    const server = await localHttp(() => JSON.stringify(status));
    try {
      const words = ['member', 'list', '--cluster-kind', 'toy', '--endpoint', server.url, '--json'];
      const { stdout } = await promisify(execFile)(process.execPath, [program, ...words], { cwd: work });
      const { leader, members, quorum } = (JSON.parse(stdout) as Envelope<MemberList>).data;
      assert.deepEqual([leader, members.map(({ id }) => id), quorum], ['t2', ['t1', 't2', 't3'], 2]);
    } finally {
      server.close();
    }
  });
});
