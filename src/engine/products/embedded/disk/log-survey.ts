import { decodeConfiguration, type PlacedConfiguration } from '../../../raft/core/configuration.ts';
import type { LogIndex, LogPosition, Term } from '../../../raft/core/types.ts';
import { countEntry, emptyLog, type DamageReport, type LogReport } from '../../../model/member-report.ts';
import type { LogDamage } from '../../../model/reading.ts';
import { chainHex } from '../../../raft/native/chain-hash.ts';
import { expectedChain } from '../../../raft/native/entry-record.ts';
import type { ChainPosition } from '../../../raft/native/position-records.ts';
import type { StoredConfiguration } from '../../../disk/configurations.ts';
import type { WalkedEntry, WalkItem } from './log-walk.ts';
import { shownEntry } from './log-view.ts';

const MAX_KEPT = 1000;

/** Converts a configuration to the form that all stores share. */
export function toStored(
  { index, configuration }: PlacedConfiguration,
  term: Term,
  source: StoredConfiguration['source'],
): StoredConfiguration {
  const members = configuration.members.map(({ id, name, address, role }) => {
    return { id, name: name === '' ? null : name, addresses: address === '' ? [] : [address], role };
  });
  return { index, term, source, members, effective: true };
}

export interface LogProblem {
  readonly rule: 'chain-broken' | 'term-falls' | 'configuration-undecodable';
  readonly index: LogIndex;
  readonly byteOffset: number;
  readonly message: string;
}

/** The result of one pass over the log. */
export interface LogSurvey {
  /** The final run of entries, up to the first damage after the snapshot. */
  readonly log: LogReport;
  readonly first: LogPosition | null;
  /** The last readable entry, which may come after damage. */
  readonly last: ChainPosition | null;
  readonly damage: (DamageReport & { reason: string })[];
  readonly damagedPlaces: number;
  readonly problems: LogProblem[];
  readonly configurations: StoredConfiguration[];
  /** What the newest configuration in the log says of the lineages. */
  readonly lineageIds: readonly string[];
  /** Chain hashes, lower-case hex, at the indexes that were asked for. */
  readonly chainAt: ReadonlyMap<LogIndex, string>;
}

export interface SurveyRules {
  readonly file: string;
  readonly base: ChainPosition | null;
  /** The index of the newest intact snapshot, or 0. The snapshot covers any entries lost up to this index. */
  readonly snapshotIndex: LogIndex;
  readonly chainAt: readonly LogIndex[];
}

/** Reads the log once to count its entries, follow the hash chain and record every inconsistency. */
export function surveyLog(items: Iterable<WalkItem>, rules: SurveyRules): LogSurvey {
  const pass = new SurveyPass(rules);
  for (const item of items) {
    if (item.type === 'entry') pass.entry(item);
    else pass.damage(item);
  }
  return pass.finish();
}

class SurveyPass {
  private run: LogReport | null = null;
  private isEnded = false;
  private isBroken = false;
  private chain: Uint8Array | null;
  private first: LogPosition | null = null;
  private last: { index: LogIndex; term: Term; chainHash: Uint8Array } | null = null;
  private readonly damages: (DamageReport & { reason: string })[] = [];
  private damagedPlaces = 0;
  private readonly problems: LogProblem[] = [];
  private readonly configurations: StoredConfiguration[] = [];
  private lineageIds: readonly string[] = [];
  private readonly wanted: ReadonlySet<LogIndex>;
  private readonly chainAt = new Map<LogIndex, string>();

  constructor(private readonly rules: SurveyRules) {
    this.chain = rules.base?.chainHash ?? null;
    this.wanted = new Set(rules.chainAt);
    if (rules.base !== null) this.keepChain(rules.base.index, rules.base.chainHash);
  }

  entry(item: WalkedEntry): void {
    const { entry, chainHash, byteOffset } = item;
    if (this.chain !== null && !expectedChain(entry, this.chain).equals(chainHash)) this.breakChain(item);
    if (this.last !== null && entry.term < this.last.term)
      this.problem(
        'term-falls',
        item,
        `the term falls from ${this.last.term} to ${entry.term} at entry ${entry.index}`,
      );
    this.chain = Uint8Array.from(chainHash);
    this.first ??= { term: entry.term, index: entry.index };
    this.last = { index: entry.index, term: entry.term, chainHash: this.chain };
    this.keepChain(entry.index, chainHash);
    if (this.isEnded) return;
    this.count(item);
    if (entry.kind === 'confChange') this.configuration(item, byteOffset);
  }

  damage({ file, byteOffset, fromIndex, toIndex, reason }: LogDamage): void {
    this.damagedPlaces++;
    this.chain = null;
    if (this.damages.length < MAX_KEPT) this.damages.push({ file, byteOffset, fromIndex, toIndex, tail: null, reason });
    this.isBroken = true;
    if (toIndex === null || toIndex > this.rules.snapshotIndex) this.isEnded = true;
  }

  finish(): LogSurvey {
    const log = this.run ?? emptyLog((this.rules.base?.index ?? this.rules.snapshotIndex) + 1);
    return {
      log,
      first: this.first,
      last: this.last,
      damage: this.damages,
      damagedPlaces: this.damagedPlaces,
      problems: this.problems,
      configurations: this.configurations,
      lineageIds: this.lineageIds,
      chainAt: this.chainAt,
    };
  }

  /** An intact entry does not continue the chain of the previous one, so one of the two is from another history. */
  private breakChain({ entry, byteOffset }: WalkedEntry): void {
    const message =
      `entry ${entry.index} does not continue the chain of hashes of entry ` +
      `${entry.index - 1}: one of them is from another history`;
    this.problem('chain-broken', { entry, byteOffset }, message);
    this.damage({
      type: 'damage',
      file: this.rules.file,
      byteOffset,
      fromIndex: entry.index,
      toIndex: null,
      reason: message,
    });
  }

  private problem(
    rule: LogProblem['rule'],
    { entry, byteOffset }: Pick<WalkedEntry, 'entry' | 'byteOffset'>,
    message: string,
  ): void {
    if (this.problems.length < MAX_KEPT) this.problems.push({ rule, index: entry.index, byteOffset, message });
  }

  private keepChain(index: LogIndex, chainHash: Uint8Array): void {
    if (this.wanted.has(index)) this.chainAt.set(index, chainHex(chainHash));
  }

  private count({ entry }: WalkedEntry): void {
    if (this.run === null || this.isBroken) this.run = emptyLog(entry.index);
    this.isBroken = false;
    countEntry(this.run, { ...entry, kind: shownEntry(entry).kind }, entry.payload.length);
  }

  private configuration(item: WalkedEntry, byteOffset: number): void {
    const { index, term, payload } = item.entry;
    try {
      const configuration = decodeConfiguration(Uint8Array.from(payload));
      if (this.configurations.length >= MAX_KEPT) this.configurations.splice(1, 1); // the oldest and the newest matter most
      this.lineageIds = configuration.lineageIds ?? [];
      this.configurations.push(toStored({ index, configuration }, term, 'log'));
    } catch (error) {
      if (!(error instanceof RangeError)) throw error;
      this.problem(
        'configuration-undecodable',
        { entry: item.entry, byteOffset },
        `the configuration entry ${index} does not decode: ${error.message}`,
      );
    }
  }
}
