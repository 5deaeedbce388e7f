import crypto from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { z } from 'zod';
import { CorruptDataError, UnreachableError } from '../../../errors.ts';
import { BoltFile } from '../../../formats/bbolt/file.ts';
import { ProtobufReader } from '../../../formats/protobuf.ts';
import type { CallOptions } from '../../../live/cluster.ts';
import { pointClientAt, type VariableChanges } from '../../../live/point-client.ts';
import { programMissing, type StartedServer, startTimeoutMs } from '../../../live/servers/child-server.ts';
import { findWayIn } from '../../../live/servers/guard.ts';
import { hasNetwork, isolate } from '../../../live/servers/isolation.ts';
import {
  type BackupRules,
  KeysRejectedError,
  NOT_ISOLATED,
  type NotRehearsable,
  type Rehearsable,
  type RunningCopy,
  type ServerCopy,
  UnprovenError,
  UNUSED_ADDRESS,
} from '../../../live/servers/rehearsal.ts';
import type { CheckLine } from '../../../model/check-line.ts';
import { counted } from '../../../model/measure-words.ts';
import type { SnapshotNeed } from '../../../model/snapshot-file.ts';
import type { Isolation } from '../../../model/verify-report.ts';
import { freePorts } from '../../../system/free-ports.ts';
import { FileSource, isFile } from '../../../system/file-source.ts';
import { type HttpRequest, HttpClient } from '../../../system/http.ts';
import { unlessThrown } from '../../../system/or-else.ts';
import { runShell } from '../../../system/process.ts';
import { waitUntil } from '../../../system/wait.ts';
import { layoutAt } from '../disk/layout.ts';
import { WAL_SETTING } from '../log-store-setting.ts';
import { raftBoltdbReader } from '../disk/raft-boltdb/reader.ts';
import { DATA_BUCKET } from '../disk/vault-pages.ts';
import { VaultCommands } from '../disk/vault-replay.ts';
import { readVaultState } from '../disk/vault-state.ts';
import { APIS, parseAnswer } from '../live/api.ts';
import { isLeaderRecord } from '../recover/vault-leader.ts';
import { OPENBAO_ROOT_KEY, SealSettings } from '../snapshot/vault-seal.ts';
import { findVault, type FoundVault, readSealStatus, type SealStatus, startVault } from '../vault-server.ts';
import { call, CallFailedError, LoneCluster } from './lone-server.ts';
import { SetDigest } from './records.ts';
import { client as conventions } from '../client.ts';

const STATE_FILE = 'vault.db';
/** Several people may have to be fetched to unseal a server. */
const KEYS_MS = 30 * 60_000;
const STATUS_MS = 5000;
const POLL_MS = 100;
/** The exit codes with which a shell says that it could not run a program. */
const NOT_RUN = [126, 127];
/** What Vault logs when it has the right keys, and still cannot use its data. */
const DATA_FAILURE = /^.*\[ERROR\].*(?:post-unseal setup failed|raft|failed to load).*$/im;

const LEADER = z.object({ isself: z.boolean().default(false), raftcommittedindex: z.number().default(0) });

export async function prepareRehearsal(copy: ServerCopy): Promise<Rehearsable | NotRehearsable> {
  const { member, directory } = copy;
  const hasState = isFile(path.join(directory, STATE_FILE));
  // A preview asks with the files from before the recovery, whose database may have to be rebuilt.
  const stored = hasState ? unlessThrown(CorruptDataError, () => readSeal(directory), null) : null;
  const program = stored?.isOpenBao === true ? 'bao' : 'vault';
  const found = await findVault(copy.elsewhere?.program ?? copy.binary, copy.env, program);
  if (found === null) return { why: programMissing(program, copy.binary) };
  if (!hasState && copy.needs === undefined)
    return { why: `the plan does not cover ${STATE_FILE}, which ${found.title} needs to start` };
  if (member.id === null) return { why: `the data does not show the node id, which ${found.title} needs to start` };
  const seal = stored?.seal ?? copy.needs?.[0];
  if (seal?.kind === 'auto-unseal')
    return {
      why:
        `the data is sealed by a key service (${seal.provider}). ${found.title} does not start without that service, ` +
        'and a rehearsed server may not reach another machine',
    };
  const { id } = member;
  return {
    software: `${found.title} ${found.version}`,
    ...(!getsKeys(copy) && { whyNotServing: 'without --unseal-command, the copy stays sealed' }),
    start: () => start(copy, found, id),
  };
}

