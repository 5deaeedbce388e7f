import assert from 'node:assert/strict';
import { findHostToRetire } from '../../../src/engine/cluster/may-stop.ts';
import type { HostFacts } from '../../../src/engine/cluster/view.ts';
import { down, listOf, member } from '../../helpers/fake-live-cluster.ts';

/** A stopped server with these settings. */
const stopped = (name: string, identity: Partial<HostFacts['identity']>) =>
  ({
    name,
    isRunning: false,
    state: null,
    identity: { id: null, name: null, address: null, ...identity },
  }) as HostFacts;

describe('the host whose server is retired with its member', () => {
  const stay = [member('n1', { addresses: ['a:1'] }), member('n2', { addresses: ['b:1'] })];
  const [before, after] = [listOf([...stay, down('n3', { addresses: ['c:1'] })]), listOf(stay)];
  const find = (list: typeof before, ...hosts: HostFacts[]) =>
    findHostToRetire({ id: 'n3', name: 'n3' }, list, hosts)?.name;

  it('is the one with its address or its id, and not one that only has its name', () => {
    assert.equal(find(before, stopped('own', { address: 'c:1' })), 'own');
    assert.equal(find(before, stopped('own', { id: 'n3' })), 'own');
    assert.equal(find(before, stopped('copy', { name: 'n3', address: 'd:1' })), undefined);
  });

  it('is none if two hosts claim it', () => {
    const twins = [stopped('one', { id: 'n3' }), stopped('other', { id: 'n3' })];
    assert.deepEqual([find(before, ...twins), find(after, ...twins)], [undefined, undefined]);
  });

  it('is found after the removal, unless a member that stays may run there', () => {
    assert.equal(find(after, stopped('own', { name: 'n3', address: 'c:1' })), 'own');
    assert.equal(find(after, stopped('reused', { name: 'n3', address: 'b:1' })), undefined);
  });
});
