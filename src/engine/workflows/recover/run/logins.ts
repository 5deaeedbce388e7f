// Whether the operator's credentials fit the backup that is going to be restored. All of it comes before the first stop.
import type { RestoreRequest } from '../../../disk/restore-recipe.ts';
import { RefusedError, UsageError } from '../../../errors.ts';
import type { CredentialFacts, MissingCredentials } from '../../../live/client-conventions.ts';
import type { RunningCopy } from '../../../live/servers/rehearsal.ts';
import type { HostServer } from '../../../sites/servers/find-server.ts';
import type { Replay } from '../../../operations/replay/plan.ts';
import { openSnapshot, verifyOne } from '../../../operations/snapshot/one-snapshot.ts';
import type { RunBackup, RunOptions } from './options.ts';

type DataFacts = Pick<CredentialFacts, 'backup' | 'copyEndpoint'>;

async function check(server: HostServer, { access }: RunOptions, data: DataFacts): Promise<MissingCredentials | null> {
  const checkCredentials = await server.product.client.loadCredentialCheck?.();
  const facts = { settings: server.settings, isServing: false, removesMembers: false, dataDir: null };
  return (await checkCredentials?.({ ...facts, ...data, connection: await access.connection([server]) })) ?? null;
}

/** @throws {UsageError} If a password is to be reset, and the product has none. */
export async function checkAgainstBackup(
  server: HostServer,
  { snapshot, fetched, options }: RunBackup & { readonly options: RunOptions },
  replay: Replay | undefined,
): Promise<MissingCredentials | null> {
  if (snapshot === null) throw new Error('a restore was considered without a backup');
  const { resetsPassword = false } = options;
  if (resetsPassword && server.product.client.storesPasswords !== true)
    throw new UsageError(`${server.product.title} has no passwords to reset`, 'Leave out --reset-password');
  const unpacked = replay?.base.file ?? fetched?.snapshot.file;
  using opened = unpacked === undefined ? await openSnapshot(options.snapshot ?? '', snapshot) : null;
  const file = unpacked ?? opened?.path ?? '';
  // A preview puts no files on a host.
  const isDeferred = options.isPreview === true && replay?.isAppliedOnHost === true;
  return await check(server, options, {
    backup: {
      file,
      resetsPassword,
      entries: () => replay?.log.entries() ?? [],
      withResult: isDeferred ? null : (work) => replay?.withResult((result) => work(result.file)) ?? work(file),
      async readRecords(put) {
        await verifyOne(file, { depth: 'restore', records: { put, delete: () => undefined } });
      },
    },
  });
}

/** Asks the server of the rehearsal, which knows what a sealed backup does not show. */
export function checkAgainstCopy(server: HostServer, options: RunOptions, copy: RunningCopy) {
  return check(server, options, { copyEndpoint: copy.server.endpoints[0] });
}

/** @throws {RefusedError} `not-authorized`, if the restored cluster is known to refuse the operator. */
export function refuseMisfit(missing: MissingCredentials | null, { overrides = [] }: RunOptions): void {
  if (missing?.isCertain !== true || overrides.includes('not-authorized')) return;
  const way = 'To go as far as possible without that, add --override not-authorized';
  throw new RefusedError('not-authorized', missing.reason, `No server was stopped. ${missing.hint}. ${way}`);
}

/** The password that the restored data gets, if the operator has asked for that. */
export async function chooseNewLogin(server: HostServer, options: RunOptions): Promise<RestoreRequest['newLogin']> {
  if (options.resetsPassword !== true) return undefined;
  return (await options.access.connection([server])).user ?? undefined;
}

/** Explains why a restored server refuses the operator, after no check could foresee it. */
export function withLoginHint(denial: RefusedError, { product }: HostServer): RefusedError {
  const reset =
    product.client.storesPasswords !== true
      ? ''
      : '. If you have only a newer password, undo the run, and repeat it with --reset-password';
  const hint = `The restored data has the users and tokens of the backup. Give one of those, and run the same command again${reset}`;
  return new RefusedError('not-authorized', denial.reason, hint, { cause: denial });
}
