import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { DrillJournal } from '../../../../../src/engine/workflows/drill/staging/drill-journal.ts';
import { Gate } from '../../../../../src/engine/operations/change/gate.ts';
import type { HookedMember } from '../../../../../src/engine/operations/restart/hook-service.ts';
import {
  type Hooks,
  hookService,
  noteStillDown,
  runStartHook as startThroughGate,
  runStopHook as stopWithPass,
} from '../../../../../src/engine/workflows/drill/staging/run-hooks.ts';
import { temporaryDirectory } from '../../../../helpers/temporary-directory.ts';
import { shellQuote } from '../../../../../src/engine/model/shell-quote.ts';

const gate = new Gate();

async function runStopHook(journal: DrillJournal, member: HookedMember, hooks: Hooks): Promise<void> {
  const service = hookService(journal, member, hooks);
  const [pass] = await gate.admit([{ name: member.name, service, permit: { kind: 'drill-fault' } }]);
  await stopWithPass(journal, member, hooks, pass);
}

const runStartHook = (journal: DrillJournal, member: HookedMember, other?: string) =>
  startThroughGate(journal, member, gate, other);

describe('drill: the journal of a running cluster', function () {
  this.timeout(60_000);
  let root: string;
  beforeEach(() => (root = temporaryDirectory('raft-inspector-staging-')));
  afterEach(() => fs.rmSync(root, { recursive: true, force: true }));

  const n2 = { name: 'n2', id: '8e9e05c52164694d' };
  const said = (): string[] => fs.readFileSync(path.join(root, 'said'), 'utf8').trim().split('\n');
  const say = (what: string): string =>
    `echo "${what} $RAFT_INSPECTOR_MEMBER $RAFT_INSPECTOR_MEMBER_ID" >>${shellQuote(path.join(root, 'said'))}`;
  const keys = { kind: 'etcd', clusterId: 'c1', runId: 'drill-1', prefix: 'p/', upTo: 1000 } as const;

  it('tells the commands the member in their environment, and leaves nothing when all is undone', async () => {
    const journal = new DrillJournal(root, 'hooks');
    journal.noteKeys(keys);
    await runStopHook(journal, n2, { stop: say('stop'), start: say('start') });
    assert.deepEqual(
      journal.stoppedByHooks().map(({ member }) => member),
      [n2],
    );
    await runStartHook(journal, n2);
    await runStartHook(journal, n2); // it runs
    assert.deepEqual(said(), ['stop n2 8e9e05c52164694d', 'start n2 8e9e05c52164694d']);
    journal.noteRemoved();
    journal.close();
    assert.deepEqual(fs.readdirSync(root), ['said']);
  });

  it('keeps the commands of members apart whose ids share their first 32 bytes', async () => {
    const members = ['a', 'b'].map((name) => ({ name, id: `${'x'.repeat(40)}-${name}` }));
    const hooks = { stop: say('stop'), start: say('start') };
    const journal = new DrillJournal(root, 'hooks');
    for (const member of members) await runStopHook(journal, member, hooks);
    for (const member of members) await runStartHook(journal, member);
    journal.close();
    assert.deepEqual(
      said().map((line) => line.split(' ', 2).join(' ')),
      ['stop a', 'stop b', 'start a', 'start b'],
    );
  });

  it('starts a member again whose start command ended with 0 and left it down', async () => {
    const journal = new DrillJournal(root, 'hooks');
    await runStopHook(journal, n2, { stop: 'true', start: say('start') });
    await runStartHook(journal, n2);
    noteStillDown(journal, n2);
    await runStartHook(journal, n2);
    journal.close();
    assert.equal(said().length, 2);
  });

  it('refuses a journal that does not name the files of its commands, because one of them may be running', async () => {
    const journal = new DrillJournal(root, 'hooks');
    journal.add({ event: 'stop', member: n2, start: say('start'), cwd: root });
    await assert.rejects(runStartHook(journal, n2), { rule: 'old-release' });
    journal.close();
  });

  it('knows after a kill what is down and what starts it, also when the stop command is still at work', async () => {
    const killed = new DrillJournal(root, 'hooks');
    killed.noteKeys(keys);
    void runStopHook(killed, n2, { stop: `sleep 1; ${say('stop')}`, start: say('start') });
    while (!fs.readdirSync(killed.directory).some((name) => /^stop-[0-9a-f]+$/.test(name)))
      await new Promise((resolve) => setTimeout(resolve, 10));
    killed.close();

    const next = new DrillJournal(root, 'hooks');
    assert.deepEqual([next.stoppedByHooks().length, next.keys()], [1, keys]);
    await runStartHook(next, n2, say('other'));
    assert.deepEqual(said(), ['stop n2 8e9e05c52164694d', 'start n2 8e9e05c52164694d'], 'in this order');
    next.close();
  });

  it('a start command that was mended is taken where the noted one fails', async () => {
    const journal = new DrillJournal(root, 'hooks');
    await assert.rejects(
      runStopHook(journal, n2, { stop: 'echo no route >&2; exit 255', start: 'exit 5' }),
      /the stop command for n2 ended with 255: no route/,
    );
    assert.equal(journal.stoppedByHooks().length, 1, 'nobody knows whether it was stopped');
    await runStartHook(journal, n2, say('mended'));
    assert.deepEqual([said(), journal.stoppedByHooks()], [['mended n2 8e9e05c52164694d'], []]);
    journal.close();
  });

  it('one drill at a time', () => {
    const journal = new DrillJournal(root, 'hooks');
    assert.throws(() => new DrillJournal(root, 'hooks'), /^RefusedError: drill-running/);
    journal.close();
  });
});
