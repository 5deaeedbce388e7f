import crypto from 'node:crypto';
import path from 'node:path';
import { InspectorError } from '../../errors.ts';
import { BoltFile } from '../../formats/bbolt/file.ts';
import { ProtobufError, ProtobufReader } from '../../formats/protobuf.ts';
import type { CredentialCheck, CredentialFacts } from '../../live/client-conventions.ts';
import type { Connection } from '../../live/connection.ts';
import { FileSource } from '../../system/file-source.ts';
import { findDataDir } from './disk/data-dir.ts';
import { EtcdCallError, EtcdClient } from './live/etcd-client.ts';
import { denialCause } from './live/etcd-failures.ts';
import { METHODS } from './live/methods.ts';

const ASK_MS = 5000;
const ROLES_FIELD = 3;
const HINT = 'Set ETCDCTL_USER=<name>:<password> to a user with the root role';

/** With authentication on, only a user with the root role may change the members. */
export const checkCredentials: CredentialCheck = async (facts) => {
  const reason = facts.isServing ? await askServer(facts.connection) : askData(facts);
  return reason === null ? null : { reason, hint: HINT, isCertain: true };
};

/** etcd checks the root role before the revision, and a revision in the future costs it no work. */
async function askServer(connection: Connection): Promise<string | null> {
  const client = new EtcdClient(connection);
  try {
    await client.call(connection.endpoints[0] ?? '', METHODS.hashKv, { revision: Number.MAX_SAFE_INTEGER }, ASK_MS);
    return null;
  } catch (error) {
    if (!(error instanceof EtcdCallError)) throw error;
    const cause = denialCause(error);
    return cause === 'login' || cause === 'rights'
      ? `etcd does not let this user change its members (${error.message})`
      : null;
  } finally {
    client.close();
  }
}

/** A password can only be checked by a cluster that has a leader. */
function askData({ connection, dataDir, snapshot }: CredentialFacts): string | null {
  const snapDir = dataDir === null ? null : findDataDir(dataDir)?.snapDir;
  const file = snapDir == null ? snapshot : path.join(snapDir, 'db');
  const name = connection.user?.name ?? commonName(connection.tls?.certificate ?? null);
  if (file === null || mayChangeMembers(file, name)) return null;
  const problem = connection.user == null ? 'no user is given' : `${name} is not a user with the root role`;
  return `authentication is on in the data, and ${problem}, so the new cluster would not accept further members`;
}

/** A server that checks client certificates takes the common name as the user. */
function commonName(certificate: string | null): string | null {
  if (certificate === null) return null;
  return /^CN=(.*)$/m.exec(new crypto.X509Certificate(certificate).subject ?? '')?.[1] ?? null;
}

/** It is true if the database cannot be read, because nothing is known then. */
function mayChangeMembers(file: string, name: string | null): boolean {
  try {
    using source = FileSource.open(file, 'db');
    const bolt = BoltFile.open(source);
    if (bolt.bucket('auth')?.get('authEnabled')?.[0] !== 1) return true;
    const user = name === null ? null : (bolt.bucket('authUsers')?.get(name) ?? null);
    if (user === null) return false;
    for (const fields = new ProtobufReader(user); fields.next();)
      if (fields.field === ROLES_FIELD && fields.text === 'root') return true;
    return false;
  } catch (error) {
    if (!(error instanceof InspectorError || error instanceof ProtobufError)) throw error;
    return true;
  }
}
