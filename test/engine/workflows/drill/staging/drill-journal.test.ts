import assert from 'node:assert/strict';
import fs from 'node:fs';
import {
  DrillJournal,
  readHostDrills,
  unfinishedIn,
} from '../../../../../src/engine/workflows/drill/staging/drill-journal.ts';
import { followDrill } from '../../../../../src/engine/workflows/drill/staging/recorded-drill.ts';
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
  const follow = (record, cached = [], names = hosts) => {
    const machineOf = (at) => ({ system: 'image', links: [`${at}`] });
    const known = hosts.map((name, at) => ({ name, machine: machineOf(at) }));
    const drill = { id: 'one', isOpen: true, replaces: [], hosts: known, lines: killed, ...record };
    const places = names.map((name, at) => ({ knownAs: () => ({ name, machine: machineOf(at) }) }));
    return followDrill(
      { found: { drill }, places },
      cached,
      names.map((name) => ({ name })),
    );
  };

  it('shows a killed drill in any directory, under the present names of its hosts', () => {
    assert.deepEqual(follow({}), killed);
    for (const cached of [[], killed]) {
      const lines = follow({}, cached, ['x', 'y', 'z']);
      assert.deepEqual([unfinishedIn(lines), lines.at(-1).hosts], [['x', 'y', 'z'], ['x']]);
    }
  });

  it('ends the cached drill once a colleague has put it right, or has run another since', () => {
    const end = [{ event: 'settled' }, { event: 'removed' }];
    assert.equal(unfinishedIn(follow({ isOpen: false, lines: [...killed, ...stamp(1, ...end)] }, killed)), null);
    const lines = stamp(1, { event: 'begin', runId: 'two', hosts }, ...end);
    assert.equal(unfinishedIn(follow({ id: 'two', isOpen: false, replaces: ['one'], lines }, killed)), null);
    assert.equal(follow({ id: 'two', lines }, killed), killed);
  });

  it('is left alone if it is finished, is about other hosts, or names keys that are not its own', () => {
    assert.deepEqual(follow({ isOpen: false }), []);
    assert.deepEqual(follow({}, [], ['a', 'b', 'c', 'd', 'e']), []);
    const lines = killed.with(1, { ...killed[1], keys: { ...keys, prefix: 'orders/' } });
    assert.deepEqual(follow({ lines }), []);
  });
});
