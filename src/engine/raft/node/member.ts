import path from 'node:path';
import { GrpcTransport, type TlsMaterial } from '../adapters/grpc-transport.ts';
import { NodeDisk } from '../adapters/node-disk.ts';
import { systemClock, systemRng } from '../adapters/system-clock.ts';
import { RefusedError } from '../../errors.ts';
import { NEWEST_FEATURE_LEVEL } from '../core/configuration.ts';
import { programNamed } from '../machines/built-in.ts';
import { TableMachine } from '../machines/table/table-machine.ts';
import { RAFT_DIRECTORY, STATE_DIRECTORY } from '../native/layout.ts';
import type { MayCall } from '../ports/caller.ts';
import type { KvStore } from '../ports/kv-store.ts';
import type { NodeStatus } from '../ports/node-api.ts';
import type { StateMachine } from '../ports/state-machine.ts';
import { RaftNode } from '../runtime/node.ts';
import { LogStorage } from '../storage/log-storage.ts';
import { SnapshotFileStore } from '../storage/snapshot-files.ts';
import { toStorageFailure } from '../storage/storage-failure.ts';
import { keepBallast } from './ballast.ts';
import { readFounders } from './founders.ts';
import { ConfigError } from './config-error.ts';
import type { NodeConfig } from './config.ts';
import { DataLock } from '../adapters/data-lock.ts';
import type { Decorators } from './decorators.ts';
import { checkFence, checkIdentity, checkInitialised, checkSnapshots, openEnvironment } from './environment.ts';
import type { Log } from './line-log.ts';
import { MemberLog } from './member-log.ts';
import { readOwnCertificate } from './own-certificate.ts';

/** What a disk that is full, broken or mounted read-only says to the first write. */
const DISK_CODES = new Set(['ENOSPC', 'EDQUOT', 'EIO', 'EROFS']);
const TRANSFER_TIMEOUT_MS = 2000;

/** What a member needs from the process it lives in. */
export interface MemberSurroundings {
  readonly version: string;
  readonly log: Log;
  readonly decorators: Decorators;
  /** The state machine over its store. Default: the built-in one that the configuration names. */
  readonly machine?: (store: KvStore) => StateMachine;
  /** Judges the calls of clients. Default: any certificate of the cluster may do anything. */
  readonly mayCall?: MayCall | undefined;
  /** Where a peer is really dialled; only a practice cluster says. */
  readonly dial?: (id: string, address: string) => string;
  /** Ends the process at once: what the disk holds is unknown, and nothing more may be sent. */
  readonly fatal: (error: Error) => void;
}

/** A running member: all its parts, opened in order and closed in reverse. */
export class Member {
  private constructor(
    readonly config: NodeConfig,
    private readonly node: RaftNode,
    private readonly log: Log,
    private readonly closers: (() => Promise<void> | void)[],
  ) {}

  /**
   * Opens the data directory, reads and verifies everything, and begins to serve.
   * @throws {RefusedError} `not-initialised`, `fenced`, `directory-in-use`, `member-mismatch`, `address-in-use`.
   * @throws {StorageDamagedError} When the data cannot be true.
   */
  static async start(config: NodeConfig, around: MemberSurroundings): Promise<Member> {
    checkInitialised(config);
    checkFence(config.dataDir);
    const closers: (() => Promise<void> | void)[] = [];
    try {
      const lock = DataLock.take(config.dataDir);
      closers.push(() => lock.release());
      const node = await openNode(config, around, closers);
      return new Member(config, node, around.log, closers);
    } catch (error) {
      await close(closers);
      throw toStartError(error, config);
    }
  }

  status(): NodeStatus {
    return this.node.status();
  }

  /** Ends without a word to the others, which elect a new leader where this one led. */
  async close(): Promise<void> {
    await close(this.closers);
  }

  /** Leaves in good order: leadership first, so that no client waits for an election; then everything is closed. */
  async drain(): Promise<void> {
    const { role, members, memberId } = this.node.status();
    if (role === 'leader' && members.some((member) => member.role === 'voter' && member.id !== memberId)) {
      try {
        const { leader } = await this.node.transfer(null, { timeoutMs: TRANSFER_TIMEOUT_MS });
        this.log.write('info', 'leadership handed over', { leader });
      } catch (error) {
        this.log.write('warn', 'leadership could not be handed over; the others elect a leader themselves', {
          reason: (error as Error).message,
        });
      }
    }
    await close(this.closers);
  }
}

