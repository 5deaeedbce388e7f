import assert from 'node:assert/strict';
import { bytesField, varintField } from '../../../../../src/engine/formats/protobuf-writer.ts';
import { decodeRole, encodeRole } from '../../../../../src/engine/products/etcd/salvage/account-requests.ts';
import {
  type Accounts,
  advanceAccounts,
  findAccounts,
} from '../../../../../src/engine/products/etcd/salvage/logged-accounts.ts';
import { decodeUser, encodeUser } from '../../../../../src/engine/products/etcd/users.ts';
import { message, put } from '../salvage-requests.ts';
import { HOLE, logWithHoles } from './described.ts';

const names = (field: number, ...texts: string[]) => message(field, ...texts.map((text, n) => bytesField(n + 1, text)));
const hashed = (field: number, hash: string) => bytesField(field, Buffer.from(hash).toString('base64'));
const [ENABLE, DISABLE, LOG_IN] = [message(1000), message(1011), names(1012, 'ann')];
const addUser = (user: string) => message(1100, bytesField(1, user), hashed(4, 'h'));
const addCertified = (user: string) =>
  message(1100, bytesField(1, user), message(3, varintField(1, 1)), hashed(4, 'h'));
const changePassword = (user: string) => message(1103, bytesField(1, user), hashed(3, 'new'));
const deleteUser = (user: string) => names(1101, user);
const grant = (user: string, role: string) => names(1104, user, role);
const revoke = (user: string, role: string) => names(1105, user, role);
const addRole = (role: string) => names(1200, role);
const deleteRole = (role: string) => names(1201, role);
const permit = (role: string, key: string, end = '', type = 2) =>
  message(1203, bytesField(1, role), message(2, varintField(1, type), bytesField(2, key), bytesField(3, end)));
const forbid = (role: string, key: string, end = '') => names(1204, role, key, end);
const from = (sender: string, request: Uint8Array, revision = 0) =>
  Buffer.concat([request, message(100, bytesField(2, sender), varintField(3, revision))]);

/** At revision 10, root and boss are administrators, and ann may read the key k. */
function baseOf(more: Partial<Accounts>): Accounts {
  const users = Object.entries({ root: 'root', boss: 'root', ann: 'r' });
  return {
    authUsers: new Map(users.map(([name, role]) => [name, encodeUser({ name, hash: 'h', roles: [role] })])),
    authRoles: new Map([['r', encodeRole('r', [{ type: 0, key: 'k', end: '' }])]]),
    isEnabled: true,
    revision: 10,
    isComplete: true,
    ...more,
  };
}

function listFacts({ authUsers, authRoles, isEnabled, revision, isComplete }: Accounts): string[] {
  const users = Array.from(authUsers.values(), decodeUser).map(
    ({ name, hash, roles }) => `${name}:${hash}:${roles.join()}`,
  );
  const roles = Array.from(
    authRoles,
    ([name, row]) =>
      `${name}=${decodeRole(row)
        .map(({ type, key, end }) => `${type}${key}${end}`)
        .join()}`,
  );
  return [
    ...users,
    ...roles,
    isEnabled === null ? 'maybe' : isEnabled ? 'on' : 'off',
    `@${revision}`,
    ...(isComplete ? [] : ['incomplete']),
  ];
}

/** The facts that are new, and after a minus the accounts that are gone. */
function changesOf(requests: readonly Uint8Array[], base: Partial<Accounts> = {}): string {
  const [before, after] = [baseOf(base), advanceAccounts(logWithHoles(requests), baseOf(base))];
  const gone = (['authUsers', 'authRoles'] as const).flatMap((bucket) =>
    [...before[bucket].keys()].filter((name) => !after[bucket].has(name)),
  );
  return [
    ...listFacts(after).filter((fact) => !listFacts(before).includes(fact)),
    ...gone.map((name) => `-${name}`),
  ].join(' ');
}

