import type { Key, KeyCondition, KeyRules } from '../../disk/keys.ts';
import type { LogIndex } from '../../model/raft.ts';
import { type Content, type Operation, type Request, type Version } from './facts.ts';
import type { Selection } from './key-sources.ts';
import { SortedKeys } from './sorted-keys.ts';
import { digestValue, type KeptValue, type ValueStore } from '../../sites/paths/value-store.ts';

/**
 * - `stored`: a snapshot or a member's state holds the result.
 * - `applied`: only the log holds it, and the other entries show that it took effect.
 * - `unproven`: the log holds a request that may have failed.
 * - `no-effect`: the request failed, or changed nothing.
 */
export type Outcome = 'stored' | 'applied' | 'unproven' | 'no-effect';

/** Something that happened to a key. */
export interface KeyChange extends Omit<Version, 'revision'> {
  readonly revision: number | null;
  readonly user: string | null;
  outcome: Outcome;
  /** Set for the delete of a range whose keys are not known. `key` is then its start. */
  readonly end?: Key;
  /** Set for a delete on the condition of its key's revision, as in the undo of `kv restore`. It was meant for that key alone. */
  isOwnDelete?: true;
}

/** The newest change of a key that may have taken effect. */
interface Held {
  readonly change: KeyChange;
  /** False after a gap in the log, in which the key may have changed. */
  isCurrent: boolean;
  /** For an unproven change that depended on nothing but the key's revision. */
  readonly attempt?: { readonly expected: number; readonly seenRevision: number } | undefined;
}

/** Follows the selected keys through states and requests, which have to be given in the order of the log. */
export class Ledger {
  readonly changes: KeyChange[] = [];
  private readonly held = new Map<Key, Held>();
  private readonly leased = new Map<string, Set<Key>>();
  /** Has every key that may exist. It is built for the first delete of a range. */
  private sorted: SortedKeys | undefined;

  /** @param knowsAllKeys Whether a key that has not been seen is known not to exist. */
  constructor(
    private readonly rules: KeyRules,
    private readonly selection: Selection,
    private readonly values: ValueStore,
    private knowsAllKeys: boolean,
  ) {}

  /** The newest change of each key. */
  get newest(): KeyChange[] {
    return Array.from(this.held.values(), ({ change }) => change);
  }

  addVersion(version: Version, user: string | null = null): void {
    this.hold({ ...version, user, outcome: 'stored' });
  }

  /** A state settles what exists, whatever the requests before it seemed to do. */
  settle(live: ReadonlyMap<Key, Version>, source: string, position: LogIndex): void {
    for (const [key, held] of this.held) {
      const { change } = held;
      const version = live.get(key);
      held.isCurrent = true;
      if (version !== undefined && change.outcome !== 'stored') {
        change.outcome = 'no-effect';
        this.replace({ ...version, user: null, outcome: 'stored' });
      } else if (version === undefined && change.content !== null)
        this.hold({ key, content: null, revision: null, index: null, position, source, user: null, outcome: 'stored' });
      else if (change.outcome === 'unproven') change.outcome = 'applied';
    }
    this.knowsAllKeys = true;
  }

  noteGap(): void {
    for (const held of this.held.values()) held.isCurrent = false;
    this.knowsAllKeys = false;
  }

  /**
   * @param stored The versions that this entry is known to have written.
   * @param isAllStored Whether it is known to have written no others.
   */
  addRequest(request: Request, source: string, stored: readonly Version[], isAllStored: boolean): void {
    const { index, user, conditions, operations, mayFail, seenRevision } = request;
    const holds = allHold(conditions.map((condition) => this.evaluate(condition)));
    const earlier = this.changes.length;
    const storedKeys = new Set(stored.map(({ key }) => key));
    const [only = null] = conditions.length === 1 && !mayFail ? conditions : [];
    const facts = { index, position: index, source, user, revision: this.rules.isRevisionIndex ? index : null };
    for (const operation of operations) {
      const outcome = isAllStored ? 'no-effect' : predictOutcome(operation, holds, mayFail);
      const keys = this.findKeys(operation);
      if (keys.length + stored.length === 0 && operation.kind === 'delete' && operation.end !== undefined)
        this.changes.push({
          ...facts,
          key: operation.key,
          end: operation.end,
          content: null,
          outcome: this.knowsAllKeys ? 'no-effect' : outcome,
        });
      for (const key of keys) {
        if (storedKeys.has(key)) continue;
        const change = this.resolve(operation, { ...facts, key, content: null, outcome });
        const isAttempt = only !== null && 'revision' in only && only.key === key && operation.isOnSuccess;
        if (change.outcome === 'no-effect') this.changes.push({ ...change, revision: null });
        else this.hold(change, isAttempt ? { expected: only.revision, seenRevision } : undefined);
      }
    }
    for (const version of stored) this.addVersion(version, user);
    if (conditions.length > 1) markOwnDeletes(this.changes.slice(earlier), request);
  }

  private hold(change: KeyChange, attempt?: Held['attempt']): void {
    this.changes.push(change);
    this.replace(change, attempt);
    const lease = change.content?.lease ?? null;
    if (lease !== null) this.leased.set(lease, (this.leased.get(lease) ?? new Set<Key>()).add(change.key));
  }

