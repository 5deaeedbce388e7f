import type { Entry } from '../../src/engine/raft/core/entry.ts';
import type { Input } from '../../src/engine/raft/core/input.ts';
import type { Ready, Write } from '../../src/engine/raft/core/ready.ts';
import type { RaftState } from '../../src/engine/raft/core/state.ts';
import { decodeSessionCall } from '../../src/engine/raft/native/session-call.ts';
import type { SessionCall } from '../../src/engine/raft/ports/state-machine.ts';
import type { KvOperation } from '../../src/engine/raft/ports/kv-store.ts';
import type { Envelope } from '../../src/engine/raft/ports/transport.ts';
import { ApplyChecks } from './checkers/apply-checks.ts';
import type { Checker } from './checkers/checker.ts';
import { CommitChecks } from './checkers/commit-checks.ts';
import { DurabilityChecks, type SnapshotSize } from './checkers/durability-checks.ts';
import { ElectionChecks } from './checkers/election-checks.ts';
import { IsolationChecks } from './checkers/isolation-checks.ts';
import { LevelChecks } from './checkers/level-checks.ts';
import { LogChecks } from './checkers/log-checks.ts';
import { ReadChecks } from './checkers/read-checks.ts';
import { StalenessChecks } from './checkers/staleness-checks.ts';
import type { GroundTruth, MemberTruth } from './ground-truth.ts';
import type { ReferenceModel } from './reference-model.ts';

/**
 * Hears of everything that happens in a run, keeps the ground truth up to date, and asks every checker after every
 * step.
 */
export class CheckBoard {
  readonly applies: ApplyChecks;
  readonly levels: LevelChecks;
  readonly staleness: StalenessChecks;
  private readonly checkers: readonly Checker[];

  constructor(
    readonly truth: GroundTruth,
    model: ReferenceModel,
    sizeOf: SnapshotSize,
  ) {
    this.applies = new ApplyChecks(truth, model);
    this.levels = new LevelChecks(truth);
    this.staleness = new StalenessChecks(truth);
    this.checkers = [
      new LogChecks(truth),
      new ElectionChecks(truth),
      new CommitChecks(truth),
      new DurabilityChecks(truth, sizeOf),
      this.applies,
      new ReadChecks(truth),
      new IsolationChecks(truth),
      this.levels,
      this.staleness,
    ];
  }

  /** A new life begins; the core will start from what the disk holds now. */
  booted(member: MemberTruth): void {
    member.view = member.disk.log.clone();
    member.state = null;
    member.hasFailedCommit = false;
    for (const checker of this.checkers) checker.booted?.(member);
  }

  /** The member has opened its log. If it begins a lineage, that has rewritten its last entry. */
  opened(member: MemberTruth): void {
    const log = (member.view = member.disk.log.clone());
    if (log.last > log.base) this.truth.learn(member, log.last, log.term(log.last) ?? 0, log.hash(log.last) ?? 0);
  }

  stepped(member: MemberTruth, before: RaftState, input: Input, after: RaftState, ready: Ready): void {
    const { view } = member;
    const viewBefore = { last: view.last, configurationIndex: view.configuration?.index ?? 0 };
    if (ready.write !== null) this.follow(member, ready.write);
    if (input.kind === 'trimmed') view.base = Math.max(view.base, input.firstIndex - 1);
    if (input.kind === 'propose') this.place(ready, input);
    member.state = after;
    const event = { member, before, input, after, ready, viewBefore };
    for (const checker of this.checkers) checker.stepped?.(event);
  }

  sent(member: MemberTruth, envelope: Envelope): void {
    for (const checker of this.checkers) checker.sent?.(member, envelope);
  }

  arriving(member: MemberTruth, envelope: Envelope, isForeign: boolean): void {
    for (const checker of this.checkers) checker.arriving?.(member, envelope, isForeign);
  }

  arrived(member: MemberTruth): void {
    for (const checker of this.checkers) checker.arrived?.(member);
  }

  stored(member: MemberTruth, operations: readonly KvOperation[]): void {
    const change = member.disk.take(operations);
    for (const checker of this.checkers) checker.stored?.(member, change);
  }

  applied(member: MemberTruth, entry: Entry, result: Uint8Array | null): void {
    for (const checker of this.checkers) checker.applied?.(member, entry, result);
  }

  /** Which operation each proposal carries is known by the object its bytes are in: the driver hands it on as it is. */
  readonly operationOf = new WeakMap<Uint8Array, string>();

  /** A session wraps the bytes anew, so its calls are known by their numbers. */
  private readonly operationOfCall = new Map<string, string>();

  calledInSession(call: SessionCall, operation: string): void {
    this.operationOfCall.set(nameOf(call), operation);
    this.truth.inSessions.add(operation);
  }

  private place(ready: Ready, input: Input & { kind: 'propose' }): void {
    const operations = new Map(
      input.proposals.map(({ id, kind, payload }) => [
        id,
        kind === 'session'
          ? this.operationOfCall.get(nameOf(decodeSessionCall(payload).call))
          : this.operationOf.get(payload),
      ]),
    );
    for (const outcome of ready.proposals) {
      const operation = operations.get(outcome.id);
      if (outcome.kind === 'accepted' && operation !== undefined)
        this.truth.operationAt.set(`${outcome.value.index}:${outcome.value.term}`, operation);
    }
  }

  /** Keeps the copy of the log in step with what the core ordered. */
  private follow(member: MemberTruth, write: Write): void {
    const { view } = member;
    if (write.install !== null) {
      const { snapshot, keepSuffix } = write.install;
      const hash = this.truth.committed[snapshot.index]?.hash ?? 0;
      const held = view.term(snapshot.index);
      if (keepSuffix && (held !== snapshot.term || view.hash(snapshot.index) !== hash))
        this.truth.violate(
          'I3',
          member,
          `keeps what follows ${snapshot.index}, where its log differs from the snapshot`,
        );
      if (!keepSuffix && held === snapshot.term && snapshot.index > view.base)
        this.truth.violate('I19', member, `drops its log though it holds ${snapshot.term}/${snapshot.index}`);
      view.install(
        snapshot.index,
        snapshot.term,
        hash,
        { index: snapshot.configurationIndex, configuration: snapshot.configuration },
        keepSuffix ? 'keep-suffix' : 'drop-all',
      );
    }
    if (write.truncateFrom !== null) view.truncate(write.truncateFrom);
    for (const entry of write.entries) {
      if (entry.index !== view.last + 1)
        this.truth.violate('I7', member, `appends ${entry.index} to a log that ends at ${view.last}`);
      this.truth.learn(member, entry.index, entry.term, view.append(entry));
    }
  }
}

function nameOf({ generation, index, sequence }: SessionCall): string {
  return `${generation}/${index}/${sequence}`;
}
