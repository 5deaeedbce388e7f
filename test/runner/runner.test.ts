import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';
import { findTouched } from './changed.ts';
import { listChangedFiles, nameCheckout, watchCheckout } from './checkout.ts';
import { lockRuns } from './lock.ts';
import { runMocha } from './mocha.ts';
import { renderOutcome, type TestResult } from './outcome.ts';
import { Results } from './results.ts';
import { chooseNext, runOverlapping, takeShard } from './schedule.ts';
import { listSearches, renderSearch } from './searches.ts';
import { findRow, listQuickFiles, parseTable, ROOT, type Row, withTimes } from './table.ts';

const TEXT = `# A comment
covers src/a
covers src/b
ci      hosts       100   50  one  of (etcd|vault)
release hosts        90   40  one
release pods         80   40  two
covers src/c
release servers      70   10  three
release cpu          10   10  four  large
`;
const ROWS = parseTable(TEXT);
const [ONE_IN_CI, ONE, TWO, THREE, FOUR] = ROWS as [Row, Row, Row, Row, Row];

describe('the runner of the tests', () => {
  let directory: string;
  beforeEach(() => void (directory = temporaryDirectory('runner-')));
  afterEach(() => fs.rmSync(directory, { recursive: true, force: true }));

  it('gives each test one row, and calls the others quick', () => {
    assert.equal(findRow(ROWS, 'test/one.test.ts', 'a recovery of vault'), ONE_IN_CI);
    assert.equal(findRow(ROWS, 'test/one.test.ts', 'a recovery of nomad'), ONE);
    assert.equal(findRow(ROWS, 'test/four.test.ts', 'a small case'), undefined);
    const files = ['one', 'four', 'five'].map((name) => `test/${name}.test.ts`);
    assert.deepEqual(listQuickFiles(ROWS, files), files.slice(1));
  });

  it('names the line of a row that it cannot read', () => {
    assert.throws(() => parseTable('\nnightly cpu 1 1 one'), /line 2: a row needs a tier/);
  });

  it('records times, and leaves the rest of the table alone', () => {
    const recorded = withTimes(TEXT, new Map([[ONE_IN_CI.id, { seconds: 7.2, cpuSeconds: 3 }]]));
    assert.equal(recorded, TEXT.replace('100   50', '  8    3'));
  });

  it('runs two beds at most, and further rows only while the processor is idle', () => {
    const [busy, idle] = [0, 1].map((idleCores) => ({ cores: 2, idleCores }));
    assert.equal(chooseNext([THREE, TWO], [ONE], busy!), TWO);
    assert.equal(chooseNext([TWO], [ONE, ONE_IN_CI], idle!), undefined);
    assert.equal(chooseNext([TWO, FOUR, THREE], [ONE, ONE_IN_CI], busy!), THREE);
    assert.equal(chooseNext([FOUR], [ONE, TWO, THREE], busy!), undefined);
    assert.equal(chooseNext([FOUR], [ONE, TWO, THREE], idle!), FOUR);
  });

  it('adds no row beside the beds while those have more work left than the others', () => {
    const [longBed, shortBed, other] = parseTable('release hosts 900 0 a\nrelease hosts 100 0 b\nrelease cpu 200 0 c');
    const idle = { cores: 2, idleCores: 1 };
    assert.equal(chooseNext([longBed!, other!], [ONE, TWO], idle), other);
    assert.equal(chooseNext([longBed!, other!], [ONE, TWO, THREE], idle), undefined);
    assert.equal(chooseNext([shortBed!, other!], [ONE, TWO, THREE], idle), other);
    assert.equal(chooseNext([shortBed!, other!], [ONE, TWO, THREE, FOUR], idle), other);
  });

  it('starts the rows that have no measured time first', () => {
    const [newBed, newRow] = parseTable('release hosts 0 0 five\nrelease cpu 0 0 six') as [Row, Row];
    const machine = { cores: 2, idleCores: 1 };
    assert.equal(chooseNext([...ROWS, newRow, newBed], [], machine), newBed);
    assert.equal(chooseNext([THREE, FOUR, newRow, newBed], [ONE, TWO], machine), newRow);
  });

  it('runs every row once, also across shards', async () => {
    const ran: Row[] = [];
    for (const number of [1, 2]) await runOverlapping(takeShard(ROWS, number, 2), async (row) => void ran.push(row));
    assert.deepEqual(ran.map(({ id }) => id).sort(), ROWS.map(({ id }) => id).sort());
    assert.deepEqual(takeShard(ROWS, 1, 2), [ONE_IN_CI, THREE, FOUR]);
  });

  it('finds the rows that a change touches', () => {
    const imports: Record<string, string[]> = {
      'test/two.test.ts': ['test/bed.ts', 'src/direct.ts'],
      'test/bed.ts': ['test/deep.ts', 'src/shared.ts'],
    };
    const touched = (file: string): Row[] => findTouched(ROWS, [file], (each) => imports[each] ?? []);
    assert.deepEqual(touched('src/b/x.ts'), [ONE_IN_CI, ONE, TWO]);
    assert.deepEqual(touched('src/c/x.ts'), [THREE, FOUR]);
    assert.deepEqual([touched('test/deep.ts'), touched('src/direct.ts')], [[TWO], [TWO]]);
    assert.deepEqual([touched('src/cc/x.ts'), touched('src/shared.ts')], [[], []]);
  });

  it('keeps a failure, and repeats a row that lacked a program or has skipped everything', () => {
    const results = new Results(directory);
    const keep = (row: Row, ...tests: Partial<TestResult>[]): void =>
      results.write(row, { tests: tests as TestResult[], seconds: 1, cpuSeconds: null });
    keep(ONE, { state: 'failed' });
    keep(TWO, { state: 'passed' }, { state: 'skipped', lacksProgram: true });
    keep(THREE, { state: 'passed' }, { state: 'skipped', lacksProgram: false });
    keep(FOUR, { state: 'skipped', lacksProgram: false });
    const states = ROWS.map((row) => new Results(directory).read(row)?.tests[0]?.state);
    assert.deepEqual(states, [undefined, 'failed', undefined, 'passed', undefined]);
    results.forget(ONE);
    assert.equal(results.read(ONE), null);
  });

  const git = (...words: string[]) =>
    execFileSync(
      'git',
      ['-c', 'user.name=test', '-c', 'user.email=test@example.com', '-c', 'commit.gpgsign=false', ...words],
      { cwd: directory, stdio: 'pipe' },
    );

  it('does not take the results of a commit for those of a changed checkout', () => {
    git('init');
    git('commit', '--allow-empty', '-m', 'first');
    const names = [nameCheckout(directory)];
    for (const text of ['one', 'two']) {
      fs.writeFileSync(path.join(directory, 'a file'), text);
      names.push(nameCheckout(directory));
    }
    git('add', '.');
    git('commit', '-m', 'second');
    assert.equal(new Set([...names, nameCheckout(directory)]).size, 4);
    assert.deepEqual([listChangedFiles('HEAD~', directory), listChangedFiles('HEAD', directory)], [['a file'], []]);
  });

  it('does not take the results with one setting of the tests for those with another', () => {
    git('init');
    git('commit', '--allow-empty', '-m', 'first');
    const settings = [{}, { UPDATE_GOLDEN: '1' }, { MOCHA_OPTIONS: '--grep a' }, { MOCHA_OPTIONS: '--grep b' }];
    const names = settings.map((env) => nameCheckout(directory, env));
    assert.equal(new Set(names).size, settings.length);
    assert.equal(nameCheckout(directory, { TERM: 'dumb' }), names[0]);
  });

  it('notices the edits during a run, but not a commit or a temporary file', () => {
    const write = (file: string, text: string): void => fs.writeFileSync(path.join(directory, file), text);
    git('init');
    for (const file of ['clean', 'dirty']) write(file, 'first');
    git('add', '.');
    git('commit', '-m', 'first');
    for (const file of ['dirty', 'new']) write(file, 'second');
    const listEdited = watchCheckout(directory);
    git('add', '.');
    git('commit', '-m', 'second');
    write('temporary', '');
    assert.deepEqual(listEdited(), []);
    git('checkout', 'HEAD~');
    write('clean', 'third');
    assert.deepEqual(listEdited().sort(), ['clean', 'dirty', 'new']);
  });

  it('refuses a second run in one checkout, unless the first has died', () => {
    const living = path.join(directory, String(process.ppid));
    fs.writeFileSync(living, '');
    assert.throws(() => lockRuns(directory), new RegExp(`Process ${process.ppid} is running`));
    assert.deepEqual(fs.readdirSync(directory), [String(process.ppid)]);
    fs.renameSync(living, path.join(directory, String(spawnSync('true').pid)));
    const unlock = lockRuns(directory);
    assert.deepEqual(fs.readdirSync(directory), [String(process.pid)]);
    unlock();
    assert.deepEqual(fs.readdirSync(directory), []);
  });

  it('fails a row that has run no test', async () => {
    const file = path.join(directory, 'sample.test.mjs');
    fs.writeFileSync(file, `describe('nothing', () => {});`);
    const { tests } = await runMocha({ files: [file], row: 'sample', log: path.join(directory, 'log') });
    assert.match(renderOutcome(tests), /it ran no test\n0 passed, 1 failed$/);
  });

  it('reports failures, the reasons of skips, and a mocha that dies', async () => {
    async function run(body: string): Promise<string> {
      const file = path.join(directory, 'sample.test.mjs');
      const helper = JSON.stringify(path.join(ROOT, 'test/helpers/skip-without.ts'));
      fs.writeFileSync(file, `import { skipSaying } from ${helper};\n${body}`);
      const { tests } = await runMocha({ files: [file], log: path.join(directory, 'log') });
      return renderOutcome(tests).replaceAll(/ in \S.*sample\.test\.mjs/g, '');
    }
    const outcome = await run(`
      it('passes', () => {});
      it('fails', () => { throw new Error('wrong'); });
      describe('a bed', () => { before(function () { skipSaying(this, 'no bed'); }); it('a', () => {}); it('b', () => {}); });`);
    assert.equal(outcome, 'Skipped: no bed\n  2\nFailed: fails: wrong\n1 passed, 1 failed, 2 skipped');
    assert.match(await run(`it('exits', () => process.exit(0));`), /ended with 0.*\n0 passed, 1 failed$/);
  });

  it('gives each turn of the soak new seeds', () => {
    const [first, second] = [0, 1].map((turn) => listSearches(turn).map(renderSearch));
    const repeated = listSearches(0).filter((_, at) => first![at] === second![at]);
    // These have no seed: the timing of real processes differs in each turn.
    assert.deepEqual(
      repeated.map(({ name }) => name),
      ['interruptions-in-pods', 'live-etcd', 'engine-failovers', 'drills'],
    );
  });
});
