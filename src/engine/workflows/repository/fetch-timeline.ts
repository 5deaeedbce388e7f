// Downloads what the commands for keys read from a repository: a whole timeline, or the way to one state.
import fs from 'node:fs';
import { CorruptDataError, RefusedError } from '../../errors.ts';
import { type Finding, finding } from '../../model/finding.ts';
import type { LogIndex } from '../../model/raft.ts';
import { describeRange } from '../../operations/replay/plan.ts';
import type { SnapshotSource } from '../../operations/replay/sources.ts';
import type { TimeMark } from '../../operations/replay/stream.ts';
import { readExistingCatalog } from './catalog.ts';
import { openRepository } from './open.ts';
import { decryptWith } from './encryption.ts';
import {
  type FetchedBackup,
  fetchWholeBackup,
  type FetchOptions,
  fetchSnapshot,
  makeDownloadDirectory,
} from './fetch.ts';
import { chooseRestore } from './history/target.ts';
import { type Backup, type History, isUsable, type Timeline } from './history/types.ts';
import { LogFile } from './log-file.ts';
import type { ObjectStore } from './object-store.ts';
import { readLog } from './read-log.ts';
import { tagCluster } from './record.ts';
import { LOG } from './segment.ts';

const CHECK = 'snapshot verify --repo shows all damage';

/** A snapshot that is downloaded only when it is needed. */
export interface StoredSnapshot {
  readonly index: LogIndex;
  /** Returns a warning if it cannot be used. */
  fetch(): Promise<{ snapshot: SnapshotSource } | { warning: Finding }>;
  /** Removes the local copy. */
  discard(): void;
}

export interface FetchedTimeline extends Omit<FetchedBackup, 'origin' | 'damage' | 'stored'> {
  readonly timeline: number;
  /** The id under which the cluster was last known. */
  readonly clusterId: string | null;
  /** Its members in the newest snapshot. */
  readonly members: readonly string[];
  /** The snapshots after `snapshot`, the oldest first. */
  readonly later: readonly StoredSnapshot[];
  /** The times that `shipped` does not hold in memory, in index order. */
  readMarks(): Iterable<TimeMark>;
}

/** Downloads what a restore to the target would use. @throws As `fetchBackup`. */
export async function fetchState(
  location: string,
  options: FetchOptions,
): Promise<FetchedTimeline & Pick<FetchedBackup, 'origin'>> {
  const { choice, ...fetched } = await fetchWholeBackup(await openRepository(location), options);
  return {
    ...fetched,
    timeline: choice.timeline.number,
    ...identify(choice.timeline),
    later: [],
    readMarks: () => [],
  };
}

/**
 * Downloads the oldest snapshot of a timeline and all of its log. What is damaged, or encrypted to a key that is no
 * longer in use, is left out with a warning.
 * @throws {CorruptDataError} If no snapshot is intact. @throws {RefusedError} `wrong-key`, or as `chooseRestore`.
 */
export async function fetchTimeline(location: string, options: FetchOptions): Promise<FetchedTimeline> {
  const store = await openRepository(location);
  const choice = chooseRestore(await readExistingCatalog(store, new Map()), { timeline: options.timeline });
  const { timeline } = choice;
  const [newest] = choice.backups;
  const download = new Download(store, newest, options);
  const backups = timeline.backups.filter((each) => isUsable(each) && !each.isUnplaced).toReversed();
  const findings = [...choice.findings];
  let snapshot: SnapshotSource | undefined;
  let waiting = backups.length > 0 ? backups : [newest];
  while (snapshot === undefined) {
    const [oldest = newest, ...others] = waiting;
    waiting = others;
    try {
      snapshot = await download.fetchSnapshot(oldest, makeDownloadDirectory(options));
    } catch (error) {
      if (others.length === 0) throw error;
      findings.push(download.skip(oldest.record.object, oldest.record.recipients, error));
    }
  }
  const log = await download.fetchLog(timeline, findings);
  return {
    snapshot,
    shipped: log.toSource({
      label: store.location,
      commitFloor: timeline.end.index,
      marks: backups.map(({ record, fromMs }) => ({ index: record.index, atMs: fromMs, isExact: true })),
    }),
    complete: { index: newest.lastIndex, atMs: newest.lastMs },
    knownEnd: timeline.end,
    findings,
    timeline: timeline.number,
    ...identify(timeline),
    later: waiting.map((backup) => download.defer(backup)),
    readMarks: () => log.marks(),
  };
}

function identify({ backups }: Timeline): Pick<FetchedTimeline, 'clusterId' | 'members'> {
  const { clusterId = null, members = [] } = backups[0]?.record ?? {};
  return { clusterId, members };
}

