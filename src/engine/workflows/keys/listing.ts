import type { Key, KeyRow, KeyRules, StoredObject } from '../../disk/keys.ts';
import { type Finding, finding } from '../../model/finding.ts';
import { counted } from '../../model/measure-words.ts';
import type { LogIndex } from '../../model/raft.ts';
import { readRequests, sourceOf, toVersion, type Version } from './facts.ts';
import { followKeys, isInDoubt, warnOfGaps } from './history.ts';
import type { KeySources, KeyState, Selection } from './key-sources.ts';
import { type ServerOptions, withReplayedState } from './replayed-state.ts';
import { Touched } from './touched.ts';
import { type KeyUsage, UsageCounter } from './usage.ts';
import { type KeptValue, ValueStore } from '../../sites/paths/value-store.ts';

export interface ListedKey {
  readonly key: Key;
  /** Null if only the log holds this version, and does not show its revision. */
  readonly revision: number | null;
  readonly bytes: number;
  readonly lease: string | null;
  readonly source: string;
  readonly object: StoredObject | null;
  /** Only with `withValues`. */
  readonly value?: KeptValue;
}

export interface KeyListing {
  /** The last entry that the listing reflects. */
  readonly index: LogIndex;
  /** The first keys in byte order. */
  readonly keys: readonly ListedKey[];
  readonly usage: KeyUsage;
  readonly findings: readonly Finding[];
}

export interface ListingOptions extends ServerOptions {
  readonly limit: number;
  /** How many parts of a key after the prefix make a group. */
  readonly depth: number | undefined;
  readonly withValues: boolean;
}

/**
 * Lists the keys of the newest state, as the log after it has changed them. A repository can hold many hours of log
 * after its snapshot, so the product's server confirms the values from that log, if it is installed.
 */
export async function listKeys(
  sources: KeySources,
  selection: Selection,
  options: ListingOptions,
): Promise<KeyListing> {
  const { repository, replayRules } = sources;
  const { listing, changes } = await listState(sources, sources.states.at(-1), selection, options);
  if (repository === null || replayRules.apply === null || !changes.some(isInDoubt)) return listing;
  const run = { base: repository.snapshot, to: changes.at(-1)?.position ?? 0, keepsHistory: false };
  const replayed = await withReplayedState(sources, run, options, (state) =>
    listState(sources, state, selection, options),
  );
  if ('result' in replayed) return replayed.result.listing;
  const isUnproven = changes.some(({ outcome }) => outcome === 'unproven');
  return isUnproven ? { ...listing, findings: [...listing.findings, replayed.warning] } : listing;
}

/** Only the keys that the log after the state touches are kept in memory. */
async function listState(
  sources: KeySources,
  state: KeyState | undefined,
  selection: Selection,
  options: ListingOptions,
) {
  const last = sources.target?.until ?? Math.max(state?.index ?? 0, sources.stream.pieces.at(-1)?.last ?? 0);
  const values = new ValueStore();
  const requests = readRequests(sources, selection, { from: (state?.index ?? 0) + 1, to: last }, values);
  const touched = new Touched(requests);

  const usage = new UsageCounter(sources.rules, selection.prefix, options.depth);
  const first = new FirstKeys(sources.rules, options);
  const live = new Map<Key, Version>();
  await state?.read(selection.prefix, (row) => {
    if (!selection.has(row.key)) return;
    if (row.isLive && requests.length > 0 && touched.has(row))
      return void live.set(row.key, toVersion(row, state.label, state.index, values));
    usage.add(row);
    if (row.isLive) first.add(row, sourceOf(row, state.label));
  });

  const states = state === undefined ? [] : [{ state, versions: [...live.values()], live }];
  const { newest, changes } = followKeys(sources, { selection, states, requests, values });
  for (const { key, revision, content, source, outcome } of newest) {
    if (content?.value == null) continue;
    const { value, lease } = content;
    const row = {
      key,
      revision,
      bytes: key.length + value.bytes,
      isLive: true,
      content: () => ({ value: value.read(), lease }),
    };
    usage.add(row);
    first.add(row, outcome === 'unproven' ? `${source}, unproven` : source);
  }
  const doubtful = newest.filter(({ outcome, content }) => outcome === 'unproven' || content?.value === null).length;
  const message = `the last request for ${counted(doubtful, 'key')} is only in the log, and may have failed`;
  const listing: KeyListing = {
    index: last,
    keys: first.finish(),
    usage: usage.finish(),
    findings: [
      ...warnOfGaps(sources, state?.index),
      ...(doubtful === 0 ? [] : [finding('keys-unproven', 'warn', message, { fix: 'inspect history shows them' })]),
    ],
  };
  return { listing, changes };
}

/** Keeps the lowest keys of an unsorted stream. */
class FirstKeys {
  private readonly keys: ListedKey[] = [];
  private readonly values = new ValueStore();
  private highest: Key | null = null;

  constructor(
    private readonly rules: KeyRules,
    private readonly options: ListingOptions,
  ) {}

  add(row: Pick<KeyRow, 'key' | 'content'> & Pick<ListedKey, 'revision'>, source: string): void {
    const { key, revision } = row;
    const { limit, withValues } = this.options;
    const content = limit === 0 || (this.highest !== null && key > this.highest) ? null : row.content();
    if (content === null) return;
    const { value, lease } = content;
    const object = this.rules.objects?.describe(key, value) ?? null;
    this.keys.push({
      key,
      revision,
      bytes: value.length,
      lease,
      source,
      object,
      ...(withValues && { value: this.values.keep(value) }),
    });
    if (this.keys.length >= 2 * limit) this.highest = this.finish().at(-1)?.key ?? null;
  }

  finish(): ListedKey[] {
    this.keys.sort((a, b) => (a.key < b.key ? -1 : 1)).splice(this.options.limit);
    return this.keys;
  }
}
