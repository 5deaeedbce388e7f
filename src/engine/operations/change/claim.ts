// The part of the lock that is a key in the cluster, where commands meet that name no hosts, or different ones. Its
// holder rewrites it every few seconds. No clocks are compared: a holder counts as gone only after the key was watched
// for the whole lease, and did not change. So a key that comes back with a backup holds nobody back for longer.
import { z } from 'zod';
import { restartsMembers } from '../../cluster/changes.ts';
import { InspectorError, OvertakenError, RefusedError, UsageError } from '../../errors.ts';
import type { LiveCluster, LockStore } from '../../live/cluster.ts';
import { isDenied, isTransient, resultOrError, unlessFailed } from '../../live/failures.ts';
import { CHANGE_KINDS, RUNNING_HOOK, type RunningHook } from '../../model/change-record.ts';
import { commandText, type ConnectionFlags } from '../../model/command.ts';
import { printable } from '../../model/control-characters.ts';
import { tryParseJson } from '../../model/is-record.ts';
import { LiftableError } from '../../model/liftable-error.ts';
import { FINISHING_RELEASE } from '../../model/old-release.ts';
import { describeHolder, hasEnded, isCaller } from '../../sites/lock-holder.ts';
import { Heartbeat, startWatch } from '../../system/heartbeat.ts';
import { retry, waitUntil } from '../../system/wait.ts';
import { mayStillRun } from './hooks.ts';

/** Every release uses this name, so that their changes meet. */
const KEY_NAME = 'raft-inspector/upgrade';
const KEY = Buffer.from(KEY_NAME);
const BEAT_MS = 2000;
const LEASE_MS = 14_000;
const CALL_MS = 3000;
/** The lease does not limit this question, which is often the first one on a new connection. */
const RIGHTS_MS = 10_000;
const RELEASE_MS = 5000;
const ON = ' on ';

const CLAIM = z.object({
  name: z.string().max(1024),
  since: z.string(),
  origin: z.string(),
  pid: z.number().int().positive(),
  call: z.string(),
  kind: z.enum(CHANGE_KINDS).nullable(),
  /** The id of an upgrade's plan, and the place of its journal. */
  run: z.string().nullable(),
  /** The hosts that the holder has locked too. */
  hosts: z.array(z.string()).readonly(),
  hook: RUNNING_HOOK.nullable(),
  beat: z.number(),
});

export type Claimant = Omit<z.infer<typeof CLAIM>, 'hook' | 'beat'>;

/** The value of the key. There is no `claim` in that of release 0.4.0 or earlier, which shows no sign of life. */
export interface FoundClaim {
  readonly value: Buffer;
  readonly claim: z.infer<typeof CLAIM> | null;
}

export interface ClaimOptions {
  readonly connection?: ConnectionFlags | undefined;
  readonly progress?: ((text: string) => void) | undefined;
}

/** How an upgrade names itself in the key. */
export function runName(planId: string, place: string): string {
  return `${planId}${ON}${place}`;
}

/** The key that an upgrade writes to check replication. */
export function trialKey(planId: string): Uint8Array {
  return Buffer.from(`${KEY_NAME}/${planId}`);
}

/** @throws {UsageError} If the product has no place for the key. */
function storeOf(cluster: LiveCluster): LockStore {
  return cluster.lockStore?.() ?? cluster.kv();
}

/** Says why the key cannot be held. */
export function describeKeyFailure(failure: InspectorError): string {
  return failure instanceof UsageError ? 'it has no place for a key' : `its key cannot be written (${failure.message})`;
}

/** The refusal of a change that restarts members, and can lock neither the hosts nor the key. */
export function noLockError(failure: InspectorError): LiftableError {
  const rights = isDenied(failure) ? `, or use credentials that may read, write and delete ${KEY_NAME}` : '';
  return new LiftableError(
    'no-lock',
    `the cluster cannot be locked, because ${describeKeyFailure(failure)}. Another operator could stop a second voter`,
    `Name its hosts with --host, --statefulset or --container${rights}. Otherwise make sure that nothing else restarts a member meanwhile`,
  );
}

