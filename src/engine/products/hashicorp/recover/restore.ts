import fs from 'node:fs';
import path from 'node:path';
import type { Recipe, RestoreRequest, TargetServer } from '../../../disk/restore-recipe.ts';
import { badSnapshotError, checkLine, writeText } from '../../../disk/target-kit.ts';
import { UsageError } from '../../../errors.ts';
import { streamFreshBolt } from '../../../formats/bbolt/write/fresh-file.ts';
import type { CheckLine } from '../../../model/check-line.ts';
import { showList } from '../../../model/measure-words.ts';
import type { SnapshotFileReport } from '../../../model/snapshot-file.ts';
import type { LogIndex, LogPosition } from '../../../model/raft.ts';
import { FileSource, isFile } from '../../../system/file-source.ts';
import type { RaftServer } from '../disk/configuration.ts';
import type { RaftLayout } from '../disk/layout.ts';
import { PROGRAM_NAMES } from '../disk/program.ts';
import { raftBoltdbReader } from '../disk/raft-boltdb/reader.ts';
import { LOG_TYPE, type NewLog } from '../disk/raft-log.ts';
import { raftWalReader } from '../disk/raft-wal/reader.ts';
import { DATA_BUCKET } from '../disk/vault-pages.ts';
import { encodeConfigBucket } from '../disk/vault-state.ts';
import type { HashicorpKind } from '../live/api.ts';
import { chooseLogStore } from '../log-store-setting.ts';
import { CONSUL_HEADER, NOMAD_HEADER } from '../snapshot/state-content.ts';
import { StorageEntryReader } from '../snapshot/vault-entries.ts';
import { writeBoltStore } from '../write/bolt-store.ts';
import { snapshotId, streamSnapshot } from '../write/snapshot-files.ts';
import { writeWalStore } from '../write/wal-store.ts';
import { hostAdviceFor } from './host-advice.ts';
import { addressProblem, isUuid } from './own-server.ts';
import { RESTORE_ADVICE } from './restore-advice.ts';
import { planAdvance } from './vault-advance.ts';
import { readLivePairs } from './vault-values.ts';
import { isLeaderRecord, withoutLeaderRecords } from './vault-leader.ts';
import type { ReplayedLog } from '../../../disk/replay.ts';
import { readState } from '../snapshot/read-state.ts';

const ARCHIVES: Readonly<Record<string, HashicorpKind>> = {
  'consul-archive': 'consul',
  'nomad-archive': 'nomad',
  'vault-archive': 'vault',
};

/** What a data directory is built from. */
interface Job {
  readonly snapshot: SnapshotFileReport;
  /** The one server of the restored cluster. */
  readonly server: RaftServer;
  readonly position: LogPosition;
  readonly log: ReplayedLog | undefined;
  readonly store: RaftLayout['store'];
  readonly now: Date;
  /** The directory for the server's files, relative to the restored one. */
  readonly below: string;
  /** Passes the content of the snapshot's state.bin to `write`, in chunks that are not reused. */
  readonly readState: (write: (chunk: Buffer) => void) => Promise<void>;
  readonly stateCopy: RestoreRequest['stateCopy'];
}

/**
 * Each directory holds the state with one server as its configuration, a log with the replayed entries if there
 * are any, and the server's id. The server elects itself when it starts. A builder returns the last entry in the state.
 * @see hashicorp/raft v1.7.3, api.go (tryRestoreSingleSnapshot): without a log, the snapshot's configuration applies
 */
const BUILDERS: Readonly<Record<HashicorpKind, (job: Job, into: string) => Promise<LogIndex>>> = {
  consul: buildWithFileSnapshot,
  async nomad(job, into) {
    await buildWithFileSnapshot(job, into);
    // The raft protocol, in which servers are known by their ids.
    writeText(path.join(into, 'raft/version'), '3', 0o644);
    return job.position.index;
  },
  vault: buildVault,
};

/**
 * Decides how a snapshot of Consul, Nomad or Vault is restored. Returns null if it is of another program.
 * @param from Where the archive or the snapshot directory can be read.
 * @throws {UsageError} For an id or an address with which the server would not start, or would wait forever.
 */
