// The two kinds of facts about keys: the versions that states hold, and the requests that the log holds.
import type { Key, KeyCondition, KeyOperation, KeyRow } from '../../disk/keys.ts';
import { UsageError } from '../../errors.ts';
import type { EntryRange } from '../../model/reading.ts';
import type { LogIndex } from '../../model/raft.ts';
import { type KeySources, overlaps, type Selection } from './key-sources.ts';
import type { KeptValue, ValueStore } from '../../sites/paths/value-store.ts';

/** Each takes about a kilobyte of memory until the command ends. */
export const MAX_FACTS = 1_000_000;
/** Beyond this many, facts are first only counted, so that a refusal comes before they have filled the memory. */
export const UNCOUNTED_FACTS = 100_000;

export interface Content {
  /** Null if the sources do not show it. */
  readonly value: KeptValue | null;
  readonly lease: string | null;
  readonly flags?: string | undefined;
}

export interface Version {
  readonly key: Key;
  readonly revision: number;
  /** Null for a deletion. */
  readonly content: Content | null;
  readonly source: string;
  /** See `KeyRow.isDoubtful`. */
  readonly isDoubtful?: boolean;
  /** The entry that wrote it, if that is known. */
  index: LogIndex | null;
  /** It was written by this entry or an earlier one. */
  position: LogIndex;
}

type WithKeptValue<Each> = Each extends unknown ? Omit<Each, 'value'> & { readonly value?: KeptValue } : never;
export type Operation = WithKeptValue<KeyOperation> & { readonly isOnSuccess: boolean };

/** The part of a log entry that concerns the selected keys. */
export interface Request {
  readonly index: LogIndex;
  readonly user: string | null;
  readonly conditions: readonly KeyCondition[];
  readonly operations: readonly Operation[];
  readonly mayFail: boolean;
  /** The highest revision that a client had named by then. */
  readonly seenRevision: number;
}

export function toVersion(row: KeyRow, source: string, position: LogIndex, values: ValueStore): Version {
  const stored = row.content();
  const content = stored && { value: values.keep(stored.value), lease: stored.lease, flags: stored.flags };
  const { key, revision, isDoubtful = false } = row;
  return { key, revision, content, source: sourceOf(row, source), isDoubtful, index: null, position };
}

export function sourceOf({ isDoubtful }: KeyRow, label: string): string {
  return isDoubtful === true ? `${label}, in doubt` : label;
}

export function readRequests(
  sources: KeySources,
  selection: Selection,
  range: EntryRange,
  values: ValueStore,
): Request[] {
  const { rules, states, stream, options } = sources;
  const isGuarded = states.length === 0 ? null : states.some(({ mayReject }) => mayReject);
  const select = (operations: readonly KeyOperation[], isOnSuccess: boolean): Operation[] =>
    operations
      .filter((operation) => isSelected(operation, selection))
      .map((operation) => {
        const value = 'value' in operation ? operation.value : undefined;
        return { ...operation, ...(value && { value: values.keep(value) }), isOnSuccess } as Operation;
      });
  function refuseIfTooMany(): void {
    const decodeAll = rules.decodeRequests(isGuarded, options.keys);
    let count = 0;
    for (const entry of stream.entries(range)) {
      const { onSuccess = [], onFailure = [] } = decodeAll(entry) ?? {};
      if ([...onSuccess, ...onFailure].some((operation) => isSelected(operation, selection))) refuseTooMany(++count);
    }
  }
  const entries = Math.min(range.to ?? Infinity, stream.pieces.at(-1)?.last ?? 0) - (stream.pieces[0]?.first ?? 0) + 1;
  const decode = rules.decodeRequests(isGuarded, options.keys);
  const requests: Request[] = [];
  let seenRevision = 0;
  for (const entry of stream.entries(range)) {
    const request = decode(entry);
    if (request === null) continue;
    for (const each of request.conditions)
      if (each && 'revision' in each) seenRevision = Math.max(seenRevision, each.revision);
    const operations = [...select(request.onSuccess, true), ...select(request.onFailure, false)];
    if (operations.length === 0) continue;
    const conditions = request.conditions.map((each) =>
      each && 'value' in each ? { ...each, value: Buffer.from(each.value) } : each,
    );
    const { user, mayFail } = request;
    requests.push({ index: entry.index, user, conditions, operations, mayFail, seenRevision });
    if (requests.length === UNCOUNTED_FACTS && entries > MAX_FACTS) refuseIfTooMany();
  }
  return requests;
}

function isSelected(operation: KeyOperation, selection: Selection): boolean {
  if (operation.kind === 'end-lease') return true;
  const end = operation.kind === 'delete' ? operation.end : undefined;
  return end === undefined ? selection.has(operation.key) : overlaps(selection, operation.key, end);
}

/** Whether an operation concerns a key that has this lease. */
export function touches(operation: Operation, key: Key, lease: string | null): boolean {
  if (operation.kind === 'end-lease') return operation.lease === lease;
  const end = operation.kind === 'delete' ? operation.end : undefined;
  return end === undefined ? operation.key === key : operation.key <= key && key < end;
}

export function refuseTooMany(count: number): void {
  if (count > MAX_FACTS)
    throw new UsageError(
      `these keys have more than ${MAX_FACTS} changes in one source`,
      'Select fewer keys, with a longer --prefix',
    );
}