  private replace(change: KeyChange, attempt?: Held['attempt']): void {
    this.held.set(change.key, { change, isCurrent: true, attempt });
    if (mayExist(change)) this.sorted?.add(change.key);
  }

  /** In byte order. */
  private findKeys(operation: Operation): Key[] {
    if (operation.kind === 'end-lease')
      return [...(this.leased.get(operation.lease) ?? [])]
        .filter((key) => this.held.get(key)?.change.content?.lease === operation.lease)
        .sort();
    if (operation.kind !== 'delete' || operation.end === undefined) return [operation.key];
    if (this.sorted === undefined) {
      this.sorted = new SortedKeys();
      for (const key of this.held.keys()) this.sorted.add(key);
    }
    const inRange = this.sorted.take(operation.key, operation.end);
    const found = inRange.filter((key) => mayExist((this.held.get(key) as Held).change));
    // The delete may fail, so they stay until the next one finds them gone.
    for (const key of found) this.sorted.add(key);
    return found;
  }

  /** Returns null if the key does not exist, and undefined if its content is not known. */
  private knownContent(key: Key): Content | null | undefined {
    const held = this.held.get(key);
    if (held === undefined) return this.knowsAllKeys && this.selection.has(key) ? null : undefined;
    return held.isCurrent && held.change.outcome !== 'unproven' ? held.change.content : undefined;
  }

  /** Fills in the content that an operation leaves. */
  private resolve(operation: Operation, change: KeyChange): KeyChange {
    const known = this.knownContent(change.key);
    if (operation.kind === 'delete' || operation.kind === 'end-lease')
      return known === null ? { ...change, outcome: 'no-effect' } : change;
    if (operation.kind === 'append') return { ...change, content: this.append(known, operation.value) };
    const earlierLease = this.held.get(change.key)?.change.content?.lease ?? null;
    const { value = known?.value ?? null, lease = earlierLease, flags } = operation;
    const content = { value, lease, flags };
    const isEqual = known != null && isSameContent(known, content);
    const { skipsEqualWrites } = this.rules;
    return {
      ...change,
      content,
      ...(skipsEqualWrites && isEqual && { outcome: 'no-effect' }),
      ...(skipsEqualWrites && known === undefined && { revision: null }),
    };
  }

  /** The value is known only if both of its parts are. */
  private append(known: Content | null | undefined, added: KeptValue | undefined): Content {
    const [head, tail] = [known === null ? Buffer.alloc(0) : known?.value?.read(), added?.read()];
    return { value: head && tail ? this.values.keep(Buffer.concat([head, tail])) : null, lease: null };
  }

  /** Returns null if the outcome is not known. */
  private evaluate(condition: KeyCondition): boolean | null {
    if (condition === null) return null;
    const held = this.held.get(condition.key);
    if ('revision' in condition && held?.isCurrent === true && held.attempt && held.change.content !== null) {
      // Of the clients that read the same version, only the first can change it.
      if (condition.revision <= held.attempt.expected) return false;
      // This client has read a version that is newer than the last attempt, so that attempt succeeded.
      if (condition.revision > held.attempt.seenRevision && held.attempt.seenRevision > 0)
        held.change.outcome = 'applied';
    }
    const known = this.knownContent(condition.key);
    return known === undefined ? null : holdsFor(condition, known, held?.change.revision ?? null);
  }
}

function markOwnDeletes(changes: readonly KeyChange[], { conditions, operations }: Request): void {
  if (operations.some((operation) => 'end' in operation)) return;
  const checked = new Set(conditions.flatMap((each) => (each !== null && 'revision' in each ? each.key : [])));
  for (const change of changes) if (change.content === null && checked.has(change.key)) change.isOwnDelete = true;
}

function mayExist({ content, outcome }: KeyChange): boolean {
  return content !== null || outcome === 'unproven';
}

/** @param known The content of the key, or null if it does not exist. */
function holdsFor(
  condition: NonNullable<KeyCondition>,
  known: Content | null,
  revision: number | null,
): boolean | null {
  if ('exists' in condition) return known !== null;
  if ('value' in condition) return known !== null && known.value && known.value.digest === digestValue(condition.value);
  if (known === null || condition.revision === 0) return known === null && condition.revision === 0;
  return revision === null ? null : revision === condition.revision;
}

/** Null stands for a result that is not known. One condition that fails decides in spite of it. */
function allHold(results: readonly (boolean | null)[]): boolean | null {
  if (results.includes(false)) return false;
  return results.includes(null) ? null : true;
}

/** @param holds Whether the conditions of the request hold, or null if that is not known. */
function predictOutcome({ isOnSuccess }: Operation, holds: boolean | null, mayFail: boolean): Outcome {
  if (holds === !isOnSuccess) return 'no-effect';
  return holds === null || mayFail ? 'unproven' : 'applied';
}

function isSameContent(a: Content, b: Content): boolean {
  return a.value?.digest === b.value?.digest && a.lease === b.lease && a.flags === b.flags;
}