export function hashicorpRecipe(
  snapshot: SnapshotFileReport,
  request: RestoreRequest,
  from: string,
): Recipe<LogIndex> | null {
  const product = snapshot.format === 'file-snapshot' ? productOfDirectory(snapshot, from) : ARCHIVES[snapshot.format];
  if (product === undefined) return null;
  const { term, index } = snapshot;
  if (index === null || term === null) throw badSnapshotError(snapshot, 'does not say which entry it ends with');
  if (snapshot.parts.length === 0 && product !== 'consul')
    throw badSnapshotError(snapshot, `holds a state that is not in the format of ${PROGRAM_NAMES[product]}`);
  const server = restoredServer(product, request);
  const ofServer = request.server?.settings ?? request.besideSettings?.get(product);
  const settings = ofServer ?? request.storeSettings;
  const job: Job = {
    snapshot,
    server,
    position: { term, index },
    log: request.log,
    store: chooseLogStore(product, settings),
    now: request.now,
    // A data_dir in Nomad's server block names that directory itself.
    below: product === 'nomad' && ofServer?.has('server.data-dir') !== true ? 'server' : '',
    readState: (write) => readState(from, write, request.progress),
    stateCopy: request.stateCopy,
  };
  return {
    member: { id: server.id, name: null, addresses: [server.address], clusterId: null },
    hostAdvice: hostAdviceFor(product),
    ...RESTORE_ADVICE[product].start(server, snapshot, {
      into: request.into,
      below: job.below,
      store: settings === undefined ? null : job.store,
    }),
    build: (directory) => BUILDERS[product](job, path.join(directory, job.below)),
    check: (directory, applied) => checkRestored(directory, product, job, applied),
  };
}

/** Recognises a server's snapshot directory by the content of its state, wherever it is stored. */
function productOfDirectory({ parts }: SnapshotFileReport, directory: string): HashicorpKind | undefined {
  const state = path.join(directory, 'state.bin');
  if (!isFile(state)) return undefined;
  using source = FileSource.open(state);
  const head = source.read(0, CONSUL_HEADER.length);
  if (head.equals(CONSUL_HEADER)) return 'consul';
  return head[0] === NOMAD_HEADER && parts.some(({ type }) => type === 'Index') ? 'nomad' : undefined;
}

/** Consul and Nomad convert the id to lower case, and exit if it is not a UUID. Vault takes any text. */
function restoredServer(product: HashicorpKind, { id, addresses, server }: RestoreRequest): RaftServer {
  const hint = RESTORE_ADVICE[product].identityHint;
  const address = addresses[0] ?? soleAddress(product, server);
  if (id === undefined || address === undefined)
    throw new UsageError('the id and the address of the restored server are required', hint);
  const refusal = `${PROGRAM_NAMES[product]} does not start with the id ${JSON.stringify(id)}`;
  if (product !== 'vault' && !isUuid(id)) throw new UsageError(`${refusal}: it is not a UUID`, hint);
  if (!/^[\x21-\x7e]{1,256}$/.test(id))
    throw new UsageError(`the id ${JSON.stringify(id)} must be 1 to 256 printable characters without spaces`, hint);
  const isWildcard = /^(?:0\.0\.0\.0|\[::\]):/.test(address);
  const problem = addressProblem(address) ?? (isWildcard ? 'other servers cannot reach a wildcard address' : null);
  if (problem !== null) throw new UsageError(`the address ${JSON.stringify(address)} cannot be used: ${problem}`, hint);
  return { suffrage: 0, id: product === 'vault' ? id : id.toLowerCase(), address };
}

/** A server whose settings leave its address open, or give it as a template, uses the only one that its host has. */
function soleAddress(product: HashicorpKind, server: TargetServer | undefined): string | undefined {
  if (server?.hostAddresses === undefined) return undefined;
  const { host, settings, hostAddresses } = server;
  const { setting, port } = RESTORE_ADVICE[product].ownAddress(settings);
  if (hostAddresses.length === 1) return `${hostAddresses[0]}:${port}`;
  throw new UsageError(
    `the settings on ${host} do not say at which address the other servers reach it, and the host has ` +
      (hostAddresses.length === 0 ? 'no IPv4 address' : showList(hostAddresses)),
    `Set ${setting} to its address on ${host}, and run this again`,
  );
}

async function buildWithFileSnapshot(job: Job, into: string): Promise<LogIndex> {
  const directory = path.join(into, 'raft', 'snapshots', snapshotId(job.position, job.now.getTime()));
  await streamSnapshot(directory, job.position, [job.server], job.readState, job.stateCopy);
  writeLogAndId(job, into);
  return job.position.index;
}

