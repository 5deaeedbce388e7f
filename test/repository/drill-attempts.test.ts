// What a repository keeps of a restore drill, and what doctor and drill history make of it.
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { RefusedError } from '../../src/engine/errors.ts';
import { type DrillRecord, drillRecordSchema } from '../../src/engine/model/drill-record.ts';
import { reportAttempt } from '../../src/engine/workflows/drill/attempt-report.ts';
import { judgeHistory } from '../../src/engine/workflows/drill/judge-history.ts';
import { withProof } from '../../src/engine/workflows/drill/old-records.ts';
import { parsePeriod } from '../../src/engine/workflows/drill/period.ts';
import { describeDrill } from '../../src/engine/workflows/drill/restore/record.ts';
import { openDrill } from '../../src/engine/workflows/drill/source.ts';
import { Recorder as Clock } from '../../src/engine/workflows/drill/timeline.ts';
import { readRepositoryHistory } from '../../src/engine/workflows/drill/repository-history.ts';
import { newAttempt, withEnding } from '../../src/engine/workflows/repository/attempts/attempt.ts';
import { findBasis } from '../../src/engine/workflows/repository/attempts/basis.ts';
import { Recorder } from '../../src/engine/workflows/repository/attempts/recorder.ts';
import { hideCommands, writeAttempt } from '../../src/engine/workflows/repository/attempts/objects.ts';
import { recordRestore } from '../../src/engine/workflows/repository/attempts/restore.ts';
import { readCatalog } from '../../src/engine/workflows/repository/catalog.ts';
import { readProtection } from '../../src/engine/workflows/repository/protection/status.ts';
import { nameByTime, writeJson } from '../../src/engine/workflows/repository/record.ts';
import { ensureBuilt, ROOT, runJson } from '../helpers/cli.ts';
import { pause } from '../helpers/pause.ts';
import { DIGEST, restoreRecord } from '../helpers/restore-record.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';
import { MemoryStore } from './model/memory-store.ts';

const DAY_MS = 86_400_000;
const SECRET = 'hunter2';

