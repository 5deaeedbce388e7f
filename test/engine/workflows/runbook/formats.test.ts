import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { runbookText, runbookOfRecovery } from '../../../../src/cli/runbook/plans.ts';
import { planMembership } from '../../../../src/engine/operations/members/plan.ts';
import { recoveryRunbook } from '../../../../src/engine/workflows/runbook/recovery-runbook.ts';
import { replaceRunbook } from '../../../../src/engine/workflows/runbook/replace-runbook.ts';
import { blank, type Runbook } from '../../../../src/engine/workflows/runbook/runbook.ts';
import { RUNBOOK_FILE } from '../../../../src/engine/workflows/runbook/runbook-file.ts';
import { upgradeRunbook } from '../../../../src/engine/workflows/runbook/upgrade-runbook.ts';
import { planUpgrade } from '../../../../src/engine/workflows/upgrade/upgrade-plan.ts';
import { down, listOf, member } from '../../../helpers/fake-live-cluster.ts';
import { HOSTILE } from '../../../helpers/report-samples.ts';
import { samplePlan } from '../../../helpers/sample-case.ts';
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts';
import { shellQuote as quote } from '../../../../src/engine/model/shell-quote.ts';
import { unquoted } from '../../../../src/engine/model/command.ts';
import { onlyOnLinux } from '../../../helpers/linux-only.ts';

const ENDPOINT = blank('ENDPOINT', '<host:port>', 'where a member takes clients');
const LIVE = { connection: { endpoint: '10.0.0.11:2379' }, confirm: '55c00990', made: 'now' };

function recovery(name = 'n1'): Runbook {
  const joins = [{ member: name, settings: [name] }];
  const words = {
    plan: { plan: 'plan.json' },
    confirm: '8c6d8b45',
    made: 'now',
    connection: { endpoint: unquoted(ENDPOINT.typed) },
  };
  return recoveryRunbook(samplePlan({ source: name, joins, notes: [name] }), { ...words, blanks: [ENDPOINT] });
}

function upgrade(to = '3.5.16', name = 'n2'): Runbook {
  const list = listOf(['n1', name, 'n3'].map((id) => member(id, { version: '3.4.23' })));
  const facts = { planId: crypto.randomUUID(), createdAt: '', tool: '', snapshot: null, overrides: [], connection: {} };
  return upgradeRunbook(planUpgrade(list, { ...facts, kind: 'etcd', to, hookRestart: null }), {
    ...LIVE,
    file: 'up.yaml',
  });
}

function replacement(old = down('n3')): Runbook {
  const list = listOf([member('n1'), member('n2'), old]);
  const [name, address] = ['n4', '10.0.0.14:7001'];
  const plan = planMembership({ kind: 'replace', old: old.id, id: name, name, address }, list);
  const facts = {
    kind: 'native',
    list,
    old: list.members[2] ?? old,
    name,
    address,
    plan,
    start: ['start n4'],
  } as const;
  return replaceRunbook(facts, LIVE);
}

async function toRunbookFile(runbook: Runbook): Promise<ReturnType<typeof RUNBOOK_FILE.parse>> {
  const { load } = await import('js-yaml');
  return RUNBOOK_FILE.parse(load(await runbookText(runbook, 'yaml')));
}

