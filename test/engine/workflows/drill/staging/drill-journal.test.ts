import assert from 'node:assert/strict';
import fs from 'node:fs';
import {
  DrillJournal,
  readHostDrills,
  unfinishedIn,
} from '../../../../../src/engine/workflows/drill/staging/drill-journal.ts';
import { findEarlierDrill } from '../../../../../src/engine/workflows/drill/staging/recorded-drill.ts';
import { temporaryDirectory } from '../../../../helpers/temporary-directory.ts';

describe('drill: the journal', () => {
  const hosts = ['a', 'b', 'c'];
  let history: string;
  beforeEach(() => (history = temporaryDirectory('host-journal-')));
  afterEach(() => fs.rmSync(history, { recursive: true, force: true }));

  it('tells the next run what was done since the cluster was last healthy', () => {
    const first = new DrillJournal(history, 'hosts');
    first.add({ event: 'begin', runId: 'one', hosts });
    first.add({ event: 'stop', hosts: ['c'] });
    first.add({ event: 'settled' });
    first.add({ event: 'stop', hosts: ['a'] });
    first.add({ event: 'stop', hosts: ['b'] });
    first.add({ event: 'aside', hosts: ['a'] });
    assert.throws(() => new DrillJournal(history, 'hosts'), { rule: 'drill-running' });
    first.close();

    assert.deepEqual(unfinishedIn(readHostDrills(history)), hosts);
    const next = new DrillJournal(history, 'hosts');
    const flags = { isRecovering: false, isPuttingBack: false };
    assert.deepEqual(next.changes(), { runId: 'one', hosts, stopped: ['a', 'b'], setAside: ['a'], ...flags });
    next.close();
  });

  it('reads the stored journals of drills with hooks and on hosts, and keeps them apart', () => {
    const store = (planId: string, events: readonly object[]): void => {
      const lines = events.map((event) => `${JSON.stringify({ at: '2026-12-01T10:00:00.000Z', planId, ...event })}\n`);
      fs.mkdirSync(`${history}/${planId}.run`);
      fs.writeFileSync(`${history}/${planId}.run/journal.ndjson`, lines.join(''));
    };
    const n1 = { member: { name: 'n1', id: '1' }, start: 'true', cwd: '/' };
    const n2 = { ...n1, member: { name: 'n2', id: '2' } };
    store('staging', [
      { event: 'stop', ...n1 },
      { event: 'stop', ...n2 },
      { event: 'started', member: n1.member },
      { event: 'stop', ...n2 },
    ]);
    store('hosts', [{ event: 'begin', runId: 'one', hosts }, { event: 'stop', hosts: ['a'] }, { event: 'recovering' }]);

    const withHooks = new DrillJournal(history, 'hooks');
    assert.deepEqual(withHooks.stoppedByHooks(), [n2]);
    assert.deepEqual(withHooks.changes()?.stopped, ['n2']);
    withHooks.noteStarted(n2.member);
    withHooks.close();
    assert.deepEqual(fs.readdirSync(history), ['hosts.run']);

    const onHosts = new DrillJournal(history, 'hosts');
    assert.deepEqual(onHosts.changes()?.stopped, ['a']);
    assert.equal(onHosts.changes()?.isRecovering, true);
    onHosts.add({ event: 'settled' });
    onHosts.close();
    assert.deepEqual(fs.readdirSync(history), []);
  });

  it('is kept until the keys are removed too', () => {
    const journal = new DrillJournal(history, 'hosts');
    journal.add({ event: 'begin', runId: 'one', hosts });
    journal.noteKeys({ kind: 'etcd', clusterId: '1', runId: 'one', prefix: 'p/', upTo: 1000 });
    assert.deepEqual([journal.changes(), journal.unfinished()], [null, hosts]);
    journal.noteRemoved();
    journal.close();
    assert.deepEqual([fs.readdirSync(history), unfinishedIn(readHostDrills(history))], [[], null]);
  });

  it('gives its record no command of the operator', () => {
    const journal = new DrillJournal(history, 'hooks');
    journal.add({ event: 'stop', member: { name: 'n1', id: '1' }, start: 'start --token secret', cwd: '/secret' });
    assert.match(JSON.stringify(journal.shared), /"stop"/);
    assert.doesNotMatch(JSON.stringify(journal.shared), /secret/);
    journal.close();
  });
});

describe('drill: the journal in the record', () => {
  const hosts = ['a', 'b', 'c'];
  const stamp = (second, ...events) =>
    events.map((each, at) => ({ at: `2027-01-01T00:0${second}:0${at}.000Z`, planId: 'hosts', ...each }));
  const keys = { kind: 'etcd', clusterId: '1', runId: 'one', prefix: 'raft-inspector/drill/one/', upTo: 1000 };
  const killed = stamp(
    0,
    { event: 'begin', runId: 'one', hosts },
    { event: 'keys', keys },
    { event: 'stop', hosts: ['a'] },
  );
  function find({ others = {}, ...record }, cached = [], names = hosts) {
    const known = (list) => list.map((name, at) => ({ name, machine: { system: 'image', links: [`${at}`] } }));
    const written = { id: 'one', call: 'first', generation: 5, isOpen: true, replaces: [], hosts: known(hosts) };
    const found = { ...others, drill: { ...written, lines: killed, ...record } };
    return findEarlierDrill(
      { found, places: known(names).map((each) => ({ knownAs: () => each })) },
      cached,
      known(names),
    );
  }

  it('shows a killed drill in any directory, under the present names of its hosts', () => {
    for (const cached of [[], killed]) {
      const { hosts, lines, isAdopted, obstacle } = find({}, cached, ['x', 'y', 'z']);
      assert.deepEqual(
        [hosts, lines.at(-1).hosts, isAdopted, obstacle],
        [['x', 'y', 'z'], ['x'], cached !== killed, null],
      );
    }
  });

  it('ends the cached drill once a colleague has put it right, or has run another since', () => {
    const end = [{ event: 'settled' }, { event: 'removed' }];
    assert.equal(find({ isOpen: false, lines: [...killed, ...stamp(1, ...end)] }, killed).hosts, null);
    const lines = stamp(1, { event: 'begin', runId: 'two', hosts }, ...end);
    assert.equal(find({ id: 'two', isOpen: false, replaces: ['one'], lines }, killed).hosts, null);
    assert.equal(find({ id: 'two', lines }, killed).lines, killed);
  });

  it('is left alone if it is finished, is about other hosts, or names keys that are not its own', () => {
    assert.deepEqual(find({ isOpen: false }).lines, []);
    assert.deepEqual(find({}, [], ['a', 'b', 'c', 'd', 'e']).lines, []);
    const lines = killed.with(1, { ...killed[1], keys: { ...keys, prefix: 'orders/' } });
    assert.deepEqual(find({ lines }).lines, []);
  });

  it('lets only its own directory take back a recovery, however often another one tries', () => {
    for (const event of ['recovering', 'putting-back']) {
      const lines = [...killed, ...stamp(1, { event })];
      assert.equal(find({ lines }, lines).obstacle, null);
      assert.match(find({ lines }).obstacle, /ran in another directory/);
      assert.match(find({ lines }, find({}).lines).obstacle, /ran in another directory/);
    }
  });

  it('puts nothing back once another command has changed the cluster', () => {
    const after = (call, generation) =>
      find({ others: { recovery: { call, generation, operators: ['bob'], command: 'recover run' } } }, killed).obstacle;
    assert.match(after('second', 6), /^bob has changed the cluster since, with recover run$/);
    assert.deepEqual([after('first', 6), after('earlier', 4)], [null, null]);
  });
});
