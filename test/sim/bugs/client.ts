import { edit, type PlantedBugs } from './planted-bug.ts';

const BOOK = 'client/address-book.ts';
const CLIENT = 'client/raft-client.ts';
const WATCH = 'client/watch.ts';

export const CLIENT_BUGS: PlantedBugs = {
  'repeats-unknown-writes': {
    what: 'a client resends a write whose outcome is unknown',
    edits: [edit('client/retry.ts', "return error.outcome === 'failed' && (RETRYABLE", 'return (RETRYABLE')],
  },
  'fails-what-was-sent': {
    what: 'writes on a broken connection are reported as failed, not as unknown',
    edits: [edit('client/link.ts', "this.failed(channel, error, 'possible'),", "this.failed(channel, error, 'none'),")],
  },
  'forgets-what-it-saw': {
    what: 'a client keeps no token, so its reads can go backwards',
    edits: [edit(CLIENT, 'index <= (this.token?.index ?? 0)) return;', 'index >= 0) return;')],
  },
  'forgets-its-doubts': {
    what: 'a change that may have been made is reported as failed',
    edits: [edit(CLIENT, "if (error.outcome === 'unknown') isDoubtful = true;", '')],
  },
  'stays-with-a-lost-leader': {
    what: 'a client keeps asking a leader that does not answer',
    edits: [edit(BOOK, 'if (this.leaderAddress === link.address) this.leaderAddress = null;', '')],
  },
  'learns-no-addresses': {
    what: 'a client knows only the members it was given',
    edits: [edit(BOOK, 'this.learned = [...new Set([...this.learned, ...fresh])].slice(-MAX_LEARNED);', '')],
  },
  'learns-removed-members': {
    what: 'a client learns the members from before a recovery from one that is catching up',
    edits: [edit('client/address-book.ts', '!removedIds.includes(id)', 'true')],
  },
  'tells-the-last-event-again': {
    what: 'a watch that changes members repeats its last event',
    edits: [edit(WATCH, 'if (index !== null) next = index + 1;', 'if (index !== null) next = index;')],
  },
  'skips-an-event': {
    what: 'a watch that changes members skips one index',
    edits: [edit(WATCH, 'if (index !== null) next = index + 1;', 'if (index !== null) next = index + 2;')],
  },
  'skips-the-end-of-a-watch': {
    what: 'a watch whose member got a snapshot is silent from then on',
    edits: [
      edit(
        'client/kv-client.ts',
        "return event === undefined || event.kind === 'lost' ? null : event.revision;",
        'return event === undefined ? null : event.revision;',
      ),
    ],
  },
  'watches-a-stuck-member': {
    what: 'a watch stays with a member that hears the leader and gets no entries',
    edits: [edit(WATCH, 'isBehind && behindAt === appliedIndex', 'false')],
  },
  'watches-a-removed-member': {
    what: 'a watch stays with a member that no longer receives any messages',
    edits: [
      edit(
        WATCH,
        "if (isRemoved) throw new CallError('failed', 'removed'",
        "if (leader === '') throw new CallError('failed', 'removed'",
      ),
      edit(WATCH, 'if (heard.leaderless >= MOST_LEADERLESS)', 'if (heard.leaderless < 0)'),
    ],
  },
};