/** Finds out what can be known about the key without writing it. @throws {RefusedError} `no-lock`. */
export async function checkLockable(cluster: LiveCluster): Promise<void> {
  const failure = await resultOrError((async () => readKey(storeOf(cluster), 'stale'))());
  if (failure instanceof InspectorError && !isTransient(failure)) throw noLockError(failure);
}

function parseClaim(value: Uint8Array): FoundClaim {
  const bytes = Buffer.from(value);
  return { value: bytes, claim: CLAIM.safeParse(tryParseJson(bytes.toString())).data ?? null };
}

async function readKey(kv: LockStore, kind: 'stale' | 'linearizable'): Promise<FoundClaim | null> {
  const { found } = await kv.get(KEY, { level: { kind }, timeoutMs: CALL_MS });
  return found === null ? null : parseClaim(found.value);
}

/** Returns null if there is no claim, or if it cannot be read. It needs no leader. */
export function readClaim(cluster: LiveCluster): Promise<FoundClaim | null> {
  return unlessFailed((async () => readKey(storeOf(cluster), 'stale'))());
}

/** Watches a claim for a few beats. Without a sign of life in that time, its holder may still be running. */
export async function showsLife(cluster: LiveCluster, found: FoundClaim): Promise<boolean> {
  if (found.claim === null || hasEnded(found.claim)) return false;
  const next = await unlessFailed(awaitChange(storeOf(cluster), found, 2 * BEAT_MS, 'stale'));
  return next?.found?.claim?.call === found.claim.call;
}

function awaitChange(kv: LockStore, { value }: FoundClaim, timeoutMs: number, level: 'stale' | 'linearizable') {
  const check = async (): Promise<{ found: FoundClaim | null } | null> => {
    const found = await readKey(kv, level);
    return found?.value.equals(value) === true ? null : { found };
  };
  return waitUntil(check, { timeoutMs });
}

/** Says who holds the key, for a sentence. */
export function describeClaim({ value, claim }: FoundClaim): string {
  return claim === null
    ? `plan ${printable(value.toString().slice(0, 500))}, which ${FINISHING_RELEASE} can finish`
    : describeHolder(claim);
}

/** The refusal for a holder that is seen to run. */
function runningError(found: FoundClaim): RefusedError {
  const hint = `Wait until that command has ended. If it is killed, its lock ends after 15 s`;
  return restartsMembers(found.claim?.kind ?? null)
    ? new RefusedError('upgrade-running', `another upgrade or drill is under way: ${describeClaim(found)}`, hint)
    : new RefusedError('change-running', `the cluster is being changed by ${describeClaim(found)}`, hint);
}

/**
 * The refusal for a holder that shows no sign of life and may still stop a member: a run of an earlier version, or one
 * whose hook outlives it. It applies only to upgrades and drills.
 */
function leftoverError(
  kv: LockStore,
  found: FoundClaim,
  me: Pick<Claimant, 'kind' | 'run'>,
  connection: ConnectionFlags = {},
): RefusedError | null {
  const { claim } = found;
  const run = claim?.run ?? null;
  if (!restartsMembers(me.kind) || (run !== null && run === me.run)) return null;
  if (claim !== null && !mayStillRun(claim.hook)) return null;
  const release = kv.describeDeletion?.(KEY_NAME) ?? commandText('kv delete', [KEY_NAME], connection);
  const [plan, elsewhere] = (run ?? '').split(ON);
  if (plan === me.run?.split(ON)[0] && elsewhere !== undefined)
    return new RefusedError(
      'upgrade-running',
      `this upgrade is already run with a copy of its plan: ${printable(elsewhere)}`,
      `Continue there. If that run is over: ${release}`,
    );
  const hook = claim?.hook ? `, whose command for ${printable(claim.hook.name)} may still be running` : '';
  return new RefusedError(
    'upgrade-running',
    `another upgrade of this cluster is under way: ${describeClaim(found)}${hook}`,
    `Wait for it, or end it with upgrade abort. If that plan is lost: ${release}`,
  );
}

