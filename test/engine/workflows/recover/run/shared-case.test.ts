import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { Change } from '../../../../../src/engine/operations/change/change.ts';
import { readRecords } from '../../../../../src/engine/operations/change/records.ts';
import type { Host } from '../../../../../src/engine/sites/host.ts';
import type { RecordPlace } from '../../../../../src/engine/sites/transport.ts';
import { followRecord } from '../../../../../src/engine/workflows/recover/run/follow-record.ts';
import { type JournalEntry, RunJournal } from '../../../../../src/engine/workflows/recover/run/journal.ts';
import type { RunOptions } from '../../../../../src/engine/workflows/recover/run/options.ts';
import { readLatestReport } from '../../../../../src/engine/workflows/recover/run/report.ts';
import { chooseCase } from '../../../../../src/engine/workflows/recover/run/run-case.ts';
import { describeRun, refuseNewerRecord } from '../../../../../src/engine/workflows/recover/run/shared-case.ts';
import { runJson } from '../../../../helpers/cli.ts';
import { temporaryDirectory } from '../../../../helpers/temporary-directory.ts';

const HOSTS = [{ name: 'etcd-0', target: 'k8s://a/etcd-0' } as Host];
const NAMES = { statefulset: 'a/etcd' };
const LOSS = { verdict: 'possible', lines: ['Writes after entry 7 may be lost.'] };

function confirmed(runId: string, generation = 1): JournalEntry {
  const preview = {
    summary: 'The majority is lost.',
    source: 'etcd-0',
    loss: LOSS,
    risks: [],
    hosts: [{ host: 'etcd-0', action: 'recover' }],
    voters: { healthy: 0, wanted: 3 },
  };
  const hints = { serviceStop: 'stop --password secret' };
  return {
    event: 'confirmed',
    runId,
    by: 'alice',
    generation,
    preview,
    targets: ['root@other'],
    hints,
    hasIdentity: false,
    running: [],
  } as unknown as JournalEntry;
}

const rebuild = (plan: string) =>
  ({
    event: 'rebuild',
    rebuild: { host: 'etcd-0', changeId: 'c-1', from: { plan }, former: {} },
    loss: LOSS,
  }) as unknown as JournalEntry;

