import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { startWords, verifyByHand, verifyCommand } from '../../src/cli/recover/after-apply.ts';
import { closing, toFailure } from '../../src/cli/frame/failure.ts';
import { createProgressDisplay } from '../../src/cli/frame/progress.ts';
import { applyLines } from '../../src/cli/render/apply.ts';
import { planScreen } from '../../src/cli/render/plan.ts';
import { createStyle, displayWidth } from '../../src/cli/render/style.ts';
import { UsageError } from '../../src/engine/errors.ts';
import type { ApplyReport } from '../../src/engine/model/apply-report.ts';
import type { RecoveryPlan } from '../../src/engine/model/plan.ts';
import type { MemberId } from '../../src/engine/model/raft.ts';
import { planOf } from '../helpers/recover-native.ts';
import { ROOT } from '../helpers/cli.ts';
import { samplePlan } from '../helpers/sample-case.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';
import { formatCommand } from '../../src/engine/model/command.ts';
import { undoCommand } from '../../src/engine/operations/install/plan/commands.ts';
import { shellQuote } from '../../src/engine/model/shell-quote.ts';

const starting = (...start: string[]): Pick<RecoveryPlan, 'steps'> => ({
  steps: [{ id: 'swap', kind: 'swap', target: '/srv/sample/etcd', before: null, after: { start } }],
});

async function verifyLine(...given: Parameters<typeof verifyCommand>): Promise<string | null> {
  const verify = await verifyCommand(...given);
  return verify === null ? null : formatCommand(verify);
}

