import assert from 'node:assert/strict';
import fs from 'node:fs';
import type { RunReport } from '../../../../../src/engine/model/run-report.ts';
import { type JournalEntry, RunJournal } from '../../../../../src/engine/workflows/recover/run/journal.ts';
import { incidentReport } from '../../../../../src/engine/workflows/recover/run/report.ts';
import { previewRunUndo } from '../../../../../src/engine/workflows/recover/run/undo.ts';
import { temporaryDirectory } from '../../../../helpers/temporary-directory.ts';

const NONE: RunReport['loss'] = { verdict: 'none', lines: [] };
const CERTAIN: RunReport['loss'] = { verdict: 'certain', lines: ['Four writes are lost.'] };

function confirmed(loss: RunReport['loss'], actionOnA = 'rejoin', more: Partial<RunReport> = {}): JournalEntry {
  const hosts = [
    { host: 'a', action: actionOnA },
    { host: 'c', action: 'recover' },
  ];
  const preview = { source: 'c', loss, hosts, risks: [], voters: { healthy: 0, wanted: 3 }, ...more };
  return { event: 'confirmed', runId: 'run', by: 'ops', preview, targets: [], running: [] } as never;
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

  it('repeats at the end what is left to do, also from an earlier command', () => {
    const first = confirmed(NONE, 'rejoin', { risks: ['It is slow.', 'Set a token.'], followUps: ['Set a token.'] });
    const journal = journalOf(first, rebuild('1', NONE), confirmed(NONE));
    assert.deepEqual(incidentReport(journal, 'done', null).risks, ['Set a token.']);
    assert.deepEqual(incidentReport(journal, 'undone', null).risks, []);
  });

  for (const [more, unblocks] of [
    [{}, ['10.0.0.1']],
    [{ mayBePods: true }, []],
  ] as const)
    it(`lifts ${unblocks.length > 0 ? 'the blocks against machines' : 'no block against pods'} in an undo`, () => {
      const voters = [{ id: 'a', name: null, addresses: ['10.0.0.1:8300'] }];
      const oldVoters = { rebuild: 'recover', formerCount: 3, voters, warning: [], ...more } as const;
      const journal = journalOf(confirmed(NONE, 'rejoin', { product: 'consul', oldVoters }), rebuild('1', NONE));
      assert.deepEqual(previewRunUndo(journal).unblocks, unblocks);
    });

  it('knows which hosts the rebuild was decided without', () => {
    const journal = journalOf(confirmed(NONE, 'missing'), rebuild('1', NONE), confirmed(NONE));
    assert.deepEqual(
      ['a', 'b', 'c'].map((host) => journal.wasUnseen(host)),
      [true, true, false],
    );
  });
});