/**
 * Finds what would keep an upgrade or a drill from beginning, even if no other command is running. It only reads.
 * @throws {RefusedError} `upgrade-running`, or `not-authorized` when the caller could not finish.
 */
export async function checkLeftClaim(
  cluster: LiveCluster,
  me: Pick<Claimant, 'kind' | 'run'>,
  connection?: ConnectionFlags,
): Promise<void> {
  await cluster.checkMayOperate?.({ timeoutMs: RIGHTS_MS });
  const found = await readClaim(cluster);
  const refusal =
    found === null || (found.claim !== null && isCaller(found.claim))
      ? null
      : leftoverError(storeOf(cluster), found, me, connection);
  if (refusal !== null) throw refusal;
}

/** Deletes what a run has left behind. A failure is ignored, because the next change takes the claim over. */
export async function removeLeftKeys(cluster: LiveCluster, planId: string, run = planId): Promise<void> {
  const claim = (await readClaim(cluster))?.claim;
  if (claim == null) return;
  const isOwn = claim.run === run;
  // The claim of a running command ends with that command. That of a killed drill comes back with the members' data.
  const isLeft = hasEnded(claim) && (isOwn || !mayStillRun(claim.hook));
  const keys = [...(isOwn ? [trialKey(planId)] : []), ...(isLeft ? [KEY] : [])];
  for (const key of keys) await unlessFailed(storeOf(cluster).delete(key, { timeoutMs: CALL_MS }));
}

/**
 * Deletes a claim that has come with the data of a rebuilt cluster. Its holder may only be suspended, and would find it
 * unchanged. A failure is ignored.
 */
export async function removeRebuiltClaim(cluster: LiveCluster): Promise<void> {
  const claim = (await readClaim(cluster))?.claim;
  if (claim == null || isCaller(claim) || claim.kind === 'recovery' || mayStillRun(claim.hook)) return;
  await unlessFailed(storeOf(cluster).delete(KEY, { timeoutMs: CALL_MS }));
}

/** The claim of this command. */
export class Claim {
  /** The hook that this command has started last, or that an earlier holder has left running. */
  hook: RunningHook | null = null;
  /** Set if the key belongs to an earlier version, and is left as it is. */
  foreign: FoundClaim | null = null;
  /** Set once another command has had the key. This one never takes it again. */
  overtaken: OvertakenError | null = null;
  /** Set if this command has replaced data since it wrote the key, which would explain another value. */
  hasNewData = false;
  heartbeat: Heartbeat | undefined;
  private written: Buffer | null = null;
  private sinceWriteMs = startWatch();
  private beat = 0;
  private turn: Promise<unknown> = Promise.resolve();
  private isBusy = false;

  /** @param open Returns the cluster. After a failure it is told so, because the cluster may have been rebuilt. */
  constructor(
    private readonly open: (hasFailed: boolean) => Promise<LiveCluster>,
    private readonly me: Claimant,
    private readonly options: ClaimOptions,
  ) {}

  /** Whether the last write is so recent that no other command can have taken the key since. */
  get isFresh(): boolean {
    return this.sinceWriteMs() <= LEASE_MS / 2;
  }

  /**
   * Takes the key, or proves that this command still holds it.
   * @throws {RefusedError} `upgrade-running`, `change-running`.
   * @throws {OvertakenError}
   * @throws {InspectorError} If the cluster has no keys, or this one cannot be written now.
   */
  hold(): Promise<void> {
    return this.inTurn(async () => {
      const kv = storeOf(await this.open(false));
      for (let found = await this.write(kv, this.written); found !== 'written';) {
        const left = found === null ? null : await this.outlast(kv, found);
        if (left === 'leave') return;
        found = await this.write(kv, left?.value ?? null);
      }
      (this.heartbeat ??= new Heartbeat(() => this.renew(), LEASE_MS, BEAT_MS)).timer.unref();
    });
  }

  /** Refuses as `hold` does, and writes nothing. */
  async check(): Promise<void> {
    const kv = storeOf(await this.open(false));
    const found = await readKey(kv, 'linearizable');
    if (found !== null) await this.outlast(kv, found);
  }

