import assert from 'node:assert/strict';
import { findExpectedMember, findNamedHost, identify } from '../../../src/engine/cluster/identify.ts';
import { findHostToStop } from '../../../src/engine/cluster/may-stop.ts';
import type { HostFacts } from '../../../src/engine/cluster/view.ts';

/** The first and the last member have one name. */
const MEMBERS = [
  { id: 'id1', name: 'three', addresses: ['a:1'] },
  { id: 'id2', name: 'two', addresses: ['b:1'] },
  { id: 'id3', name: 'three', addresses: ['c:1'] },
];

function host(name: string, settings: object = {}, reportedId: string | null = null): HostFacts {
  const identity = { id: null, name: null, address: `${name}:1`, ...settings };
  return { name, identity, isRunning: true, state: { memberId: reportedId, name: null } } as HostFacts;
}

function toStop(id: string, ...hosts: HostFacts[]): string | null {
  const found = findHostToStop(
    MEMBERS,
    hosts,
    MEMBERS.find((member) => member.id === id)!,
  );
  return found.isKnown ? (found.value?.name ?? null) : 'refused';
}

describe('which member is on which host', () => {
  it('believes a server before its settings', () => {
    const misconfigured = host('c', { id: 'id3', name: 'three' }, 'id1');
    assert.deepEqual([toStop('id1', misconfigured), toStop('id3', misconfigured)], ['c', null]);
  });

  it('takes the address before a repeated name', () => {
    assert.equal(toStop('id3', host('a', { name: 'three' }), host('c', { name: 'three' })), 'c');
  });

  it('does not know a server that has only a repeated name', () => {
    const unclear = host('x', { name: 'three', address: null });
    assert.deepEqual([identify(MEMBERS, unclear).isKnown, toStop('id3', unclear)], [false, 'refused']);
  });

  it('stops neither of two servers with one id', () => {
    assert.equal(toStop('id2', host('b', {}, 'id2'), host('c', {}, 'id2')), 'refused');
  });

  it('stops a silent server by its name or id only if its address says nothing else', () => {
    assert.equal(toStop('id2', host('x', { name: 'two', address: null })), 'x');
    assert.equal(toStop('id2', host('x', { name: 'two' })), 'refused');
    assert.equal(toStop('id2', host('c', { id: 'id2' })), 'refused');
  });

  it('expects the member of its address on a host that runs a copy of another', () => {
    const hosts = [host('b', {}, 'id2'), host('c', {}, 'id2')];
    assert.deepEqual(
      hosts.map((each) => findExpectedMember(MEMBERS, each, hosts)?.id),
      ['id2', 'id3'],
    );
  });

  it('takes a repeated name for the host that is called so, and otherwise for none', () => {
    const hosts = [host('a', { name: 'c' }), host('b', { name: 'c' }), host('c', { name: 'c' })];
    assert.deepEqual(findNamedHost(hosts, 'c', undefined), { isKnown: true, value: hosts[2] });
    assert.equal(findNamedHost(hosts.slice(0, 2), 'c', undefined).isKnown, false);
  });
});

describe('a server that has told its id', () => {
  it('is not taken for the member whose address and name it has', () => {
    assert.deepEqual(identify(MEMBERS, host('b', { name: 'two' }, 'other')), { isKnown: true, value: null });
  });
});
