import { isUtf8 } from 'node:buffer';
import {
  AFTER_ALL_KEYS,
  type Key,
  type KeyRules,
  keyToBytes,
  type SalvagedKeys,
  type StoredKeys,
  toKey,
} from '../../disk/keys.ts';
import type { ReplayRules } from '../../disk/replay.ts';
import { CorruptDataError, UnreadableError, UsageError } from '../../errors.ts';
import { type Finding, finding } from '../../model/finding.ts';
import type { StateAsOf } from '../../model/state-as-of.ts';
import type { Product } from '../../products/product.ts';
import type { LogIndex } from '../../model/raft.ts';
import { assessMember } from '../../cluster/disks/verdict.ts';
import { mergeSources } from '../../operations/replay/proof.ts';
import {
  identifyProduct,
  type SnapshotSource,
  type SourceOptions,
  type Sources,
} from '../../operations/replay/sources.ts';
import type { EntryStream } from '../../operations/replay/stream.ts';
import type { FetchedTimeline } from '../repository/fetch-timeline.ts';
import { openSourcesWithDamage, type SourcesWithDamage, warnOfSalvage } from './damaged-sources.ts';

/** The keys of one source at one entry. */
export interface KeyState extends StoredKeys {
  /** Such as "snapshot night.db" or "state of n1". */
  readonly label: string;
  /** A member's state can be done without, because its log may hold the same. */
  readonly isOptional: boolean;
  /** Set for the result of a replay that has kept every version from this entry on. */
  readonly completeFrom?: LogIndex;
}

export interface KeySources extends Sources {
  readonly product: Product;
  readonly rules: KeyRules;
  readonly replayRules: ReplayRules;
  /** The oldest first. */
  readonly states: readonly KeyState[];
  readonly stream: EntryStream;
  readonly options: SourceOptions;
  /** Its first snapshot is among `snapshots`, and its log is in `stream`. */
  readonly repository: FetchedTimeline | null;
  /** Set if the repository was read only as far as one state needs. */
  readonly target: TargetState | null;
}

export interface TargetState {
  /** The entry of the snapshot from which the log leads to it, and its own last entry. */
  readonly after: LogIndex;
  readonly until: LogIndex;
  readonly asOf: StateAsOf;
}

/** The sources are of a product whose data only its server can read. */
export class NeedsServerError extends UsageError {
  /** The first snapshot among them, if there is one. */
  readonly snapshot: string | undefined;

  constructor(
    readonly product: Product,
    sources: Pick<Sources, 'snapshots' | 'members'>,
  ) {
    super(
      `${chooseTitle(product, sources)} has no plain keys that could be read without its server`,
      'kv restore puts back what was lost, and snapshot rehearse --shell lets you read it. Both use a copy that can reach nothing, while the cluster goes on serving',
    );
    this.snapshot = sources.snapshots[0]?.report.path;
  }
}

/** @throws {NeedsServerError} @throws {RefusedError} `other-history`, `bad-snapshot`. */
export async function openKeySources(words: readonly string[], options: SourceOptions): Promise<KeySources> {
  return combineSources(await openSourcesWithDamage(words, options), null, options);
}

