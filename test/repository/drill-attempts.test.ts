// What a repository keeps of a restore drill, and what doctor and drill history make of it.
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { RefusedError } from '../../src/engine/errors.ts';
import { type DrillRecord, drillRecordSchema } from '../../src/engine/model/drill-record.ts';
import { summarizeHistory } from '../../src/engine/workflows/drill/history.ts';
import { readRepositoryHistory } from '../../src/engine/workflows/drill/repository-history.ts';
import { newAttempt, withEnding } from '../../src/engine/workflows/repository/attempts/attempt.ts';
import { findBasis } from '../../src/engine/workflows/repository/attempts/basis.ts';
import { hideCommands } from '../../src/engine/workflows/repository/attempts/drill-evidence.ts';
import { beginDrillAttempt, type DrillAttempt } from '../../src/engine/workflows/repository/attempts/drill.ts';
import { writeAttempt } from '../../src/engine/workflows/repository/attempts/objects.ts';
import { recordRestore } from '../../src/engine/workflows/repository/attempts/restore.ts';
import { readCatalog } from '../../src/engine/workflows/repository/catalog.ts';
import { readDamage } from '../../src/engine/workflows/repository/damage.ts';
import { readProtection } from '../../src/engine/workflows/repository/protection/status.ts';
import { nameByTime, writeJson } from '../../src/engine/workflows/repository/record.ts';
import { ensureBuilt, ROOT, runJson } from '../helpers/cli.ts';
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

  const begin = (isChosenPoint = false) => beginDrillAttempt(store, { tool: '1', isChosenPoint });
  const recordOf = ({ drillId }: DrillAttempt, more: Partial<DrillRecord> = {}) =>
    restoreRecord({ drillId, engine: 'etcd', startedAt: new Date().toISOString(), ...more });
  const read = () => readRepositoryHistory(store, () => 'again');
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
      assert.deepEqual([records.length, findings.map(({ rule }) => rule)], [1, ['real-restore']]);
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
    const given = recordOf(attempt);
    await attempt.end(given, 'passed');
    const kept = drillRecordSchema.parse((await read()).records[0]);
    const facts = ({ drillId, scenario, verdict, rtoMs, rpoMs, objectives, nodes, restore, backup }: DrillRecord) => {
      const { snapshot, reached, keys, place, cut, cleanUp } = restore!;
      const restored = [snapshot?.sha256, reached, keys, place, cut?.isProven, cleanUp.isDone];
      return [drillId, scenario, verdict, rtoMs, rpoMs, objectives, nodes, backup, restored];
    };
    assert.deepEqual(facts(kept), facts(given));
    assert.equal(kept.checks.at(-1)?.name, 'own check 1: application-works.sh');
    assert.deepEqual(attempt.findings, []);
  });

  it('keeps the reason of a failure, and nothing that was typed or printed', async () => {
    const attempt = await begin();
    const base = recordOf(attempt);
    const name = `own check: KEY=${SECRET} /usr/bin/curl -d ${SECRET}`;
    await attempt.end(
      {
        ...base,
        verdict: 'fail',
        problem: SECRET,
        statement: [SECRET],
        decision: [SECRET],
        drillFile: SECRET,
        provenance: [{ name: 'command', value: SECRET }],
        cluster: { id: 'backup', command: SECRET },
        checks: [...base.checks, { name, ok: false, detail: SECRET }],
        steps: [{ n: 1, command: SECRET, atMs: 0, durationMs: 1, exit: 1, by: 'automatic', ok: false }],
        hosts: base.hosts!.map((host) => ({ ...host, found: SECRET })),
        events: base.events!.map((event) => ({ ...event, what: name, detail: SECRET })),
        restore: {
          ...base.restore!,
          source: SECRET,
          cut: { isProven: true, detail: SECRET, allowed: [] },
          cleanUp: { isDone: true, detail: SECRET },
        },
      },
      'check-failed',
      [],
      new RefusedError('log-gap', SECRET, SECRET),
    );
    assert.doesNotMatch(Buffer.concat([...store.objects.values()]).toString(), new RegExp(SECRET));
    assert.match((await read()).records[0]!.problem!, /log-gap; these checks did not pass: own check 2: curl$/);
  });

  for (const command of [`KEY="a ${SECRET} b" curl`, `'${SECRET}'`, `KEY=a\\ ${SECRET} curl`, `$(echo ${SECRET})`])
    it(`names no program where it is not certain: ${command}`, () => {
      assert.deepEqual(hideCommands([{ name: `own check: ${command}` }], 'name'), [{ name: 'own check 1' }]);
    });

  it('names a wrong key, and damage, which it records for everybody', async () => {
    const failed = { verdict: 'fail' as const, checks: [], objectives: [] };
    const [first, second] = [await begin(), await begin()];
    await first.end(recordOf(first, failed), 'failed', [], new RefusedError('wrong-key', '', ''));
    await second.end(recordOf(second, failed), 'damaged', [{ object: 'log/a/1', problem: 'has a wrong checksum' }]);
    const problems = (await read()).records.map(({ problem }) => problem).sort();
    assert.match(problems.join('\n'), /no private key that opens.*\n.*log\/a\/1 has a wrong checksum/);
    assert.deepEqual([...(await readDamage(store)).keys()], ['log/a/1']);
  });

  it('shows a killed drill, with the others of its backup', async () => {
    const killed = newAttempt('drill', 'manual', '1', nameByTime(Date.now() - DAY_MS));
    await writeAttempt(store, killed);
    assert.match((await read()).findings[0]!.message, /the drill that began at .* was killed/);
    const attempt = await begin();
    await attempt.end(recordOf(attempt), 'passed');
    const { records, findings } = await read();
    assert.deepEqual(
      records.map((record) => drillRecordSchema.parse(record).verdict),
      ['could-not-run', 'pass'],
    );
    assert.deepEqual([findings, summarizeHistory(records, new Date()).map(({ isDue }) => isDue)], [[], [false]]);
  });

  for (const [isChosenPoint, ok] of [
    [false, true],
    [true, false],
  ])
    it(`ends the failure of a rehearsal only with the latest point: ${ok}`, async () => {
      await rehearse(DAY_MS, 'failed');
      const attempt = await begin(isChosenPoint);
      await attempt.end(recordOf(attempt), 'passed');
      assert.equal((await verdict()).ok, ok);
      const drill = summarizeHistory((await read()).records, new Date()).find(({ scenario }) => scenario === 'restore');
      assert.equal(drill?.isDue, false);
    });

  it('is no proof for a timeline that began while it ran', async () => {
    const attempt = await begin();
    await storeSnapshot(0, { timeline: 2 });
    await attempt.end(recordOf(attempt), 'passed');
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
      await attempt.end(recordOf(attempt, { verdict: 'fail' }), outcome);
      assert.equal((await verdict()).ok, ok);
      await rehearse(-1000, 'passed');
      assert.equal((await verdict()).ok, true);
    });

  it('warns without the right to write', async () => {
    store.changesLeft = 0;
    const attempt = await begin();
    await attempt.end(recordOf(attempt), 'passed');
    assert.deepEqual(
      attempt.findings.map(({ rule }) => rule),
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