describe('what to type after an apply', () => {
  it('verify as it can be typed: the plan knows the way, or the environment, or it is the usual port', async () => {
    assert.equal(await verifyLine(samplePlan(), {}, undefined, {}), 'raft-inspector recover verify');
    const plan = samplePlan({ connection: null });
    assert.equal(
      await verifyLine(plan, { case: 'a b' }, undefined, {}),
      "raft-inspector recover verify --case 'a b' --endpoint http://10.0.0.11:2379",
    );
    assert.equal(
      await verifyLine(plan, {}, undefined, { ETCDCTL_ENDPOINTS: '10.0.0.11:2379' }),
      'raft-inspector recover verify',
    );
    assert.equal(
      await verifyLine(samplePlan({ store: 'native', connection: null }), {}, undefined, {}),
      'raft-inspector recover verify',
    );
  });

  it(
    'verify of a member of our own engine: where it advertises, and places to fill in ' +
      'for certificates that it must have',
    async () => {
      const native = (address: string | null, more: Partial<RecoveryPlan> = {}): RecoveryPlan =>
        samplePlan({ store: 'native', target: 'native', connection: null, parameters: { address }, ...more });
      const places = "--cacert '<CA certificate file>' --cert '<client certificate file>' --key '<its key file>'";
      assert.equal(
        await verifyLine(native('10.0.0.11:7001'), { plan: 'a b.json' }, undefined, {}),
        `raft-inspector recover verify 'a b.json' --endpoint 10.0.0.11:7001 ${places}`,
      );
      assert.equal(
        await verifyLine(native('127.0.0.1:7001'), {}, undefined, {}),
        'raft-inspector recover verify --endpoint 127.0.0.1:7001',
      );
      const known = { endpoints: [], cacert: 'ca.crt', cert: 'me.crt', key: 'my key' };
      assert.equal(
        await verifyLine(native('n1:7001', { connection: known }), {}, undefined, {}),
        "raft-inspector recover verify --endpoint n1:7001 --cacert ca.crt --cert me.crt --key 'my key'",
      );
      assert.equal(
        await verifyLine(native('n1:7001', { connection: { ...known, endpoints: ['n1:7001'] } }), {}, undefined, {}),
        'raft-inspector recover verify',
      );
      assert.equal(
        await verifyLine(native('n1:7001'), {}, undefined, { RAFT_INSPECTOR_ENDPOINTS: 'n1:7001' }),
        'raft-inspector recover verify',
      );
      assert.equal(await verifyLine(native(null), {}, undefined, {}), 'raft-inspector recover verify');
    },
  );

  it('verify of a real directory of our own engine can be typed as it is', async () => {
    const plan = await planOf([path.join(ROOT, 'fixtures/native/v1-healthy/n1')]);
    assert.equal(
      await verifyLine(plan, { plan: 'my plan.json' }, undefined, {}),
      "raft-inspector recover verify 'my plan.json' --endpoint 127.0.0.1:7001",
    );
    const moved = await planOf([path.join(ROOT, 'fixtures/native/v1-healthy/n1')], { selfAddress: '10.0.0.21:7001' });
    assert.match((await verifyLine(moved, {}, undefined, {})) ?? '', /--endpoint 10\.0\.0\.21:7001 --cacert /);
  });

  it('built elsewhere, the server is started on what was built', () => {
    const etcd = samplePlan(
      starting('Start etcd as usual, of the same minor version, WITHOUT --x', 'Left on, it drops members'),
    );
    assert.deepEqual(startWords(etcd, '/srv/out dir'), [
      "Start etcd as usual, of the same minor version, WITHOUT --x; this time with --data-dir '/srv/out dir'",
    ]);
    assert.deepEqual(startWords(etcd, '/srv/out.tgz'), [
      'unpack /srv/out.tgz into a new directory',
      'Start etcd as usual, of the same minor version, WITHOUT --x; this time on that directory',
    ]);
    const native = samplePlan({
      store: 'native',
      product: null,
      ...starting('start it with a configuration that says member: {id: n1-g1}'),
    });
    assert.deepEqual(startWords(native, '/srv/out'), [
      'start it with a configuration that says member: {id: n1-g1}; this time with dataDir: /srv/out',
    ]);
    assert.deepEqual(startWords(samplePlan({ store: 'raft-boltdb', product: 'consul', ...starting() }), '/srv/$&'), [
      "start it with -data-dir '/srv/$&'",
    ]);
  });

  it('the way back can be typed: the plan is named, however it was found', () => {
    const plan = samplePlan();
    assert.deepEqual(
      [{}, { case: 'my case' }, { plan: 'p 1.json' }].map((name) => formatCommand(undoCommand(plan, name))),
      [
        'raft-inspector recover undo 5c2e91',
        "raft-inspector recover undo 5c2e91 --case 'my case'",
        "raft-inspector recover undo 'p 1.json'",
      ],
    );
    const lines = [
      ...planScreen(
        plan,
        createStyle({ width: 120 }),
        new Date('2026-03-14T02:30:00Z'),
        formatCommand(undoCommand(plan, { case: 'my case' })),
      ),
    ];
    assert.ok(
      lines.some((line) => line.startsWith("  Undo        raft-inspector recover undo 5c2e91 --case 'my case', until")),
      lines.join('\n'),
    );
  });

  it('no command where none speaks to such clusters', async () => {
    const plan = samplePlan({ store: 'raft-boltdb', product: 'rqlite' });
    assert.equal(await verifyLine(plan, {}, undefined, {}), null);
    assert.equal(verifyByHand(plan), 'check with the tools of rqlite: one leader, n1 alone, a write accepted');
  });

  it('asks Consul on its own host, unless the environment says where it is', async () => {
    const plan = samplePlan({ store: 'raft-boltdb', product: 'consul', connection: null });
    const asked = 'raft-inspector recover verify --endpoint http://127.0.0.1:8500';
    assert.equal(await verifyLine(plan, {}, null, {}), asked);
    assert.equal(await verifyLine(plan, {}, null, { CONSUL_HTTP_ADDR: 'c1:8500' }), 'raft-inspector recover verify');
  });

  it('how the server is started: as the plan says first, whole', () => {
    assert.deepEqual(startWords(samplePlan(starting('Start etcd WITHOUT --x', 'Left on, it drops members'))), [
      'Start etcd WITHOUT --x',
    ]);
    assert.deepEqual(startWords(samplePlan(starting('start it with member: {id: n2}, clusterId: abc'))), [
      'start it with member: {id: n2}, clusterId: abc',
    ]);
    assert.deepEqual(startWords(samplePlan(starting('Start it with -bind=127.0.0.1:23420'))), [
      'Start it with -bind=127.0.0.1:23420',
    ]);
  });

  it('a member of a practice cluster is started and reached through it', async () => {
    const lab = temporaryDirectory('raft-inspector-words-');
    try {
      fs.writeFileSync(path.join(lab, 'lab.json'), '{}');
      const plan = samplePlan({ store: 'native', connection: null, dataDir: path.join(lab, 'n2') });
      const place = shellQuote(path.relative('', lab));
      assert.deepEqual(
        [startWords(plan), await verifyLine(plan, {}, undefined, {})],
        [[`raft-inspector lab start n2 --dir ${place}`], `raft-inspector recover verify --lab ${place}`],
      );
    } finally {
      fs.rmSync(lab, { recursive: true, force: true });
    }
  });
});

