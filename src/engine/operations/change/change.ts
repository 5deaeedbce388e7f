// Every command that changes a running cluster does so through one `Change`, which holds its lock, keeps its record, and
// owns its gate.
import { setTimeout as delay } from 'node:timers/promises';
import { restartsMembers } from '../../cluster/changes.ts';
import { InspectorError, OvertakenError } from '../../errors.ts';
import type { LiveCluster } from '../../live/cluster.ts';
import { isTransient, KeysUnavailableError, resultOrError, unlessFailed } from '../../live/failures.ts';
import {
  type ChangeKind,
  type ChangeRecord,
  type JournalLine,
  RECORD_FORMAT,
  type RunningHook,
} from '../../model/change-record.ts';
import type { ConnectionFlags } from '../../model/command.ts';
import { printable } from '../../model/control-characters.ts';
import { type Host, HostError } from '../../sites/host.ts';
import {
  type Holder,
  LockedError,
  LockLostError,
  newHolder,
  releaseHolder,
  shareWithChildren,
} from '../../sites/lock-holder.ts';
import { type HostLock, lockHosts } from '../../sites/lock.ts';
import { sharedPlaceOf } from '../../sites/record-places.ts';
import { withinTimeLimit } from '../../system/time-limit.ts';
import { retry } from '../../system/wait.ts';
import { operatorName } from '../steps/operator.ts';
import { Claim, describeClaim, describeKeyFailure, noLockError } from './claim.ts';
import { Gate, type GateKeeper, type HookToRun, isLockRefusal } from './gate.ts';
import { mayStillRun } from './hooks.ts';
import { listKnownHosts, readRecords, type Records, RecordWriter, refuseLaterFormat } from './records.ts';

