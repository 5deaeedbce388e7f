import assert from 'node:assert/strict';
import fs from 'node:fs';
import net from 'node:net';
import path from 'node:path';
import { type DoctorCheck, checkStatus } from '../../../../../src/engine/model/doctor-check.ts';
import {
  addressFacts,
  type AddressFacts,
  dial,
  judgeAddress,
  judgePort,
  asPeerAddress,
  judgeMembership,
  nextName,
  judgeExistingData,
  readExistingData,
  judgeVersion,
} from '../../../../../src/engine/workflows/doctor/join/examine-join.ts';
import { freePorts } from '../../../../../src/engine/system/free-ports.ts';
import { copyMember } from '../../../../helpers/corpus.ts';
import { down, listOf, member } from '../../../../helpers/fake-live-cluster.ts';
import { temporaryDirectory } from '../../../../helpers/temporary-directory.ts';
import { shellQuote } from '../../../../../src/engine/model/shell-quote.ts';

const remote = (name: string, last: number) =>
  member(`a${last}`, { name, addresses: [`https://10.0.0.${last}:2380`], version: '3.5.16' });
const three = listOf([remote('n1', 11), remote('n2', 12), remote('n3', 13)]);
const local = listOf([member('n1'), member('n2'), member('n3')]);
const at = (host: string, resolved = [host]): AddressFacts => ({ host, port: 2380, resolved, isHere: false });

