// The scripts of the lock run in the shell of this machine. To close a host is to lose its connection.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { Change } from '../../../../src/engine/operations/change/change.ts';
import { readRecords } from '../../../../src/engine/operations/change/records.ts';
import { newHolder } from '../../../../src/engine/sites/lock-holder.ts';
import { lockHosts } from '../../../../src/engine/sites/lock.ts';
import { placesBeside } from '../../../../src/engine/sites/record-places.ts';
import { HOST_SCRIPTS, onlyOnLinux } from '../../../helpers/linux-only.ts';
import { localHost } from '../../../helpers/local-host.ts';
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts';

const BY_BOB = { code: 'OVERTAKEN', exitCode: 6, message: /was taken over by bob, restore é since 20/ };

describe('the generation of a lock', () => {
  onlyOnLinux(HOST_SCRIPTS);
  let root: string;
  let steps: string[];

  const open = (...names: string[]) =>
    names.map((name) =>
      localHost(name, {
        RAFT_INSPECTOR_LOCK_DIR: path.join(root, name, 'run/lock'),
        RAFT_INSPECTOR_STATE: path.join(root, name, 'state'),
      }),
    );
  const read = async (hosts) =>
    readRecords(
      await placesBeside(hosts.map((host) => ({ host, product: { name: 'etcd' }, data: { dataDir: '/d' } }))),
    );
  const takeOver = async (...names: string[]) => (await lockHosts(open(...names), 'bob, restore é')).release();
  const reboot = (name: string) => fs.rmSync(path.join(root, name, 'run'), { recursive: true });

  /** Begins a change, which takes one step and then loses these connections. */
  async function begin(lock: 'strict' | 'required' | 'optional', lost = ['a', 'b']) {
    const hosts = open('a', 'b');
    const change = await Change.begin({ command: 'upgrade run', kind: 'upgrade', hosts, lock });
    const record = change.record(await read(hosts), { id: '1', intent: 'restart', members: [], voters: null });
    const start = (name: string) => change.gate.start(name, { start: async () => void steps.push(name) });
    await start('first');
    for (const host of hosts.filter(({ name }) => lost.includes(name))) await host.close();
    return { hosts, change, record, start };
  }

  beforeEach(() => void ([root, steps] = [temporaryDirectory('raft-inspector-generation-'), []]));
  afterEach(() => fs.rmSync(root, { recursive: true, force: true }));

  for (const lock of ['strict', 'required', 'optional'] as const)
    it(`ends a change whose ${lock} lock another command has had meanwhile`, async () => {
      const { hosts, change, record, start } = await begin(lock);
      await takeOver('b');
      await assert.rejects(start('second'), BY_BOB);
      await assert.rejects(start('third'), BY_BOB);
      await assert.rejects(record.end(false, true), BY_BOB);
      await assert.rejects(change.release(), BY_BOB);
      await assert.rejects(hosts[1].run('echo cleaning up'), BY_BOB);
      assert.deepEqual(steps, ['first']);
      const { steps: recorded, isOpen } = (await read(open('a', 'b'))).found.upgrade;
      assert.deepEqual([recorded, isOpen], [['start first'], true]);
      await takeOver('a', 'b');
    });

  it('outlasts a reboot, and is kept on a host whose disk cannot be written', async () => {
    const { change, start } = await begin('required');
    await takeOver('a');
    reboot('a');
    await assert.rejects(start('second'), BY_BOB);
    await assert.rejects(change.release(), BY_BOB);

    fs.rmSync(path.join(root, 'b/state'), { recursive: true });
    fs.writeFileSync(path.join(root, 'b/state'), '');
    const next = await begin('required');
    await takeOver('b');
    await assert.rejects(next.start('second'), BY_BOB);
    await assert.rejects(next.change.release(), BY_BOB);
  });

  it('lets a change go on after a reboot, although another command was refused meanwhile', async () => {
    const { hosts, change, start } = await begin('required', ['a']);
    await assert.rejects(takeOver('a', 'b'), { rule: 'hosts-locked' });
    reboot('a');
    await start('second');
    await assert.rejects(takeOver('a'), { rule: 'hosts-locked' });
    await change.release();
    await takeOver('a', 'b');
    assert.deepEqual([steps, (await hosts[0].run('echo free')).stdout], [['first', 'second'], 'free\n']);
  });

  it('is shared with a command that a hook calls, which may also lock other hosts', async () => {
    for (const names of [['c'], ['c']]) await takeOver(...names);
    const { change, start } = await begin('required', []);
    const child = () => ({ ...newHolder('the hook'), call: process.env.RAFT_INSPECTOR_LOCK, pid: 1 });
    for (const names of [['c'], ['a', 'c']]) await (await lockHosts(open(...names), child())).release();
    await start('second');
    await change.release();

    const next = await begin('required');
    await takeOver('a', 'b');
    await (await lockHosts(open('a', 'b'), child())).release();
    await assert.rejects(next.start('second'), { code: 'OVERTAKEN' });
    await assert.rejects(next.change.release(), { code: 'OVERTAKEN' });
  });

  it('rises above that of every host, and of a damaged one counts nothing', async () => {
    for (const names of [['b'], ['b'], ['a']]) await takeOver(...names);
    for (const file of ['a/state/generation', 'a/run/lock.generation']) fs.writeFileSync(path.join(root, file), '9x {');
    const { hosts, change } = await begin('required', []);
    assert.equal((await read(hosts)).found.upgrade?.generation, 3);
    await change.release();
  });
});
