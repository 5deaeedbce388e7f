import fs from 'node:fs';
import path from 'node:path';
import { RefusedError } from '../../errors.ts';
import { openEtcdCluster } from '../../products/etcd/live/etcd-cluster.ts';
import { openNativeCluster } from '../../products/embedded/live/native-cluster.ts';
import type { LiveCluster } from '../../live/cluster.ts';
import { listFiles } from '../../system/tree.ts';
import type { CheckLine } from '../../model/check-line.ts';
import { whyRehearsedOffline, type RecoveryPlan } from '../../model/plan.ts';
import { detectReader } from '../../products/readers.ts';
import { isBuiltIn } from '../../raft/native/machine-names.ts';
import { findConsul, startConsul } from '../../products/hashicorp/consul-server.ts';
import { findEtcd, startEtcd } from '../../products/etcd/server.ts';
import { startNativeMember } from '../../products/embedded/server.ts';
import type { StartedServer } from '../../live/servers/driver.ts';
import { verifyConsul } from './verify-consul.ts';
import { verifyRecovery } from './verify.ts';
import { type KeySource, readKeyring } from '../../raft/node/key-source.ts';

export interface StartOptions {
  /** How to run the tool: `[node, run.js]`. */
  readonly program: readonly [file: string, ...args: string[]];
  /** The server's own program; default: from its variable (`ETCD_BINARY`), else PATH. */
  readonly binary?: string | undefined;
  readonly env?: NodeJS.ProcessEnv | undefined;
  /** How long it may take until it serves; default: by the size of its data. */
  readonly startMs?: number | undefined;
  /** Where the data holds users only they can read and write. */
  readonly user?: { readonly name: string; readonly password: string } | null | undefined;
  /** Where the keys of an encrypted member come from. */
  readonly encryption?: KeySource | undefined;
  /** For configuration files. */
  readonly scratch: string;
}

const UUID = /^[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}$/i;

/** What was found out about the running result. */
export interface ResultChecks {
  readonly checks: readonly CheckLine[];
  readonly stateHash: number | string | null;
  readonly revision: number | null;
  readonly compactRevision?: number | null;
}

/** A server on the result of a plan, and how it is looked at. */
export interface StartedResult {
  readonly server: StartedServer;
  verify(timeoutMs: number): Promise<ResultChecks>;
  /** Ends the conversation and the server. */
  stop(): Promise<void>;
}

/** A function that starts a directory, or why none can. */
export type Starter = { readonly software: string; start(): Promise<StartedResult> } | { readonly why: string };

/**
 * What would start the result of this plan: our own engine, or the server's own program where it is there and fits the
 * data. A program of another minor is none: it would change the data's format, and say nothing of how the right one
 * takes it. Only one minor above is what a member runs in an upgrade that is half done: the data tells the version of
 * the whole cluster, which is that of its oldest member.
 */
export async function starterFor(plan: RecoveryPlan, directory: string, options: StartOptions): Promise<Starter> {
  const why = whyRehearsedOffline(plan);
  if (why !== null) return { why: `${why}. ${OFFLINE}` };
  if (plan.store === 'native') return nativeStarter(plan, directory, options);
  if (plan.store === 'etcd') return etcdStarter(plan, directory, options);
  return consulStarter(plan, directory, options);
}

function nativeStarter(plan: RecoveryPlan, dataDir: string, options: StartOptions): Starter {
  const { outcome } = plan;
  const [clusterId, memberId] = [outcome.clusterId ?? plan.cluster.clusterId, outcome.memberId];
  if (clusterId === null || memberId === null) return { why: 'the plan names no cluster and member to start' };
  const keys = options.encryption && { keys: readKeyring(options.encryption) };
  const report = detectReader(dataDir)?.read(dataDir, { depth: 'log', ...keys }).report;
  const [machine, [missing] = []] = [report?.machine ?? 'kv', report?.encryption?.missing];
  if (missing !== undefined)
    return { why: `the data is encrypted with key ${missing}: give it with --encryption-key-file. ${OFFLINE}` };
  if (!isBuiltIn(machine))
    return { why: `the data belongs to the service ${machine}, which alone can start it. ${OFFLINE}` };
  return {
    software: 'embedded engine',
    start: async () => {
      const server = await startNativeMember({
        program: options.program,
        dataDir,
        scratch: options.scratch,
        clusterId,
        generation: outcome.generation ?? 1,
        member: { id: memberId },
        machine,
        encryption: report?.encryption && options.encryption,
        readyMs: options.startMs,
      });
      const [endpoint = ''] = server.endpoints;
      // Its configuration names an address of the real host: everything is dialled here.
      return overCluster(
        plan,
        server,
        await openNativeCluster({ endpoints: server.endpoints, clusterId, tls: null, dial: () => endpoint }),
      );
    },
  };
}