/** vault.db takes the place of Vault's snapshots. Its values stay encrypted, so writing it needs no key. */
async function buildVault(job: Job, into: string): Promise<LogIndex> {
  const { snapshot, server, log } = job;
  const planned = log && (await planAdvance({ after: job.position.index, log, readState: job.readState }));
  // The review of the replay has reported a reason why no entry can be applied here.
  const advance = typeof planned === 'string' ? null : planned;
  const position = advance?.to ?? job.position;
  fs.mkdirSync(path.join(into, 'raft', 'snapshots'), { recursive: true, mode: 0o700 });
  const config = encodeConfigBucket(position.index, [server], position);
  const fill = async (put: (key: Uint8Array, value: Uint8Array) => void): Promise<void> => {
    const written = readLivePairs(() => log?.entries() ?? [], advance?.writes ?? new Map());
    let next = written.next();
    const putWritten = (before: Uint8Array | null): void => {
      for (; !next.done && (before === null || Buffer.compare(next.value[0], before) < 0); next = written.next())
        if (!isLeaderRecord(next.value[0])) put(...next.value);
    };
    const reader = new StorageEntryReader((key, value) => {
      putWritten(key);
      if (!isLeaderRecord(key) && advance?.writes.has(Buffer.from(key).toString('latin1')) !== true) put(key, value);
    });
    await job.readState((chunk) => reader.write(chunk));
    reader.end();
    if (reader.problem !== null) throw badSnapshotError(snapshot, reader.problem.message);
    putWritten(null);
  };
  const file = path.join(into, 'vault.db');
  await streamFreshBolt(file, [config], { name: DATA_BUCKET, fill }).catch((error: unknown) => {
    throw error instanceof RangeError ? badSnapshotError(snapshot, `is not Vault's: ${error.message}`) : error;
  });
  writeLogAndId({ ...job, log: log && withoutLeaderRecords(log) }, into);
  return position.index;
}

/**
 * Commands keep their indexes, because later ones compare against them. Other entries become empty, so that the
 * configuration of the restored snapshot stays in force.
 */
export function* listRestoredEntries(log: ReplayedLog | undefined): Generator<NewLog> {
  for (const { index, term, kind, data, extensions = null } of log?.entries() ?? [])
    yield kind === 'command'
      ? { index, term, type: LOG_TYPE.command, data, extensions }
      : { index, term, type: LOG_TYPE.noop, data: Buffer.alloc(0) };
}

function writeLogAndId({ position, server, log, store, now }: Job, into: string): void {
  const [currentTerm, entries] = [(log?.last ?? position).term, listRestoredEntries(log)];
  if (store === 'raft-wal')
    writeWalStore(path.join(into, 'raft', 'wal'), { currentTerm, after: position.index, entries }, now);
  else writeBoltStore(path.join(into, 'raft', 'raft.db'), currentTerm, entries);
  writeText(path.join(into, 'node-id'), server.id, 0o600);
}

/** Reads the directory back, as the server would. */
function checkRestored(
  directory: string,
  product: HashicorpKind,
  { server, position, log, store }: Job,
  applied: LogIndex,
): CheckLine[] {
  const reader = store === 'raft-wal' ? raftWalReader : raftBoltdbReader;
  const { report, findings } = reader.read(directory, { depth: 'full' });
  const wrong = findings.filter((finding) => finding.severity === 'error');
  const [snapshot] = report.snapshots;
  const voters = report.confState?.voters;
  const isAlone = voters?.length === 1 && voters[0] === server.id;
  const health = wrong[0]?.message ?? `reads back: ${report.health}`;
  const keys = report.state?.keys ?? 0;
  return [
    checkLine('health', report.health === 'ok' && wrong.length === 0, health),
    checkLine('voters', isAlone, `voters: ${voters?.join(', ') ?? 'none'}`),
    ...(log === undefined
      ? []
      : [checkLine('log', report.lastEntry.index === log.last.index, `log up to entry ${report.lastEntry.index}`)]),
    product === 'vault'
      ? checkLine('state', keys > 0 && report.appliedIndex === applied, `${keys} keys at entry ${report.appliedIndex}`)
      : checkLine(
          'snapshot',
          snapshot?.status === 'verified' && snapshot.index === position.index,
          `snapshot ${snapshot?.term}/${snapshot?.index}, ${snapshot?.status}`,
        ),
  ];
}