describe('screens of a recovery where a terminal is narrow', () => {
  const long = '/srv/a long directory/with many parts/that no row of a terminal can hold/whatever one does about it';
  const report: ApplyReport = {
    planId: 'x',
    state: 'preview',
    dataDir: long,
    result: long,
    backup: null,
    steps: [],
    refusals: [],
    neededBytes: 1,
    freeBytes: 14_000_000_000,
    durationMs: 1,
    checks: [
      ['in use', 'no process uses the directory'],
      ['files', '4 of 4 files as in the evidence'],
      ['member', 'member n1 of 8c6d8b45601ffaf2'],
      ['space', ''],
      ['rehearsed', 'rehearsed 03:24'],
    ].map(([name = '', detail = '']) => ({ name, ok: true, detail })),
  };

  it('facts stand side by side as far as there is room, and no row is broken in its middle', () => {
    const steps: RecoveryPlan['steps'] = [
      { id: 'backup', kind: 'backup', target: `${long}.ri/5c2e91`, before: null, after: null },
    ];
    const lines = [
      ...planScreen(
        samplePlan({ steps, changes: [] }),
        createStyle({ width: 80, terminal: true }),
        new Date('2026-03-14T02:30:00Z'),
      ),
    ];
    for (const line of lines) assert.ok(displayWidth(line) <= 80, line);
    assert.deepEqual(lines.slice(0, 5), [
      'PLAN 5c2e91  make n1 a cluster of one',
      `  ${lines[1]?.trim()}`,
      '  voters      n1 n2 n3 -> n1             last        2/555 -> 2/557',
      '  commit      554 -> 557                 in doubt    555 -> kept',
      '  revision    513, kept; restart watchers',
    ]);
    assert.match(lines[1] ?? '', /^ {2}LOSS UNKNOWN, planned \d\d:\d\d \S+ by root on cp-1$/);
    const backup = lines.findIndex((line) => line.startsWith('  1 backup    1 file, '));
    assert.match(lines[backup + 1] ?? '', /^ {14}\S/);
  });

  it('a plan calls each server by a name of its own', () => {
    const members = ['aaaa', 'bbbb', 'cccc'].map((end, at) => ({
      id: `00000000-0000-4000-8000-00000000${end}` as MemberId,
      name: at < 2 ? 'default' : null,
      addresses: [],
      role: 'voter' as const,
    }));
    const sample = samplePlan();
    const voters = members.map((member) => member.id);
    const outcome = { ...sample.outcome, voters, memberId: voters[0] ?? null };
    const lines = planScreen(samplePlan({ cluster: { clusterId: null, members }, outcome }), createStyle());
    assert.match(
      [...lines].join('\n'),
      /\n {2}voters {6}\.\.0000bbbb \.\.0000cccc n1 -> n1 \.\.0000bbbb \.\.0000cccc\n/,
    );
  });

  it('the verdict goes below as a whole; checks stand in columns', () => {
    const wide = [
      ...applyLines(
        { ...report, dataDir: '/srv/sample/etcd', result: '/srv/sample/etcd' },
        samplePlan(),
        createStyle({ width: 100, terminal: true }),
      ),
    ];
    const starts = wide.slice(1, 3).map((line) => [...line.matchAll(/(?<= )ok {2}/g)].map((array) => array.index));
    assert.deepEqual(starts, [
      [2, 41],
      [2, 41, 80],
    ]);
    const narrow = [...applyLines(report, samplePlan(), createStyle({ width: 80, terminal: true }))];
    assert.ok(narrow.includes('  LOSS UNKNOWN (best effort)'), narrow.join('\n'));
    for (const line of narrow) assert.ok(displayWidth(line) <= 80, line);
  });
});

describe('steps while they run', () => {
  function recorded(terminal: boolean): {
    at: (ms: number) => void;
    note: ReturnType<ReturnType<typeof createProgressDisplay>['steps']>;
    report: (done: number) => void;
    said: string[];
    clear: () => void;
  } {
    let time = 0;
    const said: string[] = [];
    const display = createProgressDisplay({ terminal, columns: 80, now: () => time, write: (text) => said.push(text) });
    return {
      said,
      note: display.steps(['backup', 'build', 'check', 'swap']),
      at: (ms) => (time = ms),
      report: (done) => display.report(done, 100, 'reading'),
      clear: () => display.clear(),
    };
  }

  it('what is done, what runs with its own bar, and what is to come; painted over, and gone before the answer', () => {
    const { said, note, at, report, clear } = recorded(true);
    note('backup', 'started');
    at(400);
    note('backup', 'done');
    note('build', 'started');
    assert.deepEqual(said, [], 'nothing within the first second');
    at(2400);
    report(50);
    assert.deepEqual(said.join('').replaceAll('\u001b[K', '').split('\n'), [
      '\r  1 backup    done   0.4 s',
      '  2 build      50%  [##########..........]  reading, 2.0 s left',
      '  3 check',
      '  4 swap',
    ]);
    note('build', 'failed');
    assert.deepEqual((said.at(-1) ?? '').replaceAll('\u001b[K', '').split('\n').slice(0, 2), [
      '\r\u001b[3A  1 backup    done   0.4 s',
      '  2 build     FAIL   2.0 s',
    ]);
    clear();
    assert.equal(said.at(-1), '\r\u001b[3A\u001b[J');
  });

  it('off a terminal a line now and then, with the step it is about', () => {
    const { said, note, at, report } = recorded(false);
    note('backup', 'started');
    at(11_000);
    report(50);
    assert.deepEqual(said, ['  backup   50%  [##########..........]  reading, 11 s left\n']);
  });
});

describe('words around a recovery', () => {
  it('a value that does not parse is told in one line', () => {
    const thrown = new UsageError(
      'Parsing --timeout \n\t"banana" is not a duration\nSee more help with --help',
      'Write 5s',
    );
    assert.deepEqual(toFailure(thrown, 'recover show').body, {
      code: 'USAGE',
      message: '--timeout: "banana" is not a duration',
      hint: 'Write 5s',
    });
  });

  it('says what nothing can lift', () => {
    const manner = { errorStyle: createStyle(), errorColour: 'plain' as const };
    assert.equal(closing([], 4, manner, 'process-running'), 'exit 4, refused, cannot be overridden\n');
    assert.equal(closing([], 4, manner, 'certain-loss'), 'exit 4, refused\n');
  });
});