/** Consecutive entries that one history holds. */
interface Stretch {
  readonly history: History;
  /** The first entry of each of its spans. */
  readonly starts: LogIndex[];
  last: LogIndex;
}

/** In the order of their first entries. Those of different histories can overlap. */
function listStretches({ histories }: Timeline): Stretch[] {
  const stretches: Stretch[] = [];
  for (const history of histories)
    for (const { first, tip } of history.spans) {
      const open = stretches.at(-1);
      if (open?.history === history && first <= open.last + 1) {
        open.starts.push(first);
        open.last = tip.index;
      } else stretches.push({ history, starts: [first], last: tip.index });
    }
  return stretches.sort((a, b) => (a.starts[0] ?? 0) - (b.starts[0] ?? 0));
}

class Download {
  constructor(
    private readonly store: ObjectStore,
    private readonly newest: Backup,
    private readonly options: FetchOptions,
  ) {}

  async fetchSnapshot(backup: Backup, directory: string): Promise<SnapshotSource> {
    const decrypt = await decryptWith(this.options.identity, backup.record.recipients);
    return fetchSnapshot(this.store, backup, decrypt, directory, this.options);
  }

  defer(backup: Backup): StoredSnapshot {
    const { index, object, recipients } = backup.record;
    let directory: string | undefined;
    let result: ReturnType<StoredSnapshot['fetch']> | undefined;
    return {
      index,
      fetch: () =>
        (result ??= this.fetchSnapshot(backup, (directory ??= makeDownloadDirectory(this.options))).then(
          (snapshot) => ({ snapshot }),
          (error: unknown) => ({ warning: this.skip(object, recipients, error) }),
        )),
      discard() {
        if (directory !== undefined) fs.rmSync(directory, { recursive: true, force: true });
        [directory, result] = [undefined, undefined];
      },
    };
  }

  async fetchLog(timeline: Timeline, findings: Finding[]): Promise<LogFile> {
    const { store, options } = this;
    const log = new LogFile(makeDownloadDirectory(options));
    for (const { history, starts, last } of listStretches(timeline)) {
      let next = Math.max(log.lastIndex + 1, starts[0] ?? 0);
      if (next > last) continue;
      const folder = `${LOG}/${history.history}`;
      const owner =
        timeline.backups.find(
          ({ history: continued, record }) =>
            [continued, record.history].includes(history.history) || history.history.endsWith(tagCluster(record)),
        ) ?? this.newest;
      // A stretch is read like the log of a backup whose snapshot ends directly before it.
      const stretch: Backup = {
        ...owner,
        record: { ...owner.record, index: next - 1 },
        history: history.history,
        logFrom: starts.findLast((first) => first <= next) ?? next,
        lastIndex: last,
        shippedTo: last,
      };
      const warnIfSkipped = (to: LogIndex): void => {
        if (to < next) return;
        const message = `${describeRange({ from: next, to })} cannot be read, because a segment is damaged or gone`;
        findings.push(finding('repository-damaged', 'warn', message, { file: folder, fix: CHECK }));
      };
      try {
        const decrypt = await decryptWith(options.identity, owner.record.recipients);
        for await (const { segment, content } of readLog(store, stretch, decrypt, { hasOtherLogs: true })) {
          if (segment.first > last) break;
          warnIfSkipped(segment.first - 1);
          log.append(segment, content);
          next = segment.tip.index + 1;
          options.progress?.(0, 0, `the log up to entry ${segment.tip.index} of ${timeline.end.index}`);
        }
        warnIfSkipped(last);
      } catch (error) {
        findings.push(this.skip(folder, owner.record.recipients, error));
      }
    }
    return log;
  }

  /** Returns the warning for a part that can be done without, and throws any other error again. */
  skip(file: string, recipients: readonly string[], error: unknown): Finding {
    if (error instanceof CorruptDataError)
      return finding('repository-damaged', 'warn', `is not used: it ${error.problem}`, { file, fix: CHECK });
    const inUse = this.newest.record.recipients;
    const isEarlierKey = recipients.some((each) => !inUse.includes(each)) || recipients.length !== inUse.length;
    if (
      !(error instanceof RefusedError) ||
      (error.rule === 'wrong-key' ? !isEarlierKey : error.rule !== 'bad-snapshot')
    )
      throw error;
    const fix = error.rule === 'wrong-key' ? 'Add the earlier private key to the file that --identity names' : CHECK;
    return finding(error.rule, 'warn', `is not used: ${error.reason}`, { file, fix });
  }
}