function getsKeys({ unsealCommand, askToUnseal }: ServerCopy): boolean {
  return unsealCommand !== undefined || askToUnseal !== undefined;
}

function readSeal(directory: string): { seal: SnapshotNeed | undefined; isOpenBao: boolean } {
  using source = FileSource.open(path.join(directory, STATE_FILE));
  const key = Buffer.from('core/seal-config');
  const settings = new SealSettings();
  const data = BoltFile.open(source).bucket(DATA_BUCKET);
  settings.read(key, Buffer.from(data?.get(key) ?? []));
  return { seal: settings.needs()[0], isOpenBao: data?.get(OPENBAO_ROOT_KEY) != null };
}

async function start(copy: ServerCopy, found: FoundVault, id: string): Promise<RunningCopy> {
  const { directory, scratch } = copy;
  const configFile = path.join(scratch, 'vault.hcl');
  fs.writeFileSync(configFile, '', { mode: 0o600 });
  // Once it is unsealed, Vault writes to the files and sockets of the audit devices in its data.
  const hasKeys = getsKeys(copy);
  const licence = process.env['VAULT_LICENSE_PATH'];
  const paths = [directory, configFile, ...(licence ? [path.resolve(licence)] : [])];
  const { isolation, isConfined, guard, launch } =
    copy.elsewhere?.isolator ??
    (await isolate(scratch, hasKeys ? { program: found.binary, probe: ['version'], paths } : undefined));
  const [client = 0, peer = 0] = await freePorts(2);
  const readyMs = copy.startMs ?? startTimeoutMs(directory);
  const server = await startVault({
    binary: found.binary,
    name: id,
    dataDir: directory,
    ports: { client, peer, gossip: 0 },
    configFile,
    storageSettings: [
      'performance_multiplier = 1',
      ...(layoutAt(directory)?.store === 'raft-wal' ? [WAL_SETTING.vault] : []),
    ],
    readyMs,
    guard,
    launch,
  });
  const [url = ''] = server.endpoints;
  const status = await readSealStatus(url, readyMs);
  const program = found.title === 'OpenBao' ? 'bao' : 'vault';
  return {
    server,
    cluster: new LoneVault(url, directory),
    isolation,
    guard,
    get credentials() {
      return { token: copy.token?.('vault') ?? null };
    },
    seal: {
      check: checkSeal(status),
      async unseal() {
        if (!hasKeys)
          throw new UnprovenError(
            'it stayed sealed, so nothing was decrypted, read or written. To rehearse that too, add --unseal-command',
            'copy-sealed',
          );
        refuseUnisolated(isolation, isConfined, copy.overrides ?? []);
        const { endpoints, tls } = await findWayIn([url], guard);
        const files = guard === null || tls === null ? {} : { files: guard.files };
        await giveKeys(
          copy,
          server,
          pointClientAt(conventions.vault.variables, { endpoints, ...files }, process.env),
          `${program} operator unseal -address=${url}`,
        );
        await awaitActive(server, readyMs);
        return 'it is unsealed and active';
      },
    },
    checkWrite: (options) => withToken('write', copy, url, options, checkWrite),
  };
}

function checkSeal(status: SealStatus | null): CheckLine {
  if (status?.initialized !== true)
    return { name: 'seal', ok: false, detail: 'the server finds no initialised storage in the data' };
  const keys = `${status.threshold} of ${counted(status.shares, 'unseal key')}`;
  return { name: 'seal', ok: true, detail: `the server opens the storage, and asks for ${keys}` };
}

/** No setting stops an unsealed Vault from revoking leases and rotating passwords in the systems that its data names. */
function refuseUnisolated({ kind }: Isolation, isConfined: boolean, overrides: readonly string[]): void {
  if (isConfined || (overrides.includes(NOT_ISOLATED) && !hasNetwork())) return;
  if (kind === 'namespace')
    throw new UnprovenError(
      `it was not unsealed (${NOT_ISOLATED}): it could not be kept from the files of this machine, and could write to ` +
        'your real audit logs and sockets. Name the program itself with --binary, not a script that starts it, or use ' +
        `a machine without any network and --override ${NOT_ISOLATED}`,
      NOT_ISOLATED,
    );
  throw new UnprovenError(
    `it was not unsealed (${NOT_ISOLATED}): without a network namespace, it could revoke leases and change passwords ` +
      `in your real systems. Use a Linux machine that allows one, or a machine without any network and --override ${NOT_ISOLATED}`,
    NOT_ISOLATED,
  );
}