describe('the formats of a runbook', () => {
  const all = { recovery: recovery(), upgrade: upgrade(), replacement: replacement(), hostile: recovery(HOSTILE) };
  for (const [name, runbook] of Object.entries(all))
    it(`${name}: YAML is what runbook run takes, sh is what every shell takes`, async () => {
      const { steps } = await toRunbookFile(runbook);
      const text = await runbookText(runbook, 'sh');
      assert.equal([...text.matchAll(/^if step /gm)].length, steps.length);
      for (const { run } of steps) for (const command of run) assert.ok(text.includes(`\n  ${command}\n`), command);
      execFileSync('sh', ['-n'], { input: text });
      if (spawnSync('shellcheck', ['--version']).status === 0) execFileSync('shellcheck', ['-'], { input: text });
    });

  it('no program guesses where a recovered member listens; pages show the usual place', async () => {
    for (const [change, shown] of [
      [{}, '<host:port>'],
      [{ store: 'raft-boltdb', product: 'consul' }, 'http://127.0.0.1:8500'],
    ] as const) {
      const plan = samplePlan({ connection: null, dataDir: '/no/such', ...change });
      const runbook = await runbookOfRecovery(plan, { plan: 'plan.json' }, {}, undefined);
      const { values, steps } = await toRunbookFile(runbook);
      assert.match(values['ENDPOINT'] ?? '', /^<where the recovered member takes clients/);
      for (const { run, wait = '' } of steps)
        assert.doesNotMatch([...run, wait].join(' ').replaceAll('--endpoint "$ENDPOINT"', ''), /--endpoint/);
      assert.ok((await runbookText(runbook, 'md')).includes(`member list --endpoint ${shown}\n`));
    }
  });

  it('an upgrade asks before the last member where there is no way back, and only there', async () => {
    const ids = async (runbook: Runbook): Promise<string[]> => (await toRunbookFile(runbook)).steps.map(({ id }) => id);
    const steps = ['healthy', 'snapshot', 'look', 'member-1', 'member-2', 'member-3', 'done'];
    assert.deepEqual(await ids(upgrade()), steps.toSpliced(5, 0, 'no-return'));
    assert.deepEqual(await ids(upgrade('3.4.24')), steps);
  });

  it('a member that is up leaves last, one that is down first', async () => {
    const ids = async (runbook: Runbook): Promise<string> =>
      (await toRunbookFile(runbook)).steps.map(({ id }) => id).join(' ');
    assert.equal(await ids(replacement()), 'gone snapshot preview remove start add vote healthy');
    assert.equal(await ids(replacement(member('n3'))), 'snapshot preview start add vote remove stop-old healthy');
  });

  describe('the script', () => {
    onlyOnLinux('setsid');
    let root: string;
    beforeEach(() => (root = temporaryDirectory('raft-inspector-script-')));
    afterEach(() => fs.rmSync(root, { recursive: true, force: true }));

    /** Without a terminal, as from cron. */
    async function run(steps: Runbook['steps'], env: Record<string, string> = {}, ...words: string[]) {
      const runbook = { title: 'x', before: [], after: [], steps, blanks: [ENDPOINT] };
      const text = (await runbookText(runbook, 'sh')).replace(/^cd .*$/m, `cd ${quote(root)}`);
      fs.writeFileSync(path.join(root, 'x.sh'), text);
      const options = { cwd: root, encoding: 'utf8', env: { ...process.env, ...env } } as const;
      const { status, stderr } = spawnSync('setsid', ['--wait', 'sh', 'x.sh', ...words], options);
      const ran = fs.existsSync(path.join(root, 'ran')) ? fs.readFileSync(path.join(root, 'ran'), 'utf8') : '';
      return { status, stderr, ran };
    }
    const step = (id: string, more: object) => ({ id, title: HOSTILE, text: [], ...more });

    it('needs its values, stops at what fails, and goes on there', async () => {
      const steps = [
        step('a', { commands: [`printf %s "$ENDPOINT" >>ran`] }),
        step('b', { commands: ['test -e go', 'printf b >>ran'] }),
        step('c', { wait: 'test -e ran', timeout: '1s' }),
      ];
      const missing = await run(steps);
      assert.deepEqual([missing.status, missing.ran], [2, '']);
      assert.match(missing.stderr, /ENDPOINT is not filled in: where a member takes clients/);
      const env = { ENDPOINT: '$(id); "x"' };
      const stopped = await run(steps, env);
      assert.deepEqual([stopped.status, stopped.ran], [1, env.ENDPOINT]);
      assert.match(stopped.stderr, /Stopped in step 2, exit 1\. To go on there: sh x\.sh 2/);
      fs.writeFileSync(path.join(root, 'go'), '');
      const rest = await run(steps, env, '2');
      assert.deepEqual([rest.status, rest.ran], [0, `${env.ENDPOINT}b`], rest.stderr);
    });

    it('stops at a question when there is nobody to ask', async () => {
      const { status, stderr, ran } = await run([
        step('a', { gate: 'Is it off?' }),
        step('b', { commands: ['printf b >ran'] }),
      ]);
      assert.deepEqual([status, ran], [5, '']);
      assert.match(stderr, /Is it off\?\nOnly a person can answer this/);
    });
  });
});
