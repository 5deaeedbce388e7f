import crypto from 'node:crypto';
import path from 'node:path';
import { InspectorError } from '../../errors.ts';
import { matchesBcrypt } from '../../formats/bcrypt.ts';
import { ProtobufError } from '../../formats/protobuf.ts';
import type {
  BackupToRestore,
  CredentialCheck,
  CredentialFacts,
  MissingCredentials,
} from '../../live/client-conventions.ts';
import type { Connection } from '../../live/connection.ts';
import { findDataDir } from './disk/data-dir.ts';
import { makesRevision } from './disk/member-writes.ts';
import { decodeEtcdEntry } from './disk/requests.ts';
import { EtcdCallError, EtcdClient } from './live/etcd-client.ts';
import { denialCause } from './live/etcd-failures.ts';
import { METHODS } from './live/methods.ts';
import { type Login, readAuth, type StoredAuth, type StoredUser } from './users.ts';

const ASK_MS = 5000;
const CHANGES_USERS = /^auth-(?:enable|disable|role-delete|user-(?!get|list))/;
const HINT = 'Set ETCDCTL_USER=<name>:<password> to a user with the root role';

/** With authentication on, only a user with the root role may change the members. */
export const checkCredentials: CredentialCheck = async (facts) => {
  if (facts.backup !== undefined) return askBackup(facts.connection, facts.backup);
  if (!facts.isServing) return askDisk(facts);
  const reason = await askServer(facts.connection);
  return reason === null ? null : certain(reason);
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

/** The log may have changed a password since the database was written, so only the role is checked. */
function askDisk({ connection, dataDir }: CredentialFacts): MissingCredentials | null {
  const snapDir = dataDir === null ? null : findDataDir(dataDir)?.snapDir;
  const auth = snapDir == null ? null : tryReadAuth(path.join(snapDir, 'db'), connection);
  return auth === null ? null : checkRole(auth, connection);
}

async function askBackup(connection: Connection, backup: BackupToRestore): Promise<MissingCredentials | null> {
  const read = async (file: string) => tryReadAuth(file, connection);
  const auth = await (changesUsers(backup) ? backup.withResult?.(read) : read(backup.file));
  if (auth === undefined)
    return doubt(
      'the log changes the users, and is not applied for a preview',
      'The run checks your login before it stops a server',
    );
  const { user: login = null } = connection;
  if (auth === null) return doubt('the users in the backup cannot be read, so it is not known who may log in', HINT);
  if (!auth.isEnabled)
    return login === null
      ? null
      : doubt(
          'authentication is off in the backup, so the restored cluster will serve clients that have no password',
          'Turn it on after the restore with "etcdctl user add root" and "etcdctl auth enable"',
        );
  const missing = checkRole(auth, connection);
  if (missing !== null || auth.user === null) return missing;
  if (backup.resetsPassword) return checkReset(login);
  return login === null ? null : checkPassword(auth.user, login.password);
}

function changesUsers(backup: BackupToRestore): boolean {
  for (const entry of backup.entries()) {
    const { kind, data } = entry;
    if (kind === 'command' && !makesRevision(data, 0, data.length) && CHANGES_USERS.test(decodeEtcdEntry(entry).op))
      return true;
  }
  return false;
}

function checkRole({ isEnabled, user }: StoredAuth, connection: Connection): MissingCredentials | null {
  if (!isEnabled || user?.roles.includes('root') === true) return null;
  const problem =
    connection.user == null ? 'no user is given' : `${connection.user.name} is not a user with the root role`;
  return certain(
    `authentication is on in the data, and ${problem}, so the new cluster would not accept further members`,
  );
}

function checkPassword({ name, hash }: StoredUser, password: string): MissingCredentials | null {
  const isAccepted = hash !== '' && matchesBcrypt(hash, password);
  if (isAccepted === true) return null;
  const hint =
    `Set ETCDCTL_USER to the password that ${name} had then. ` +
    'If it is lost, or if clients use the new one, add --reset-password to give the restored data the new one';
  return isAccepted === false
    ? {
        ...certain(`${name} had ${hash === '' ? 'no' : 'another'} password when the backup was made`, hint),
        isOtherPassword: true,
      }
    : doubt(
        `it is not known whether ${name} had this password, because its hash in the backup cannot be checked`,
        hint,
      );
}

function checkReset(login: Login | null): MissingCredentials {
  if (login === null || login.password === '') return certain('--reset-password needs a user and a password');
  return doubt(
    `in the restored data, ${login.name} gets the password that you have given`,
    'The other users keep their passwords, and the backup is not changed',
  );
}

function certain(reason: string, hint = HINT): MissingCredentials {
  return { reason, hint, isCertain: true };
}

function doubt(reason: string, hint: string): MissingCredentials {
  return { reason, hint, isCertain: false };
}

/** A server that checks client certificates takes the common name as the user. */
function commonName(certificate: string | null): string | null {
  if (certificate === null) return null;
  return /^CN=(.*)$/m.exec(new crypto.X509Certificate(certificate).subject ?? '')?.[1] ?? null;
}

/** Null if the database cannot be read. */
function tryReadAuth(file: string, { user, tls }: Connection): StoredAuth | null {
  try {
    return readAuth(file, user?.name ?? commonName(tls?.certificate ?? null));
  } catch (error) {
    if (!(error instanceof InspectorError || error instanceof ProtobufError)) throw error;
    return null;
  }
}