const KEPT_STEPS = 50;
const KEPT_HISTORY = 50;
const ELECTION_MS = 10_000;
/** How long a command that has lost its lock looks for the one that has taken over. */
const SUCCESSOR_MS = 5000;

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
    /** Is called before each write, and returns the lines so far, without anything that may hold a secret. */
    readonly journal?: () => readonly JournalLine[];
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
  /** The hosts that it has locked at its beginning. */
  private locked: readonly Host[] = [];
  private isLockLost = false;
  private relocking: Promise<void> | null = null;
  /** Set once another command has had the lock. No step follows, and no record is written. */
  private overtaken: OvertakenError | null = null;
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

  /** The generation of this command, which is above those of all that it knows of. */
  generationAfter({ generation }: Records): number {
    return Math.max(this.me.generation, generation + 1);
  }

  /**
   * Begins the record, or continues the one with the same id. It is written with the first step.
   * @throws {RefusedError} `journal-newer`.
   */
  record(records: Records, { leaving, journal, update, ...intent }: Intent): OpenRecord {
    const kind = intent.kind ?? this.request.kind ?? 'member';
    refuseLaterFormat(records, kind);
    const last = records.found[kind];
    const known = [records.rivals[kind], last].flatMap((each) => each ?? []);
    const same = known.find(({ id }) => id === intent.id);
    const replaces = known.flatMap((each) => [...each.replaces, each.id]).filter((id) => id !== intent.id);
    const record: ChangeRecord = {
      format: RECORD_FORMAT,
      kind,
      command: this.request.command,
      args: [],
      loss: null,
      lines: [],
      files: {},
      startedAt: new Date().toISOString(),
      steps: [],
      serial: 0,
      ...same,
      ...intent,
      replaces: [...new Set(replaces)].slice(-KEPT_HISTORY),
      generation: this.generationAfter(records),
      call: this.me.call,
      isOpen: true,
      operators: [...(same?.operators ?? []).filter((name) => name !== operatorName()), operatorName()],
      hosts: listKnownHosts(records, same),
      leaving: [...(last?.leaving ?? []), ...(leaving === undefined ? [] : [leaving])].slice(-KEPT_HISTORY),
      hook: null,
    };
    const current = (): ChangeRecord => {
      const hook = this.listHooks()[0] ?? this.ownHook;
      return Object.assign(record, update?.(), journal && { lines: journal() }, { serial: record.serial + 1, hook });
    };
    const entry = { record, writer: new RecordWriter(records.places, current, (text) => this.warn(text)) };
    this.recording.add(entry);
    const write = (): Promise<void> => this.unlessOvertaken(() => entry.writer.write());
    return {
      write,
      end: async (isOpen, isDue = false) => {
        record.isOpen = isOpen;
        if (!mayStillRun(this.ownHook)) this.ownHook = null;
        // A host that has failed once must not go on showing the change as unfinished.
        if (!isOpen) entry.writer.retryAll();
        try {
          if (isDue || record.serial > 0) await write();
        } finally {
          this.recording.delete(entry);
        }
      },
    };
  }

  /** Counts the members as down whose hooks these records show, for as long as those may run. */
  heed({ found }: Records): void {
    for (const { hook } of Object.values(found)) if (mayStillRun(hook)) this.earlierHooks.push(hook);
  }

  confirmLock(isServing: boolean): Promise<void> {
    return this.unlessOvertaken(async () => {
      await this.confirmHosts();
      const { key } = this;
      if (isServing && !mayStillRun(this.ownHook)) {
        this.ownHook = null;
        if (key !== null) key.hook = this.listHooks()[0] ?? null;
      }
      if (key === null) return;
      if (isServing) await this.useKey(key, 'hold', ELECTION_MS);
      else await key.heartbeat?.afterPause(() => this.useKey(key, 'hold').then(() => key.isFresh));
    });
  }

  noteNewData(): void {
    if (this.key !== null) this.key.hasNewData = true;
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
    const { key } = this;
    const holdKey = async (): Promise<unknown> => hook !== undefined && key !== null && this.useKey(key, 'hold');
    await this.unlessOvertaken(() => Promise.all([...due.map(({ writer }) => writer.write()), holdKey()]));
  }

  /** @throws {OvertakenError} If another command has taken over. That explains whatever else has gone wrong. */
  async release(): Promise<void> {
    const overtaken = this.overtaken ?? (this.key?.overtaken ? await this.withSuccessor(this.key.overtaken) : null);
    this.unshare();
    await this.key?.release();
    this.key = null;
    await Promise.all([this.hostLock?.release(overtaken !== null), this.disconnect()]);
    this.hostLock = null;
    if (overtaken === null) for (const host of this.request.hosts) host.guard?.(null);
    releaseHolder(this.me);
    if (overtaken !== null) throw (this.overtaken = overtaken);
  }

  private async unlessOvertaken(work: () => Promise<unknown>): Promise<void> {
    try {
      const known = this.overtaken ?? this.key?.overtaken ?? null;
      if (known !== null) throw known;
      await work();
    } catch (error) {
      if (error instanceof OvertakenError) this.overtaken ??= await this.withSuccessor(error);
      throw this.overtaken ?? error;
    }
  }

  /** A lease or a key ends with its holder, whom a host or a record may still name. */
  private async withSuccessor(error: OvertakenError): Promise<OvertakenError> {
    const named = error.successor === null ? await this.findSuccessor() : error;
    if (named?.successor != null) return named;
    const shared = await unlessFailed(sharedPlaceOf(this.locked));
    const [own] = this.recording;
    const { found } = await readRecords(shared ? [shared] : (own?.writer.places ?? []));
    const [last] = Object.values(found).toSorted((a, b) => b.generation - a.generation);
    const isLater =
      last !== undefined && last.call !== this.me.call && last.generation >= (own?.record.generation ?? 0);
    return isLater ? new OvertakenError(error.subject, printable(`${last.operators.at(-1)}, ${last.command}`)) : error;
  }

  private async confirmHosts(): Promise<void> {
    try {
      await this.hostLock?.confirm();
    } catch (error) {
      if (!(error instanceof LockLostError)) throw error;
      if (this.request.lock === 'strict') throw (await this.findSuccessor()) ?? error;
      this.isLockLost = true;
    }
    if (this.isLockLost) await (this.relocking ??= this.relock().finally(() => (this.relocking = null)));
  }

  /** A host that bars a script says who has locked it since. */
  private async findSuccessor(): Promise<OvertakenError | undefined> {
    const ask = async (host: Host): Promise<OvertakenError | undefined> => {
      const answer = await resultOrError(host.run(':'));
      return answer instanceof OvertakenError ? answer : undefined;
    };
    const late = delay(SUCCESSOR_MS, undefined, { ref: false });
    return (await Promise.all(this.locked.map((host) => Promise.race([ask(host), late])))).find(Boolean);
  }

  private async lock(hosts: readonly Host[]): Promise<void> {
    if (hosts.length === 0) return;
    this.hostLock = await lockHosts(hosts, this.me, { progress: this.request.progress });
    if (this.locked.length === 0) this.locked = hosts;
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

  /** A lock ends with its connection, as when a hook reboots the host. It is taken again only if nobody has had it since. */
  private async relock(): Promise<void> {
    await this.hostLock?.release(true);
    await this.lockUsableHosts(this.locked).catch((error: unknown) => {
      throw error instanceof LockedError ? new OvertakenError(error.subject, error.holder) : error;
    });
    this.isLockLost = false;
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
