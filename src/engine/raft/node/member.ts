import path from 'node:path';
import { createPrivateKey, X509Certificate } from 'node:crypto';
import fs from 'node:fs';
import { inspect, isDeepStrictEqual } from 'node:util';
import { failClosed } from '../access/may-call.ts';
import { GrpcTransport } from '../adapters/grpc-transport.ts';
import { NodeDisk } from '../adapters/node-disk.ts';
import { systemClock, systemRng } from '../adapters/system-clock.ts';
import { RefusedError, UnreadableError } from '../../errors.ts';
import { FEATURE_LEVELS, NEWEST_FEATURE_LEVEL } from '../core/configuration.ts';
import { TICK_MS } from '../core/settings.ts';
import type { Gateway, GatewayOptions } from '../gateway/start-gateway.ts';
import { programNamed } from '../machines/built-in.ts';
import { TableMachine } from '../machines/table/table-machine.ts';
import { RAFT_DIRECTORY, SNAPSHOT_DIRECTORY, STATE_DIRECTORY } from '../native/layout.ts';
import type { MayCall } from '../ports/caller.ts';
import type { KvStore } from '../ports/kv-store.ts';
import type { NodeStatus } from '../ports/node-api.ts';
import type { StateMachine } from '../ports/state-machine.ts';
import type { NodeOptions } from '../runtime/contract.ts';
import { RaftNode } from '../runtime/node.ts';
import { encryptedState } from '../storage/encrypted-state.ts';
import { LogStorage } from '../storage/log-storage.ts';
import { SnapshotFileStore } from '../storage/snapshot-files.ts';
import { toStorageFailure } from '../ports/damage.ts';
import {
  keepBallast,
  readFounders,
  checkFence,
  checkIdentity,
  checkInitialised,
  checkSnapshots,
  openEnvironment,
  openLog,
  openKeys,
} from './environment.ts';
import { ConfigError, toListenError } from './config-error.ts';
import { type NodeConfig, splitAddress } from './config.ts';
import { DataLock } from '../../system/data-lock.ts';
import type { Decorators } from './decorators.ts';
import type { Log } from './line-log.ts';
import { type Closers, registryCounter, openTelemetry } from './member-telemetry.ts';
import { openLineage } from './lineage.ts';
import { readPem } from '../../system/pem-file.ts';
import { certificateEndsMs, contextOf, type TlsMaterial, identityOf } from '../adapters/grpc/credentials.ts';

const DAY_MS = 86_400_000;
const SOON_MS = 30 * DAY_MS;
const POLL_MS = 1000;
/** Certificate and key are two files, and rarely change in the same instant. */
const SETTLE_MS = 500;
const SERVER_AUTH = '1.3.6.1.5.5.7.3.1';
const SERVER_AND_CLIENT = [SERVER_AUTH, '1.3.6.1.5.5.7.3.2'];

type PemFiles = NonNullable<NodeConfig['tls']>;

/** The errors of a disk that is full, broken or mounted read-only. */
const DISK_CODES = new Set(['ENOSPC', 'EDQUOT', 'EIO', 'EROFS']);
const TRANSFER_TIMEOUT_MS = 2000;
const QUIET_MS = 10_000;

/** What a member needs from the process it lives in. */
export interface MemberSurroundings {
  readonly version: string;
  readonly log: Log;
  readonly decorators: Decorators;
  /** The state machine over its store. Default: the built-in one that the configuration names. */
  readonly machine?: (store: KvStore) => StateMachine;
  /** Authorizes client calls. By default, any certificate of the cluster may do anything. */
  readonly mayCall?: MayCall | undefined;
  /** Overrides the address at which a peer is dialled. Only a practice cluster sets it. */
  readonly dial?: (id: string, address: string) => string;
  /** Ends the process at once, because the state of the disk is unknown and nothing more may be sent. */
  readonly fatal: (error: Error) => void;
}

/** A running member: all its parts, opened in order and closed in reverse. */
export class Member {
  private constructor(
    readonly config: NodeConfig,
    private readonly node: RaftNode,
    private readonly log: Log,
    private readonly closers: Closers,
  ) {}

