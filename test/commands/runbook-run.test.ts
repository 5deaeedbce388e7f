import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { thisHost } from '../../src/engine/system/this-host.ts';
import type { RunbookReport } from '../../src/engine/workflows/runbook/runbook-journal.ts';
import { ensureBuilt, type Ran, runCli, runJson } from '../helpers/cli.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';

const HEAD = 'format: raft-inspector/runbook/v1\ntitle: move the front ends\n';
const GOOD = `${HEAD}steps:
  - id: off
    ask: Is traffic off?
  - id: move
    run: raft-inspector version && printf "$WHERE" >>ran
    otherwise: call Ann
`;

describe('runbook run', function () {
  this.timeout(60_000);
  before(ensureBuilt);
  let work: string;
  beforeEach(() => (work = fs.realpathSync(temporaryDirectory('raft-inspector-runbook-'))));
  afterEach(() => fs.rmSync(work, { recursive: true, force: true }));

  const write = (text: string): void => fs.writeFileSync(path.join(work, 'r.yaml'), text);
  const run = (...words: string[]): Ran => runCli(['runbook', 'run', 'r.yaml', ...words], { cwd: work });

  it('previews, waits for an answer with exit 5, and goes on with one', () => {
    write(GOOD);
    const preview = run();
    assert.equal(preview.code, 0, preview.stderr);
    assert.match(preview.stdout, /^PREVIEW {2}move the front ends .*0 of 2 steps done\n/);
    assert.equal(preview.stderr, 'Next: raft-inspector runbook run r.yaml --execute\n');
    assert.deepEqual(fs.readdirSync(work), ['r.yaml'], 'a preview writes nothing');

    const asking = run('--execute');
    assert.equal(asking.code, 5);
    assert.match(asking.stdout, /^STOPPED .*\n[^]*ERROR {2}off waits for an answer: Is traffic off\?\n/);
    assert.match(asking.stderr, /Next: raft-inspector runbook run r\.yaml --execute --answer 'off=<answer>'/);
    assert.equal(run('--execute', '--answer', 'off=<answer>').code, 2);

    const done = runJson<RunbookReport>(['runbook', 'run', 'r.yaml', '--execute', '--answer', 'off=yes, Ann'], {
      cwd: work,
      env: { WHERE: 'west' },
    });
    assert.equal(done.code, 0, done.stdout);
    const { state, next, steps } = done.envelope.data;
    assert.deepEqual([state, next, steps[0]?.answer], ['done', null, 'yes, Ann']);
    assert.equal(fs.readFileSync(path.join(work, 'ran'), 'utf8'), 'west', 'raft-inspector was found');
  });

  it('a step that fails ends in exit 8, with its last words and what to do', () => {
    write(`${HEAD}steps: [{ id: move, run: echo no disk; exit 3, otherwise: call Ann }]\n`);
    const { code, envelope } = runJson<RunbookReport>(['runbook', 'run', 'r.yaml', '--execute'], { cwd: work });
    assert.deepEqual([code, envelope.data.steps[0]?.state], [8, 'failed']);
    assert.deepEqual(
      [envelope.findings[0]?.rule, envelope.findings[0]?.message],
      ['step-failed', 'move: exit 3: no disk'],
    );
    assert.match(envelope.findings[0]?.fix ?? '', /^Call Ann\. Then run the runbook again/);
    assert.equal(run('--execute', '--skip', 'move').code, 0);
  });

  it('ends a check that is still running when the run is cut off', async () => {
    // The check interrupts the tool, which then exits as it does for --timeout.
    write(`${HEAD}steps: [{ id: move, before: 'echo $$ >pid; kill -INT $PPID; exec sleep 50', run: 'true' }]\n`);
    assert.equal(run('--execute').code, 8);
    const pid = Number(fs.readFileSync(path.join(work, 'pid'), 'utf8'));
    const endsAt = performance.now() + 20_000;
    while (thisHost.startTicksOf(pid) !== null) {
      assert.ok(performance.now() < endsAt, 'the check is still running');
      await setTimeout(50);
    }
  });

  it('the command to go on with still leaves out what was done by hand', () => {
    write(GOOD);
    const asking = run('--execute', '--skip', 'move');
    assert.match(
      asking.stderr,
      /Next: raft-inspector runbook run r\.yaml --execute --skip move --answer 'off=<answer>'/,
    );
    assert.equal(run('--execute', '--skip', 'move', '--answer', 'off=yes').code, 0);
    assert.deepEqual(fs.readdirSync(work), ['r.yaml', 'r.yaml.run'], 'it did not run');
  });

  it('does not begin while a value is not filled in; the environment may bring it', () => {
    write(GOOD.replace('steps:', 'values: { WHERE: <the new site> }\nsteps:'));
    assert.match(run().stdout, /warn {3}WHERE: <the new site>/);
    const refused = run('--execute', '--answer', 'off=yes');
    assert.equal(refused.code, 2);
    assert.match(refused.stderr, /r\.yaml is not filled in: WHERE: <the new site>/);
    const words = ['runbook', 'run', 'r.yaml', '--execute', '--answer', 'off=yes'];
    assert.equal(runCli(words, { cwd: work, env: { WHERE: 'east' } }).code, 0);
    assert.equal(fs.readFileSync(path.join(work, 'ran'), 'utf8'), 'east');
  });

  const bad: readonly [name: string, text: string, message: RegExp][] = [
    ['not YAML', 'a: [', /r\.yaml, line \d: is not YAML/],
    ['a plan', 'format: raft-inspector/upgrade/v1\n', /is a plan, not a runbook yet\n[^]*runbook render r\.yaml -o /],
    ['another file', 'format: 1\n', /r\.yaml, line 1: format: is not raft-inspector\/runbook\/v1/],
    ['an unknown field', GOOD.replace('otherwise', 'otherwize'), /r\.yaml, line 8: step move: unknown key "otherwize"/],
    [
      'a wrong timeout',
      GOOD.replace('otherwise: call Ann', 'timeout: soon'),
      /line 8: step move, timeout: "soon" is not/,
    ],
    ['two steps of one name', GOOD.replace('id: move', 'id: off'), /line 6: step off, id: off names two steps/],
    ['a step that does nothing', `${HEAD}steps:\n  - id: a\n`, /line 4: step a: has nothing to do/],
    ['no steps', `${HEAD}steps: []\n`, /line 3: steps: has no step/],
    [
      'a place to fill in',
      GOOD.replace('printf', 'move --to <new site>'),
      /line 6: step move has a place .*<new site>/,
    ],
    ['another directory', `directory: /no/such\n${GOOD}`, /\/no\/such: is not a directory here/],
  ];
  for (const [name, text, message] of bad)
    it(`says what is wrong with ${name}`, () => {
      write(text);
      const { code, stderr } = run('--execute');
      assert.notEqual(code, 0);
      assert.match(stderr, message);
      assert.deepEqual(fs.readdirSync(work), ['r.yaml']);
    });
});
