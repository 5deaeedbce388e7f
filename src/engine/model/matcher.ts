// Finds any number of texts in a record in one pass, with the automaton of Aho and Corasick. The time for a record does
// not grow with the tables.

const ASCII = 128;
/** Wrapping, pasting and quoting add and remove these, so they never count. Nor does anything outside ASCII. */
const SKIPPED = /[^!-~]|["'\\]/g;

interface Use {
  readonly pattern: number;
  /** Which part of the pattern it is. */
  readonly position: number;
  readonly length: number;
  readonly isLast: boolean;
}

/** The parts of a text between its `…`, as they are compared. */
export function partsOf(text: string): string[] {
  return text.split('…').flatMap((part) => part.toLowerCase().replaceAll(SKIPPED, '') || []);
}

export class Matcher<Pattern extends { readonly text: string }> {
  /** The column of each character in `next`. Skipped characters have column 0, and those of no pattern column 1. */
  private readonly columns = new Uint8Array(ASCII);
  private readonly width: number;
  /** For each state and column, the offset of the next state's row. It is negative if a part ends in that state. */
  private readonly next: Int32Array;
  private readonly uses: Use[][] = [[]];
  /**
   * For each pattern: in which call it was last seen, how many of its parts were found, and where the last one ended.
   */
  private readonly seenIn: Float64Array;
  private readonly partsFound: Uint8Array;
  private readonly endedAt: Int32Array;
  private calls = 0;

  constructor(readonly patterns: readonly Pattern[]) {
    const split = patterns.map(({ text }) => partsOf(text));
    const all = split.flat().join('');
    const alphabet = [...new Set(all)].join('');
    for (let code = 0; code < ASCII; code += 1) {
      const [character] = partsOf(String.fromCharCode(code));
      this.columns[code] = character === undefined ? 0 : alphabet.indexOf(character) + 2;
    }
    this.width = alphabet.length + 2;
    this.next = new Int32Array((all.length + 1) * this.width);
    for (const [pattern, parts] of split.entries())
      for (const [position, part] of parts.entries())
        this.insert(part, { pattern, position, length: part.length, isLast: position === parts.length - 1 });
    this.link();
    this.seenIn = new Float64Array(patterns.length);
    this.partsFound = new Uint8Array(patterns.length);
    this.endedAt = new Int32Array(patterns.length);
  }

  /** The patterns that a text contains, each once. */
  find(text: string): Pattern[] {
    const { next, columns } = this;
    const found: Pattern[] = [];
    this.calls += 1;
    let row = 0;
    let counted = 0;
    for (let at = 0; at < text.length; at += 1) {
      const code = text.charCodeAt(at);
      const column = code < ASCII ? (columns[code] as number) : 0;
      if (column === 0) continue;
      counted += 1;
      row = next[row + column] as number;
      if (row >= 0) continue;
      row = -row;
      this.advance(this.uses[row / this.width] as Use[], counted, found);
    }
    return found;
  }

  private advance(uses: readonly Use[], at: number, found: Pattern[]): void {
    for (const { pattern, position, length, isLast } of uses) {
      const partsFound = this.seenIn[pattern] === this.calls ? this.partsFound[pattern] : 0;
      if (position !== partsFound || (position > 0 && at - length < (this.endedAt[pattern] as number))) continue;
      this.seenIn[pattern] = this.calls;
      this.partsFound[pattern] = position + 1;
      this.endedAt[pattern] = at;
      if (isLast) found.push(this.patterns[pattern] as Pattern);
    }
  }

  private insert(part: string, use: Use): void {
    let row = 0;
    for (let at = 0; at < part.length; at += 1) {
      const cell = row + (this.columns[part.charCodeAt(at)] as number);
      if (this.next[cell] === 0) this.next[cell] = (this.uses.push([]) - 1) * this.width;
      row = this.next[cell] as number;
    }
    this.uses[row / this.width]?.push(use);
  }

  /** Turns the tree into an automaton: a missing step leads where it leads from the longest suffix of the state. */
  private link(): void {
    const { next, width, uses } = this;
    const queue: [row: number, suffixRow: number][] = [[0, 0]];
    for (const [row, suffixRow] of queue)
      for (let column = 1; column < width; column += 1) {
        const child = next[row + column] as number;
        const fallback = row === 0 ? 0 : (next[suffixRow + column] as number);
        if (child === 0) {
          next[row + column] = fallback;
          continue;
        }
        const own = uses[child / width] as Use[];
        own.push(...(uses[Math.abs(fallback) / width] as Use[]));
        if (own.length > 0) next[row + column] = -child;
        queue.push([child, Math.abs(fallback)]);
      }
  }
}
