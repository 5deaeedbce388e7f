import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { CheckFailedError, UnreachableError } from '../../errors.ts';
import { formatInImage } from '../../sites/inside-server.ts';
import { adviseOnMemory, explainEnd } from '../../sites/services/start-failure.ts';
import type { Connection } from '../../live/connection.ts';
import type { EndpointState } from '../../live/endpoint-state.ts';
import type { Issuing, SealRules } from '../../live/join-rules.ts';
import { showList } from '../../model/measure-words.ts';
import type { ManualStep } from '../../model/old-members.ts';
import { mayLackMemory } from '../../model/process-end.ts';
import { runShell } from '../../system/process.ts';
import { sleep } from '../../system/wait.ts';
import { removeDetours } from '../../live/point-client.ts';
import { type ClusterAccess, withoutRoute } from '../../sites/servers/access.ts';
import type { HostServer } from '../../sites/servers/find-server.ts';
import { explainFailedStart, loadKnownEnds, readServerEnd } from '../../sites/servers/server-end.ts';
import type { Gate, StartChecks } from '../change/gate.ts';

export interface StartOptions extends Issuing, Pick<StartChecks, 'checkJoins'> {
  readonly access: ClusterAccess;
  readonly gate: Gate;
  /** The operator's command that unseals a server. It runs on this machine. Without it, the operator is waited for. */
  readonly unsealCommand?: string | undefined;
  readonly timeoutMs: number;
  /** How long an operator may take to unseal a server; `timeoutMs` by default. */
  readonly unsealTimeoutMs?: number | undefined;
  /** Says what is being waited for. */
  readonly progress?: ((text: string) => void) | undefined;
  /** Is called once for each server that the operator has to unseal. Without it, the command is part of `progress`. */
  readonly instruct?: ((step: Required<ManualStep>) => void) | undefined;
}

/** A server that was started is no longer running. */
export class ServerEndedError extends CheckFailedError {}

export const POLL_MS = 100;
export const ASK_MS = 2000;
const PROCESS_CHECK_MS = 500;
const INTRODUCE_MS = 2000;
const MEMBERS_CHECK_MS = 3000;
/** A joining server stays sealed after the last key, until it has the cluster's data. */
const UNSEAL_AGAIN_MS = 10_000;
const UNSEAL_ATTEMPTS = 2;
/** A server that refuses this tool, or says that it is no member, for this long will go on doing so. */
const REJECTED_MS = 15_000;
const LOG_LINES = 60;

/**
 * Starts servers on the data that they have, all at once, and waits until each one is unsealed and knows a leader.
 * @throws {InspectorError} Naming the host whose server ended or did not get there in time.
 */
export async function startServers(servers: readonly HostServer[], options: StartOptions): Promise<void> {
  const failed = new AbortController();
  const waiting = new Map<HostServer, string>();
  await Promise.all(
    servers.map(async (server) => {
      // One line is shown at a time, so the servers take turns in the order of the hosts.
      const progress = (text: string): void => {
        waiting.set(server, text);
        const texts = servers.flatMap((other) => waiting.get(other) ?? []);
        options.progress?.(texts.reduce((longest, next) => (next.length > longest.length ? next : longest)));
      };
      try {
        await options.gate.start(server.host.name, server.service, options);
        await waitUntilServing(server, { ...options, progress }, { signal: failed.signal });
      } catch (error) {
        failed.abort(await explainFailedStart(error, server));
      }
      waiting.delete(server);
    }),
  );
  failed.signal.throwIfAborted();
}

/** Returns a check for a polling loop, which asks the host at most twice a second. It throws a `ServerEndedError`. */
export function watchProcess(server: HostServer): () => Promise<void> {
  const { host, service, product } = server;
  let checkedAt = performance.now();
  return async () => {
    if (performance.now() - checkedAt < PROCESS_CHECK_MS) return;
    const isRunning = await service.isRunning();
    checkedAt = performance.now();
    if (isRunning) return;
    const [end, log] = await Promise.all([readServerEnd(server), service.readLog(LOG_LINES)]);
    const reason = explainEnd(end, log, await loadKnownEnds(product));
    throw new ServerEndedError(
      `${product.title} on ${host.name} ended after its start${reason === null ? '' : `: ${reason}`}`,
      end !== null && mayLackMemory(end)
        ? `${adviseOnMemory(end)}. Then run the command again`
        : `${reason === null ? `Read its log on ${host.name}. ` : ''}Correct the cause, and run the command again`,
    );
  };
}

/** A check for a polling loop. It returns what is wrong with other servers than the one that is waited for. */
export type MembersWatch = () => Promise<string | null>;

/**
 * A server that joins needs the members, which may fail or restart in the meantime. The returned check asks them every
 * few seconds, and unseals those that have come back sealed. It throws if they all have ended, or a host has lost its lock.
 */
