// The records of descent, in a real directory and in real files beside a server.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { placeWithoutHosts } from '../../src/engine/sites/record-places.ts';
import type { RecordPlace } from '../../src/engine/sites/transport.ts';
import { readCatalog } from '../../src/engine/workflows/repository/catalog.ts';
import {
  type Descent,
  readDescents,
  recordInStore,
  recordOnHosts,
} from '../../src/engine/workflows/repository/descent.ts';
import { DirectoryStore } from '../../src/engine/workflows/repository/directory-store.ts';
import { prune } from '../../src/engine/workflows/repository/prune.ts';
import { describeReplaced, recordUndo } from '../../src/engine/workflows/recover/run/record-descent.ts';
import { refuseRewound } from '../../src/engine/workflows/repository/rewound.ts';
import { saveToRepository } from '../../src/engine/workflows/repository/save.ts';
import { ROOT } from '../helpers/cli.ts';
import { MemoryStore } from './model/memory-store.ts';
import { makeCluster } from './stand-in-cluster.ts';

const RESTORE: Descent = {
  format: 1,
  id: 'run-1',
  kind: 'restore',
  at: '2026-03-01T10:00:00.000Z',
  product: 'consul',
  from: { members: ['old'], index: 5 },
  to: { members: ['new'], index: 5, revision: null },
  leavesEntries: false,
};