async function etcdStarter(plan: RecoveryPlan, directory: string, options: StartOptions): Promise<Starter> {
  const data = versionOf(directory);
  const found = await findEtcd(options.binary, options.env);
  if (found === null) return { why: noProgram('etcd', options) };
  if (data === null)
    return { why: `the etcd version that wrote the data is unknown, so etcd ${found.version} was not started on it` };
  if (minorOf(data) !== minorOf(found.version) && minorAfter(data) !== minorOf(found.version))
    return {
      why: [
        `the data is of etcd ${minorOf(data)}, ${found.binary} is ${found.version}: another minor would change it`,
        `Name an etcd ${minorOf(data)} with --binary`,
      ].join('. '),
    };
  const name = plan.cluster.members.find((member) => member.id === plan.outcome.memberId)?.name ?? 'default';
  const isUpgrading = minorOf(data) !== minorOf(found.version);
  const isSplit = !fs.existsSync(path.join(directory, 'member')) && fs.existsSync(path.join(directory, 'wal'));
  return {
    software: `etcd ${found.version}${isUpgrading ? ` (the cluster was at ${minorOf(data)})` : ''}`,
    start: async () => {
      const server = await startEtcd({
        binary: found.binary,
        version: found.version,
        dataDir: isSplit ? path.join(directory, 'data') : directory,
        name,
        extra: [
          ...(isSplit ? ['--wal-dir', path.join(directory, 'wal')] : []),
          ...quotaFor(isSplit ? path.join(directory, 'data') : directory, plan.quotaBytes),
        ],
        readyMs: options.startMs ?? startMsFor(directory),
        user: options.user,
      });
      // Only this endpoint: the addresses in its data are those of the real hosts.
      return overCluster(
        plan,
        server,
        await openEtcdCluster({
          endpoints: server.endpoints,
          clusterId: null,
          tls: null,
          onlyEndpoints: true,
          peerUrl: server.peerUrl,
          user: options.user ?? null,
        }),
      );
    },
  };
}

async function consulStarter(plan: RecoveryPlan, directory: string, options: StartOptions): Promise<Starter> {
  const found = await findConsul(options.binary, options.env);
  if (found === null) return { why: noProgram('consul', options) };
  if (!fs.existsSync(path.join(directory, 'raft')))
    return { why: 'the plan covers only the raft directory, and Consul needs its whole data directory to start' };
  return {
    software: `Consul ${found.version}`,
    start: async () => {
      // What it remembers of other nodes: it would look for them.
      fs.rmSync(path.join(directory, 'serf'), { recursive: true, force: true });
      const server = await startConsul({
        ...found,
        dataDir: directory,
        name: plan.source,
        id: UUID.test(plan.outcome.memberId ?? '') ? (plan.outcome.memberId ?? undefined) : undefined,
        readyMs: options.startMs,
      });
      return {
        server,
        verify: async () => ({ checks: await verifyConsul(plan, server.url), stateHash: null, revision: null }),
        stop: () => server.stop(),
      };
    },
  };
}

const OFFLINE = 'Only the offline check was made';

function noProgram(name: string, { binary }: StartOptions): string {
  return binary === undefined
    ? `${name} was not found on PATH: name the program with --binary. ${OFFLINE}`
    : `${binary} cannot be run here: name another program with --binary. ${OFFLINE}`;
}

/** Checks of the operator's own are for the real thing: they may reach anywhere. */
function overCluster(plan: RecoveryPlan, server: StartedServer, cluster: LiveCluster): StartedResult {
  return {
    server,
    verify: (timeoutMs) =>
      verifyRecovery({ ...plan, checks: [] }, cluster, { timeoutMs, endpoints: server.endpoints }).catch(withoutUser),
    stop: async () => {
      await cluster.close();
      await server.stop();
    },
  };
}

/** Some versions answer users alone. That it serves was seen when it was started. */
function withoutUser(error: unknown): ResultChecks {
  if (!(error instanceof RefusedError) || error.rule !== 'not-authorized') throw error;
  const detail = 'it serves; nothing else could be checked without a user (ETCDCTL_USER=<name>:<password>)';
  return { checks: [{ name: 'user', ok: null, detail }], stateHash: null, revision: null };
}

/** The version that wrote the data; null where it does not say. */
function versionOf(directory: string): string | null {
  const reader = detectReader(directory);
  return reader === null ? null : (reader.read(directory, { depth: 'log' }).report.software?.version ?? null);
}

/** `3.4.23` gives `3.5`. */
function minorAfter(version: string): string {
  const [major = 0, minor = 0] = version.split('.').map(Number);
  return `${major}.${minor + 1}`;
}

const GIB = 1024 ** 3;
/** etcd's own default. */
const DEFAULT_QUOTA_BYTES = 2 * GIB;

/** The quota of the operator's server where the plan has it, else one that the database fits in. */
export function quotaFor(dataDir: string, known: number | undefined): string[] {
  if (known !== undefined) return ['--quota-backend-bytes', String(known)];
  const { size = 0 } = fs.statSync(path.join(dataDir, 'member/snap/db'), { throwIfNoEntry: false }) ?? {};
  return size + GIB < DEFAULT_QUOTA_BYTES ? [] : ['--quota-backend-bytes', String(2 * size + GIB)];
}

const START_MS = 60_000;
/** What a slow disk reads in a millisecond, all of it several times over. */
const BYTES_A_MS = 5000;

function startMsFor(directory: string): number {
  const bytes = listFiles(directory).reduce((sum, listFile) => sum + listFile.facts.allocatedBytes, 0);
  return START_MS + Math.round(bytes / BYTES_A_MS);
}

function minorOf(version: string): string {
  return version.split('.').slice(0, 2).join('.');
}
