import { type Command, formatCommand } from '../../engine/model/command.ts';
import { counted } from '../../engine/model/measure-words.ts';
import { describeStateAsOf, type StateAsOf } from '../../engine/model/state-as-of.ts';
import type { PutBackAction } from '../../engine/workflows/keys/put-back.ts';
import type { UndoAction } from '../../engine/workflows/keys/undo.ts';
import { capitals, head, listing, paragraphs, rest, shortList, unwrapped } from '../render/screen.ts';
import type { Lines, Style } from '../render/style.ts';

const SHOWN_KEYS = 20;

export interface PutBackData {
  state: 'preview' | 'restored' | 'incomplete' | 'undone' | 'unchanged';
  clusterId: string | null;
  /** Null if nothing was written. */
  journal: string | null;
  /** For Vault and Nomad, and for a repository with `--until` or `--before`. */
  asOf?: StateAsOf;
  keys: {
    key: string;
    action: PutBackAction | UndoAction;
    /** Where the value comes from, and the entry and revision that wrote it. Absent in an undo. */
    source?: string;
    index?: number | null;
    revision?: number | null;
    /** Set for a key that is `present` because it was written again after a delete. */
    isRecreated?: true;
  }[];
}

/** In the order in which they are shown. */
const MEANINGS: Readonly<Record<PutBackAction | UndoAction | 'newer', string>> = {
  gone: 'put back, and deleted again since',
  create: 'missing from the cluster',
  overwrite: 'with another value in the cluster',
  delete: 'created by the restore',
  revert: 'overwritten by the restore',
  changed: 'skipped: written again since the restore',
  unverified: 'skipped: only the token of the restore, or --identity, can show that the value is still its own',
  'version-gone': 'skipped: the cluster no longer has the version that the restore replaced',
  'no-place': 'skipped: the mount or namespace is missing',
  conflict: 'skipped: the cluster has another value (see --overwrite)',
  leased: 'skipped: bound to a lease, session or lock (see --include)',
  unproven:
    'skipped: the last write is only in the log and may have failed, or is salvaged and in doubt (see --include)',
  'deleted-earlier': 'skipped: already deleted before the others (see --include)',
  'being-deleted': 'skipped: the sources hold no version from before the deletion began',
  newer: 'left alone: written again after a delete (see --until and --overwrite)',
  present: 'already in the cluster',
  undone: 'already as before the restore',
};
const CHANGES = ['create', 'overwrite', 'delete', 'revert'];

export function countChanges({ keys }: Pick<PutBackData, 'keys'>): number {
  return keys.filter(({ action }) => CHANGES.includes(action)).length;
}

export function* putBackLines(data: PutBackData, style: Style, undo?: Command): Lines {
  const { state, keys, clusterId, journal, asOf } = data;
  const summary = `${countChanges(data)} of ${counted(keys.length, 'key')}${state === 'preview' ? ' would change' : ' changed'}`;
  yield* head(style, capitals(state), summary, clusterId === null ? '' : `cluster ${clusterId}`);
  if (asOf !== undefined) yield* paragraphs(style, [['from', `the state as of ${describeStateAsOf(asOf)}`]]);
  for (const [action, meaning] of Object.entries(MEANINGS)) {
    const own = keys.filter((each) => (each.isRecreated ? 'newer' : each.action) === action);
    if (own.length === 0) continue;
    yield* paragraphs(style, [[action, `${counted(own.length, 'key')} ${meaning}`]]);
    if (!style.verbose && (action === 'present' || action === 'undone')) continue;
    const rows = shortList(style, own, SHOWN_KEYS).map(({ key, source = '', index }) => [
      `  ${key}`,
      style.dim(index == null ? source : `${source}, entry ${index}`),
    ]);
    yield* [...listing(style, rows), ...rest(style, own.length - SHOWN_KEYS)];
  }
  yield* paragraphs(style, [['journal', journal]]);
  if (undo !== undefined) yield* paragraphs(unwrapped(style), [['to undo', formatCommand(undo)]]);
}
