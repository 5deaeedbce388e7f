import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import type { MemberList } from '../../src/engine/live/member-list.ts';
import { ensureBuilt } from '../helpers/cli.ts';
import { runKilled, toolIn } from '../helpers/killed-runbook.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';

describe('live: runbooks of the embedded engine, killed in every step and resumed', function () {
  this.timeout(600_000);
  let root: string;
  before(ensureBuilt);
  beforeEach(async () => {
    root = fs.realpathSync(temporaryDirectory('raft-inspector-runbooks-'));
    await tool('lab', 'up');
    await tool('kv', 'put', 'kept', 'yes', '--lab', 'lab');
  });
  afterEach(async () => {
    await tool('lab', 'down');
    fs.rmSync(root, { recursive: true, force: true });
  });

  const tool = <T = unknown>(...words: string[]): Promise<T> => toolIn<T>(root, ...words);
  const run = (file: string, byHand = {}): Promise<void> => runKilled(path.join(root, file), byHand);

  /** They hold what was written before. */
  async function assertMembers(...expected: string[]): Promise<void> {
    const { members } = await tool<MemberList>('member', 'list', '--lab', 'lab');
    assert.deepEqual(members.map(({ id, role }) => `${id} ${role}`).toSorted(), expected);
    assert.match(JSON.stringify(await tool('kv', 'get', 'kept', '--lab', 'lab')), /yes/);
  }

  it('a recovery, from the last survivor back to three members', async () => {
    await tool('lab', 'kill', 'n1', 'n2', 'n3');
    await tool('recover', 'plan', 'lab/n1');
    await tool('runbook', 'render', '-o', 'recovery.yaml');
    await run('recovery.yaml');
    await assertMembers('n1-g2 voter', 'n2-g2 voter', 'n3-g2 voter');
  });

  it('a rolling restart', async () => {
    const { members } = await tool<MemberList>('member', 'list', '--lab', 'lab');
    const hook =
      'echo $RAFT_INSPECTOR_MEMBER >>restarts; raft-inspector lab kill $RAFT_INSPECTOR_MEMBER && raft-inspector lab start $RAFT_INSPECTOR_MEMBER';
    const to = ['--to', members[0]?.version ?? '', '--hook-restart', hook];
    await tool('upgrade', 'plan', '--soak', '0s', ...to, '--lab', 'lab', '-o', 'up.yaml');
    await tool('runbook', 'render', 'up.yaml', '-o', 'restart.yaml');
    await run('restart.yaml');
    const restarts = fs.readFileSync(path.join(root, 'restarts'), 'utf8').trim().split('\n');
    assert.deepEqual(restarts.toSorted(), ['n1', 'n2', 'n3']);
    await assertMembers('n1 voter', 'n2 voter', 'n3 voter');
  });

  it('the replacement of a member that is gone', async () => {
    await tool('lab', 'kill', 'n3');
    await tool('lab', 'start', 'n4'); // it gets its address
    await tool('runbook', 'render', '--replace', 'n3', '--by', 'n4', '--lab', 'lab', '-o', 'gone.yaml');
    await run('gone.yaml');
    await assertMembers('n1 voter', 'n2 voter', 'n4 voter');
  });

  it('the replacement of a member that is up: it leaves last', async () => {
    await tool('lab', 'start', 'n4');
    await tool('runbook', 'render', '--replace', 'n2', '--by', 'n4', '--lab', 'lab', '-o', 'up.yaml');
    await run('up.yaml', { 'stop-old': () => tool('lab', 'kill', 'n2') });
    await assertMembers('n1 voter', 'n3 voter', 'n4 voter');
  });
});