describe('restore drills in the history of a repository', () => {
  let store: MemoryStore;
  beforeEach(async () => {
    store = new MemoryStore();
    await storeSnapshot(30 * DAY_MS, { sha256: DIGEST });
  });

  async function storeSnapshot(ageMs: number, facts: object): Promise<void> {
    const name = nameByTime(Date.now() - ageMs);
    const cluster = { product: 'etcd', clusterId: null, members: [], addresses: [], index: 5, term: 1, revision: 1 };
    const stored = { format: 2, object: `snapshots/${name}.snap`, bytes: 0, sha256: '', recipients: [], timeline: 1 };
    const takenAt = new Date(Date.now() - ageMs);
    await store.put(stored.object, []);
    await writeJson(store, `snapshots/${name}.json`, { ...stored, ...cluster, takenAt, history: null, ...facts });
  }

  async function rehearse(ageMs: number, outcome: 'passed' | 'failed'): Promise<void> {
    const basis = (await findBasis(await readCatalog(store)))!;
    const begun = newAttempt('rehearsal', 'scheduled', '1', nameByTime(Date.now() - ageMs));
    await writeAttempt(store, withEnding(begun, { outcome, detail: outcome, basis }));
  }

  /** A drill that went well, as far as a test does not say otherwise. `end` records it. */
  async function begin(isChosenPoint = false) {
    const history = new Recorder(store, newAttempt('drill', isChosenPoint ? 'point' : 'manual', '1'));
    await history.begin();
    const basis = (await findBasis(await readCatalog(store)))!;
    const { restore, hosts = [], checks, events = [] } = restoreRecord();
    const recorder = new Clock();
    recorder.checks.push(...checks);
    recorder.events.push(...events);
    const observed = { recorder, hosts, restore: restore!, product: 'etcd', notTested: [], passedAtMs: 5 };
    const request = { source: openDrill('restore', undefined), repo: 'there', signal: new AbortController().signal };
    const end = (course: object = {}, more: object = {}) => {
      const usual = { backup: { completeAtMs: Date.now() - 1000 }, failure: null, lastFollowUps: [] };
      return history.end({
        ...describeDrill(observed, request as never, { ...usual, ...course } as never),
        basis,
        ...more,
      });
    };
    return { ...observed, history, request, end };
  }
  const failure = (error: unknown, problem = '') => ({ failure: { verdict: 'fail', problem, error } });
  const read = (own: DrillRecord[] = []) => readRepositoryHistory(store, () => 'again', own);
  async function judgeRuns(own: DrillRecord[] = []) {
    const [history, now] = [await read(own), new Date()];
    return judgeHistory(
      { ...history, repositories: [history] },
      { period: parsePeriod(undefined, now), now, warnings: [] },
    );
  }
  const judge = async () => readProtection(store, await readCatalog(store));
  const verdict = async () => (await judge()).checks.find(({ name }) => name === 'restore')!;

  describe('a real restore', () => {
    const whole = {
      stored: { sha256: DIGEST },
      damage: [],
      findings: [],
      complete: { index: 5 },
      knownEnd: { index: 5 },
    };
    const asOf = { index: 5, time: null, bound: 'exact' };
    const restored = { path: 'a.snap', bytes: 0, takenAt: null, sha256: DIGEST, asOf, replayed: 0 };
    const findOrigin = () => readCatalog(store).then((catalog) => ({ catalog, backup: catalog.backups[0] }));
    const restore = async (fetched: object, report: object = {}, isChosenPoint = false) =>
      recordRestore(
        store,
        { ...whole, origin: await findOrigin(), ...fetched } as never,
        { state: 'done', product: 'etcd', startedAt: new Date().toISOString(), restored, ...report } as never,
        { tool: '1', isChosenPoint },
      );

    it('counts as a proof, and not as a drill', async () => {
      await rehearse(DAY_MS, 'failed');
      assert.deepEqual(await restore({}), []);
      assert.equal((await verdict()).ok, true);
      const { records, findings } = await read();
      assert.deepEqual([records.length, findings.map(({ rule }) => rule)], [2, ['real-restore']]);
      const { backups, standings, due } = await judgeRuns();
      assert.deepEqual([backups[0]?.rehearsal.passedAt, backups[0]?.drill.passedAt], [(await judge()).provenAt, null]);
      assert.deepEqual([standings.length, due], [1, []]);
    });

    it('proves nothing unless it has brought back the whole newest state', async () => {
      await restore({}, { state: 'partial' });
      await restore({}, { restored: undefined });
      await restore({}, {}, true);
      await restore({ stored: { sha256: 'another' } });
      await restore({ knownEnd: { index: 6 } });
      await restore({ complete: { index: 6 }, knownEnd: { index: 6 } });
      await restore({ damage: [{ object: 'log/1', problem: 'is missing' }] });
      assert.equal((await judge()).provenAt, null);
    });
  });

  it('gives the facts of the report back', async () => {
    const attempt = await begin();
    const given = reportAttempt(await attempt.end(), { source: 'there', repository: null, command: '' });
    const kept = drillRecordSchema.parse((await read()).records[0]);
    const facts = ({ drillId, scenario, verdict, rtoMs, rpoMs, objectives, nodes, restore, backup }: DrillRecord) => {
      const { snapshot, reached, keys, place, cut, cleanUp } = restore!;
      const restored = [snapshot?.sha256, reached, keys, place, cut?.isProven, cleanUp.isDone];
      return [drillId, scenario, verdict, rtoMs, rpoMs, objectives, nodes, backup, restored];
    };
    assert.deepEqual(facts(kept), facts(given));
    assert.equal(kept.checks.at(-1)?.name, 'own check 1: application-works.sh');
    assert.deepEqual(attempt.history.findings, []);
    assert.equal(given.checks.at(-1)?.detail, 'exit 0');
  });

  it('keeps the reason of a failure, and nothing that was typed or printed', async () => {
    const attempt = await begin();
    const { recorder, restore, hosts, notTested, request } = attempt;
    const name = `own check: KEY=${SECRET} /usr/bin/curl -d ${SECRET}`;
    recorder.check(name, false, SECRET);
    for (const event of recorder.events) Object.assign(event, { what: name, detail: SECRET });
    for (const host of hosts) host.found = SECRET;
    Object.assign(restore, { source: SECRET, cleanUp: { isDone: true, detail: SECRET } });
    Object.assign(restore.cut!, { detail: SECRET, addedLater: SECRET });
    Object.assign(notTested, [SECRET]);
    request.source = { ...request.source, text: SECRET };
    const lastFollowUps = [{ id: 'a', text: SECRET, state: 'open' }];
    await attempt.end({ ...failure(new RefusedError('log-gap', SECRET, SECRET), SECRET), lastFollowUps });
    assert.doesNotMatch(Buffer.concat([...store.objects.values()]).toString(), new RegExp(SECRET));
    assert.match((await read()).records[0]!.problem!, /log-gap; these checks did not pass: own check 2: curl$/);
  });

  for (const command of [`KEY="a ${SECRET} b" curl`, `'${SECRET}'`, `KEY=a\\ ${SECRET} curl`, `$(echo ${SECRET})`])
    it(`names no program where it is not certain: ${command}`, () => {
      assert.deepEqual(hideCommands([{ name: `own check: ${command}` }], 'name'), [{ name: 'own check 1' }]);
    });

  it('names a wrong key, and damage', async () => {
    await (await begin()).end(failure(new RefusedError('wrong-key', '', '')));
    const damage = [{ object: 'log/a/1', problem: 'has a wrong checksum' }];
    await (await begin()).end({ ...failure(null), backup: { flaw: 'damage', fetched: { damage } } });
    const problems = (await read()).records.map(({ problem }) => problem ?? '').sort();
    assert.match(problems.join('\n'), /no private key that opens.*\n.*log\/a\/1 has a wrong checksum/);
  });

  it('shows a killed drill, with the others of its backup', async () => {
    const killed = newAttempt('drill', 'manual', '1', nameByTime(Date.now() - DAY_MS));
    await writeAttempt(store, killed);
    assert.match((await read()).findings[0]!.message, /the drill that began at .* was killed/);
    const attempt = await begin();
    await attempt.end();
    const { records, findings } = await read();
    assert.deepEqual(
      records.map((record) => drillRecordSchema.parse(record).verdict),
      ['could-not-run', 'pass'],
    );
    assert.deepEqual([findings, (await judgeRuns()).standings.map(({ isDue }) => isDue)], [[], [false]]);
  });

  for (const [isChosenPoint, ok] of [
    [false, true],
    [true, false],
  ])
    it(`ends the failure of a rehearsal only with the latest point: ${ok}`, async () => {
      await rehearse(DAY_MS, 'failed');
      const attempt = await begin(isChosenPoint);
      await attempt.end();
      assert.equal((await verdict()).ok, ok);
      const { rehearsal, drill } = (await judgeRuns()).backups[0]!;
      assert.deepEqual([rehearsal.isDue, drill.isDue], [!ok, false]);
    });

  it('is no proof for a timeline that began while it ran', async () => {
    const attempt = await begin();
    await storeSnapshot(0, { timeline: 2 });
    await attempt.end();
    assert.equal((await judge()).provenAt, null);
  });

  for (const [before, outcome, ok] of [
    ['passed', 'failed', null],
    ['passed', 'check-failed', null],
    ['passed', 'damaged', null],
    ['passed', 'interrupted', true],
    ['failed', 'check-failed', false],
  ] as const)
    it(`judges a rehearsal that ${before} and a drill that is ${outcome}`, async () => {
      await rehearse(DAY_MS, before);
      const attempt = await begin();
      await attempt.end({}, { outcome });
      assert.equal((await verdict()).ok, ok);
      assert.equal((await judgeRuns()).backups[0]?.rehearsal.passedAt, (await judge()).provenAt);
      await rehearse(-1000, 'passed');
      assert.equal((await verdict()).ok, true);
    });

  it('counts for no other cluster that has taken the place of its own', async () => {
    store.objects.clear();
    await storeSnapshot(DAY_MS, { clusterId: 'staging' });
    await (await begin()).end();
    assert.equal((await judgeRuns()).stamp, 'ON TRACK');
    for (const name of store.objects.keys()) if (name.startsWith('snapshots/')) store.objects.delete(name);
    await storeSnapshot(DAY_MS, { clusterId: 'production' });
    const { stamp, backups } = await judgeRuns();
    assert.deepEqual([stamp, backups[0]?.drill.passedAt, (await judge()).provenAt], ['INCOMPLETE', null, null]);
  });

  it('still counts after a drill of an earlier cluster', async () => {
    const earlier = await findBasis(await readCatalog(store));
    await storeSnapshot(DAY_MS, { timeline: 2 });
    await (await begin()).end();
    await pause(5);
    await (await begin(true)).end({}, { basis: earlier });
    assert.equal((await judgeRuns()).stamp, 'ON TRACK');
  });

  describe('a result that only a directory has', () => {
    const here = { location: path.resolve(new MemoryStore().location), endpoint: null };
    const basis = { clusterId: 'a', timeline: 1, recipients: [], seal: null };
    const made = (proof: object): DrillRecord => ({
      ...restoreRecord({ startedAt: new Date().toISOString() }),
      proof: { kind: 'drill', mode: 'manual', outcome: 'passed', repository: here, basis, ...proof },
    });
    const old = (file: string): DrillRecord => {
      const run = { startedAt: new Date().toISOString(), cluster: { id: here.location, command: '' } };
      const snapshot = { path: `${here.location}/${file}`, bytes: 0, sha256: '', takenAt: null };
      return withProof(restoreRecord(run, { source: here.location, snapshot }));
    };
    const CASES: [string, (object: string) => DrillRecord, boolean][] = [
      ['the same place and cluster', () => made({}), true],
      ['another place', () => made({ repository: { ...here, location: '/staging' } }), false],
      ['another server', () => made({ repository: { ...here, endpoint: 'https://staging' } }), false],
      ['another cluster', () => made({ basis: { ...basis, clusterId: 'b' } }), false],
      ['a file', () => made({ repository: null }), false],
      ['0.5.0, and a snapshot that is there', old, true],
      ['0.5.0, and only the same name', () => old('snapshots/another.snap'), false],
    ];
    for (const [name, make, counts] of CASES)
      it(`counts with ${name}: ${counts}`, async () => {
        store.objects.clear();
        await storeSnapshot(DAY_MS, { clusterId: 'a' });
        const { stamp } = await judgeRuns([make((await readCatalog(store)).backups[0]!.record.object)]);
        assert.equal(stamp, counts ? 'ON TRACK' : 'INCOMPLETE');
      });
  });

  it('warns without the right to write', async () => {
    store.changesLeft = 0;
    const attempt = await begin();
    await attempt.end();
    assert.deepEqual(
      attempt.history.findings.map(({ rule }) => rule),
      ['not-recorded'],
    );
  });
});

