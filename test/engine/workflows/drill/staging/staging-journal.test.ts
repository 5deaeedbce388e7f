import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { StagingJournal } from '../../../../../src/engine/workflows/drill/staging/staging-journal.ts';
import { temporaryDirectory } from '../../../../helpers/temporary-directory.ts';

describe('drill: the journal of a running cluster', function () {
  this.timeout(60_000);
  let root: string;
  beforeEach(() => (root = temporaryDirectory('raft-inspector-staging-')));
  afterEach(() => fs.rmSync(root, { recursive: true, force: true }));

  const n2 = { name: 'n2', id: '8e9e05c52164694d' };
  const said = (): string[] => fs.readFileSync(path.join(root, 'said'), 'utf8').trim().split('\n');
  const say = (what: string): string =>
    `echo "${what} $RAFT_INSPECTOR_MEMBER $RAFT_INSPECTOR_MEMBER_ID" >>${path.join(root, 'said')}`;
  const keys = { kind: 'etcd', clusterId: 'c1', runId: 'drill-1', prefix: 'p/', upTo: 1000 } as const;

  it('tells the commands the member in their environment, and leaves nothing when all is undone', async () => {
    const journal = new StagingJournal(root);
    journal.noteKeys(keys);
    await journal.stop(n2, { stop: say('stop'), start: say('start') });
    assert.deepEqual(
      journal.stopped().map(({ member }) => member),
      [n2],
    );
    await journal.start(n2);
    await journal.start(n2); // it runs
    assert.deepEqual(said(), ['stop n2 8e9e05c52164694d', 'start n2 8e9e05c52164694d']);
    journal.noteRemoved();
    journal.close();
    assert.deepEqual(fs.readdirSync(root), ['said']);
  });

  it('keeps the commands of members apart whose ids share their first 32 bytes', async () => {
    const members = ['a', 'b'].map((name) => ({ name, id: `${'x'.repeat(40)}-${name}` }));
    const hooks = { stop: say('stop'), start: say('start') };
    const journal = new StagingJournal(root);
    for (const member of members) await journal.stop(member, hooks);
    for (const member of members) await journal.start(member);
    journal.close();
    assert.deepEqual(
      said().map((line) => line.split(' ', 2).join(' ')),
      ['stop a', 'stop b', 'start a', 'start b'],
    );
  });

  it('starts a member again whose start command ended with 0 and left it down', async () => {
    const journal = new StagingJournal(root);
    await journal.stop(n2, { stop: 'true', start: say('start') });
    await journal.start(n2);
    journal.noteStillDown(n2);
    await journal.start(n2);
    journal.close();
    assert.equal(said().length, 2);
  });

  it('knows after a kill what is down and what starts it, also when the stop command is still at work', async () => {
    const killed = new StagingJournal(root);
    killed.noteKeys(keys);
    void killed.stop(n2, { stop: `sleep 1; ${say('stop')}`, start: say('start') });
    while (!fs.readdirSync(killed.directory).some((name) => /^stop-[0-9a-f]+$/.test(name)))
      await new Promise((resolve) => setTimeout(resolve, 10));
    killed.close();

    const next = new StagingJournal(root);
    assert.deepEqual([next.stopped().length, next.keys()], [1, keys]);
    await next.start(n2, say('other'));
    assert.deepEqual(said(), ['stop n2 8e9e05c52164694d', 'start n2 8e9e05c52164694d'], 'in this order');
    next.close();
  });

  it('a start command that was mended is taken where the noted one fails', async () => {
    const journal = new StagingJournal(root);
    await assert.rejects(
      journal.stop(n2, { stop: 'echo no route >&2; exit 255', start: 'exit 5' }),
      /the stop command for n2 ended with 255: no route/,
    );
    assert.equal(journal.stopped().length, 1, 'nobody knows whether it was stopped');
    await journal.start(n2, say('mended'));
    assert.deepEqual([said(), journal.stopped()], [['mended n2 8e9e05c52164694d'], []]);
    journal.close();
  });

  it('one drill at a time', () => {
    const journal = new StagingJournal(root);
    assert.throws(() => new StagingJournal(root), /^RefusedError: drill-running/);
    journal.close();
  });
});