describe('the records of descent', () => {
  let directory: string;
  let store: DirectoryStore;
  let place: RecordPlace;
  const onHost = (): string => path.join(place.name, 'descent.json');
  const save = (name: string, overrides: string[] = []) =>
    saveToRepository(
      store,
      { ...makeCluster(name), findRecordPlaces: async () => [place] },
      { recipients: undefined, overrides },
    );
  const isRefusal = (pattern: RegExp) => ({ rule: 'other-cluster', message: pattern });

  beforeEach(async () => {
    directory = fs.mkdtempSync(path.join(os.tmpdir(), 'descent-'));
    store = new DirectoryStore(path.join(directory, 'repo'));
    place = placeWithoutHosts('consul', directory);
    await save('old');
  });
  afterEach(() => fs.rmSync(directory, { recursive: true, force: true }));

  it('are needed by another cluster, which leaves nothing behind, and has a way forward', async () => {
    await assert.rejects(save('new'), { rule: 'other-cluster', hint: /once with --override other-cluster/ });
    assert.equal((await readCatalog(store)).contents.refusal, null);
    assert.equal((await save('new', ['other-cluster'])).record.timeline, 2);
    assert.equal((await save('new')).relation, 'continues');
  });

  for (const where of ['the host', 'the repository'])
    it(`admit a restored cluster once, from ${where} alone, and stay settled after a prune`, async () => {
      const problems = await (where === 'the host'
        ? recordOnHosts([place], RESTORE)
        : recordInStore(async () => store, RESTORE));
      assert.deepEqual(problems, []);
      assert.equal((await save('new')).record.timeline, 2);
      await save('new');
      await prune(store, { keep: 1, keepWithinMs: undefined, act: true });
      assert.deepEqual(
        (await readCatalog(store)).backups.map(({ record }) => record.settles),
        [['run-1']],
      );
    });

  it('admit no copy once the original has been backed up again', async () => {
    await recordInStore(async () => store, RESTORE);
    await save('old');
    await assert.rejects(save('new'), { rule: 'other-cluster' });
  });

  it('keep the newest state from being restored after a rewind, until a snapshot or an undo follows', async () => {
    const rewind = { ...RESTORE, kind: 'rewind', hasStarted: true, from: { members: ['old'], index: 3, timeline: 1 } };
    const refuse = async (descents, target = {}) => {
      const catalog = await readCatalog(store);
      return refuseRewound(
        { origin: { catalog, backup: catalog.backups[0] }, complete: { index: 5 } },
        descents,
        target,
      );
    };
    assert.match((await refuse([rewind])).hint, /add --until 3\. .* add --until 5$/);
    assert.equal(await refuse([rewind], { until: 5 }), null);
    assert.equal(await refuse([{ ...rewind, hasStarted: undefined }]), null);
    assert.equal(await refuse([rewind, { ...RESTORE, id: 'run-1-undone', kind: 'undo' }]), null);
    await recordInStore(async () => store, rewind);
    await save('new');
    assert.equal(await refuse([rewind]), null);
  });

  it('vouch for the cluster that an undo brings back only if that has held all that the backups do', async () => {
    const catalog = await readCatalog(store);
    const undo = async (changeId: string, memberId: string, index: number, refusal = null) => {
      const origin = { catalog: { ...catalog, refusal }, backup: catalog.backups[0] };
      const course = { situation: 'restore', hosts: [], backup: { snapshot: {}, kin: ['old'], fetched: { origin } } };
      const report = { memberId, confState: { voters: [memberId] }, lastEntry: { index }, commitFloor: index };
      const replaced = describeReplaced(course, { disks: [{ evidence: { report, configurations: [] } }] });
      const rebuild = { changeId, from: { restored: '' }, memberId: 'new', former: { lastIndex: 5 }, replaced };
      const lines = { rebuild: [{ rebuild }], starting: [{}], confirmed: [{ repo: store.location }] };
      const warnings: string[] = [];
      await recordUndo({ all: (event) => lines[event] }, [], (text) => warnings.push(text));
      const isRecorded = fs.existsSync(path.join(store.location, `history/descent/${changeId}-undone.json`));
      assert.equal(/do not follow/.test(warnings.join()), !isRecorded);
      return isRecorded;
    };
    assert.equal(await undo('ahead', 'old', 9), true);
    assert.equal(await undo('emptied', 'old', 2), false);
    assert.equal(await undo('stranger', 'other', 9), false);
    assert.equal(await undo('refused', 'old', 9, { clusterId: 'dc1', members: ['old'] }), false);
  });

  it('of a later format are left alone, and named', async () => {
    const later = '{"format":2}';
    await place.write('descent.json', later);
    await store.put('history/descent/run-1.json', [Buffer.from(later)]);
    assert.match((await recordOnHosts([place], RESTORE)).join(), /descent\.json .* has format 2/);
    await recordInStore(async () => store, RESTORE);
    for (const file of [onHost(), path.join(store.location, 'history/descent/run-1.json')])
      assert.equal(fs.readFileSync(file, 'utf8'), later);
    await assert.rejects(
      save('new'),
      isRefusal(/history\/descent\/run-1\.json has format 2.*descent\.json .* has format 2/),
    );
    const { findings, record } = await save('old');
    assert.deepEqual(
      [findings.map(({ rule }) => rule), record.settles],
      [['descent-unusable', 'descent-unusable'], undefined],
    );
  });

  it('that are damaged or contradict each other are named, and admit nothing', async () => {
    await place.write('descent.json', '{"format":1,"desc');
    await assert.rejects(save('new'), isRefusal(/descent\.json .* is damaged/));
    assert.match((await recordOnHosts([place], RESTORE)).join(), /is damaged, and is begun again/);
    await recordInStore(async () => store, { ...RESTORE, from: { members: ['old'], index: 4 } });
    await assert.rejects(save('new'), isRefusal(/record of change run-1 contradict each other/));
    assert.equal((await save('old')).findings.length, 1);
    assert.equal((await save('old')).findings.length, 0);
  });

  it('that cannot be written are reported, and begin no repository', async () => {
    fs.mkdirSync(path.dirname(place.name), { recursive: true });
    fs.writeFileSync(place.name, 'in the way');
    assert.match((await recordOnHosts([place], RESTORE)).join(), /cannot be written/);
    const full = new MemoryStore();
    await full.put('snapshots/a.snap', [Buffer.of(1)]);
    full.changesLeft = 0;
    assert.match((await recordInStore(async () => full, RESTORE)).join(), /cannot be stored in the repository/);
    const elsewhere = new DirectoryStore(path.join(directory, 'unmounted'));
    assert.match((await recordInStore(async () => elsewhere, RESTORE)).join(), /it holds no backup/);
    assert.equal(fs.existsSync(elsewhere.location), false);
  });

  it('of format 1 are read as they were first written, with the notes about a clock', async () => {
    execFileSync('tar', ['-xzf', path.join(ROOT, 'fixtures/repository/descent.tar.gz'), '-C', directory]);
    const stored = new DirectoryStore(path.join(directory, 'descent/repo'));
    await place.write('descent.json', fs.readFileSync(path.join(directory, 'descent/descent.json'), 'utf8'));
    const [inRepository, both] = [await readDescents(stored), await readDescents(stored, [place])];
    assert.deepEqual([inRepository.descents.map(({ kind }) => kind), both], [['rewind'], inRepository]);
    const { timelines, backups } = await readCatalog(stored);
    assert.deepEqual(
      backups[0]!.record.settles,
      both.descents.map(({ id }) => id),
    );
    assert.deepEqual(
      timelines.map(({ histories }) => histories.some(({ doubts }) => doubts !== undefined)),
      [true, true],
    );
  });
});
