// Whether a restored Consul, Nomad or Vault is going to know the operator's token.
import type { BackupToRestore, MissingCredentials } from '../../live/client-conventions.ts';
import { isRecord } from '../../model/is-record.ts';
import { HttpClient } from '../../system/http.ts';
import { orElse } from '../../system/or-else.ts';
import { decodeMsgpack } from './disk/commands.ts';
import { APIS, type HashicorpKind } from './live/api.ts';

const ASK_MS = 30_000;
const UUID = /^[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}$/i;

function giveOlder(kind: HashicorpKind): string {
  return `Give a token from the time of the backup with --token-file or ${APIS[kind].tokenVariable}`;
}

export async function checkTokenInBackup(
  kind: HashicorpKind,
  token: string,
  backup: BackupToRestore,
  settings: ReadonlyMap<string, string>,
): Promise<MissingCredentials | null> {
  const doubt = (reason: string, hint = giveOlder(kind)) => ({ reason, hint, isCertain: false });
  if (kind === 'vault')
    return doubt(
      'it is not known whether the token is in the backup, which only an unsealed Vault can read',
      'If the rehearsal can unseal its copy with --unseal-command, it checks the token before any server is stopped',
    );
  if (settings.get('acl.enabled') !== 'true') return null;
  const found = await findToken(token, backup);
  if (found === 'stored') return null;
  if (found === 'changed')
    return doubt('it is not known whether the token is valid, because the log after the snapshot may delete it');
  if (kind === 'consul')
    return doubt(
      'the token is not in the backup, so the restored Consul accepts it only if its settings name it as the initial ' +
        'management token, or if another datacenter knows it',
    );
  // The identity of a workload is signed and not stored. Another region may send the token later.
  const isCertain = UUID.test(token) && !settings.has('server.authoritative-region');
  const effect = isCertain ? 'would refuse it' : 'may refuse it';
  return { ...doubt(`the token is not in the backup, so the restored Nomad ${effect}`), isCertain };
}

/** A command that stores a token holds its secret. One that deletes it holds only its accessor. */
async function findToken(token: string, backup: BackupToRestore): Promise<'stored' | 'changed' | 'absent'> {
  let accessor = null as string | null;
  await backup.readRecords((type, _key, value) => {
    if (type === 'ACLToken') accessor ??= findAccessor(value, token);
  });
  let state: 'stored' | 'changed' | 'absent' = accessor === null ? 'absent' : 'stored';
  for (const { kind, data } of backup.entries()) {
    if (kind !== 'command') continue;
    const bytes = Buffer.from(data.buffer, data.byteOffset, data.length);
    if (bytes.includes(token)) {
      // The first byte is the type of the command. Other commands may hold the secret too, for example as a value.
      const stored = findAccessor(bytes.subarray(1), token);
      accessor = stored ?? accessor;
      if (stored !== null) state = 'stored';
    } else if (accessor && bytes.includes(accessor)) state = 'changed';
  }
  return state;
}

/** The accessor of the token with this secret, in a record or in a command with one token or a list of them. */
function findAccessor(bytes: Uint8Array, secret: string): string | null {
  if (!Buffer.from(bytes).includes(secret)) return null;
  const value = orElse(() => decodeMsgpack(bytes), null);
  const candidates = isRecord(value) ? [value, ...Object.values(value).flat()] : [];
  const token = candidates.filter(isRecord).find((each) => each['SecretID'] === secret);
  return token === undefined ? null : String(token['AccessorID'] ?? '');
}

/** @param url An unsealed Vault on a copy of the backup. */
export async function checkTokenInCopy(token: string, url: string): Promise<MissingCredentials | null> {
  const { tokenHeader, configuration } = APIS.vault;
  const client = new HttpClient({ headers: { [tokenHeader]: token } });
  const answer = await client.ask(`${url}${configuration}`, { timeoutMs: ASK_MS }).catch(() => null);
  if (answer?.status === 200) return null;
  const hint = giveOlder('vault');
  if (answer?.status !== 403)
    return { reason: 'the copy did not say whether it knows the token', hint, isCertain: false };
  // A token that is bound to addresses is denied here too. Only newer versions say that they do not know a token.
  return /invalid token/.test(answer.body)
    ? {
        reason: 'the token is not in the backup, or has expired, so the restored Vault would refuse it',
        hint,
        isCertain: true,
      }
    : { reason: 'the copy did not let the token list its members', hint, isCertain: false };
}
