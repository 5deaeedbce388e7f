// Every command that changes a running cluster does so through one `Change`, which holds its lock, keeps its record, and
// owns its gate.
import { restartsMembers } from '../../cluster/changes.ts';
import { InspectorError } from '../../errors.ts';
import type { LiveCluster } from '../../live/cluster.ts';
import { isTransient, KeysUnavailableError, resultOrError } from '../../live/failures.ts';
import type { ChangeKind, ChangeRecord, RunningHook } from '../../model/change-record.ts';
import type { ConnectionFlags } from '../../model/command.ts';
import { type Host, HostError } from '../../sites/host.ts';
import { type Holder, newHolder, releaseHolder, shareWithChildren } from '../../sites/lock-holder.ts';
import { type HostLock, lockHosts } from '../../sites/lock.ts';
import { withinTimeLimit } from '../../system/time-limit.ts';
import { retry } from '../../system/wait.ts';
import { operatorName } from '../steps/operator.ts';
import { Claim, describeClaim, describeKeyFailure, noLockError } from './claim.ts';
import { Gate, type GateKeeper, type HookToRun, isLockRefusal } from './gate.ts';
import { mayStillRun } from './hooks.ts';
import { type Records, RecordWriter } from './records.ts';

const KEPT_STEPS = 50;
const KEPT_HISTORY = 50;
const ELECTION_MS = 10_000;

export interface ChangeRequest {
  /** Such as `member replace`. */
  readonly command: string;
  /** Null for a change that is over in a moment, and needs no record. */
  readonly kind: ChangeKind | null;
  readonly hosts: readonly Host[];
  /**
   * - `strict`: the hosts are locked, and the change ends as soon as the lock of one is lost.
   * - `required`: they are locked. If one fails later, the change goes on with the others.
   * - `optional`: the change runs no script on them, so it also goes on without the right to lock them.
   */
  readonly lock: 'strict' | 'required' | 'optional';
  /** Set if it has to be refused (`no-lock`) where it can lock neither a host nor the key. */
  readonly needsLock?: boolean | undefined;
  /** How an upgrade or a drill names itself in the cluster's key. */
  readonly run?: string | undefined;
  /** The flags for the commands in hints. */
  readonly connection?: ConnectionFlags | undefined;
  readonly progress?: ((text: string) => void) | undefined;
  readonly warn?: ((text: string) => void) | undefined;
}

/** What a command says about itself in its record. */
export type Intent = Pick<ChangeRecord, 'id' | 'intent' | 'members' | 'voters'> &
  Partial<Pick<ChangeRecord, 'kind' | 'command' | 'args' | 'loss'>> & {
    /** The words that name the member which it removes. */
    readonly leaving?: readonly string[];
    /** Is called before each write, and returns what has changed since the beginning. */
    readonly update?: () => Partial<Pick<ChangeRecord, 'files' | 'loss'>>;
  };

/** The record that a command is writing. */
export interface OpenRecord {
  /** Brings it up to date, apart from the steps that the gate records. */
  write(): Promise<void>;
  /**
   * A command that has taken no step leaves no record, unless `isDue` is set.
   * @param isOpen Whether something is left to do.
   */
  end(isOpen: boolean, isDue?: boolean): Promise<void>;
}

export class Change implements GateKeeper {
  readonly gate = new Gate(this);
  private readonly me: Holder;
  private readonly unshare: () => void;
  private hostLock: HostLock | null = null;
  private locked: readonly Host[] = [];
  private relocking: Promise<void> | null = null;
  private key: Claim | null = null;
  private ownCluster: Promise<LiveCluster> | null = null;
  /** The hook of this command, and those that earlier ones have left running. */
  private ownHook: RunningHook | null = null;
  private readonly earlierHooks: RunningHook[] = [];
  /** A drill has a second record while it recovers its cluster. */
  private readonly recording = new Set<{ record: ChangeRecord; writer: RecordWriter }>();
  private readonly warned = new Set<string>();

  private constructor(private readonly request: ChangeRequest) {
    this.me = newHolder(`${operatorName()}, ${request.command}`);
    this.unshare = shareWithChildren(this.me);
  }

