import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { readParts } from '../../../../../src/engine/products/etcd/disk/reader.ts';
import { membershipAt } from '../../../../../src/engine/products/etcd/recover/membership.ts';
import { change, IDS, makeMember, type Name } from './member.ts';

describe('the members that a recovery starts from, as the release that wrote the data applied its changes', () => {
  it('counts a second learner that --max-learners let in, and its promotion', () => {
    const directory = makeMember({
      voters: ['n1', 'n2'],
      log: [change('learner', 'n3'), change('learner', 'n4'), { change: [0, 'n4', { isPromote: true }] }],
      commit: 5,
      applied: 5,
      version: '3.6.0',
      dbMembers: ['n1', 'n2', 'n3', 'n4'],
    });
    try {
      const rolesOf = (name: Name): boolean[] => {
        const { isVoter, isLearner } = membershipAt(readParts(directory, {}), 5, IDS[name]);
        return [isVoter, isLearner];
      };
      assert.deepEqual(rolesOf('n4'), [true, false]);
      assert.deepEqual(rolesOf('n3'), [false, true]);
    } finally {
      fs.rmSync(path.dirname(directory), { recursive: true });
    }
  });
});