/** The keys go from the operator's command straight to the server. Its output is dropped, because it may hold them. */
async function giveKeys(copy: ServerCopy, server: StartedServer, env: VariableChanges, byHand: string) {
  const { unsealCommand, askToUnseal, startMs: timeoutMs = KEYS_MS } = copy;
  const [url = ''] = server.endpoints;
  const isOver = async (): Promise<boolean> => server.hasEnded || (await readSealStatus(url))?.sealed === false;
  if (unsealCommand === undefined) {
    askToUnseal?.({ text: 'The copy is sealed. Type this in another terminal, once for each key:', command: byHand });
    if (await waitUntil(isOver, { timeoutMs })) return;
    throw new UnprovenError('it was not unsealed in time, so nothing was decrypted, read or written', 'copy-sealed');
  }
  const { code, timedOut } = await runShell(unsealCommand, { env: { ...env, RAFT_INSPECTOR_HOST: '' }, timeoutMs });
  if (await waitUntil(isOver, { timeoutMs: code === 0 ? STATUS_MS : 0 })) return;
  throwDataFailure(server);
  const { progress = 0, threshold = 0 } = (await readSealStatus(url)) ?? {};
  const ending = timedOut ? 'did not end in time' : `exited with ${code ?? 'a signal'}`;
  const sealed = `it is still sealed, with ${progress} of ${counted(threshold, 'key')}, after --unseal-command ${ending}`;
  if (timedOut || progress > 0 || NOT_RUN.includes(code ?? 0)) throw new UnprovenError(sealed, 'copy-sealed');
  throw new KeysRejectedError(
    `${sealed}. The command has to give the keys of this data to the server at $VAULT_ADDR`,
    'copy-sealed',
  );
}

function throwDataFailure(server: StartedServer): void {
  const line = DATA_FAILURE.exec(server.outputTail())?.[0];
  if (line !== undefined) throw new UnreachableError(`the server cannot use its data: ${line.slice(0, 500)}`, '');
}

/** The health endpoint answers 200 only after the mounts, the policies and the audit devices are set up. */
function awaitActive(server: StartedServer, timeoutMs: number): Promise<void> {
  const health = `${server.endpoints[0]}/v1/sys/health`;
  return server.ready(async () => {
    const answer = await new HttpClient().ask(health, { timeoutMs: STATUS_MS }).catch(() => null);
    if (answer?.status === 200) return true;
    if (/post-unseal setup failed/.test(server.outputTail())) throwDataFailure(server);
    return false;
  }, timeoutMs);
}

/** Needs no token. Vault shows its term and its configuration only to a token, so they are read from its state file. */
class LoneVault extends LoneCluster {
  constructor(
    private readonly url: string,
    directory: string,
  ) {
    super('vault', url, async (timeoutMs) => {
      const leader = LEADER.safeParse(parseAnswer(await call(url, '/v1/sys/leader', { timeoutMs }))).data;
      // The server may be writing the file just now.
      const state = await waitUntil(() => readVaultState(directory, STATE_FILE), {
        timeoutMs,
        intervalMs: POLL_MS,
        retryOn: () => true,
      });
      return {
        isLeader: leader?.isself === true,
        term: state?.term ?? 0,
        commitIndex: leader?.raftcommittedindex ?? 0,
        servers: (state?.servers ?? []).map(({ id, address, suffrage }) => ({ id, address, voter: suffrage === 0 })),
      };
    });
  }

  override async probe(options: CallOptions): Promise<void> {
    await call(this.url, '/v1/sys/health', options);
  }
}

type Ask = (route: string, request?: Pick<HttpRequest, 'method' | 'body'>) => Promise<string>;

