import assert from 'node:assert/strict';
import fs from 'node:fs';
import type { RunReport } from '../../../../../src/engine/model/run-report.ts';
import { type JournalEntry, RunJournal } from '../../../../../src/engine/workflows/recover/run/journal.ts';
import { incidentReport } from '../../../../../src/engine/workflows/recover/run/report.ts';
import { temporaryDirectory } from '../../../../helpers/temporary-directory.ts';

const NONE: RunReport['loss'] = { verdict: 'none', lines: [] };
const CERTAIN: RunReport['loss'] = { verdict: 'certain', lines: ['Four writes are lost.'] };

function confirmed(loss: RunReport['loss'], actionOnA = 'rejoin'): JournalEntry {
  const hosts = [
    { host: 'a', action: actionOnA },
    { host: 'c', action: 'recover' },
  ];
  const preview = { source: 'c', loss, hosts, risks: [], voters: { healthy: 0, wanted: 3 } };
  return { event: 'confirmed', runId: 'run', by: 'ops', preview } as never;
}

function rebuild(changeId: string, loss: RunReport['loss']): JournalEntry {
  return { event: 'rebuild', rebuild: { host: 'c', changeId, from: { plan: 'plan.json' } }, loss } as never;
}

describe('recover run: an incident of several commands, in a made-up journal', () => {
  let directory: string;
  beforeEach(() => (directory = temporaryDirectory('raft-inspector-incident-')));
  afterEach(() => fs.rmSync(directory, { recursive: true, force: true }));

  function journalOf(...entries: JournalEntry[]): RunJournal {
    const journal = new RunJournal(directory);
    for (const entry of entries) journal.note(entry);
    return journal;
  }

  it('reports the loss that was accepted when a rebuild was continued', () => {
    const journal = journalOf(confirmed(NONE, 'missing'), rebuild('1', NONE), confirmed(CERTAIN));
    assert.deepEqual(incidentReport(journal, 'done', null).loss, CERTAIN);
  });

  it('does not let a second rebuild hide the loss of the first', () => {
    const first = [confirmed(CERTAIN), rebuild('1', CERTAIN), { event: 'verified' } as const];
    const journal = journalOf(...first, confirmed(NONE), rebuild('2', NONE));
    assert.deepEqual(incidentReport(journal, 'done', null).loss, CERTAIN);
  });

  it('knows which hosts the rebuild was decided without', () => {
    const journal = journalOf(confirmed(NONE, 'missing'), rebuild('1', NONE), confirmed(NONE));
    assert.deepEqual(
      ['a', 'b', 'c'].map((host) => journal.wasUnseen(host)),
      [true, true, false],
    );
  });
});