describe('the record of a run beside its servers', () => {
  const before = process.cwd();
  let root: string;
  let files: Map<string, string>;
  let isShared: boolean;
  let known = { name: 'etcd-0', machine: null };

  /** Stands in for a host, or for the ConfigMap. */
  const place = (): RecordPlace => ({
    name: 'the record',
    ...(isShared && { isShared }),
    knownAs: () => known,
    read: async () => files,
    write: async (name, text) => void files.set(name, text),
  });
  const records = () => readRecords([place()]);
  const events = (name: string): string[] => new RunJournal(name).lines.map(({ event }) => event);

  /** Each operator has a working directory. */
  function workAs(operator: string): void {
    fs.mkdirSync(path.join(root, operator), { recursive: true });
    process.chdir(path.join(root, operator));
  }

  async function follow(caseDir?: string) {
    const options = { hosts: HOSTS, names: NAMES, hints: {}, caseDir } as unknown as RunOptions;
    return followRecord(await records(), new RunJournal(caseDir ?? chooseCase(HOSTS)), options);
  }

  function note(caseDir: string, ...entries: JournalEntry[]): () => Promise<void> {
    fs.mkdirSync(caseDir, { recursive: true });
    const journal = new RunJournal(caseDir);
    for (const entry of entries) journal.note(entry);
    return async () => {
      const change = await Change.begin({ command: 'recover run', kind: 'recovery', hosts: [], lock: 'strict' });
      await change.record(await records(), describeRun(journal)).end(journal.isOpen, true);
      await change.release();
    };
  }

  async function beginRebuild(): Promise<void> {
    workAs('alice');
    const publish = note('case-etcd-0', confirmed('1'), rebuild('plan.json'), { event: 'rebuilt' });
    fs.writeFileSync('case-etcd-0/plan.json', 'the plan');
    await publish();
  }

  beforeEach(() => void ([root, files, isShared] = [temporaryDirectory('raft-inspector-record-'), new Map(), false]));
  afterEach(() => {
    known = { name: 'etcd-0', machine: null };
    process.chdir(before);
    fs.rmSync(root, { recursive: true });
  });

  it("brings the journal and the plan to an empty directory, with that operator's own hosts", async () => {
    await beginRebuild();
    assert.doesNotMatch([...files.values()].join(), /secret/);
    workAs('bob');
    const { directory, notices } = await follow();
    assert.equal(directory, 'case-etcd-0');
    assert.match(notices.join(), /continues the run that alice began/);
    assert.equal(fs.readFileSync('case-etcd-0/plan.json', 'utf8'), 'the plan');
    const [line] = new RunJournal('case-etcd-0').all('confirmed');
    assert.deepEqual([line?.targets, line?.hints, line?.names], [['k8s://a/etcd-0'], {}, NAMES]);
  });

  it('keeps lines that were not yet recorded, until somebody else has finished the run', async () => {
    await beginRebuild();
    note('case-etcd-0', { event: 'serving' });
    assert.equal((await follow()).directory, undefined);
    assert.equal(events('case-etcd-0').at(-1), 'serving');
    const stale = new RunJournal('case-etcd-0');
    refuseNewerRecord(await records(), stale);

    workAs('bob');
    await follow();
    await note('case-etcd-0', { event: 'done' })();
    const finished = await records();
    assert.throws(() => refuseNewerRecord(finished, stale), { rule: 'hosts-changed' });
    workAs('alice');
    assert.equal((await follow()).directory, 'case-etcd-0.2');
    assert.deepEqual(events('case-etcd-0'), ['confirmed', 'rebuild', 'rebuilt', 'done']);
    workAs('carol');
    assert.deepEqual(await follow(), { notices: [], earlierLoss: null });
  });

  it('reports what a colleague has finished, and not the answer that the own case has kept', async () => {
    await beginRebuild();
    fs.writeFileSync('case-etcd-0/run.json', JSON.stringify(readLatestReport('case-etcd-0')));
    workAs('bob');
    await follow();
    await note('case-etcd-0', { event: 'ended', healthy: 3, risks: ['Keep the old voters off.'] }, { event: 'done' })();
    workAs('alice');
    await follow();
    const { state, voters, risks } = readLatestReport('case-etcd-0');
    assert.deepEqual([state, voters.healthy, risks], ['done', 3, ['Keep the old voters off.']]);
  });

  it('takes the place of a damaged case, which is left as it is', async () => {
    await beginRebuild();
    fs.appendFileSync('case-etcd-0/run.ndjson', '\0\0\0\n');
    const { directory } = await follow();
    assert.deepEqual([directory, events(directory)], ['case-etcd-0.2', ['confirmed', 'rebuild', 'rebuilt']]);
    fs.writeFileSync('case-etcd-0/run.json', '{}');
    assert.throws(() => readLatestReport('case-etcd-0'), /not a line of a journal/);
  });

  it('begins a new run in a new case on hosts, with the stated loss, and that closes the first case', async () => {
    await beginRebuild();
    workAs('bob');
    const { directory, earlierLoss } = await follow('mine');
    assert.equal(directory, undefined);
    assert.deepEqual(earlierLoss, {
      verdict: 'possible',
      lines: [`The unfinished recovery has stated: ${LOSS.lines[0]}`],
    });
    await note('mine', confirmed('2'), { event: 'done' })();
    workAs('alice');
    const again = await follow();
    assert.equal(again.directory, 'case-etcd-0.2');
    assert.match(again.notices.join(), /case-etcd-0 is closed/);
    assert.equal((await follow('case-etcd-0')).isOvertaken, true);
  });

  it('continues a run that could not be recorded, in preference to an older one that was', async () => {
    await beginRebuild();
    workAs('bob');
    note('case-etcd-0', confirmed('2', 2));
    assert.deepEqual(await follow(), { notices: [], earlierLoss: null });
  });

  it('does not prefer an unrecorded run because the clock of its laptop is ahead', async () => {
    await beginRebuild();
    for (const [operator, generation, notice] of [
      ['bob', 0, /continues the run that alice began/],
      ['carol', 1, /know nothing of each other/],
    ] as const) {
      workAs(operator);
      fs.mkdirSync('case-etcd-0');
      fs.writeFileSync(
        'case-etcd-0/run.ndjson',
        `${JSON.stringify({ ...confirmed('2', generation), at: '2999-01-01T00:00:00Z' })}\n`,
      );
      assert.match((await follow()).notices.join(), notice);
    }
  });

  it('gives the own case the names by which the same hosts are called now', async () => {
    const machine = { system: 'image', links: ['1'] };
    known = { name: 'etcd-0', machine };
    await beginRebuild();
    known = { name: '10.0.0.1', machine };
    const hosts = [{ name: '10.0.0.1', target: 'ops@10.0.0.1' }];
    const { directory } = followRecord(await records(), new RunJournal('case-new'), { hosts, hints: {} });
    const journal = new RunJournal(directory);
    assert.deepEqual(
      [directory, journal.rebuild.host, journal.binding.targets],
      ['case-etcd-0', '10.0.0.1', ['ops@10.0.0.1']],
    );
  });

  it('calls the earlier loss unknown if the record is damaged, or names a plan outside the case', async () => {
    workAs('alice');
    fs.writeFileSync('plan.json', '');
    await note('case-etcd-0', confirmed('1'), rebuild('../plan.json'))();
    workAs('bob');
    for (const text of [files.get('recovery.json') ?? '', '{"format":1', '']) {
      files.set('recovery.json', text);
      const { directory, earlierLoss } = await follow();
      assert.deepEqual([directory, earlierLoss?.verdict], [undefined, 'possible']);
      assert.match(earlierLoss?.lines[0] ?? '', /not known .* damaged/);
    }
  });

  describe('in a ConfigMap', () => {
    beforeEach(() => void (isShared = true));

    it('is continued in a new case, and is not copied over the case of another run', async () => {
      await beginRebuild();
      workAs('bob');
      assert.equal((await follow('mine')).directory, 'mine');
      note('other', confirmed('2'), { event: 'done' });
      await assert.rejects(follow('other'), /holds another run than/);
    });

    it('is found by recover status before it has a plan', async () => {
      workAs('alice');
      await note('case-etcd-0', confirmed('1'))();
      workAs('bob');
      await follow();
      const { exit, next } = runJson(['recover', 'status'], { cwd: process.cwd() }).envelope;
      assert.deepEqual([exit.code, next], [8, ['raft-inspector recover run --statefulset a/etcd --case case-etcd-0']]);
    });
  });
});