describe('what doctor join makes of a new member', () => {
  it('an address that leads the others to themselves, nowhere, or to it', () => {
    assert.equal(judgeAddress(at('10.0.0.14'), three).ok, true);
    for (const [facts, words] of [
      [at('127.0.0.1'), /the other members would connect to themselves/],
      [at('etcd-4', ['127.0.1.1']), /^etcd-4 is 127\.0\.1\.1: the other members/],
      [at('0.0.0.0'), /is a wildcard address/],
      [at('etcd-4', []), /^etcd-4 does not resolve on this host/],
    ] as const) {
      const check = judgeAddress(facts, three);
      assert.equal(check.ok, false);
      assert.match(check.detail, words);
    }
    assert.equal(judgeAddress(at('127.0.0.1'), local).ok, true);
    assert.equal(checkStatus(judgeAddress(at('10.0.0.14'), local)), 'warning');
  });

  it('a port that is free, taken, or cannot be reached', async () => {
    const [free = 0, taken = 0] = await freePorts(2);
    const server = net.createServer().listen(taken, '127.0.0.1');
    await new Promise((resolve) => server.once('listening', resolve));
    try {
      const facts = await addressFacts(`http://127.0.0.1:${taken}`, 1000);
      assert.deepEqual([facts.port, facts.isHere], [taken, true]);
      assert.equal(await dial(facts, 1000), 'open');
      assert.equal(await dial({ ...facts, port: free }, 1000), 'closed');
    } finally {
      server.close();
    }
    const judged = (seen: Parameters<typeof judgePort>[1]) => checkStatus(judgePort(at('10.0.0.14'), seen));
    assert.deepEqual(
      [judged('open'), judged('closed'), judged('silent'), judged([]), judged(null)],
      ['wrong', 'good', 'warning', 'good', 'unknown'],
    );
    assert.equal(judged([{ address: '*', port: 2380, pid: 7, command: 'nginx' }]), 'wrong');
  });

  it('speaks of it as the cluster would', () => {
    assert.equal(asPeerAddress('etcd', '10.0.0.14:2380', three), 'https://10.0.0.14:2380');
    assert.equal(asPeerAddress('etcd', 'http://10.0.0.14:2380/', three), 'http://10.0.0.14:2380');
    assert.equal(asPeerAddress('native', 'https://10.0.0.14:7001', three), '10.0.0.14:7001');
    assert.equal(nextName(three, '10.0.0.14'), 'n4');
    assert.equal(nextName({ ...three, removedIds: ['n4', 'n5'] }, '10.0.0.14'), 'n6');
    const named = listOf([member('paris'), member('rome')]);
    assert.deepEqual(
      [nextName(named, 'oslo.example.org'), nextName(named, 'rome'), nextName(named, '10.0.0.1')],
      ['oslo', 'rome-2', 'new'],
    );
  });

  it('whether the cluster can take it', () => {
    const judged = (
      list = three,
      other: Partial<Parameters<typeof judgeMembership>[3]> = {},
      name = 'n4',
      last = 14,
    ) => {
      const newcomer = { name, address: `https://10.0.0.${last}:2380` };
      const checks = judgeMembership('etcd', list, newcomer, { majorityAnswers: true, down: [], ...other });
      return (id: string): DoctorCheck | undefined => checks.find((check) => check.name === id);
    };
    assert.match(judged()('membership')?.detail ?? '', /^with it 4 voters, of which 1 may fail: no more than now$/);
    const four = listOf([...three.members, remote('n4', 14)]);
    assert.equal(judged(four, {}, 'n5', 15)('membership')?.ok, true);
    assert.match(judged({ ...three, leader: null })('cluster')?.detail ?? '', /^there is no leader/);
    assert.equal(judged(three, { majorityAnswers: false })('cluster')?.ok, false);
    assert.match(judged(three, { down: [down('a13')] })('cluster')?.detail ?? '', /^n3 is down/);
    assert.equal(judged(three, {}, 'n2')('name')?.ok, false);
    assert.match(judged(three, {}, 'n2', 12)('membership')?.detail ?? '', /^n2 is a member at .+ already$/);
    const learner = listOf([...three.members, { ...remote('n4', 14), role: 'learner' }]);
    assert.equal(judged(learner, {}, 'n5', 15)('membership')?.fix, 'raft-inspector member promote n4');
    const added = listOf([...three.members, { ...remote('n4', 14), healthy: false, hasStarted: false }]);
    assert.match(judged(added)('membership')?.detail ?? '', /^added already, and not started yet/);
    const old = listOf(three.members.map((one) => ({ ...one, version: '3.3.25' })));
    assert.match(judged(old)('membership')?.fix ?? '', /^env ETCDCTL_API=3 etcdctl member add n4 --peer-urls=https/);
  });

  it('whether its version fits', () => {
    const judged = (version: string | null) => checkStatus(judgeVersion('etcd', version, three));
    assert.deepEqual(['3.5.30', '3.4.23', '3.7.0', null].map(judged), ['good', 'wrong', 'wrong', 'unknown']);
    const consul = listOf([member('a', { version: '1.15.2' })]);
    assert.deepEqual(
      ['1.14.0', '1.16.0'].map((version) => checkStatus(judgeVersion('consul', version, consul))),
      ['warning', 'warning'],
    );
  });

  it('whose data lie in its directory', async () => {
    const old = fs.realpathSync(copyMember('etcd/healthy-34', 'n1'));
    const empty = temporaryDirectory('raft-inspector-join-');
    try {
      const judged = async (directory: string, list = three) =>
        judgeExistingData(directory, await readExistingData(directory), list);
      assert.equal((await judged(empty)).ok, true);
      assert.equal((await judged(path.join(empty, 'none'))).ok, true);
      assert.match((await judged(old)).detail, /^data of n1, of another cluster/);
      const at = shellQuote(old);
      assert.equal(
        (await judged(old)).fix,
        `mkdir -m 700 ${at}.old && find ${at}/ -mindepth 1 -maxdepth 1 ! -name lost+found -exec mv -t ${at}.old {} +`,
      );
      const life = (await readExistingData(old))?.member;
      const same = { ...three, clusterId: life?.clusterId ?? '' };
      assert.match((await judged(old, same)).detail, /^old data of n1, which was removed/);
      const present = { ...same, members: [{ ...remote('n1', 11), id: life?.id ?? '' }] };
      assert.match((await judged(old, present)).detail, /which is still a member/);
      fs.writeFileSync(path.join(empty, 'notes.txt'), 'x');
      assert.equal((await judged(empty)).detail, 'not empty: notes.txt');
      assert.equal(checkStatus(judgeExistingData(null, null, three)), 'unknown');
    } finally {
      fs.rmSync(path.dirname(old), { recursive: true, force: true });
      fs.rmSync(empty, { recursive: true, force: true });
    }
  });
});