  /**
   * Locks the hosts. The caller adds the cluster's key with `claim`, and ends with `release`.
   * @throws {RefusedError} `hosts-locked`.
   */
  static async begin(request: ChangeRequest): Promise<Change> {
    const change = new Change(request);
    try {
      await (request.lock === 'optional' ? change.lockUsableHosts() : change.lock(request.hosts));
      return change;
    } catch (error) {
      await change.release();
      throw error;
    }
  }

  /** Holds the whole lock while `work` runs. @throws {RefusedError} `hosts-locked`, `upgrade-running`, `change-running`. */
  static async during<T>(
    request: ChangeRequest,
    cluster: LiveCluster,
    work: (change: Change) => Promise<T>,
  ): Promise<T> {
    const change = await Change.begin(request);
    try {
      await change.claim(cluster);
      return await work(change);
    } finally {
      await change.release();
    }
  }

  /**
   * Takes the cluster's key. Without a leader, that is left to the first step that needs one.
   * @param cluster A connection that outlives the change, or a function that opens one, which the change then closes.
   * @param mode `check` only refuses if another command holds the key, and writes nothing.
   * @throws {RefusedError} `upgrade-running`, `change-running`.
   */
  async claim(cluster: LiveCluster | (() => Promise<LiveCluster>), mode: 'hold' | 'check' = 'hold'): Promise<void> {
    const { kind, run = null } = this.request;
    const open =
      typeof cluster === 'function' ? (hasFailed: boolean) => this.connect(cluster, hasFailed) : async () => cluster;
    const hosts = this.locked.map(({ name }) => name);
    const key = new Claim(open, { ...this.me, kind, run, hosts }, this.request);
    if (mode === 'hold') this.key = key;
    await this.useKey(key, mode);
  }

  /** Begins the record, or continues the one with the same id. It is written with the first step. */
  record(records: Records, { leaving, update, ...intent }: Intent): OpenRecord {
    const kind = intent.kind ?? this.request.kind ?? 'member';
    const last = records.found[kind];
    const same = last?.id === intent.id ? last : undefined;
    const now = new Date().toISOString();
    const record: ChangeRecord = {
      format: 1,
      kind,
      command: this.request.command,
      args: [],
      loss: null,
      files: {},
      startedAt: now,
      steps: [],
      serial: 0,
      replaces: last === undefined ? [] : [...last.replaces, last.id].slice(-KEPT_HISTORY),
      ...same,
      ...intent,
      isOpen: true,
      updatedAt: now,
      operators: [...new Set([...(same?.operators ?? []), operatorName()])],
      leaving: [...(last?.leaving ?? []), ...(leaving === undefined ? [] : [leaving])].slice(-KEPT_HISTORY),
      hook: null,
    };
    const current = (): ChangeRecord => {
      const hook = this.listHooks()[0] ?? this.ownHook;
      return Object.assign(record, update?.(), {
        serial: record.serial + 1,
        updatedAt: new Date().toISOString(),
        hook,
      });
    };
    const entry = { record, writer: new RecordWriter(records, current, (text) => this.warn(text)) };
    this.recording.add(entry);
    return {
      write: () => entry.writer.write(),
      end: async (isOpen, isDue = false) => {
        record.isOpen = isOpen;
        if (!mayStillRun(this.ownHook)) this.ownHook = null;
        this.recording.delete(entry);
        // A host that has failed once must not go on showing the change as unfinished.
        if (!isOpen) entry.writer.retryAll();
        if (isDue || record.serial > 0) await entry.writer.write();
      },
    };
  }

  /** Counts the members as down whose hooks these records show, for as long as those may run. */
  heed({ found }: Records): void {
    for (const { hook } of Object.values(found)) if (mayStillRun(hook)) this.earlierHooks.push(hook);
  }

  async confirmLock(isServing: boolean): Promise<void> {
    try {
      this.hostLock?.check();
    } catch (error) {
      if (this.request.lock === 'strict') throw error;
      this.relocking ??= this.relock().finally(() => (this.relocking = null));
    }
    await this.relocking;
    if (isServing && !mayStillRun(this.ownHook)) {
      this.ownHook = null;
      if (this.key !== null) this.key.hook = this.listHooks()[0] ?? null;
    }
    if (isServing && this.key !== null) await this.useKey(this.key, 'hold', ELECTION_MS);
  }

  listHooks(): readonly RunningHook[] {
    return this.earlierHooks.filter(mayStillRun);
  }

