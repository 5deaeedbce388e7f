import { type Key, keyToBytes, type StoredObject } from '../../engine/disk/keys.ts';
import { counted, showSize } from '../../engine/model/measure-words.ts';
import { describeStateAsOf, type StateAsOf } from '../../engine/model/state-as-of.ts';
import type { Outcome } from '../../engine/workflows/keys/ledger.ts';
import type { ListedKey } from '../../engine/workflows/keys/listing.ts';
import type { KeyGroup, KeyUsage } from '../../engine/workflows/keys/usage.ts';
import type { TimeBounds } from '../../engine/operations/replay/times.ts';
import { jsonValue, type ShownValue } from '../flags/kv.ts';
import { escapeBytes, hashKey, type Redaction } from '../frame/escape.ts';
import { head, paragraphs, rest, shortList, table } from '../render/screen.ts';
import type { Lines, Style } from '../render/style.ts';
import { columns } from '../render/table.ts';

const SHOWN_GROUPS = 15;

/** A key that is not UTF-8 has its bytes spelled out. */
export function keyText(key: Key, redaction: Redaction): string {
  const { value, encoding } = jsonValue(keyToBytes(key));
  const text = encoding === 'utf8' ? (value ?? '') : escapeBytes(keyToBytes(key));
  return redaction === 'all' ? hashKey(text) : text;
}

export function redactObject(object: StoredObject | null, redaction: Redaction): StoredObject | null {
  return object !== null && redaction === 'all' ? { ...object, name: null } : object;
}

export type KeysRow = Omit<ListedKey, 'value'> & Partial<ShownValue>;

export interface KeysData extends KeyUsage {
  product: string;
  index: number;
  /** Only for a repository. */
  asOf?: StateAsOf;
  keys: Iterable<KeysRow>;
}

/** @param keys What `data.keys` is made from. */
export function* keysLines(data: KeysData, keys: readonly ListedKey[], style: Style): Lines {
  const { total, resources, namespaces } = data;
  const history = `; history: ${counted(total.historyVersions, 'version')}, ${showSize(total.historyBytes)}`;
  const summary = `${counted(total.keys, 'key')}, ${showSize(total.bytes)}${total.historyVersions > 0 ? history : ''}`;
  yield* head(style, 'KEYS', summary, `${data.product} at entry ${data.index}`);
  if (data.asOf !== undefined)
    yield* [...paragraphs(style, [['shows', `the state as of ${describeStateAsOf(data.asOf)}`]]), ''];
  const hasObjects = keys.some(({ object }) => object !== null);
  if (keys.length > 0) {
    yield* columns(data.keys, [
      { header: 'REVISION', cell: ({ revision }) => revision, align: 'right' },
      { header: 'SIZE', cell: ({ bytes }) => showSize(bytes), align: 'right' },
      {
        header: 'KIND',
        cell: ({ object }) => (object?.isEncrypted === true ? 'encrypted' : object?.kind),
        when: hasObjects,
      },
      { header: 'CREATED', cell: ({ object }) => object?.createdAt, when: hasObjects },
      { header: 'KEY', cell: (row) => describeKey(row, style) },
    ]);
    if (keys.length < total.keys) yield style.dim(`  ${total.keys - keys.length} more: --limit ${total.keys}`);
  }
  // Beside the resources, the one prefix of Kubernetes would only repeat the total.
  if (resources.length === 0 || data.prefixes.length > 1) yield* groupLines('PREFIX', data.prefixes, style);
  yield* groupLines('RESOURCE', resources, style);
  yield* groupLines('NAMESPACE', namespaces, style);
}

function describeKey(
  { key, lease, object, value }: Pick<KeysRow, 'key' | 'lease' | 'object' | 'value'>,
  style: Style,
): string {
  const notes = [
    lease === null ? [] : `lease ${lease}`,
    object?.deletedAt == null ? [] : `deletion began ${object.deletedAt}`,
  ];
  return [key, ...notes.flat().map(style.dim), ...(value == null ? [] : [`= ${value}`])].join('  ');
}

function* groupLines(header: string, groups: readonly KeyGroup[], style: Style): Lines {
  if (groups.length === 0) return;
  const when = groups.some(({ historyVersions }) => historyVersions > 0);
  yield '';
  yield* table(style, shortList(style, groups, SHOWN_GROUPS), [
    { header, cell: ({ name }) => name || '(other keys)' },
    { header: 'KEYS', cell: ({ keys }) => keys },
    { header: 'LIVE', cell: ({ bytes }) => showSize(bytes), align: 'right' },
    { header: 'OLD VERSIONS', cell: ({ historyVersions }) => historyVersions, when },
    { header: 'HISTORY', cell: ({ historyBytes }) => showSize(historyBytes), align: 'right', when },
  ]);
  yield* rest(style, groups.length - SHOWN_GROUPS);
}

export interface HistoryRow extends Partial<ShownValue> {
  index: number | null;
  revision: number | null;
  time: TimeBounds;
  op: 'put' | 'delete' | 'delete-range';
  key: string;
  bytes: number | null;
  lease: string | null;
  user: string | null;
  outcome: Outcome;
  source: string;
  object: StoredObject | null;
}

const OUTCOMES: Readonly<Record<Outcome, string>> = {
  stored: '',
  applied: '',
  unproven: ', may have failed',
  'no-effect': ', no effect',
};

export function* historyLines(rows: Iterable<HistoryRow>, hasUsers: boolean, style: Style): Lines {
  yield* columns(rows, [
    { header: 'ENTRY', cell: ({ index }) => index, align: 'right' },
    { header: 'REVISION', cell: ({ revision }) => revision, align: 'right' },
    { header: 'TIME (UTC)', cell: ({ time }) => describeBounds(time) },
    { header: 'USER', cell: ({ user }) => user, when: hasUsers },
    { header: 'SOURCE', cell: ({ source, outcome }) => `${source}${OUTCOMES[outcome]}` },
    { header: 'CHANGE', cell: (row) => `${row.op} ${describeKey(row, style)}` },
  ]);
}

function describeBounds({ after, before }: TimeBounds): string | null {
  const [from, to] = [after, before].map((bound) => bound?.at.slice(0, 19).replace('T', ' '));
  if (from === undefined) return to === undefined ? null : `by ${to}`;
  if (to === undefined) return `after ${from}`;
  return from === to ? from : `${from} to ${from.slice(0, 10) === to.slice(0, 10) ? to.slice(11) : to}`;
}
