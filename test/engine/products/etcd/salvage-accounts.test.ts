import assert from 'node:assert/strict';
import fs from 'node:fs';
import { matchesBcrypt } from '../../../../src/engine/formats/bcrypt.ts';
import { bytesField, varintField } from '../../../../src/engine/formats/protobuf-writer.ts';
import type { IntactLog } from '../../../../src/engine/products/etcd/salvage/log-facts.ts';
import {
  type Accounts,
  advanceAccounts,
  findAccounts,
} from '../../../../src/engine/products/etcd/salvage/logged-accounts.ts';
import { decodeUser } from '../../../../src/engine/products/etcd/users.ts';
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts';
import { readTree } from '../../../salvage/bolt-pages.ts';
import { FixtureMember } from './salvage-member.ts';
import { logOf, message, put } from './salvage-requests.ts';

const addUser = (name: string) => message(1100, bytesField(1, name), bytesField(4, btoa(`hash of ${name}`)));
const deleteUser = (name: string) => message(1101, bytesField(1, name));
const grantRole = (name: string, role: string) => message(1104, bytesField(1, name), bytesField(2, role));
const addRole = (name: string) => message(1200, bytesField(1, name));
const enable = message(1000);
const from = (user: string, revision: number, request: Uint8Array) =>
  Buffer.concat([request, message(100, bytesField(2, user), varintField(3, revision))]);
/** It leads to revision 4. */
const SETUP = [addUser('root'), grantRole('root', 'root'), addUser('ann'), enable];

/** Null stands for an entry that is lost. */
function logWithHoles(requests: readonly (Uint8Array | null)[]): IntactLog {
  const log = logOf(requests.map((request) => request ?? put('lost')));
  const holes = requests.flatMap((request, at) => (request ? [] : [{ from: at + 2, to: at + 2, doubted: () => [] }]));
  return { ...log, holes, entries: (a, b) => [...log.entries(a, b)].filter(({ index }) => requests[index - 2]) };
}

const find = (requests: readonly (Uint8Array | null)[], revision: number | null = null): Accounts =>
  findAccounts(logWithHoles(requests), 100, revision);
const listUsers = ({ authUsers }: Accounts): string[] =>
  Array.from(authUsers.values(), decodeUser).map(({ name, roles }) => [name, ...roles].join(':'));

describe('the users and roles of a salvage', () => {
  it('gets those that the log has created as etcd had stored them, if the root page is lost', () => {
    const root = temporaryDirectory('etcd-accounts-');
    try {
      const member = new FixtureMember('etcd-authentication', root);
      const stored = readTree(member.db).buckets;
      fs.truncateSync(member.db, 0);
      member.loseEntries(167, 170);
      const { buckets, losses } = member.salvage();
      assert.match(losses.join(' '), /The log gives 3 users and 3 roles/);
      for (const name of ['authUsers', 'authRoles']) {
        const rows = new Map([...stored.get(name)!].map(([key, row]) => [key.toString('latin1'), row]));
        for (const [key, row] of buckets.get(name)!) assert.deepEqual(row, rows.get(key), key);
      }
    } finally {
      fs.rmSync(root, { recursive: true, force: true });
    }
  });

  describe('in a log that the test builds', () => {
    it('trusts the requests without a user only if a revision shows that they were the first ones', () => {
      assert.deepEqual(listUsers(find([...SETUP, from('root', 4, put('a'))])), ['root:root', 'ann']);
      assert.deepEqual(listUsers(find(SETUP, 4)), ['root:root', 'ann']);
      assert.deepEqual(listUsers(find(SETUP)), []);
      assert.deepEqual(listUsers(find([...SETUP, from('root', 9, put('a'))])), []);
      assert.deepEqual(listUsers(find([message(1012), ...SETUP], 4)), []);
    });

    it('ignores the requests that etcd has denied', () => {
      const denied = [addUser('eve'), from('ann', 4, grantRole('ann', 'root')), from('ann', 4, deleteUser('root'))];
      assert.deepEqual(listUsers(find([...SETUP, ...denied], 4)), ['root:root', 'ann']);
    });

    it('gives no right at the request of an unknown user, but takes one away', () => {
      const byRoot = [from('root', 9, addUser('ann')), from('root', 10, addUser('bob'))];
      const unknown = [from('who', 11, grantRole('ann', 'root')), from('who', 11, deleteUser('bob'))];
      assert.deepEqual(listUsers(find([...byRoot, ...unknown])), ['ann']);
    });

    it('keeps the users before a hole only if the revision shows that it has changed nothing', () => {
      const before = [...SETUP, from('root', 4, put('a')), null];
      assert.deepEqual(listUsers(find([...before, from('root', 4, put('b'))])), ['root:root', 'ann']);
      assert.deepEqual(listUsers(find([...before, from('root', 5, addUser('bob'))])), ['bob']);
      assert.deepEqual(listUsers(find(before, 5)), []);
      assert.deepEqual(listUsers(find(before)), []);
    });

    it('does not give a user a role that was created after the grant', () => {
      const requests = [addUser('ann'), grantRole('ann', 'team'), addRole('team')];
      assert.deepEqual(listUsers(find(requests.map((request) => from('root', 9, request)))), ['ann']);
    });

    it('hashes a password that etcd 3.4 has logged as it is', () => {
      const { authUsers } = find([message(1100, bytesField(1, 'ann'), bytesField(2, 'secret'))], 2);
      assert.equal(matchesBcrypt(decodeUser(authUsers.get('ann')!).hash, 'secret'), true);
    });

    it('applies the changes behind a hole to the users of a db', () => {
      const later = logWithHoles([null, from('root', 6, deleteUser('ann')), from('root', 7, addUser('bob'))]);
      const accounts = advanceAccounts(later, find(SETUP, 4));
      assert.deepEqual([listUsers(accounts), accounts.isEnabled, accounts.revision], [['root:root', 'bob'], true, 8]);
    });
  });
});