export function watchMembers(members: readonly HostServer[], options: StartOptions): MembersWatch {
  const unsealers = new Map<HostServer, () => Promise<string | null>>();
  const ask = async (server: HostServer): Promise<{ problem: string; hasEnded: boolean }[]> => {
    const where = `${server.product.title} on ${server.host.name}`;
    const { state } = await options.access.ask(server, ASK_MS);
    if (state === 'silent') return [{ problem: `${where} does not answer`, hasEnded: false }];
    if (state === 'closed') return [{ problem: `${where} is down`, hasEnded: !(await server.service.isRunning()) }];
    const { seal } = await server.product.loadJoinRules();
    if (state !== 'sealed' || seal === null) return [];
    const unseal = unsealers.get(server) ?? unsealer(server, seal, options);
    unsealers.set(server, unseal);
    return [{ problem: (await unseal()) ?? `${where} is sealed`, hasEnded: false }];
  };
  let checkedAt = performance.now();
  let found: Awaited<ReturnType<typeof ask>> = [];
  const haveAllEnded = (): boolean => found.length === members.length && found.every(({ hasEnded }) => hasEnded);
  return async () => {
    if (members.length > 0 && performance.now() - checkedAt >= MEMBERS_CHECK_MS) {
      await options.gate.confirmLock();
      // A supervisor gets until the next check to start them again.
      const hadEnded = haveAllEnded();
      found = (await Promise.all(members.map(ask))).flat();
      checkedAt = performance.now();
      if (hadEnded && haveAllEnded())
        throw new UnreachableError(
          `${showList(found.map(({ problem }) => problem))}, so no server can join`,
          'Run the command again to see the new preview',
        );
    }
    return found.length === 0 ? null : showList(found.map(({ problem }) => problem));
  };
}

interface WaitCalls {
  /** Is called now and then while the server has no cluster, and returns what is in the way. */
  readonly introduce?: (() => Promise<string | null>) | undefined;
  readonly watch?: MembersWatch;
  readonly signal?: AbortSignal;
}

/**
 * Waits until a server that was started is unsealed and knows a leader.
 * @throws {InspectorError} Naming the host.
 */
export async function waitUntilServing(
  server: HostServer,
  options: StartOptions,
  { introduce, watch, signal }: WaitCalls = {},
): Promise<EndpointState> {
  const { host, product } = server;
  const { seal } = await product.loadJoinRules();
  const checkProcess = watchProcess(server);
  const unseal = seal === null ? null : unsealer(server, seal, options);
  const introduceAgain = introducer(introduce, seal !== null);
  const findProblem = async (own: EndpointState): Promise<string> => {
    // The others may take the server in although one of them is down.
    const [ofMembers, ofJoin] = [await watch?.(), await introduceAgain(own)];
    const ofOwn = own.state === 'closed' ? `nothing listens at ${own.endpoint}` : own.problem;
    return ofMembers ?? ofJoin ?? ofOwn ?? 'it knows no leader yet';
  };
  const keys = deadline(options.unsealTimeoutMs ?? options.timeoutMs);
  const start = deadline(options.timeoutMs);
  const rejection = deadline(REJECTED_MS);
  start.renew();
  for (;;) {
    const own = await options.access.ask(server, ASK_MS);
    if (own.state === 'serving' || signal?.aborted === true) return own;
    await checkProcess();
    const problem = await findProblem(own);
    const request = own.state === 'sealed' && unseal !== null ? await unseal() : null;
    options.progress?.(request ?? `waiting for ${product.title} on ${host.name}: ${problem}`);
    if (request !== null) {
      if (keys.hasPassed())
        throw new UnreachableError(request, 'Unseal it and run the command again, or add --unseal-command');
      start.renew();
    }
    if (!['denied', 'untrusted', 'removed'].includes(own.state)) rejection.renew();
    if (start.hasPassed() || rejection.hasPassed())
      throw new UnreachableError(
        `${product.title} on ${host.name} was started, and does not serve: ${problem}`,
        `Read its log on ${host.name}, and run the command again`,
      );
    await sleep(request === null ? POLL_MS : PROCESS_CHECK_MS);
  }
}

/** A time limit that begins when it is first used. */
function deadline(ms: number): { renew(): void; hasPassed(): boolean } {
  let endsAt: number | null = null;
  return {
    renew: () => void (endsAt = performance.now() + ms),
    hasPassed: () => performance.now() >= (endsAt ??= performance.now() + ms),
  };
}