  /** The key stays for as long as a hook may run, so that others count its member as down. */
  async release(): Promise<void> {
    this.heartbeat?.stop();
    const remove = async (): Promise<void> => {
      const kv = storeOf(await this.open(false));
      if ((await readKey(kv, 'linearizable'))?.claim?.call === this.me.call)
        await kv.delete(KEY, { timeoutMs: CALL_MS });
    };
    await this.inTurn(async () => {
      const { written } = this;
      this.written = null;
      if (written === null || this.overtaken !== null || mayStillRun(this.hook)) return;
      // The last step may have removed the member that answers, or the leader. A key that cannot be deleted expires.
      await unlessFailed(retry(remove, { timeoutMs: RELEASE_MS, intervalMs: 200, retryOn: isTransient }));
    });
  }

  /** Returns the value to replace once its holder is known to be gone, or `leave` if the key is not to be taken. */
  private async outlast(kv: LockStore, first: FoundClaim): Promise<FoundClaim | null | 'leave'> {
    const { claim } = first;
    if (claim !== null && isCaller(claim)) return 'leave';
    if (claim?.call === this.me.call) return first;
    if (claim !== null && !this.hasDisplaced(claim)) {
      this.options.progress?.(`waiting to see whether ${describeHolder(claim)} still holds the cluster`);
      const next = await awaitChange(kv, first, LEASE_MS, 'linearizable').catch((cause: unknown) => {
        throw cause instanceof InspectorError ? runningError(first) : cause;
      });
      if (next?.found != null) throw runningError(next.found);
      if (next !== null) return null;
    }
    const refusal = leftoverError(kv, first, this.me, this.options.connection);
    if (refusal !== null) throw refusal;
    if (mayStillRun(claim?.hook)) this.hook = claim.hook;
    if (claim !== null) return first;
    this.foreign = first;
    return 'leave';
  }

  /** Whether a holder is gone for certain, because its process has ended or this command has one of its hosts. */
  private hasDisplaced(other: Claimant): boolean {
    const isFirstTry = this.written === null;
    return hasEnded(other) || (isFirstTry && other.hosts.some((host) => this.me.hosts.includes(host)));
  }

  /** Returns what the key holds instead, if that is not the expected value. */
  private async write(kv: LockStore, expected: Buffer | null): Promise<'written' | FoundClaim | null> {
    if (this.overtaken !== null) throw this.overtaken;
    const sinceAskingMs = startWatch();
    const value = Buffer.from(JSON.stringify({ ...this.me, hook: this.hook, beat: (this.beat += 1) }));
    const condition = expected === null ? ({ kind: 'absent' } as const) : ({ kind: 'value', value: expected } as const);
    const result = await kv.cas(KEY, condition, value, { timeoutMs: CALL_MS });
    if (result.swapped) {
      [this.written, this.sinceWriteMs, this.hasNewData] = [value, sinceAskingMs, false];
      return 'written';
    }
    const found = result.found && parseClaim(result.found.value);
    // A command that has taken the key over deletes it at its end.
    const couldBeTaken = this.written !== null && !this.hasNewData && !this.isFresh;
    if (!couldBeTaken || found?.claim?.call === this.me.call) return found;
    throw (this.overtaken = new OvertakenError('the cluster', found && describeClaim(found)));
  }

  /** A failure is left to the next `hold`, which comes before each step. */
  private renew(): void {
    if (this.isBusy) return;
    this.isBusy = true;
    const beat = async (): Promise<void> => {
      if (this.written === null || this.overtaken !== null) return;
      const kv = storeOf(await this.open(false));
      const found = await this.write(kv, this.written);
      // The answer to an earlier write may have been lost, or the data may have gone back in time.
      if (found === null || (found !== 'written' && found.claim?.call === this.me.call))
        await this.write(kv, found?.value ?? null);
    };
    void this.inTurn(() => beat().catch(() => this.open(true)))
      .catch(() => undefined)
      .finally(() => (this.isBusy = false));
  }

  private inTurn<T>(work: () => Promise<T>): Promise<T> {
    const result = this.turn.then(work);
    this.turn = result.catch(() => undefined);
    return result;
  }
}