describe('the drills in fixtures/repository', () => {
  let cwd: string;
  before(() => {
    ensureBuilt();
    cwd = temporaryDirectory('raft-inspector-history-');
    spawnSync('tar', ['xzf', path.join(ROOT, 'fixtures/repository/history-drills.tar.gz')], { cwd });
  });
  after(() => fs.rmSync(cwd, { recursive: true }));

  it('are still read, and give their reports', () => {
    const { runs } = runJson<{ runs: DrillRecord[] }>(['drill', 'history', '--repo', 'repo'], { cwd }).envelope.data;
    const ended = runs.filter(({ verdict }) => verdict !== 'could-not-run');
    const report = (id: string) => runJson<DrillRecord>(['drill', 'report', id, '--repo', 'repo'], { cwd });
    const [key, check, passed] = ended.map(({ drillId }) => report(drillId).envelope.data);
    assert.match(`${key?.problem} ${check?.problem}`, /wrong-key.*own check 1: etcdctl/);
    assert.deepEqual([passed?.verdict, passed?.restore?.keys, passed?.restore?.reached?.replayed], ['pass', 301, 300]);
    assert.equal(report('2027-01-02-00000000').code, 2);
  });
});

describe('the results of staging and production in fixtures/repository', () => {
  let root: string;
  before(() => {
    ensureBuilt();
    root = temporaryDirectory('raft-inspector-history-');
    spawnSync('tar', ['xzf', path.join(ROOT, 'fixtures/repository/two-repositories.tar.gz')], { cwd: root });
  });
  after(() => fs.rmSync(root, { recursive: true }));

  for (const version of ['0.5.0', 'tied'])
    it(`of ${version} count only for their own repository`, () => {
      const cwd = path.join(root, version);
      const drilled = (...words: string[]) => {
        const { backups } = runJson<any>(['drill', 'history', '--history', 'history', ...words], { cwd }).envelope.data;
        return backups.slice(0, 2).map(({ name, drill }: any) => [path.basename(name), drill.passedAt !== null]);
      };
      const both = [
        ['staging', true],
        ['production', false],
      ];
      assert.deepEqual(drilled(), both);
      // The directory is the only evidence for a user who may not write to the repositories.
      for (const repo of ['staging', 'production']) fs.rmSync(path.join(cwd, repo, 'history'), { recursive: true });
      assert.deepEqual(drilled('--repo', 'staging', '--repo', 'production/'), both);
    });
});