describe('the replay of described changes to users and roles', () => {
  const [OFF, INCOMPLETE] = [{ isEnabled: false }, { isComplete: false }];
  /** The last two are what a request of root changes, and what remains of it if its sender may be an administrator. */
  const CASES: [title: string, requests: Uint8Array[], allowed: string, inDoubt: string][] = [
    ['a new user', [addUser('bob')], 'bob:h: @11', '@11'],
    ['a user who exists or has no name', [addUser('ann'), addUser('')], '', '@12'],
    ['a new password', [changePassword('ann')], 'ann:new:r @11', '@11 -ann'],
    ['a password for a user who has none', [addCertified('bob'), changePassword('bob')], 'bob:: @12', '@12'],
    ['the deletion of a user', [deleteUser('ann')], '@11 -ann', '@11 -ann'],
    ['changes to a user who does not exist', [deleteUser('bob'), grant('bob', 'r'), changePassword('bob')], '', '@13'],
    ['the loss of the administrator', [deleteUser('root'), revoke('root', 'root'), deleteRole('root')], '', '@13'],
    ['a granted role', [grant('boss', 'r'), grant('ann', 'root')], 'boss:h:r,root ann:h:r,root @12', '@12'],
    ['a role that is held or does not exist', [grant('ann', 'r'), grant('ann', 'x')], '', '@12'],
    [
      'a revoked role',
      [revoke('ann', 'r'), revoke('boss', 'root'), revoke('root', 'r')],
      'boss:h: ann:h: @12',
      'boss:h: ann:h: @13',
    ],
    ['a new role', [addRole('x'), addRole('r'), addRole('')], 'x= @11', '@13'],
    ['the deletion of a role', [deleteRole('r'), deleteRole('x')], 'ann:h: @11 -r', 'ann:h: @12 -r'],
    ['new permissions', [permit('r', 'k', 'l'), permit('r', 'a', '\0'), permit('x', 'a')], 'r=2a\0,0k,2kl @12', '@13'],
    ['a changed permission', [permit('r', 'k')], 'r=2k @11', 'r= @11'],
    ['a permission for no key', [permit('r', ''), permit('r', 'b', 'b')], '@12', '@12'],
    ['a revoked permission', [forbid('r', 'k', 'l'), forbid('r', 'a'), forbid('r', 'k')], 'r= @11', 'r= @13'],
    ['the end of authentication', [DISABLE], 'off @11', '@11'],
  ];
  for (const [title, requests, allowed, inDoubt] of CASES)
    it(`applies ${title} only for an administrator, and in doubt only takes rights away`, () => {
      const sentBy = (sender: string) => requests.map((request) => from(sender, request));
      assert.equal(changesOf(sentBy('root')), allowed);
      assert.deepEqual([changesOf(sentBy('ann')), changesOf(requests), changesOf(requests, INCOMPLETE)], ['', '', '']);
      assert.equal(changesOf(sentBy('stranger'), INCOMPLETE), inDoubt);
    });

  it('trusts another administrator only while no lost entry may have removed that role', () => {
    assert.equal(changesOf([from('boss', addUser('bob'), 10)]), 'bob:h: @11');
    assert.equal(changesOf([HOLE, from('boss', addUser('bob'), 10)]), 'bob:h: @11');
    assert.equal(changesOf([HOLE, from('boss', addUser('bob'), 11)]), '@12 incomplete');
  });

  it('lets anyone change anything while authentication is off, and turns it on only with an administrator', () => {
    assert.equal(changesOf([revoke('root', 'root'), ENABLE, DISABLE, LOG_IN], OFF), 'root:h: @11');
    assert.equal(changesOf([deleteUser('root'), deleteRole('root'), ENABLE], OFF), '@11 -root');
    assert.deepEqual(
      [changesOf([ENABLE], OFF), changesOf([deleteUser('root'), ENABLE], { ...OFF, ...INCOMPLETE })],
      ['on', 'on @11 -root'],
    );
  });

  it('deletes the root role while authentication is off', () => {
    assert.equal(changesOf([addRole('root'), deleteRole('root')], OFF), 'root:h: boss:h: @12');
  });

  it('does not assume after a hole that authentication is still off, or that no account has changed', () => {
    assert.deepEqual([changesOf([HOLE], OFF), changesOf([HOLE])], ['maybe incomplete', 'incomplete']);
    for (const request of [LOG_IN, ENABLE]) assert.equal(changesOf([HOLE, request], OFF), 'on incomplete');
    assert.equal(changesOf([HOLE, addUser('bob')], OFF), 'maybe @11 incomplete');
  });

  it('notices by a revision that it has missed a change', () => {
    const after = (revision: number, ...earlier: Uint8Array[]) =>
      changesOf([...earlier, from('ann', put('k'), revision)]);
    assert.deepEqual([after(9), after(10), after(11)], ['', '', '@11 incomplete']);
    assert.deepEqual([after(9, HOLE), after(10, HOLE)], ['incomplete', '']);
    const unsure = from('root', permit('r', ''));
    assert.deepEqual(
      [10, 11, 12].map((revision) => after(revision, unsure)),
      ['@11', '@11', '@12 incomplete'],
    );
  });

  it('keeps a grant of a role that may exist, unless that role is created afterwards', () => {
    const requests = [grant('ann', 'x'), addRole('x'), addRole('root')].map((request) => from('root', request));
    assert.deepEqual(
      [changesOf(requests.slice(0, 1), INCOMPLETE), changesOf(requests, INCOMPLETE)],
      ['ann:h:r,x @11', 'x= root= @13'],
    );
    assert.equal(changesOf([requests[0]!, from('root', deleteRole('x'))], INCOMPLETE), '@12');
  });

  it('keeps the accounts from a log alone only if the revision shows that they are all', () => {
    const log = logWithHoles([addRole('x'), addUser('ann')]);
    const found = [3, 4, null].map((revision) => listFacts(findAccounts(log, log.last, revision)).join(' '));
    assert.deepEqual(found, ['ann:h: x= off @3', 'maybe @4 incomplete', 'maybe @3 incomplete']);
  });
});
