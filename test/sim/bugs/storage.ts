import { edit, type PlantedBugs } from './planted-bug.ts';

const QUEUE = 'runtime/write-queue.ts';

export const STORAGE_BUGS: PlantedBugs = {
  'durable-too-early': {
    what: 'messages that wait for the newest write are sent after the previous one',
    edits: [
      edit(
        QUEUE,
        'const newest = this.waiting.at(-1) ?? this.running;',
        'const newest = this.running ?? this.waiting.at(-1);',
      ),
    ],
  },
  'reports-writes-too-early': {
    what: 'a write counts as durable when the one before it is',
    edits: [
      edit(
        QUEUE,
        'if (done.number !== null) this.onWritten(done.number);',
        'if (done.number !== null) this.onWritten(this.running?.number ?? done.number);',
      ),
    ],
  },
  'takes-failures-for-success': {
    what: 'a commit that failed counts as done',
    edits: [edit(QUEUE, '(error: unknown) => this.fail(error),', '() => this.finish(next),')],
  },
  'loses-a-truncation': {
    what: 'the cut of a second write is lost when two writes become one',
    edits: [
      edit(
        'runtime/write-queue.ts',
        'earlier(first.truncateFrom, second.truncateFrom) : first',
        'first.truncateFrom : first',
      ),
    ],
  },
  'merges-what-it-takes-back': {
    what: 'entries and the cut that takes them back become one write',
    edits: [
      edit(
        'runtime/write-queue.ts',
        'if (second.truncateFrom !== null && last !== undefined && second.truncateFrom <= last) return null;',
        '',
      ),
    ],
  },
  'applies-what-is-not-stored': {
    what: 'applies entries that are not on its own disk yet',
    edits: [edit('runtime/node.ts', 'applicableIndex(driver.state)', 'driver.state.commit')],
  },
  'counts-no-starts': {
    what: 'a restarted process cannot be told from the previous one',
    edits: [edit('storage/log-storage.ts', 'store.incarnation + 1;', 'Math.max(1, store.incarnation);')],
  },
  'keeps-cut-batches-in-memory': {
    what: 'batches that were removed or rewritten stay in the cache',
    edits: [
      edit('storage/log-storage.ts', 'for (const first of edit.removed()) this.#cache.delete(first);', ''),
      edit('storage/log-storage.ts', 'for (const batch of edit.added) this.#cache.delete(batch.first);', ''),
    ],
  },
  'trims-one-entry-too-many': {
    what: 'the batch that is cut by compaction loses one more entry',
    edits: [edit('storage/log-edit.ts', 'entries.slice(until - first)];', 'entries.slice(until - first + 1)];')],
  },
  'stores-the-commit-index-unclipped': {
    what: 'a write stores a commit index beyond its own log',
    edits: [
      edit('core/outbox.ts', 'commit: Math.min(state.commit, state.log.last) }', 'commit: state.commit + 1 }'),
      edit('storage/log-storage.ts', 'Math.max(Math.min(next.commit, tail.index), ', 'Math.max(next.commit, '),
    ],
  },
};
