// The users in an etcd database, with the bcrypt hashes of their passwords.
import { RefusedError } from '../../errors.ts';
import { boltCounter } from '../../formats/bbolt/bytes.ts';
import { BoltFile } from '../../formats/bbolt/file.ts';
import type { BucketEdit } from '../../formats/bbolt/write/edit.ts';
import { makeBcrypt } from '../../formats/bcrypt.ts';
import { bytesField, varintField } from '../../formats/protobuf-writer.ts';
import { ProtobufReader } from '../../formats/protobuf.ts';
import { FileSource } from '../../system/file-source.ts';

/** The fields of authpb.User. */
const USER = { name: 1, password: 2, roles: 3, options: 4 } as const;

export interface Login {
  readonly name: string;
  readonly password: string;
}

export interface StoredUser {
  readonly name: string;
  /** Empty for a user who has only a certificate. */
  readonly hash: string;
  readonly roles: readonly string[];
}

export interface StoredAuth {
  readonly isEnabled: boolean;
  readonly revision: number;
  /** Null if the database has no user of the name that was asked for. */
  readonly user: StoredUser | null;
}

export function readAuth(db: string, name: string | null): StoredAuth {
  using source = FileSource.open(db, 'db');
  const bolt = BoltFile.open(source);
  const revision = Buffer.from(bolt.bucket('auth')?.get('authRevision') ?? []);
  const record = name === null ? null : (bolt.bucket('authUsers')?.get(name) ?? null);
  return {
    isEnabled: bolt.bucket('auth')?.get('authEnabled')?.[0] === 1,
    revision: revision.length === 8 ? Number(revision.readBigUInt64BE()) : 0,
    user: record === null ? null : decodeUser(record),
  };
}

export function decodeUser(record: Uint8Array): StoredUser {
  const user = { name: '', hash: '', roles: [] as string[] };
  for (const fields = new ProtobufReader(record); fields.next();) {
    if (fields.field === USER.name) user.name = fields.text;
    else if (fields.field === USER.password) user.hash = fields.text;
    else if (fields.field === USER.roles) user.roles.push(fields.text);
  }
  return user;
}

/** The only option forbids a password. It is set if there is no hash. */
export function encodeUser({ name, hash, roles }: StoredUser): Buffer {
  return Buffer.concat([
    bytesField(USER.name, name),
    ...(hash === '' ? [] : [bytesField(USER.password, hash)]),
    ...roles.map((role) => bytesField(USER.roles, role)),
    bytesField(USER.options, hash === '' ? varintField(1, 1) : ''),
  ]);
}

/**
 * The edits that give a user of the database another password. There are none if authentication is off. The revision
 * of the users rises as it does in etcd, which makes the tokens of the old password invalid.
 * @throws {RefusedError} `not-authorized` if there is no such user.
 */
export function passwordEdits(db: string, login: Login): BucketEdit[] {
  const { isEnabled, revision, user } = readAuth(db, login.name);
  if (!isEnabled) return [];
  if (user === null)
    throw new RefusedError(
      'not-authorized',
      `the backup has no user ${login.name}, so no password can be set`,
      'Name a user with the root role in ETCDCTL_USER',
    );
  const hash = makeBcrypt(login.password, user.hash);
  return [
    { bucket: 'authUsers', kind: 'set', items: [[user.name, encodeUser({ ...user, hash })]] },
    { bucket: 'auth', kind: 'set', items: [['authRevision', boltCounter(revision + 1)]] },
  ];
}
