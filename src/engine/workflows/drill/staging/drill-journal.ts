import fs from 'node:fs';
import path from 'node:path';
import type { ClusterKind } from '../../../live/cluster.ts';
import { type Finding, finding } from '../../../model/finding.ts';
import { showList, showTime } from '../../../model/measure-words.ts';
import { type HookedMember, hookLine } from '../../../operations/restart/hook-service.ts';
import { type PlanEvent, PlanJournal, readPlanEvents } from '../../../operations/steps/plan-journal.ts';
import { orElse } from '../../../system/or-else.ts';
import type { Reach } from './drill-plan.ts';

/** The keys of a drill, which range from `<prefix>1` to `<prefix><upTo>`. */
export interface DrillKeys {
  readonly kind: ClusterKind;
  readonly clusterId: string;
  /** The id under which the drill has claimed the cluster. */
  readonly runId: string;
  readonly prefix: string;
  readonly upTo: number;
}

/** A member that a hook has stopped. Its start command is stored, because the next run may be for another cluster. */
interface StoppedMember {
  readonly member: HookedMember;
  readonly start: string;
  readonly cwd: string;
}

/** These are written before the change that they name. */
type Intent = 'begin' | 'keys' | 'stop' | 'aside' | 'recovering' | 'putting-back';

/** These are written afterwards: one member is `started`, the cluster has `settled`, or the keys are `removed`. */
type Result = 'started' | 'settled' | 'removed';

/** A `stop` names either `hosts`, or the `member` that a hook stops. */
export interface DrillEvent extends PlanEvent, Partial<StoppedMember> {
  readonly event: Intent | Result;
  readonly runId?: string;
  readonly hosts?: readonly string[];
  readonly keys?: DrillKeys;
  /** For `begin`, in the cache only: the drill ran in another directory, which has the case of its recovery. */
  readonly isAdopted?: true;
  /** For `stop`: the name of the hooks' files. Without it, an old release has named them in another way. */
  readonly fileName?: string;
}

/** What a drill has done to the cluster, and has not taken back yet. */
export interface DrillChanges {
  readonly runId: string;
  /** All hosts of the drill. A drill with hooks has none. */
  readonly hosts: readonly string[];
  readonly stopped: readonly string[];
  /** The hosts whose data is set aside under the id of the run, and not yet replaced by a finished recovery. */
  readonly setAside: readonly string[];
  readonly isRecovering: boolean;
  readonly isPuttingBack: boolean;
}

/** A run with hooks cannot undo what was done on hosts, so each has its own file in the history directory. */
const FILE_NAMES: Readonly<Record<Reach, string>> = { hooks: 'staging', hosts: 'hosts' };

/**
 * Records what a drill does to the operator's own cluster before it does it, so that the next run can undo it. Only one
 * drill can hold a journal at a time.
 */
export class DrillJournal extends PlanJournal<DrillEvent> {
  /** Is called when more keys are about to be written. The gate brings the record up to date only for its own steps. */
  onKeys = (): void => {};

  /** @throws {RefusedError} `drill-running`. @throws {UsageError} When the directory cannot be written. */
  constructor(
    private readonly history: string,
    reach: Reach,
  ) {
    super(path.join(history, FILE_NAMES[reach]), FILE_NAMES[reach], {
      rule: 'drill-running',
      reason: 'another drill is already running on a cluster',
      hint: 'Wait for it, or end it with Ctrl-C, which brings its cluster back',
    });
  }

  /** The lines of the last drill, for its record. A command may hold secrets, and nobody must run one that a host has supplied. */
  get shared(): DrillEvent[] {
    const begin = this.events.findLastIndex(({ event }) => event === 'begin');
    return this.events
      .slice(Math.max(0, begin))
      .map(({ start: _start, cwd: _cwd, isAdopted: _isAdopted, ...line }) => line);
  }

  /** Null if no member was left down. */
  changes(): DrillChanges | null {
    return changesIn(this.events);
  }

  /** The members that a hook has stopped, and that are not known to be started. */
  stoppedByHooks(): StoppedMember[] {
    return openStops(this.events).flatMap(({ member, start = '', cwd = '.' }) =>
      member === undefined ? [] : [{ member, start, cwd }],
    );
  }

