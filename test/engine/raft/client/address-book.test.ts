import assert from 'node:assert/strict';
import { AddressBook } from '../../../../src/engine/raft/client/address-book.ts';
import type { Link } from '../../../../src/engine/raft/client/link.ts';

const STATUS = {
  clusterId: 'c',
  generation: 1,
  founders: '',
  leader: null,
  lastEntry: { term: 1, index: 1 },
  removedIds: [],
};

describe('the address book of a client', () => {
  it('learns of new members every 30 s while it is used', async () => {
    const members: object[] = [];
    const status = async () => ({ ...STATUS, members });
    const book = new AddressBook(
      ['a'],
      (address) => ({ address, status }) as unknown as Link,
      (_id, address) => address,
      null,
      () => 0,
    );
    const known: number[] = [];
    for (const nowMs of [0, 29_000, 30_000, 31_000]) {
      members.push({ id: `n${nowMs}`, address: `n${nowMs}` });
      book.refresh(book.current, nowMs);
      await new Promise(setImmediate);
      known.push(book.all.length);
    }
    assert.deepEqual(known, [1, 1, 4, 4]);
  });

  it('does not learn the members from before a recovery from one that is catching up', async () => {
    const views: Record<string, object> = {
      recovered: { lastEntry: { term: 1001, index: 9 }, removedIds: ['old'], members: [{ id: 'new', address: 'new' }] },
      new: { members: [{ id: 'old', address: 'old' }] },
    };
    const linkTo = (address: string): Link =>
      ({ address, status: async () => ({ ...STATUS, ...views[address] }) }) as unknown as Link;
    const book = new AddressBook(
      ['recovered'],
      linkTo,
      (_id, address) => address,
      null,
      () => 0,
    );
    for (const address of ['recovered', 'new']) await book.ask(linkTo(address), 1000);
    assert.deepEqual(
      book.all.map(({ address }) => address),
      ['recovered', 'new'],
    );
  });

  it('comes to every member in turn, whatever each of them says of the others', async () => {
    const views: Record<string, string[]> = { a: ['b', 'c', 'd'], b: ['d', 'c', 'b'], c: ['d', 'c', 'b'], d: ['d'] };
    const linkTo = (address: string): Link => {
      const members = views[address]?.map((id) => ({ id, address: id }));
      const status = async () => ({ ...STATUS, members });
      return { address, status } as unknown as Link;
    };
    const book = new AddressBook(
      ['a'],
      linkTo,
      (_id, address) => address,
      null,
      () => 0,
    );
    const asked: string[] = [];
    for (let turn = 0; turn < 4; turn++) {
      const link = book.current;
      asked.push(link.address);
      await book.ask(link, 1000);
      book.turn(link);
    }
    assert.deepEqual(asked, ['a', 'b', 'c', 'd']);
  });
});
