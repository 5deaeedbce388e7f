import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import type { MemberList } from '../../src/engine/live/member-list.ts';
import { JsonClient } from '../../src/engine/raft/client/json-client.ts';
import { KvClient } from '../../src/engine/raft/client/kv-client.ts';
import type { Machine } from '../../src/engine/raft/machines/memory/machine.ts';
import { initMember, startMember } from '../../src/engine/library/member.ts';
import { ensureBuilt } from '../helpers/cli.ts';
import { addLearner, CALL, EmbeddedMembers, LINEARIZABLE, promote } from '../helpers/embedded-members.ts';
import { cli, until } from '../helpers/lab.ts';

function echo(): Machine {
  const same = (bytes: Uint8Array): Uint8Array => bytes;
  return { name: 'echo', apply: same, query: same, snapshot: () => new Uint8Array(0), restore: () => undefined };
}

describe('live: a member with another state machine', function () {
  this.timeout(180_000);
  let members: EmbeddedMembers;
  before(() => ensureBuilt());
  beforeEach(async () => (members = await EmbeddedMembers.create()));
  afterEach(() => members.end());

  it('is refused by the other initial members, and named by member list and doctor', async () => {
    const initialMembers = [];
    for (const id of ['n1', 'n2', 'n3']) initialMembers.push({ id, address: await members.address() });
    const configs = [];
    for (const { id, address: listen } of initialMembers)
      configs.push(await members.config(id, { listen, initialMembers, ...(id !== 'n1' && { machine: 'config' }) }));
    const [odd] = await Promise.all(
      configs.map((config) => members.start(config, config.member.id === 'n3' ? { mayCall: () => null } : {})),
    );
    const client = await members.client('operator', configs);
    await new JsonClient(client).do({ op: 'set', key: 'a', value: 1 }, CALL);
    await until('the refusal', () => members.refusals.includes('n2 other-machine n1'));
    await assert.rejects(client.transfer('n1', { timeoutMs: 2000 }));
    assert.deepEqual([odd?.status().leader, odd?.status().lastEntry.index], [null, 1]);

    const words = await members.words(configs);
    // The members run in this process, and hold an election whenever a busy machine stalls it.
    const { code, envelope } = await until('a list with a leader', async () => {
      const listed = await cli<MemberList>('member', 'list', ...words, '--json');
      return listed.envelope.data.leader !== null && listed;
    });
    assert.deepEqual([code, envelope.data.machine, envelope.data.members[0]?.otherMachine], [3, 'config', 'kv']);
    const said = Object.fromEntries(envelope.findings.map(({ rule, message }) => [rule, message]));
    assert.equal(said['other-machine'], 'it runs the state machine kv, and the cluster runs config');
    assert.equal(said['settings-differ'], 'mayCall differs: unset on n1, n2; set on n3');
    const doctor = await cli('doctor', ...words, '--json');
    assert.equal(doctor.code, 3);
    assert.match(doctor.stdout, /n1: it runs the state machine kv/);
    assert.match(doctor.stdout, /mayCall differs/);
  });

  it('gets no entry as a learner, is not promoted, and can be replaced', async () => {
    const [config, other] = [await members.founder(), await members.config('n2', { join: true })];
    await members.start(config, { machine: echo() });
    const learner = await members.start(other);
    const client = await members.client('operator', [config]);
    await addLearner(client, other);
    await until('the refusal', () => members.refusals.includes('n1 other-machine n2'));
    await assert.rejects(promote(client, 'n2'), { rule: 'learner-lagging' });
    assert.equal(learner.status().lastEntry.index, 0);
    const words = await members.words([config]);
    const { code, stdout } = await cli('member', 'promote', 'n2', '--execute', '--confirm', 'shop', ...words, '--json');
    assert.equal(code, 4);
    assert.match(stdout, /other-machine/);

    const successor = await members.config('n3', { join: true });
    await members.start(successor, { machine: echo() });
    const replacing = ['member', 'replace', 'n2', 'n3', successor.listen, '--execute', '--confirm', 'shop'];
    const replaced = await cli(...replacing, '--case', members.path('case'), ...words);
    assert.equal(replaced.code, 0, replaced.stderr);
    const listed = (await client.status(CALL)).members.map(({ id, role }) => `${id} ${role}`);
    assert.deepEqual(listed, ['n1 voter', 'n3 voter']);
  });

  it("is never what member add tells a service to start; the printed steps start one with the service's", async () => {
    const config = await members.founder();
    await members.start(config, { machine: echo() });
    const client = await members.client('operator', [config]);
    await client.propose(Buffer.from('a'), CALL);
    const { listen } = await members.config('n2', {});
    const { stdout } = await cli(
      'member',
      'add',
      'n2',
      listen,
      '--execute',
      '--no-wait',
      ...(await members.words([config])),
    );
    assert.doesNotMatch(stdout, /node (init|start)/);
    assert.match(
      stdout,
      /initMember\(\{ config: "n2.yaml", machine \}\);\n.*startMember\(\{ config: "n2.yaml", machine \}\)/,
    );

    execFileSync('sh', ['-c', stdout.slice(stdout.indexOf('printf'), stdout.lastIndexOf('});'))], {
      cwd: members.root,
    });
    fs.appendFileSync(members.path('n2.yaml'), 'ballastBytes: 0\n');
    const options = { config: members.path('n2.yaml'), machine: echo() };
    await initMember(options);
    const member = await startMember(options);
    await until('the promotion', () => promote(client, 'n2')).finally(() => member.abandon());
  });

  it('makes a committed command with an unreadable answer unknown, not failed', async () => {
    const config = await members.founder();
    const machine = { ...echo(), apply: () => Buffer.from('null'), query: () => Buffer.from('?') };
    await members.start(config, { machine });
    const client = await members.client('operator', [config]);
    const [json, kv, key] = [new JsonClient(client), new KvClient(client), Buffer.from('a')];
    const unknown = { name: 'CallError', outcome: 'unknown', message: /was committed/ };
    await assert.rejects(json.do({ op: 'set' }, CALL), unknown);
    await assert.rejects(kv.put(key, key, CALL), unknown);
    await assert.rejects(json.ask({ op: 'get' }, LINEARIZABLE), { name: 'CallError', outcome: 'failed' });
    await assert.rejects(kv.get(key, LINEARIZABLE), { name: 'CallError', outcome: 'failed' });
  });
});
