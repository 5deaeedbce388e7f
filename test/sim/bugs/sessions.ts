import { edit, type PlantedBugs } from './planted-bug.ts';

const TABLE = 'machines/table/session-table.ts';

export const SESSION_BUGS: PlantedBugs = {
  'executes-repeats': {
    what: 'executes a call twice if it is in the log twice',
    edits: [edit(TABLE, 'if (earlier !== null) return earlier;', '')],
  },
  'serves-ended-sessions': {
    what: 'executes the call of a session that has ended',
    edits: [edit(TABLE, "return { kind: 'expired' };", "return { kind: 'done', result: execute() };")],
  },
  'evicts-by-age': {
    what: 'ends the oldest session, not the one unused longest',
    edits: [edit(TABLE, 'result);\n    this.sessions.delete(id);', 'result);')],
  },
  'stores-no-sessions': {
    what: 'leaves sessions out of the stored state and its snapshots',
    edits: [edit(TABLE, 'this.rows.set({ key, value, revision });', '')],
  },
  'raises-the-level-early': {
    what: 'raises the feature level while an old member remains',
    edits: [edit('runtime/node.ts', 'if (old.length === 0) return;', 'return;')],
  },
  'writes-increments-early': {
    what: 'writes increments before the feature level allows them',
    edits: [edit('runtime/snapshot-keeper.ts', 'head.featureLevel < FEATURE_LEVELS.increments', 'false')],
  },
};
