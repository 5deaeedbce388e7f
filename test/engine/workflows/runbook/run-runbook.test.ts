import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import {
  RUNBOOK_FILE,
  RUNBOOK_FORMAT,
  type RunbookFile,
} from '../../../../src/engine/workflows/runbook/runbook-file.ts';
import {
  refuseEdited,
  RunbookJournal,
  runbookReport,
} from '../../../../src/engine/workflows/runbook/runbook-journal.ts';
import { runRunbook, type RunbookRun } from '../../../../src/engine/workflows/runbook/run-runbook.ts';
import { shellQuote } from '../../../../src/engine/model/shell-quote.ts';
import { BUILT_PROGRAM, ensureBuilt } from '../../../helpers/cli.ts';
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts';

describe('a runbook that runs', function () {
  this.timeout(30_000);
  let root: string;
  beforeEach(() => (root = temporaryDirectory('raft-inspector-runbook-')));
  afterEach(() => fs.rmSync(root, { recursive: true, force: true }));

  const file = (): string => path.join(root, 'r.yaml');
  const made = (...steps: object[]): RunbookFile => RUNBOOK_FILE.parse({ format: RUNBOOK_FORMAT, title: 'x', steps });
  const ran = (): string =>
    fs.existsSync(path.join(root, 'ran')) ? fs.readFileSync(path.join(root, 'ran'), 'utf8') : '';
  /** What each step has come to: `a done, b failed`. */
  const standing = (runbook: RunbookFile): string =>
    runbookReport(runbook, RunbookJournal.read(file(), runbook))
      .steps.map(({ id, state }) => `${id} ${state}`)
      .join(', ');

  async function run(runbook: RunbookFile, more: Partial<RunbookRun> = {}): Promise<void> {
    const values = more.values ?? {};
    refuseEdited(runbook, values, RunbookJournal.read(file(), runbook));
    const journal = more.journal ?? RunbookJournal.open(file(), runbook);
    const nothing = (): void => undefined;
    const talk = { begun: nothing, command: nothing, output: nothing, progress: nothing };
    const rest = { env: {}, directory: root, oneStep: false, skip: [], repeat: [], by: 'test', ask: async () => null };
    await runRunbook(runbook, { journal, values, ...talk, ...rest, ...more }).finally(() => journal.close());
  }

  it('goes on with the command that failed, also when its step was corrected', async () => {
    const steps = (second: string) =>
      made({ id: 'a', run: 'printf a >>ran' }, { id: 'b', run: ['printf b >>ran', second], otherwise: 'call Ann' });
    await assert.rejects(run(steps('echo no disk; exit 3')), (error: Error & { hint?: string }) => {
      assert.equal(error.message, 'b: exit 3: no disk');
      return /Call Ann.*--skip b/.test(error.hint ?? '');
    });
    assert.equal(standing(steps('x')), 'a done, b failed');
    await run(steps('printf c >>ran'));
    assert.equal(ran(), 'abc');
    await run(steps('printf c >>ran'));
    assert.equal(ran(), 'abc', 'nothing is done twice');
  });

  it('takes the cause of a failure of this tool from the tool, whatever is printed after it', async () => {
    ensureBuilt();
    const tool = `${BUILT_PROGRAM.map(shellQuote).join(' ')} upgrade status missing.yaml`;
    const noisy = `${tool}; code=$?; echo '${'x '.repeat(150)}'; exit $code`;
    await assert.rejects(run(made({ id: 'a', run: noisy })), {
      message: /^a: exit 3: missing\.yaml: [^x]*(?:exist)?$/,
    });
    await assert.rejects(run(made({ id: 'a', run: 'true', after: noisy })), { message: /with 3: missing\.yaml: / });
  });

  it('does not blame this tool for the failure of a later command, or read a cause from a screen', async () => {
    ensureBuilt();
    const tool = `${BUILT_PROGRAM.map(shellQuote).join(' ')} upgrade status missing.yaml 2>/dev/null`;
    const runbook = made({ id: 'a', run: `${tool}; echo 'ERROR  only a word'; echo no disk; exit 9` });
    await assert.rejects(run(runbook), { message: 'a: exit 9: ERROR only a word no disk' });
  });

  it('checks before and after, and waits', async () => {
    const runbook = made({
      id: 'a',
      before: 'test ! -e stop',
      run: 'printf a >>ran; (sleep 0.3; touch up) >/dev/null 2>&1 &',
      wait: 'test -e up',
      after: 'test -e right',
    });
    fs.writeFileSync(path.join(root, 'stop'), '');
    await assert.rejects(run(runbook), /a: the check test ! -e stop ended with 1/);
    assert.equal(ran(), '');
    fs.rmSync(path.join(root, 'stop'));
    await assert.rejects(run(runbook), /a: the check test -e right ended with 1/);
    fs.writeFileSync(path.join(root, 'right'), '');
    await run(runbook);
    assert.deepEqual([ran(), standing(runbook)], ['a', 'a done']);
    await assert.rejects(run(made({ id: 'w', wait: 'echo not yet; false', timeout: '100ms' })), /runbook-edited/);
  });

  it('gives up waiting after the timeout, and says what it heard last', async () => {
    await assert.rejects(run(made({ id: 'w', wait: 'echo not yet; false', timeout: '100ms' })), /w: .*: not yet/);
    await assert.rejects(run(made({ id: 'w', wait: 'sleep 9', timeout: '100ms' })), /w: not within/);
  });

  it('stops at a question without an answer, or with a no, and keeps the answer', async () => {
    const runbook = made({ id: 'a', run: 'printf a >>ran', ask: 'Right?' }, { id: 'b', run: 'printf b >>ran' });
    await assert.rejects(run(runbook), /a waits for an answer: Right\?/);
    await assert.rejects(run(runbook, { ask: async () => 'No' }), /the answer to a was no/);
    await run(runbook, { ask: async () => 'yes, Ann', oneStep: true });
    assert.equal(ran(), 'a');
    const [step] = runbookReport(runbook, RunbookJournal.read(file(), runbook)).steps;
    assert.deepEqual([step?.answer, step?.by], ['yes, Ann', 'test']);
  });

  it('a command that was killed runs again only where it may, or when told to', async () => {
    const killed = 'printf x >>ran; [ "$(wc -c <ran)" -gt 1 ] || kill -9 $PPID';
    const runbook = made({ id: 'a', run: killed }, { id: 'b', run: 'printf b >>ran' });
    await assert.rejects(run(runbook), /cut-off/);
    await assert.rejects(run(runbook), /cut-off: a: its command was killed/);
    assert.equal(ran(), 'x');
    await run(runbook, { repeat: ['a'], oneStep: true });
    await run(runbook, { skip: ['b'] });
    assert.deepEqual([ran(), standing(runbook)], ['xx', 'a done, b skipped']);

    fs.rmSync(path.join(root, 'ran'));
    fs.rmSync(`${file()}.run`, { recursive: true });
    const resumable = made({ id: 'a', run: killed, resumable: true });
    await assert.rejects(run(resumable), /cut-off/);
    await run(resumable);
    assert.equal(ran(), 'xx');
  });

  it('does not skip a step whose command is still at work, and waits for it instead', async () => {
    const slow = 'printf a >>ran; while [ ! -e go ]; do sleep 0.05; done';
    const runbook = made({ id: 'a', run: slow, timeout: '200ms' }, { id: 'b', run: 'printf b >>ran' });
    await assert.rejects(run(runbook), /a: the command is still running after 200 ms/);
    await assert.rejects(run(runbook, { skip: ['a'] }), /runbook-running: a: its command is still running/);
    fs.writeFileSync(path.join(root, 'go'), '');
    await run(runbook);
    assert.equal(ran(), 'ab');
  });

  it('refuses a file in which something else was done, and two runs at once', async () => {
    const steps = [
      { id: 'a', run: 'echo "$HOST" >>ran' },
      { id: 'b', run: 'false' },
    ];
    const values = { HOST: 'one' };
    await assert.rejects(run(made(...steps), { values }), /b: exit 1/);
    const [a = {}, b = {}] = steps;
    await assert.rejects(run(made({ ...a, run: 'true' }, b), { values }), /runbook-edited: .*step a is done/);
    await assert.rejects(run(made(...steps), { values: { HOST: 'two' } }), /runbook-edited/);
    await assert.rejects(run(made({ id: 'new', run: 'true' }, a, b), { values }), /is not where it was/);
    await assert.rejects(run(made(b), { values }), /step a, which is done, is not where it was/);
    const other = RunbookJournal.open(file(), made(...steps));
    await assert.rejects(run(made(...steps), { values }), /runbook-running/);
    other.close();
    await run(made({ ...a, title: 'Say it' }, { ...b, run: 'true' }, { id: 'c', run: 'true' }), { values });
    assert.equal(ran(), 'one\n');
  });

  it('runs what was corrected after it ran, also when only a value was, and new checks before it', async () => {
    const steps = (command: string, more: object = {}) => made({ id: 'a', run: command, ask: 'Right?', ...more });
    await assert.rejects(run(steps('printf a >>ran')), /waits for an answer/);
    await assert.rejects(run(steps('printf b >>ran')), /waits for an answer/);
    await assert.rejects(run(steps('printf "$X" >>ran'), { values: { X: 'c' } }), /waits for an answer/);
    await assert.rejects(run(steps('printf "$X" >>ran'), { values: { X: 'd' } }), /waits for an answer/);
    assert.equal(ran(), 'abcd');
    const guarded = steps('printf e >>ran', { before: 'test -e allowed' });
    await assert.rejects(run(guarded), /a: the check test -e allowed ended with 1/);
    assert.equal(ran(), 'abcd');
    fs.writeFileSync(path.join(root, 'allowed'), '');
    await run(guarded, { ask: async () => 'yes' });
    assert.equal(ran(), 'abcde');
  });

  it('killed at any line of its journal, it does everything once', async () => {
    const runbook = made(
      { id: 'a', before: 'test ! -e ran', run: ['printf a >>ran', 'sleep 0.1; printf b >>ran'], wait: 'test -e ran' },
      { id: 'b', run: 'printf c >>ran', after: 'test -e ran', ask: 'Right?' },
    );
    const ask = async (): Promise<string> => 'yes';
    const lines = 12;
    for (let line = 0; line <= lines; line += 1)
      for (const isWritten of [false, true]) {
        const journal = RunbookJournal.open(file(), runbook);
        const add = journal.add.bind(journal);
        let count = 0;
        journal.add = (event) => {
          const isLast = count++ === line;
          if (!isLast || isWritten) add(event);
          if (isLast) throw new Error('killed');
        };
        const killed = run(runbook, { journal, ask });
        await (line === lines ? killed : assert.rejects(killed, /killed/));
        await run(runbook, { ask });
        assert.equal(ran(), 'abc', `line ${line}, ${isWritten ? 'written' : 'not written'}`);
        assert.equal(standing(runbook), 'a done, b done');
        fs.rmSync(path.join(root, 'ran'));
        fs.rmSync(`${file()}.run`, { recursive: true });
      }
  });

  it('a journal that cannot be written any more: a copy of the runbook alone would do everything again', () => {
    const journal = RunbookJournal.open(file(), made({ id: 'a', run: 'true' }));
    journal.add({ event: 'begun', step: 'a' });
    journal.close();
    assert.throws(
      () => journal.add({ event: 'done', step: 'a' }),
      (error: Error & { hint?: string }) =>
        /r\.yaml\.run cannot be written: EBADF/.test(error.message) && /copy this directory/.test(error.hint ?? ''),
    );
  });
});