  /** The members that are still down, each with a command line that the operator can paste to start it. */
  restartCommands(): { readonly name: string; readonly line: string }[] {
    return this.stoppedByHooks().map(({ member, start }) => ({ name: member.name, line: hookLine(member, start) }));
  }

  unfinished(): readonly string[] | null {
    return unfinishedIn(this.events);
  }

  /** The case of the drill's recovery. */
  caseDir(runId: string): string {
    return path.join(this.history, `${runId}.case`);
  }

  noteStarted(member: HookedMember): void {
    this.add({ event: 'started', member });
  }

  /** The keys that have not been removed yet, or null. */
  keys(): DrillKeys | null {
    return keysIn(this.events);
  }

  noteKeys(keys: DrillKeys): void {
    this.add({ event: 'keys', keys });
    if (keys.upTo > 0) this.onKeys();
  }

  noteRemoved(): void {
    this.add({ event: 'removed' });
  }

  /** Removes the journal if nothing is left to undo. */
  override close(): void {
    const isDone = this.unfinished() === null;
    super.close();
    if (isDone) fs.rmSync(this.directory, { recursive: true, force: true });
  }
}

/** The cached journal of the drills on hosts. It writes nothing. */
export function readHostDrills(history: string): DrillEvent[] {
  return readPlanEvents<DrillEvent>(path.join(history, FILE_NAMES.hosts), FILE_NAMES.hosts);
}

/**
 * A drill that is running or was killed has no record in the history yet, so only its journal shows it. A journal that
 * this user cannot read is reported too, because it is removed when its drill ends.
 */
export function warnOfUnfinishedDrills(history: string): Finding[] {
  return Object.values(FILE_NAMES).flatMap((name) => {
    const events = orElse(() => readPlanEvents<DrillEvent>(path.join(history, name), name), null);
    if (events !== null && unfinishedIn(events) === null) return [];
    const { stopped = [] } = changesIn(events ?? []) ?? {};
    const began = events?.findLast(({ event }) => event === 'begin') ?? events?.[0];
    const message =
      `a drill on your own cluster${began === undefined ? '' : `, begun at ${showTime(began.at)},`} has not ended` +
      (stopped.length === 0 ? '' : `, and ${showList(stopped)} may still be down`);
    const fix = 'Unless it is still running, run its command again, which first brings the cluster back';
    return [finding('drill-unfinished', 'warn', message, { fix })];
  });
}

/** The hosts of a drill that has left something to be done, or null. */
export function unfinishedIn(events: readonly DrillEvent[]): readonly string[] | null {
  if (changesIn(events) === null && keysIn(events) === null) return null;
  return events.findLast(({ event }) => event === 'begin')?.hosts ?? [];
}

export function changesIn(events: readonly DrillEvent[]): DrillChanges | null {
  const stops = openStops(events);
  if (stops.length === 0) return null;
  const { runId = '', hosts = [] } = events.findLast(({ event }) => event === 'begin') ?? {};
  const recent = sinceHealthy(events);
  return {
    runId,
    hosts,
    stopped: namesIn(stops),
    setAside: namesIn(recent.filter(({ event }) => event === 'aside')),
    isRecovering: recent.some(({ event }) => event === 'recovering'),
    isPuttingBack: recent.some(({ event }) => event === 'putting-back'),
  };
}

/** The `stop` events that no later event has taken back or replaced. */
function openStops(events: readonly DrillEvent[]): DrillEvent[] {
  let stops: DrillEvent[] = [];
  for (const line of sinceHealthy(events)) {
    const id = line.member?.id;
    if (id !== undefined) stops = stops.filter(({ member }) => member?.id !== id);
    if (line.event === 'stop') stops.push(line);
  }
  return stops;
}

function sinceHealthy(events: readonly DrillEvent[]): DrillEvent[] {
  return events.slice(events.findLastIndex(({ event }) => event === 'begin' || event === 'settled') + 1);
}

function namesIn(events: readonly DrillEvent[]): string[] {
  return [...new Set(events.flatMap(({ hosts, member }) => hosts ?? member?.name ?? []))];
}

function keysIn(events: readonly DrillEvent[]): DrillKeys | null {
  return events.findLast(({ event }) => event === 'keys' || event === 'removed')?.keys ?? null;
}
