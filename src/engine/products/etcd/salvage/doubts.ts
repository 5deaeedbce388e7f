import { AFTER_ALL_KEYS, type Key, keyToBytes } from '../../../disk/keys.ts';
import { type DoubtfulKey, type LostRange, MAX_NAMED, type Salvage, spellKey } from '../../../model/salvage.ts';
import { lastRevisionOf, type Span } from './positions.ts';

/** More ranges of revisions than this are joined, because nobody could check them one by one. */
const MAX_RANGES = 100;

/** Each includes the ones before it. */
const RISKS: readonly DoubtfulKey['risk'][] = ['missing', 'old', 'damaged'];

type NumberedRange = Extract<LostRange, { by: 'revision' | 'entry' }>;

/** Collects what may not be as it was. */
export class Doubts {
  private readonly keys = new Map<Key, DoubtfulKey['risk']>();
  private readonly revisions: NumberedRange[] = [];
  private readonly others: LostRange[] = [];
  private readonly losses: string[] = [];

  /** Whether any key may differ from what the server had. */
  get concernsKeys(): boolean {
    return this.keys.size + this.revisions.length + this.others.length > 0;
  }

  get isEmpty(): boolean {
    return !this.concernsKeys && this.losses.length === 0;
  }

  /** Ranks two results. A range is worse than any number of keys whose names are known. */
  get weight(): number {
    return (this.revisions.length + this.others.length) * MAX_NAMED + this.keys.size + this.losses.length;
  }

  has(key: Key): boolean {
    return this.keys.has(key);
  }

  name(key: Key, risk: DoubtfulKey['risk']): void {
    if (RISKS.indexOf(risk) >= RISKS.indexOf(this.keys.get(key) ?? risk)) this.keys.set(key, risk);
  }

  clear(key: Key): void {
    this.keys.delete(key);
  }

  addRevisions(span: Span, risk: LostRange['risk']): void {
    const to = lastRevisionOf(span);
    const from = Math.max(span.from.main, 1);
    // An empty store is at revision 1, so no key is of that one.
    if (from <= to && to > 1) this.revisions.push({ by: 'revision', from, to: Number.isFinite(to) ? to : null, risk });
  }

  addEntries(from: number, to: number | null): void {
    this.others.push({ by: 'entry', from, to, risk: 'old' });
  }

  addHoles(holes: readonly { readonly from: number; readonly to: number }[]): void {
    this.others.push(...joinRanges(holes.map(({ from, to }) => ({ by: 'entry', from, to, risk: 'old' }))));
  }

  addKeys(from: Key, end: Key): void {
    if (this.others.length < MAX_RANGES) this.others.push(keyRange(from, end));
    else this.others[MAX_RANGES] = keyRange('', AFTER_ALL_KEYS);
  }

  addLoss(sentence: string): void {
    this.losses.push(sentence);
  }

  report(): Pick<Salvage, 'keys' | 'ranges' | 'losses'> {
    const all = [...this.keys].map(([key, risk]) => ({ key, risk })).sort((a, b) => (a.key < b.key ? -1 : 1));
    const [firstLeft] = all.slice(MAX_NAMED);
    const rest = firstLeft === undefined ? [] : [keyRange(firstLeft.key, `${all.at(-1)?.key}\0`)];
    return {
      keys: all.slice(0, MAX_NAMED).map(({ key, risk }) => ({ key: spellKey(keyToBytes(key)), risk })),
      ranges: [...joinRanges(this.revisions), ...this.others, ...rest],
      losses: this.losses,
    };
  }
}

function keyRange(from: Key, end: Key): LostRange {
  const spell = (key: Key): string | null => (key === '' || key === AFTER_ALL_KEYS ? null : spellKey(keyToBytes(key)));
  return { by: 'key', from: spell(from), to: spell(end), risk: 'old' };
}

/** Joins the ranges that touch, and then the closest ones until few enough are left. */
function joinRanges(ranges: readonly NumberedRange[]): NumberedRange[] {
  const sorted = ranges.toSorted((a, b) => a.from - b.from);
  const distances = sorted.slice(1).map(({ from }, at) => from - (sorted[at]?.to ?? Infinity));
  const reach = Math.max(1, distances.sort((a, b) => b - a)[MAX_RANGES - 1] ?? 1);
  const joined: NumberedRange[] = [];
  for (const range of sorted) {
    const last = joined.at(-1);
    if (last === undefined || last.risk !== range.risk || range.from - (last.to ?? Infinity) > reach) {
      joined.push({ ...range });
      continue;
    }
    last.to = last.to === null || range.to === null ? null : Math.max(last.to, range.to);
  }
  return joined;
}
