import assert from 'node:assert/strict';
import { waysPastDoubt } from '../../../../../src/cli/recover/rewind.ts';
import { command, formatCommand } from '../../../../../src/engine/model/command.ts';
import fs from 'node:fs';
import type { RestoreTarget, RunReport } from '../../../../../src/engine/model/run-report.ts';
import { NO_RECORDS } from '../../../../../src/engine/operations/change/records.ts';
import { RunJournal } from '../../../../../src/engine/workflows/recover/run/journal.ts';
import type { RunOptions } from '../../../../../src/engine/workflows/recover/run/options.ts';
import {
  describeLeftRewind,
  OtherTargetError,
  refuseOtherTarget,
  judgeRepetition,
} from '../../../../../src/engine/workflows/recover/run/rewind.ts';
import { continueRunCommand } from '../../../../../src/engine/workflows/recover/run/run-case.ts';
import { runCli } from '../../../../helpers/cli.ts';
import { temporaryDirectory } from '../../../../helpers/temporary-directory.ts';

const BEFORE = '2026-03-14T09:30:00.000Z';
const LOSS = { verdict: 'certain', lines: [] };
const PREVIEW = {
  confirm: 'c1',
  rewind: { time: BEFORE },
  hosts: [{ host: 'a' }],
  loss: LOSS,
} as unknown as RunReport;
const REBUILT = [{ event: 'rebuild', rebuild: { host: 'a', changeId: '1' }, loss: LOSS }, { event: 'rebuilt' }];

const optionsOf = (options: Partial<RunOptions>) => ({ repo: 'repo', ...options }) as RunOptions;

describe('recover run: a rewind and the runs before it, in a made-up journal', () => {
  let directory: string;
  beforeEach(() => (directory = temporaryDirectory('raft-inspector-rewind-')));
  afterEach(() => fs.rmSync(directory, { recursive: true, force: true }));

  function journalOf(target: RestoreTarget | undefined, later: object[] = [], runId = 'first'): RunJournal {
    const journal = new RunJournal(directory);
    const flags = { targets: ['a'], repo: 'repo', replace: ['a'], target };
    for (const entry of [{ event: 'confirmed', runId, preview: PREVIEW, ...flags }, ...later])
      journal.note(entry as never);
    return journal;
  }

  const cases: [string, RestoreTarget | undefined, object[], Partial<RunOptions>, boolean][] = [
    ['the same time', { before: BEFORE }, REBUILT, { beforeMs: Date.parse(BEFORE) }, false],
    ['another point before any data is replaced', { before: BEFORE }, [], { until: 5 }, false],
    ['another point afterwards', { before: BEFORE }, REBUILT, { until: 5 }, true],
    ['another timeline afterwards', { until: 5 }, REBUILT, { until: 5, timeline: 1 }, true],
    ['no point before any data is replaced', { before: BEFORE }, [], {}, true],
    ['no point afterwards', { before: BEFORE }, REBUILT, {}, false],
    ['a point after a restore without one', undefined, REBUILT, { until: 5 }, true],
    ['a timeline after a restore without one', undefined, REBUILT, { timeline: 1 }, true],
    ['another point after the run is done', { before: BEFORE }, [...REBUILT, { event: 'done' }], { until: 5 }, false],
  ];
  for (const [title, target, later, given, isRefused] of cases)
    it(`${isRefused ? 'refuses' : 'accepts'} ${title}`, () => {
      const check = () => refuseOtherTarget(journalOf(target, later), optionsOf(given));
      if (isRefused) assert.throws(check, OtherTargetError);
      else check();
    });

  it('prints the target for as long as the run needs it', () => {
    const journal = journalOf({ until: 5, timeline: 2 });
    const notice = describeLeftRewind(journal, optionsOf({ repo: undefined }));
    assert.match(notice ?? '', /--repo repo --until 5 --timeline 2 --replace a /);
    for (const entry of REBUILT) journal.note(entry as never);
    assert.equal(describeLeftRewind(journal, optionsOf({ repo: undefined })), null);
    assert.doesNotMatch(formatCommand(continueRunCommand(journal)), /--repo/);
  });

  it('keeps the word of an unfinished run, and has a new one after each finished run', () => {
    const confirm = (journal: RunJournal) => judgeRepetition(PREVIEW, journal, NO_RECORDS);
    assert.equal(confirm(journalOf({ until: 5 }, REBUILT)).confirm, 'c1');
    const done = [...REBUILT, { event: 'done' }];
    const second = confirm(journalOf({ until: 5 }, done, 'second'));
    const third = confirm(journalOf({ until: 5 }, [...done, { event: 'undone' }], 'third'));
    assert.equal(new Set(['c1', second.confirm, third.confirm]).size, 3);
    assert.match(second.discarded.join(), /Every write since then is discarded/);
    assert.deepEqual(third.discarded, []);
    assert.notEqual(confirm(journalOf(undefined, [], 'repair')).confirm, 'c1', 'an open run that is no rewind');
  });
});

describe('recover run: the flags of a rewind', () => {
  for (const [flags, message] of [
    [`--before ${BEFORE}`, /need the log of a backup repository/],
    ['--snapshot night.db --until 5', /need the log of a backup repository/],
    ['--repo repo --until 5 --keep a', /cannot be combined with a rewind/],
    ['--repo repo --before 09:30', /not a time with a zone/],
  ] as const)
    it(`refuses ${flags} before it looks for hosts`, () => {
      const { code, stderr } = runCli(['recover', 'run', ...flags.split(' ')]);
      assert.equal(code, 2);
      assert.match(stderr, message);
    });
});

describe('a replay that is not proven to continue its snapshot', () => {
  it('offers the snapshot alone first, and keeps what was given', () => {
    const shown = command('recover run', [], { host: ['a,b,c'], snapshot: 'x.db', override: ['nodes-unreachable'] });
    const hosts = [{ host: 'a' }, { host: 'b' }, { host: 'c', action: 'missing' }];
    const given = 'raft-inspector recover run --host a,b,c --snapshot x.db --override nodes-unreachable';
    const ways = (rule: string) =>
      waysPastDoubt(rule, { hosts } as unknown as RunReport, shown, ['nodes-unreachable']).map((way) =>
        formatCommand(way),
      );
    assert.deepEqual(ways('history-unproven'), [`${given} --replace a,b`, `${given} --override history-unproven`]);
    assert.deepEqual(ways('other-history'), []);
  });
});
