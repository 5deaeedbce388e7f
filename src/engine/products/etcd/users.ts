// The users in an etcd database. Their passwords are bcrypt hashes, which only a real etcd is asked to make or compare.
// It gets nothing of the database but one user, so its version does not matter.
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { CheckFailedError, RefusedError } from '../../errors.ts';
import { boltCounter } from '../../formats/bbolt/bytes.ts';
import { BoltFile } from '../../formats/bbolt/file.ts';
import type { BucketEdit } from '../../formats/bbolt/write/edit.ts';
import { type FreshBucket, writeFreshBolt } from '../../formats/bbolt/write/fresh-file.ts';
import { bytesField } from '../../formats/protobuf-writer.ts';
import { ProtobufReader } from '../../formats/protobuf.ts';
import { programMissing, withScratch } from '../../live/servers/child-server.ts';
import { FileSource } from '../../system/file-source.ts';
import { EtcdCallError, EtcdClient } from './live/etcd-client.ts';
import { denialCause } from './live/etcd-failures.ts';
import { METHODS } from './live/methods.ts';
import { QUICK_ELECTION } from './rehearsal.ts';
import { findEtcd, type StartedEtcd, startEtcd } from './server.ts';

/** The fields of authpb.User. */
const USER = { name: 1, password: 2, roles: 3, options: 4 } as const;
const CALL_MS = 60_000;
const BCRYPT_HASH = /^\$2[aby]\$\d\d\$[./A-Za-z\d]{53}$/;

/** AuthUserAddRequest begins with the same two fields as AuthenticateRequest. */
const ADD_USER = { ...METHODS.authenticate, path: '/etcdserverpb.Auth/UserAdd', response: METHODS.compact.response };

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

function decodeUser(record: Uint8Array): StoredUser {
  const user = { name: '', hash: '', roles: [] as string[] };
  for (const fields = new ProtobufReader(record); fields.next();) {
    if (fields.field === USER.name) user.name = fields.text;
    else if (fields.field === USER.password) user.hash = fields.text;
    else if (fields.field === USER.roles) user.roles.push(fields.text);
  }
  return user;
}

/** The options are empty, because their only one forbids a password. */
function encodeUser({ name, hash, roles }: StoredUser): Buffer {
  return Buffer.concat([
    bytesField(USER.name, name),
    bytesField(USER.password, hash),
    ...roles.map((role) => bytesField(USER.roles, role)),
    bytesField(USER.options, ''),
  ]);
}

/** Whether etcd lets this user in with the password. @throws {RefusedError} `no-server`. */
export async function acceptsPassword(user: StoredUser, password: string, binary?: string): Promise<boolean> {
  if (user.hash === '') return false;
  const pair = (key: string, value: Buffer) => [Buffer.from(key), value] as const;
  const buckets = [
    { name: 'auth', items: [pair('authEnabled', Buffer.of(1)), pair('authRevision', boltCounter(1))] },
    { name: 'authUsers', items: [pair(user.name, encodeUser(user))] },
  ];
  return withServer(buckets, binary, async ({ clientUrl }, client) => {
    try {
      await client.call(clientUrl, METHODS.authenticate, { name: user.name, password }, CALL_MS);
      return true;
    } catch (error) {
      if (error instanceof EtcdCallError && denialCause(error) === 'login') return false;
      throw error;
    }
  });
}

/**
 * The edits that give a user of the database another password. There are none if authentication is off. The revision
 * of the users rises as it does in etcd, which makes the tokens of the old password invalid.
 * @throws {RefusedError} `not-authorized` if there is no such user, or `no-server`.
 */
export async function passwordEdits(db: string, login: Login, binary?: string): Promise<BucketEdit[]> {
  const { isEnabled, revision, user } = readAuth(db, login.name);
  if (!isEnabled) return [];
  if (user === null)
    throw new RefusedError(
      'not-authorized',
      `the backup has no user ${login.name}, so no password can be set`,
      'Name a user with the root role in ETCDCTL_USER',
    );
  const hash = await hashPassword(login, binary);
  return [
    { bucket: 'authUsers', kind: 'set', items: [[user.name, encodeUser({ ...user, hash })]] },
    { bucket: 'auth', kind: 'set', items: [['authRevision', boltCounter(revision + 1)]] },
  ];
}

function hashPassword(login: Login, binary: string | undefined): Promise<string> {
  return withServer([], binary, async (server, client, db) => {
    await client.call(server.clientUrl, ADD_USER, login, CALL_MS);
    client.close();
    // etcd writes its database when it shuts down.
    await server.stop();
    const hash = readAuth(db, login.name).user?.hash ?? '';
    if (BCRYPT_HASH.test(hash)) return hash;
    throw new CheckFailedError('etcd on this machine did not store the password', 'Name another etcd with --binary');
  });
}

/** @throws {RefusedError} `no-server`. */
export async function requireEtcd(binary: string | undefined): Promise<string> {
  const found = await findEtcd(binary);
  if (found !== null) return found.binary;
  throw new RefusedError('no-server', programMissing('etcd', binary), 'Any version of etcd can check a password');
}

/** Starts a new cluster of one on a database that holds only these buckets. It knows no other address. */
async function withServer<T>(
  buckets: readonly FreshBucket[],
  program: string | undefined,
  work: (server: StartedEtcd, client: EtcdClient, db: string) => Promise<T>,
): Promise<T> {
  const binary = await requireEtcd(program);
  return withScratch(os.tmpdir(), 'login', async (dataDir) => {
    const db = path.join(dataDir, 'member/snap/db');
    fs.mkdirSync(path.dirname(db), { recursive: true, mode: 0o700 });
    if (buckets.length > 0) writeFreshBolt(db, buckets);
    const server = await startEtcd({ binary, dataDir, name: 'login', extra: QUICK_ELECTION });
    const client = new EtcdClient({ tls: null });
    try {
      return await work(server, client, db);
    } catch (cause) {
      if (!(cause instanceof EtcdCallError)) throw cause;
      throw new CheckFailedError(`etcd on this machine failed: ${cause.message}`, 'Name another etcd with --binary');
    } finally {
      client.close();
      await server.kill();
    }
  });
}
