import type { History, HistoryHeader, HistoryLine } from '../../src/engine/workflows/histories/history.ts';

/** A line without its number. */
type Numbered<T> = T extends unknown ? Omit<T, 'i'> : never;

/** Collects lines in order. No line is ever changed. */
export class HistoryRecorder implements History {
  readonly lines: HistoryLine[] = [];

  constructor(readonly header: HistoryHeader) {}

  add(line: Numbered<HistoryLine>): void {
    this.lines.push({ i: this.lines.length + 1, ...line } as HistoryLine);
  }
}

export function renderHistory({ header, lines }: History): string {
  return [header, ...lines].map((line) => `${JSON.stringify(line)}\n`).join('');
}
