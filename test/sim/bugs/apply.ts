import { edit, type PlantedBugs } from './planted-bug.ts';

const STATE = 'machines/table/layered-state.ts';
const RING = 'machines/table/event-ring.ts';

export const APPLY_BUGS: PlantedBugs = {
  'applies-again-after-a-restart': {
    what: 'the state machine stores an index that is one too low',
    edits: [
      edit(
        'machines/table/table-machine.ts',
        'const record = { database: state.database, appliedIndex: applied, stateHash',
        'const record = { database: state.database, appliedIndex: Math.max(0, applied - 1), stateHash',
      ),
    ],
  },
  'reads-the-older-layer': {
    what: 'a value that is being stored hides a newer write',
    edits: [
      edit(
        STATE,
        'this.pending.changes.get(name) ?? (this.pending.changes.has(name) ? null : this.storing?.changes.get(name));',
        'this.storing?.changes.get(name) ?? this.pending.changes.get(name) ?? (this.pending.changes.has(name) ? null : undefined);',
      ),
    ],
  },
  'brings-deleted-keys-back': {
    what: 'a deleted key is found again in an older layer',
    edits: [
      edit(
        STATE,
        '(this.pending.changes.has(name) ? null : this.storing?.changes.get(name));',
        'this.storing?.changes.get(name);',
      ),
    ],
  },
  'mixes-up-results': {
    what: 'each caller of a batch gets the result of the first command',
    edits: [edit('runtime/apply-loop.ts', 'results[next++]', 'results[next]')],
  },
  'fails-what-may-be-done': {
    what: 'a write whose leader is lost is reported as failed, not as unknown',
    edits: [
      edit(
        'runtime/node.ts',
        "          'unknown',\n          'leadership-lost',\n          'leadership was lost after",
        "          'failed',\n          'leadership-lost',\n          'leadership was lost after",
      ),
    ],
  },
  'confirms-what-was-replaced': {
    what: 'a write is confirmed though another entry took its place',
    edits: [edit('runtime/proposals.ts', 'if (expected === term) call', 'if (expected > 0) call')],
    harmless: {
      why: 'a member that loses leadership ends all its calls at once',
      without: ['keeps-calls-after-leading'],
    },
  },
  'keeps-calls-after-leading': {
    what: 'calls keep waiting when leadership is lost',
    edits: [
      edit(
        'runtime/node.ts',
        '    this.sender.cancelAll();\n    this.calls.loseAppended(\n      Number.MAX_SAFE_INTEGER,',
        '    this.sender.cancelAll();\n    this.calls.loseAppended(\n      -1,',
      ),
    ],
    harmless: {
      why: 'each is answered by what takes its place in the log, or ends by its timeout as unknown',
      without: ['confirms-what-was-replaced'],
    },
  },
  'puts-a-write-twice': {
    what: 'the last write of a turn is given to the core again',
    edits: [
      edit(
        'runtime/proposals.ts',
        'this.waiting = this.waiting.slice(taken);',
        'this.waiting = taken > 1 ? this.waiting.slice(taken - 1) : this.waiting.slice(taken);',
      ),
    ],
    harmless: {
      why: 'a write is put only as long as its caller waits for that',
      without: ['puts-what-nobody-waits-for'],
    },
  },
  'puts-what-nobody-waits-for': {
    what: 'writes whose caller has gone are given to the core',
    edits: [edit('runtime/proposals.ts', 'if (isAwaited(proposal.id)) {', 'if (isAwaited !== undefined) {')],
  },
  'loses-every-seventh-event': {
    what: 'a watch misses every seventh change',
    edits: [
      edit(
        RING,
        'for (const watcher of watchers) this.tell(watcher, () => tell(watcher, held));',
        'if (held.revision % 7 !== 0) for (const watcher of watchers) this.tell(watcher, () => tell(watcher, held));',
      ),
    ],
  },
  'replays-one-event-too-few': {
    what: 'a watch from an index on misses the change at that index',
    edits: [
      edit(
        RING,
        'held.revision < (watcher.watch.fromRevision ?? 0)',
        'held.revision <= (watcher.watch.fromRevision ?? 0)',
      ),
    ],
  },
  'is-silent-after-a-restore': {
    what: 'a watch is not told that a snapshot replaced the state',
    edits: [edit(RING, 'for (const watcher of ended) this.tell(watcher, () => watcher.emit(lost));', '')],
  },
  'promises-events-it-has-dropped': {
    what: 'a watch can start at changes that are no longer kept',
    edits: [edit(RING, 'if (from !== null && from <= this.floor)', 'if (from !== null && from < 0)')],
  },
};