/** Merges the logs, and opens the states. @throws As `openKeySources`. */
export async function combineSources(
  others: SourcesWithDamage,
  repository: FetchedTimeline | null,
  options: SourceOptions,
): Promise<KeySources> {
  const stored = repository === null ? [] : [repository.snapshot];
  const sources = { ...others, snapshots: [...stored, ...others.snapshots] };
  const product = identifyProduct(
    sources,
    others.damagedFiles.map((file) => file.product),
  );
  const rules = await product.data.loadKeyRules?.();
  if (rules === undefined) throw new NeedsServerError(product, sources);
  const replayRules = await product.data.loadReplayRules();
  const { stream, findings: unproven } = mergeSources(sources, replayRules, repository?.shipped, stored);
  const findings = [...sources.findings, ...(repository?.findings ?? []), ...unproven];
  const states = sources.snapshots.map((snapshot) => openSnapshotState(snapshot, { rules, options }));
  const addSalvaged = (label: string, keys: SalvagedKeys): void => {
    states.push({ ...keys, label, isOptional: true });
    findings.push(...warnOfSalvage(label, keys));
  };
  for (const { path, keys } of others.damagedFiles) {
    findings.push(finding('source-damaged', 'warn', `only the intact parts of ${path} are used`));
    addSalvaged(`salvaged snapshot ${path}`, keys);
  }
  for (const { directory, reading } of sources.members) {
    const { report } = reading;
    const label = `state of ${report.label}`;
    const { isWhole, isStateLost } = assessMember(report, reading.findings);
    // The files of a running server only look damaged.
    const salvaged = isWhole || report.running !== null ? null : await rules.openDamaged?.(directory, reading);
    if (salvaged != null) addSalvaged(`salvaged ${label}`, salvaged);
    if (salvaged != null || isStateLost) continue;
    try {
      states.push(
        ...rules.openMember(directory, report, options).map((keys) => ({ ...keys, label, isOptional: true })),
      );
    } catch (error) {
      findings.push(skipState({ label, isOptional: true }, error));
    }
  }
  return {
    ...sources,
    product,
    rules,
    replayRules,
    stream,
    findings,
    states: states.sort((a, b) => a.index - b.index),
    options,
    repository,
    target: null,
  };
}

export function openSnapshotState(
  { file, report }: SnapshotSource,
  { rules, options }: Pick<KeySources, 'rules' | 'options'>,
): KeyState {
  const label = `snapshot ${report.path}`;
  return { ...rules.openSnapshot(file, report.index ?? 0, options), label, isOptional: false };
}

/** Returns the warning for a damaged state that can be done without, and throws any other error again. */
export function skipState({ label, isOptional }: Pick<KeyState, 'label' | 'isOptional'>, error: unknown): Finding {
  if (!isOptional || !(error instanceof CorruptDataError || error instanceof UnreadableError)) throw error;
  const fix = 'If its server is running, add a file from snapshot save';
  return finding('source-damaged', 'warn', `the ${label} is not used: ${error.message}`, { fix });
}

/** The keys that a command is about. */
export interface Selection {
  /** All of them begin with it. */
  readonly prefix: Key;
  has(key: Key): boolean;
}

export interface KeyFilter {
  readonly prefix?: string | undefined;
  readonly key?: string | undefined;
  readonly namespace?: string | undefined;
}

/** A key that is not UTF-8 is given as it is listed, with `\xNN`. In any other key, a backslash stands for itself. */
export function parseKey(text: string): Key {
  const literal = toKey(text);
  const decoded = literal.replaceAll(/\\x([0-9a-f]{2})/g, (_, hex: string) =>
    String.fromCharCode(Number.parseInt(hex, 16)),
  );
  return isUtf8(keyToBytes(decoded)) ? literal : decoded;
}

export function selectKeys(
  { prefix = '', key: only, namespace }: KeyFilter,
  { rules, product }: KeySources,
): Selection {
  if (namespace !== undefined && rules.objects === null)
    throw new UsageError(`--namespace is for Kubernetes, and this is data of ${product.title}`, 'Use --prefix');
  const start = parseKey(only ?? prefix);
  return {
    prefix: start,
    has: (key) =>
      (only === undefined ? key.startsWith(start) : key === start) &&
      (namespace === undefined || rules.objects?.locate(key)?.namespace === namespace),
  };
}

/** Whether a range of keys can include selected ones. */
export function overlaps({ prefix }: Selection, from: Key, end: Key): boolean {
  return from < prefix + AFTER_ALL_KEYS && end > prefix;
}

function chooseTitle(
  { title, forks }: Product,
  { snapshots, members }: Pick<Sources, 'snapshots' | 'members'>,
): string {
  const named = [...snapshots.map(({ report }) => report.fork), ...members.map((m) => m.reading.report.software?.fork)];
  return forks.find(({ name }) => named.includes(name))?.title ?? title;
}