  async announce(step: string, hook?: HookToRun & { readonly name: string }): Promise<void> {
    if (hook !== undefined) {
      const { timeoutMs, ...rest } = hook;
      this.ownHook = { ...rest, origin: this.me.origin, until: new Date(Date.now() + timeoutMs).toISOString() };
      if (this.key !== null) this.key.hook = this.listHooks()[0] ?? this.ownHook;
    }
    // A request that is repeated is one step.
    const due = [...this.recording].filter(({ record }) => hook !== undefined || record.steps.at(-1) !== step);
    for (const { record } of due) record.steps = [...record.steps, step].slice(-KEPT_STEPS);
    const key = hook === undefined || this.key === null ? [] : [this.useKey(this.key, 'hold')];
    await Promise.all([...due.map(({ writer }) => writer.write()), ...key]);
  }

  async release(): Promise<void> {
    this.unshare();
    await this.key?.release();
    this.key = null;
    await Promise.all([this.hostLock?.release(), this.disconnect()]);
    this.hostLock = null;
    releaseHolder(this.me);
  }

  private async lock(hosts: readonly Host[]): Promise<void> {
    if (hosts.length === 0) return;
    this.hostLock = await lockHosts(hosts, this.me, { progress: this.request.progress });
    this.locked = hosts;
  }

  /** Leaves out the hosts that fail. Only another holder is a reason to end. */
  private async lockUsableHosts(hosts = this.request.hosts): Promise<void> {
    const failure = await resultOrError(this.lock(hosts));
    if (!(failure instanceof InspectorError)) return;
    if (isLockRefusal(failure)) throw failure;
    const others = failure instanceof HostError ? hosts.filter(({ name }) => name !== failure.host) : hosts;
    if (others.length > 0 && others.length < hosts.length) return this.lockUsableHosts(others);
    if (this.request.lock !== 'optional') throw failure;
    this.warn(`The hosts are not locked against other operators, because ${failure.message}.`);
  }

  /** A lock ends with its connection, as when a hook reboots the host. */
  private async relock(): Promise<void> {
    await this.hostLock?.release();
    await this.lockUsableHosts();
    for (const { writer } of this.recording) writer.retryAll();
  }

  /** @param patienceMs Set before a step that needs the key. */
  private async useKey(key: Claim, mode: 'hold' | 'check', patienceMs = 0): Promise<void> {
    // A change that has its hosts does not wait for keys that may stay unusable.
    const isPassing = (error: unknown): boolean =>
      isTransient(error) && !(error instanceof KeysUnavailableError && this.hostLock !== null);
    const patience = { timeoutMs: withinTimeLimit(2 * patienceMs) / 2, intervalMs: 200, retryOn: isPassing };
    const failure = await resultOrError(patienceMs === 0 ? key[mode]() : retry(() => key[mode](), patience));
    if (key.hook !== this.ownHook && mayStillRun(key.hook)) this.earlierHooks.push(key.hook);
    if (key.foreign !== null)
      this.warn(`An upgrade or a drill is running or was interrupted: ${describeClaim(key.foreign)}.`);
    if (!(failure instanceof InspectorError) || (isPassing(failure) && patienceMs === 0)) return;
    if (isLockRefusal(failure)) throw failure;
    if (!isTransient(failure) || failure instanceof KeysUnavailableError) {
      await key.release();
      this.key = null;
    } else if (this.hostLock === null && restartsMembers(this.request.kind)) throw failure;
    if (this.hostLock !== null) return;
    if (this.request.needsLock === true) throw noLockError(failure);
    this.warn(
      `The cluster is not locked against other operators, because ${describeKeyFailure(failure)}. With --host, its hosts are locked.`,
    );
  }

  private async connect(open: () => Promise<LiveCluster>, hasFailed: boolean): Promise<LiveCluster> {
    if (hasFailed) await this.disconnect();
    return (this.ownCluster ??= open());
  }

  private async disconnect(): Promise<void> {
    const opened = this.ownCluster;
    this.ownCluster = null;
    await opened?.then((cluster) => cluster.close()).catch(() => undefined);
  }

  private warn(text: string): void {
    if (!this.warned.has(text)) this.request.warn?.(text);
    this.warned.add(text);
  }
}
