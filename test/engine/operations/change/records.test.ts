import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { chooseRecord, isOvertaken, withRecordedRemoval } from '../../../../src/engine/cluster/changes.ts';
import type { ChangeRecord } from '../../../../src/engine/model/change-record.ts';
import { formatCommand } from '../../../../src/engine/model/command.ts';
import { Change } from '../../../../src/engine/operations/change/change.ts';
import { findOtherChanges } from '../../../../src/engine/operations/change/notices.ts';
import { readRecords } from '../../../../src/engine/operations/change/records.ts';
import { placesBeside } from '../../../../src/engine/sites/record-places.ts';
import type { HostServer } from '../../../../src/engine/sites/servers/find-server.ts';
import { recordedEvents, recordedPlan } from '../../../../src/engine/workflows/upgrade/upgrade-record.ts';
import { down, listOf, member } from '../../../helpers/fake-live-cluster.ts';
import { HOST_SCRIPTS, onlyOnLinux } from '../../../helpers/linux-only.ts';
import { localHost } from '../../../helpers/local-host.ts';
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts';

const IDS = ['n1', 'n2', 'n3'];

describe('the record of a change on its hosts', () => {
  onlyOnLinux(HOST_SCRIPTS);
  let root: string;
  let warnings: string[];

  const serverOn = (name: string, dataDir = '/data') =>
    ({
      host: localHost(name, { RAFT_INSPECTOR_STATE: path.join(root, name) }),
      product: { name: 'etcd' },
      data: { dataDir },
    }) as unknown as HostServer;
  const read = async (names: readonly string[], dataDir?: string) =>
    readRecords(await placesBeside(names.map((name) => serverOn(name, dataDir))));
  const fileOn = (name: string): string => {
    const changes = path.join(root, name, 'changes');
    return path.join(changes, fs.readdirSync(changes)[0] ?? '', 'member.json');
  };

  async function replace(names: readonly string[], id: string, steps: readonly string[], isOpen = true): Promise<void> {
    const warn = (text: string): void => void warnings.push(text);
    const change = await Change.begin({ command: 'member replace', kind: 'member', hosts: [], lock: 'optional', warn });
    const intent = {
      id,
      args: ['n3', 'n4; reboot'],
      intent: 'replace n3\u001b[2J',
      members: IDS,
      voters: 3,
      leaving: ['n3'],
    };
    try {
      const record = change.record(await read(names), intent);
      for (const step of steps) await change.announce(step);
      await record.end(isOpen);
    } finally {
      await change.release();
    }
  }

  beforeEach(() => void ([root, warnings] = [temporaryDirectory('raft-inspector-records-'), []]));
  afterEach(() => fs.rmSync(root, { recursive: true, force: true }));

  it('is found on any one of them, with the newest steps, and only for its own cluster', async () => {
    await replace(['a', 'b'], '1', ['remove n3']);
    await replace(['b', 'c'], '1', ['start n4']);
    assert.deepEqual((await read(['a'])).found.member?.steps, ['remove n3']);
    assert.deepEqual((await read(['a', 'c'])).found.member?.steps, ['remove n3', 'start n4']);
    assert.deepEqual((await read(['a', 'c'], '/other')).found, {});
    assert.equal(fs.statSync(fileOn('a')).mode & 0o777, 0o600);
  });

  it('is not left by a command that has taken no step', async () => {
    await replace(['a'], '1', []);
    assert.deepEqual(fs.readdirSync(root), []);
  });

  it('is shown as text, with a command that names the hosts of the operator who reads it', async () => {
    await replace(['a'], '1', ['remove n3']);
    const sight = { cluster: null, list: listOf([member('n1'), member('n2')]), connection: { host: ['x,y'] } };
    const { findings, next } = await findOtherChanges(await read(['a']), sight);
    assert.match(findings[0]?.message ?? '', /is not finished.*replace n3\\x1b\[2J\. Its last step was: remove n3/);
    assert.deepEqual(next.map(formatCommand), ["raft-inspector member replace n3 'n4; reboot' --host x,y"]);
  });

  it('is reported as damaged only if no host has a sound copy', async () => {
    await replace(['a', 'b'], '1', ['remove n3']);
    fs.truncateSync(fileOn('a'), 40);
    assert.deepEqual((await read(['a', 'b'])).doubts, {});
    assert.deepEqual((await read(['a'])).doubts, { member: 'its record is damaged (a)' });
  });

  it('prefers a sound copy to one in which a letter has changed', async () => {
    await replace(['a', 'b'], '1', ['remove n3']);
    fs.writeFileSync(fileOn('a'), fs.readFileSync(fileOn('a'), 'utf8').replace('remove n3', 'remove n2'));
    assert.deepEqual((await read(['a', 'b'])).found.member?.steps, ['remove n3']);
    assert.deepEqual((await read(['a'])).doubts, { member: 'its record is damaged (a)' });
  });

  it('is left alone if a later release has written it, and refused by its name', async () => {
    await replace(['a', 'b'], '1', ['remove n3']);
    fs.writeFileSync(fileOn('b'), '{"format":3}');
    await assert.rejects(replace(['a', 'b'], '2', ['remove n2']), {
      rule: 'journal-newer',
      message: /member\.json has format 3/,
      hint: /remove b:\/var\/lib\/raft-inspector\/changes\/etcd-\w+\/member\.json$/,
    });
    assert.equal(fs.readFileSync(fileOn('b'), 'utf8'), '{"format":3}');
    assert.deepEqual((await read(['a'])).found.member?.steps, ['remove n3']);
  });

  it('is in doubt while two changes know nothing of each other, until a third has replaced both', async () => {
    await replace(['a'], '1', ['remove n3']);
    await replace(['b'], '2', ['remove n2'], false);
    assert.match((await read(['a', 'b'])).doubts.member ?? '', /two that know nothing of each other/);
    await replace(['a', 'b'], '3', ['remove n1']);
    const { found, doubts } = await read(['a', 'b']);
    assert.deepEqual([found.member?.replaces.toSorted(), found.member?.generation, doubts], [['1', '2'], 2, {}]);
  });

  it('stops nothing if it cannot be written, and says so once if no host can take it', async () => {
    fs.writeFileSync(path.join(root, 'a'), '');
    await replace(['a', 'b'], '1', ['remove n3']);
    assert.deepEqual(warnings, []);
    await replace(['a'], '1', ['remove n3', 'start n4']);
    assert.equal(warnings.length, 1);
    assert.match(warnings[0] ?? '', /cannot be recorded for other operators \(a: /);
  });
});

describe('the judgment of a record', () => {
  const record = (rest: Partial<ChangeRecord>) =>
    ({
      kind: 'member',
      id: '1',
      serial: 1,
      replaces: [],
      isOpen: true,
      generation: 1,
      members: IDS,
      voters: 3,
      leaving: [],
      ...rest,
    }) as ChangeRecord;
  const whole = (...ids: string[]) => listOf(ids.map((id) => member(id)));

  it('prefers a change to the one that it has replaced, and then the later generation', () => {
    const later = record({ id: '2', replaces: ['1'] });
    assert.deepEqual(chooseRecord([record({ serial: 9 }), later]), { record: later, rival: null });
    const continued = record({ generation: 2 });
    assert.deepEqual(chooseRecord([record({ serial: 9 }), continued]), { record: continued, rival: null });
  });

  it('names a change of which the newest one knows nothing, in its newest state', () => {
    const [first, second] = [record({}), record({ id: '2', generation: 2 })];
    assert.deepEqual(chooseRecord([first, second]), { record: second, rival: first });
    const finished = record({ isOpen: false, serial: 2 });
    assert.equal(chooseRecord([first, finished, second]).rival, finished);
    const elsewhere = record({ id: '0', isOpen: false, generation: 30 });
    assert.deepEqual(chooseRecord([elsewhere, first]), { record: first, rival: elsewhere });
  });

  it('takes the later of two changes that have replaced each other', () => {
    const again = record({ replaces: ['2'], generation: 3 });
    assert.deepEqual(chooseRecord([record({ id: '2', replaces: ['1'], generation: 2 }), again]), {
      record: again,
      rival: null,
    });
  });

  it('closes a change only if the cluster shows its goal, or is another one', () => {
    assert.equal(isOvertaken(record({}), whole('n1', 'n2', 'n4')), true);
    assert.equal(isOvertaken(record({}), whole('m1')), true);
    assert.equal(isOvertaken(record({ kind: 'recovery' }), whole('m1', 'm2', 'm3')), true);
    for (const list of [null, whole(...IDS), whole('n1', 'n2'), listOf([member('n1'), member('n2'), down('n4')])])
      assert.equal(isOvertaken(record({}), list), false);
    assert.equal(isOvertaken(record({ kind: 'recovery' }), whole('m1')), false);
    assert.equal(isOvertaken(record({ kind: 'upgrade', voters: null }), whole(...IDS)), false);
  });

  it('takes a name for removed only if a change of this cluster was to remove it', () => {
    const removing = record({ leaving: [['n3', 'third']] });
    assert.deepEqual(withRecordedRemoval(whole('n1', 'n2'), 'third', removing).removedIds, ['n3', 'third']);
    assert.deepEqual(withRecordedRemoval(whole('n1', 'n2'), 'thrid', removing).removedIds, []);
    assert.deepEqual(withRecordedRemoval(whole(...IDS), 'third', removing).removedIds, []);
    assert.deepEqual(withRecordedRemoval(whole('m1'), 'third', removing).removedIds, []);
  });
});

describe('a record of format 1', () => {
  it('gives the plan and the journal of its upgrade', async () => {
    const text = fs.readFileSync(new URL('../../../../fixtures/cases/records/upgrade.json', import.meta.url), 'utf8');
    const place = {
      name: 'nomad-2',
      read: async () => new Map([['upgrade.json', text]]),
      write: async () => assert.fail('reading must not write'),
    };
    const records = await readRecords([place]);
    const record = records.found.upgrade as ChangeRecord;
    assert.deepEqual([record.isOpen, record.steps], [true, ['stop nomad-2.global']]);
    assert.equal(recordedPlan(record)?.plan.members.length, 3);
    const events = recordedEvents(records).map(({ event }) => event);
    assert.deepEqual(events, ['run', 'restart', 'failed']);
  });
});

describe('a record of format 2', () => {
  it('gives the plan, the journal and the machines of its rollback', async () => {
    const text = fs.readFileSync(new URL('../../../../fixtures/cases/records/upgrade-2.json', import.meta.url), 'utf8');
    const records = await readRecords([
      { name: 'etcd-1', read: async () => new Map([['upgrade.json', text]]) } as never,
    ]);
    const record = records.found.upgrade as ChangeRecord;
    assert.deepEqual([record.command, recordedPlan(record)?.plan.members.length], ['upgrade abort', 5]);
    assert.equal(recordedEvents(records).at(-1)?.event, 'done');
    assert.equal(new Set(record.hosts.flatMap(({ machine }) => machine?.links)).size, 4);
  });
});