/** A check is not made if there is no token, if Vault refuses it, or if no audit device can log the request. */
async function withToken(
  name: string,
  copy: ServerCopy,
  url: string,
  options: CallOptions,
  check: (ask: Ask) => Promise<Omit<CheckLine, 'name'>>,
): Promise<CheckLine> {
  const unread = (why: string): CheckLine => ({
    name,
    ok: null,
    detail: `${name}: not checked, ${why}`,
    isUnread: true,
  });
  const token = copy.token?.('vault') ?? null;
  if (token === null) return unread('this needs a token (--token-file or VAULT_TOKEN)');
  const client = new HttpClient({ headers: { [APIS.vault.tokenHeader]: token } });
  try {
    return { name, ...(await check((route, request) => call(url, route, { ...options, ...request }, client))) };
  } catch (error) {
    if (!(error instanceof CallFailedError)) throw error;
    if (error.status === 403 || error.status === 400)
      return unread('the token is refused. It has to be a service token that is in the data, and has not expired');
    // A request that is refused anyway fails in the same way only if it cannot be audited.
    const anonymous = await new HttpClient().ask(`${url}/v1/sys/mounts`, options).catch(() => null);
    if (error.status === 500 && anonymous?.status === 500)
      return unread('the server answers no request, as happens when its only audit device is on another machine');
    throw error;
  }
}

/** The default policy lets every token use its own cubbyhole. */
async function checkWrite(ask: Ask): Promise<Omit<CheckLine, 'name'>> {
  const [route, value] = [`/v1/cubbyhole/raft-inspector-${crypto.randomBytes(4).toString('hex')}`, crypto.randomUUID()];
  await ask(route, { method: 'PUT', body: JSON.stringify({ value }) });
  const ok = (await ask(route)).includes(value);
  await ask(route, { method: 'DELETE' });
  return { ok, detail: `a secret was written${ok ? ' and read back' : ', but not read back'}` };
}

const MOUNTS = z.object({ data: z.object({ secret: z.record(z.string(), z.unknown()) }) });

/** Any token may list the mounts that it can use. */
async function checkRead(ask: Ask): Promise<Omit<CheckLine, 'name'>> {
  const mounts = MOUNTS.safeParse(parseAnswer(await ask('/v1/sys/internal/ui/mounts'))).data?.data.secret ?? {};
  const engines = counted(Object.keys(mounts).length, 'secrets engine');
  return { ok: Object.keys(mounts).length > 0, detail: `the token is found in the data, and sees ${engines}` };
}

/** The keys of the entries that the restore has applied itself. It has compared those with the log. */
function listWrittenKeys(directory: string, after: number): Set<string> {
  const to = readVaultState(directory, STATE_FILE)?.index ?? after;
  const commands = new VaultCommands();
  const keys = new Set<string>();
  for (const record of to > after ? raftBoltdbReader.read(directory, { depth: 'log' }).records({ to }) : [])
    for (const { key } of (record.type === 'entry' && commands.writesOf(record)) || []) keys.add(key);
  return keys;
}

export const backupRules: BackupRules = {
  address: UNUSED_ADDRESS,

  prepare: async () => [
    'The server decrypts a secret only when it is read, so use --check to read one of yours. External plugins and ' +
      'the systems behind secrets engines were not used',
  ],

  /** Vault has no call that hashes its storage, and changes it as soon as it is unsealed. So the file is compared. */
  async checkFiles(copy) {
    const [expected, found] = [new SetDigest(), new SetDigest()];
    const written = listWrittenKeys(copy.directory, copy.snapshot.index ?? 0);
    const isCompared = (key: Uint8Array): boolean => !written.has(Buffer.from(key).toString('latin1'));
    await copy.readRecords((_type, key, entry) => {
      // A restore leaves these out, so the comparison fails if the copy holds one.
      if (isLeaderRecord(Buffer.from(key)) || !isCompared(Buffer.from(key))) return;
      const fields: Uint8Array[] = [new Uint8Array(), new Uint8Array()];
      for (const reader = new ProtobufReader(entry); reader.next();)
        if (reader.field <= fields.length) fields[reader.field - 1] = reader.bytes;
      expected.add(...fields);
    });
    using source = FileSource.open(path.join(copy.directory, STATE_FILE));
    for (const { key, value } of BoltFile.open(source).bucket(DATA_BUCKET)?.items() ?? [])
      if (isCompared(key)) found.add(key, value);
    const ok = found.equals(expected);
    const others = written.size === 0 ? '' : ` and ${counted(written.size, 'key')} of the log`;
    const comparison = ok
      ? `byte for byte as in the snapshot, without the records of its active node${others}`
      : `which differ from the ${expected.count} of the snapshot`;
    return [{ name: 'state', ok, detail: `${counted(found.count, 'stored entry', 'stored entries')}, ${comparison}` }];
  },

  checkState: async (copy, { server }, options) => [
    await withToken('read', copy, server.endpoints[0] ?? '', options, checkRead),
  ],
};