async function openNode(
  config: NodeConfig,
  around: MemberSurroundings,
  closers: (() => Promise<void> | void)[],
): Promise<RaftNode> {
  const { dataDir } = config;
  const { decorators, log } = around;
  const raft = await openEnvironment(path.join(dataDir, RAFT_DIRECTORY));
  closers.push(() => raft.close());
  const identity = checkIdentity(raft, config);
  if (keepBallast(dataDir, config.ballastBytes) === 'no-room')
    log.write('warn', 'the disk is too full to reserve space for an emergency: free some soon', {
      bytes: config.ballastBytes,
    });
  const state = await openEnvironment(path.join(dataDir, STATE_DIRECTORY));
  closers.push(() => state.close());
  const observer = new MemberLog(log);
  const { host, port } = splitAddress(config.listen);
  const tls = config.tls === null ? null : readOwnCertificate(config, config.tls, log);
  const transport = new GrpcTransport({
    clusterId: identity.clusterId,
    generation: identity.generation,
    memberId: identity.memberId,
    maxFeatureLevel: NEWEST_FEATURE_LEVEL,
    host,
    port,
    advertise: config.advertise,
    founders: readFounders(dataDir, raft),
    ...(tls === null ? { insecureLoopback: true } : { tls }),
    mayCall: around.mayCall,
    ...(around.dial === undefined ? {} : { dial: around.dial }),
    observer: { refused: (rule, from) => observer.refused(rule, from) },
  });
  const machine = (around.machine ?? builtIn(config))(decorators.kvStore(state, 'state'));
  const snapshots = new SnapshotFileStore(decorators.disk(new NodeDisk(dataDir)));
  await checkSnapshots(raft, snapshots);
  const ports = {
    clock: decorators.clock(systemClock),
    rng: systemRng,
    proc: { fatal: around.fatal },
    storage: new LogStorage(decorators.kvStore(raft, 'raft')),
    snapshots,
    machine: decorators.machine?.(machine) ?? machine,
    transport: decorators.transport(transport),
  };
  const options = {
    settings: config.settings,
    version: around.version,
    maxFeatureLevel: NEWEST_FEATURE_LEVEL,
    snapshotEntries: config.snapshot.entries,
    snapshotBytes: config.snapshot.bytes,
    snapshotIncrements: config.snapshot.increments ?? 0,
    compactionMargin: config.limits.compactionMargin,
    maxCommandBytes: config.limits.maxCommandBytes,
  };
  const node = await RaftNode.start(ports, options, observer);
  closers.push(() => node.stop());
  transport.serve(node);
  if (config.http !== null) closers.push(await serveHttp(config, config.http, node, tls, log));
  return node;
}

async function serveHttp(
  config: NodeConfig,
  { listen, insecureLoopback }: NonNullable<NodeConfig['http']>,
  node: RaftNode,
  tls: TlsMaterial | null,
  log: Log,
): Promise<() => Promise<void>> {
  const { startGateway } = await import('../gateway/start-gateway.ts');
  const own = splitAddress(config.listen);
  // A member that listens everywhere is dialled at home.
  const host = ['0.0.0.0', '::'].includes(own.host) ? '127.0.0.1' : own.host;
  const member = `${host.includes(':') ? `[${host}]` : host}:${own.port}`;
  const machine = config.machine === 'registry' ? 'registry' : 'config';
  const onBug = (error: unknown): void =>
    log.write('error', 'a request by HTTP failed', { stack: error instanceof Error ? error.stack : String(error) });
  return startGateway(machine, node, {
    clusterId: config.clusterId,
    ...splitAddress(listen),
    member,
    tls,
    insecureLoopback,
    onBug,
  });
}

/** @throws {RefusedError} `unknown-machine`, when it is that of a service. */
function builtIn({ machine, dataDir }: NodeConfig): (store: KvStore) => StateMachine {
  const program = programNamed(machine);
  if (program !== null) return (store) => new TableMachine(program, store);
  throw new RefusedError(
    'unknown-machine',
    `${dataDir} belongs to a service: its state machine ${machine} is not part of this tool`,
    'Start the service',
  );
}

/** In reverse order of opening; one that fails does not keep the others open. */
async function close(closers: (() => Promise<void> | void)[]): Promise<void> {
  for (const closer of closers.splice(0).reverse()) {
    try {
      await closer();
    } catch {
      // It is being closed because something failed already, and that is what gets told.
    }
  }
}

export function splitAddress(address: string): { host: string; port: number } {
  const at = address.lastIndexOf(':');
  return { host: address.slice(0, at).replace(/^\[|\]$/g, ''), port: Number(address.slice(at + 1)) };
}

function toStartError(error: unknown, config: NodeConfig): unknown {
  const { code, message } = error as NodeJS.ErrnoException;
  if (code === 'EADDRINUSE')
    return new RefusedError(
      'address-in-use',
      `another process already listens on ${config.listen}`,
      'Stop it, or give this member another address: listen in its configuration',
      { cause: error as Error },
    );
  if (code === 'EADDRNOTAVAIL' || code === 'EACCES')
    return new ConfigError(
      config.file,
      'listen',
      `cannot listen on ${config.listen} (${code})`,
      'Use an address of this machine and a port that this user may open',
      { cause: error },
    );
  if (typeof code === 'string' && code.startsWith('ERR_OSSL'))
    return new ConfigError(
      config.file,
      'tls',
      `the certificate or its key cannot be used: ${message}`,
      'Check that cert and key belong together and are PEM',
      { cause: error },
    );
  if (typeof code === 'string' && DISK_CODES.has(code)) return toStorageFailure(error, `starting on ${config.dataDir}`);
  return error;
}