/** Returns a step that introduces a server without a cluster now and then, and says what is in the way. */
function introducer(introduce: (() => Promise<string | null>) | undefined, hasSeal: boolean) {
  let introducedAt = Number.NEGATIVE_INFINITY;
  let obstacle: string | null = null;
  return async ({ state }: EndpointState): Promise<string | null> => {
    const hasNoCluster = state === 'empty' || (state === 'no-leader' && !hasSeal);
    if (!hasNoCluster) obstacle = null;
    else if (introduce !== undefined && performance.now() - introducedAt > INTRODUCE_MS) {
      obstacle = await introduce();
      introducedAt = performance.now();
    }
    return obstacle;
  };
}

/** The operator's command may ask a person or a hardware token, so it runs for one server at a time. */
let unsealing: Promise<unknown> = Promise.resolve();

/** Returns a step for a sealed server, which runs the operator's command or returns what the operator has to type. */
function unsealer(server: HostServer, seal: SealRules, options: StartOptions): () => Promise<string | null> {
  const { access, unsealCommand, instruct } = options;
  const where = `${server.product.title} on ${server.host.name}`;
  let attempts = 0;
  let hasInstructed = false;
  let ranAt = Number.NEGATIVE_INFINITY;
  return async () => {
    const own = await access.connection([server]);
    const keys = await seal.missingKeys(own);
    if (keys === null) return null;
    const count = `${keys.given} of ${keys.needed} ${keys.needed === 1 ? 'key' : 'keys'}`;
    if (unsealCommand === undefined) {
      const command = formatUnseal(server, seal, toUrl(access.endpoint(server), own));
      const text = `${where} is sealed. Type this in another terminal, once for each key:`;
      if (!hasInstructed) instruct?.({ text, command });
      hasInstructed = true;
      return `${where} is sealed and has ${count}${instruct === undefined ? `. Type once for each key: ${command}` : ''}`;
    }
    const isSpent = attempts === UNSEAL_ATTEMPTS;
    if (performance.now() - ranAt < UNSEAL_AGAIN_MS || (isSpent && keys.given === 0)) return null;
    if (isSpent)
      throw new CheckFailedError(
        `${where} is still sealed after --unseal-command, with ${count}`,
        'The command must give the server all the keys that it needs. Correct it, and run the command again',
      );
    attempts += 1;
    options.progress?.(`unsealing ${where}`);
    const run = unsealing.then(async () =>
      runUnsealCommand(unsealCommand, server, seal, await withoutRoute(own, options.timeoutMs), options),
    );
    unsealing = run.catch(() => undefined);
    await run;
    ranAt = performance.now();
    return null;
  };
}

/** The command that gives one key to a server. Null if it has no seal, or unseals itself. */
export async function unsealLine(server: HostServer, access: ClusterAccess): Promise<string | null> {
  const [{ seal }, own] = await Promise.all([server.product.loadJoinRules(), access.connection([server])]);
  if (seal === null || (await seal.missingKeys(own)) === null) return null;
  return formatUnseal(server, seal, toUrl(access.endpoint(server), own));
}

/** In its container, the client already has the address and the certificates of its server. */
function formatUnseal(server: HostServer, seal: SealRules, url: string): string {
  const words = seal.command(server.program?.at(-1) ?? server.launch?.program?.name ?? null);
  return formatInImage(server.host, words) ?? [...words, seal.addressFlag(url)].join(' ');
}

function toUrl(endpoint: string, { tls }: Connection): string {
  return endpoint.includes('://') ? endpoint : `${tls === null ? 'http' : 'https'}://${endpoint}`;
}

/** Neither the command nor its output is ever shown or stored, because both may hold keys. */
async function runUnsealCommand(
  command: string,
  { host, product }: HostServer,
  seal: SealRules,
  own: Connection,
  { timeoutMs, unsealTimeoutMs = timeoutMs }: StartOptions,
): Promise<void> {
  const directory = fs.mkdtempSync(path.join(os.tmpdir(), 'raft-inspector-unseal-'));
  try {
    const caFile = own.tls?.ca == null ? null : path.join(directory, 'ca.crt');
    if (caFile !== null) fs.writeFileSync(caFile, own.tls?.ca ?? '');
    const url = toUrl(own.endpoints[0] ?? '', own);
    const direct = removeDetours(product.client.variables, [url], process.env);
    const env = { ...direct, ...seal.variables(url, own, caFile), RAFT_INSPECTOR_HOST: host.name };
    const { code, timedOut } = await runShell(command, { env, timeoutMs: unsealTimeoutMs });
    if (code !== 0)
      throw new CheckFailedError(
        `--unseal-command ${timedOut ? 'did not end in time' : `failed with exit code ${code ?? 'none'}`} for ${host.name}`,
        'Its output is not shown, because it may hold keys. Correct it or leave it out, and run the command again',
      );
  } finally {
    fs.rmSync(directory, { recursive: true, force: true });
  }
}
