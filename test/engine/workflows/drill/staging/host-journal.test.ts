import assert from 'node:assert/strict';
import fs from 'node:fs';
import {
  findUnfinishedDrill,
  HostDrillJournal,
} from '../../../../../src/engine/workflows/drill/staging/host-journal.ts';
import { temporaryDirectory } from '../../../../helpers/temporary-directory.ts';

describe('drill: the journal of a drill on hosts', () => {
  const hosts = ['a', 'b', 'c'];
  let history: string;
  beforeEach(() => (history = temporaryDirectory('host-journal-')));
  afterEach(() => fs.rmSync(history, { recursive: true, force: true }));

  it('tells the next run what was done since the cluster was last healthy', () => {
    const first = new HostDrillJournal(history);
    first.add({ event: 'begin', runId: 'one', hosts });
    first.add({ event: 'stop', hosts: ['c'] });
    first.add({ event: 'settled' });
    first.add({ event: 'stop', hosts: ['a'] });
    first.add({ event: 'stop', hosts: ['b'] });
    first.add({ event: 'aside', hosts: ['a'] });
    assert.throws(() => new HostDrillJournal(history), { rule: 'drill-running' });
    first.close();

    assert.deepEqual(findUnfinishedDrill(history), hosts);
    const next = new HostDrillJournal(history);
    const flags = { isRecovering: false, isPuttingBack: false };
    assert.deepEqual(next.changes(), { runId: 'one', hosts, stopped: ['a', 'b'], setAside: ['a'], ...flags });
    next.close();
  });

  it('is kept until the keys are removed too', () => {
    const journal = new HostDrillJournal(history);
    journal.add({ event: 'begin', runId: 'one', hosts });
    journal.noteKeys({ kind: 'etcd', clusterId: '1', runId: 'one', prefix: 'p/', upTo: 1000 });
    assert.deepEqual([journal.changes(), journal.unfinished()], [null, hosts]);
    journal.noteRemoved();
    journal.close();
    assert.deepEqual([fs.readdirSync(history), findUnfinishedDrill(history)], [[], null]);
  });
});