  /**
   * Opens the data directory, verifies its contents, and starts serving.
   * @throws {RefusedError} `not-initialised`, `fenced`, `directory-in-use`, `member-mismatch`, `wrong-key`,
   * `not-encrypted`, `address-in-use`.
   * @throws {StorageDamagedError} When the data is damaged.
   */
  static async start(config: NodeConfig, around: MemberSurroundings): Promise<Member> {
    checkInitialised(config);
    checkFence(config.dataDir);
    const closers: Closers = [];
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

  /** Stops without notifying the other members. If this one was the leader, they elect a new one. */
  async close(): Promise<void> {
    await close(this.closers);
  }

  /** Stops gracefully. It transfers leadership first, so that no client has to wait for an election. */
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

async function openNode(config: NodeConfig, around: MemberSurroundings, closers: Closers): Promise<RaftNode> {
  const { dataDir } = config;
  const { decorators, log } = around;
  const raft = await openLog(path.join(dataDir, RAFT_DIRECTORY));
  closers.push(() => raft.close());
  const identity = checkIdentity(raft, config);
  const keys = await openKeys(raft, config);
  reserveSpace(config, log);
  const state = await openEnvironment(path.join(dataDir, STATE_DIRECTORY));
  closers.push(() => state.close());
  const certificate = config.tls && new OwnCertificate(config, config.tls, log);
  const tls = certificate?.material ?? null;
  const tokens =
    config.auth &&
    (await (await import('./member-tokens.ts')).openTokens(config, config.auth, log, around.machine !== undefined));
  const facts = { version: around.version, dataDir, certificateEndsMs: () => certificate?.endsMs ?? null };
  const { metrics, traces, observer } = await openTelemetry(config, facts, log, closers);
  const refused = (rule: string, from: string): void => observer.refused(rule, from);
  const stateStore = decorators.kvStore(keys.currentId === null ? state : encryptedState(state, keys), 'state');
  const machine = (around.machine ?? builtIn(config))(stateStore);
  const snapshots = new SnapshotFileStore(decorators.disk(new NodeDisk(dataDir)), SNAPSHOT_DIRECTORY, keys);
  await checkSnapshots(raft, snapshots);
  const mayCall =
    around.mayCall && failClosed(around.mayCall, errorLogger(log, 'mayCall failed, so the call was refused'));
  // Until the node exists, there is nothing to stop.
  let fail = around.fatal;
  const transport = new GrpcTransport({
    clusterId: identity.clusterId,
    generation: identity.generation,
    memberId: identity.memberId,
    maxFeatureLevel: NEWEST_FEATURE_LEVEL,
    ...splitAddress(config.listen),
    advertise: config.advertise,
    founders: readFounders(dataDir, raft),
    machine: identity.machine,
    lineage: await openLineage(raft, log, (error) => fail(error)),
    sharedSettings: sharedSettings(config, around),
    ...(tls === null ? { insecureLoopback: true } : { tls }),
    mayCall,
    onBug: errorLogger(log, 'a call failed unexpectedly'),
    tokens,
    maxCommandBytes: config.limits.maxCommandBytes,
    isEncrypted: keys.currentId !== null,
    ...(around.dial === undefined ? {} : { dial: around.dial }),
    observer: {
      refused,
      dropped: (to, _lane, messages) => metrics?.dropped(to, messages),
      heartbeatFailed: () => metrics?.heartbeatFailed(),
    },
  });
  const ports = {
    clock: decorators.clock(systemClock),
    rng: systemRng,
    proc: {
      fatal(error: Error) {
        // A service's process may live on. The last status would keep clients and their watches at this member.
        transport.stopServing();
        around.fatal(error);
      },
    },
    storage: new LogStorage(decorators.kvStore(raft, 'raft'), keys),
    snapshots,
    machine: decorators.machine?.(machine) ?? machine,
    transport: decorators.transport(traces?.carriedBy(transport) ?? transport),
  };
  metrics?.measurePorts(ports, stateStore);
  const node = await RaftNode.start(ports, nodeOptions(config, around.version), observer);
  closers.push(() => node.stop());
  fail = (error) => node.fail(error);
  raft.writeAhead({
    clock: systemClock,
    rng: systemRng,
    isAllowed: () => node.status().featureLevel >= FEATURE_LEVELS.writeAhead,
    failed: fail,
    unavailable: (error) =>
      log.write('warn', 'the write-ahead file could not be made: writes are slower until the next start', {
        reason: (error as Error).message,
      }),
  });
  metrics?.measureCalls(node);
  const countRegistry = registryCounter(machine, closers);
  if (countRegistry !== null) metrics?.measureRegistry(countRegistry);
  transport.serve(node, countRegistry);
  const guard = { tls, tokens, mayCall, refused };
  const gateway = config.http && (await serveHttp(config, config.http, node, machine, guard, log));
  const stopWatching = certificate?.watch((renewed) => {
    transport.renewCertificate(renewed);
    gateway?.renewCertificate(renewed);
  });
  closers.push(
    () => gateway?.close(),
    () => stopWatching?.(),
  );
  return node;
}

function reserveSpace({ dataDir, ballastBytes }: NodeConfig, log: Log): void {
  if (keepBallast(dataDir, ballastBytes) === 'no-room')
    log.write('warn', 'the disk is too full to reserve space for an emergency: free some soon', {
      bytes: ballastBytes,
    });
}

/** Logs errors that a client can provoke, at most one in ten seconds, so that they cannot fill the disk. */
function errorLogger(log: Log, message: string): (error: unknown) => void {
  let loggedAtMs = Number.NEGATIVE_INFINITY;
  return (error) => {
    if (performance.now() - loggedAtMs < QUIET_MS) return;
    loggedAtMs = performance.now();
    log.write('error', message, { stack: error instanceof Error ? error.stack : inspect(error) });
  };
}

/** Settings that may differ while they are rolled out, and should be equal on all members afterwards. */
function sharedSettings(
  { auth, limits, settings }: NodeConfig,
  { mayCall }: MemberSurroundings,
): Record<string, string> {
  return {
    auth: auth === undefined ? 'unset' : 'set',
    mayCall: mayCall === undefined ? 'unset' : 'set',
    timing: `${settings.heartbeatTicks * TICK_MS}/${settings.electionMinTicks * TICK_MS} ms`,
    'limits.maxCommandBytes': String(limits.maxCommandBytes),
  };
}

function nodeOptions({ settings, snapshot, limits }: NodeConfig, version: string): NodeOptions {
  return {
    settings,
    version,
    maxFeatureLevel: NEWEST_FEATURE_LEVEL,
    snapshotEntries: snapshot.entries,
    snapshotBytes: snapshot.bytes,
    snapshotIncrements: snapshot.increments ?? 0,
    compactionMargin: limits.compactionMargin,
    maxCommandBytes: limits.maxCommandBytes,
  };
}

async function serveHttp(
  config: NodeConfig,
  { listen, insecureLoopback }: NonNullable<NodeConfig['http']>,
  node: RaftNode,
  state: StateMachine,
  guard: Pick<GatewayOptions, 'tls' | 'tokens' | 'mayCall' | 'refused'>,
  log: Log,
): Promise<Gateway> {
  if (!(state instanceof TableMachine))
    throw new ConfigError(config.file, 'http', 'only the built-in machines are served by HTTP', 'Remove http');
  const { startGateway } = await import('../gateway/start-gateway.ts');
  const own = splitAddress(config.listen);
  // A member that listens on all addresses is dialled on loopback.
  const host = ['0.0.0.0', '::'].includes(own.host) ? '127.0.0.1' : own.host;
  const member = `${host.includes(':') ? `[${host}]` : host}:${own.port}`;
  const machine = config.machine === 'registry' ? 'registry' : 'config';
  const onBug = (error: unknown): void =>
    log.write('error', 'a request by HTTP failed', { stack: error instanceof Error ? error.stack : String(error) });
  return startGateway(machine, node, {
    clusterId: config.clusterId,
    ...splitAddress(listen),
    member,
    table: state.rows,
    ...guard,
    insecureLoopback,
    onBug,
  }).catch((error: unknown) => {
    throw toListenError(error, config.file, 'http.listen', listen);
  });
}

/** @throws {RefusedError} `unknown-machine`, when the configuration names a service's own machine. */
function builtIn({ machine, dataDir }: NodeConfig): (store: KvStore) => StateMachine {
  const program = programNamed(machine);
  if (program !== null) return (store) => new TableMachine(program, store);
  throw new RefusedError(
    'unknown-machine',
    `${dataDir} belongs to a service: its state machine ${machine} is not part of this tool`,
    'Start the service',
  );
}

/** Closes in reverse order of opening, and continues if one fails. */
async function close(closers: Closers): Promise<void> {
  for (const closer of closers.splice(0).reverse()) {
    try {
      await closer();
    } catch {
      // An earlier failure caused the close, and that failure is the one to report.
    }
  }
}

function toStartError(error: unknown, config: NodeConfig): unknown {
  const { code, message } = error as NodeJS.ErrnoException;
  if (typeof code === 'string' && code.startsWith('ERR_OSSL'))
    return new ConfigError(
      config.file,
      'tls',
      `the certificate or its key cannot be used: ${message}`,
      'Check that cert and key belong together and are PEM',
      { cause: error },
    );
  if (typeof code === 'string' && DISK_CODES.has(code)) return toStorageFailure(error, `starting on ${config.dataDir}`);
  return toListenError(error, config.file, 'listen', config.listen);
}

/** The member's certificate, its key and the cluster's authority, kept up to date with their files. */
class OwnCertificate {
  material: TlsMaterial;

  /** @throws {ConfigError} When a file cannot be read, or the files do not belong to this member and to each other. */
  constructor(
    private readonly config: NodeConfig,
    private readonly files: PemFiles,
    private readonly log: Log,
  ) {
    this.material = readMaterial(config, files);
    checkAtStart(config.file, this.material);
    this.warnOfEnd();
  }

  get endsMs(): number {
    return certificateEndsMs(this.material);
  }

  /** Calls `renew` whenever the files hold a new, usable certificate. Returns a function that stops watching. */
  watch(renew: (material: TlsMaterial) => void): () => void {
    const settled = setTimeout(() => this.reload(renew), SETTLE_MS).unref();
    const daily = setInterval(() => this.warnOfEnd(), DAY_MS).unref();
    const changed = (): void => void settled.refresh();
    // Polled by path, which follows the links that Kubernetes swaps.
    for (const file of Object.values(this.files)) fs.watchFile(file, { interval: POLL_MS, persistent: false }, changed);
    // A certificate that was refused for its dates may become valid without another change.
    const retry = setInterval(changed, 60 * POLL_MS).unref();
    return () => {
      for (const timer of [settled, daily, retry]) clearTimeout(timer);
      for (const file of Object.values(this.files)) fs.unwatchFile(file, changed);
    };
  }

  private reload(renew: (material: TlsMaterial) => void): void {
    try {
      const material = readMaterial(this.config, this.files);
      if (isDeepStrictEqual(material, this.material)) return;
      checkUsable(material);
      renew(material);
      this.material = material;
      this.log.write('info', 'certificate reloaded', { validTo: new Date(this.endsMs).toISOString() });
      this.warnOfEnd();
    } catch (error) {
      const reason = (error as Error).message;
      this.log.write('warn', 'the new certificate cannot be used; the old one stays in use', { reason });
    }
  }

  private warnOfEnd(): void {
    const { endsMs } = this;
    if (endsMs - Date.now() >= SOON_MS) return;
    this.log.write(
      'warn',
      endsMs < Date.now() ? 'the certificate has expired: peers will refuse it' : 'the certificate expires soon',
      { certificate: this.files.cert, validTo: new Date(endsMs).toISOString() },
    );
  }
}

/**
 * Keeps a member from reporting that it is ready when no connection to it can succeed. Dates are not checked, because
 * the clock may not be set yet, and a renewed certificate is picked up without a restart.
 * @throws {ConfigError}
 */
function checkAtStart(file: string, material: TlsMaterial): void {
  try {
    checkUsable(material, [SERVER_AUTH], () => true);
  } catch (cause) {
    const hint = 'Name the certificate of this member, its key, and the authority that issued it';
    throw new ConfigError(file, 'tls', `the certificate cannot be used: ${(cause as Error).message}`, hint, { cause });
  }
}

/** A bad renewal would go unnoticed until the next connection, and then cut the member off. @throws {Error} */
function checkUsable(material: TlsMaterial, needed = SERVER_AND_CLIENT, isValid = isValidNow): void {
  const own = new X509Certificate(material.certificate);
  if (!material.key.includes('PRIVATE KEY-----')) throw new Error('tls.key holds no private key');
  if (!own.checkPrivateKey(createPrivateKey(material.key))) throw new Error('tls.key does not belong to tls.cert');
  // Typed as key usage, these are the extended ones; a certificate without any may be used for everything.
  const usages = own.keyUsage as readonly string[] | undefined;
  if (usages !== undefined && !needed.every((usage) => usages.includes(usage)))
    throw new Error('it needs the extended key usages serverAuth and clientAuth');
  checkChain(certificatesIn(material.certificate), certificatesIn(material.ca), isValid);
  contextOf(material);
}

/** From the first certificate, each is valid now and issued by the next, up to an authority. @throws {Error} */
function checkChain(
  chain: readonly X509Certificate[],
  authorities: readonly X509Certificate[],
  isValid: typeof isValidNow,
): void {
  for (const [at, link] of chain.entries()) {
    if (!isValid(link)) throw new Error(`it is valid from ${link.validFrom} to ${link.validTo}`);
    const hasIssued = (issuer: X509Certificate | undefined): boolean =>
      issuer !== undefined && isValid(issuer) && link.checkIssued(issuer) && link.verify(issuer.publicKey);
    if (authorities.some((authority) => hasIssued(authority) || authority.raw.equals(link.raw))) return;
    if (!hasIssued(chain[at + 1])) break;
  }
  throw new Error('no authority in tls.ca has issued it');
}

function isValidNow({ validFrom, validTo }: X509Certificate): boolean {
  return Date.parse(validFrom) <= Date.now() && Date.now() <= Date.parse(validTo);
}

function certificatesIn(pem: string): X509Certificate[] {
  const blocks = pem.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? [];
  return blocks.map((block) => new X509Certificate(block));
}

function readMaterial(config: NodeConfig, tls: PemFiles): TlsMaterial {
  const material = {
    ca: read(config.file, 'ca', tls.ca),
    certificate: read(config.file, 'cert', tls.cert),
    key: read(config.file, 'key', tls.key),
  };
  const certificate = parse(config.file, tls.cert, material.certificate);
  const identity = identityOf(
    certificate.subjectAltName === undefined ? {} : { subjectaltname: certificate.subjectAltName },
  );
  const wanted = `member ${config.member.id} of cluster ${config.clusterId}`;
  const named = identity === null ? 'no member' : `${identity.kind} ${identity.name} of cluster ${identity.clusterId}`;
  if (named !== wanted)
    throw new ConfigError(
      config.file,
      'tls.cert',
      `${tls.cert} names ${named}, not ${wanted}`,
      `Issue one with this URI as subject alternative name: ` +
        `raft-inspector://${config.clusterId}/member/${config.member.id}`,
    );
  return material;
}

function read(file: string, name: 'ca' | 'cert' | 'key', pem: string): string {
  try {
    return readPem(pem);
  } catch (error) {
    if (!(error instanceof UnreadableError)) throw error;
    throw new ConfigError(file, `tls.${name}`, error.message, error.hint, {
      cause: error,
    });
  }
}

function parse(file: string, pem: string, text: string): X509Certificate {
  try {
    return new X509Certificate(text);
  } catch (error) {
    throw new ConfigError(
      file,
      'tls.cert',
      `${pem} is not a certificate`,
      'Name a PEM file that begins with -----BEGIN CERTIFICATE-----',
      { cause: error },
    );
  }
}
