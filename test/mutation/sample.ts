// Names mutants, and draws a sample of them.
import crypto from 'node:crypto';
import { type AreaName, AREAS } from './areas.ts';

/** Lines and columns count from 0. */
export interface Position {
  readonly line: number;
  readonly column: number;
}

export interface Change {
  readonly location: { readonly start: Position; readonly end: Position };
  readonly replacement: string;
}

export interface Mutant extends Change {
  readonly id: string;
  readonly area: AreaName;
  readonly file: string;
  readonly original: string;
}

const hash = (...parts: unknown[]): string => crypto.createHash('sha256').update(JSON.stringify(parts)).digest('hex');
const squeeze = (text: string): string => text.replace(/\s+/g, ' ').trim();

/**
 * Gives each change of one file an id, which depends on the text of the changed lines and not on their numbers. A
 * judgement therefore outlasts edits elsewhere in the file, and lapses when the code that it is about changes.
 */
export function nameMutants(area: AreaName, file: string, source: string, changes: readonly Change[]): Mutant[] {
  const lines = source.split('\n');
  const seen = new Map<string, number>();
  return changes.map(({ location, replacement }) => {
    const { start, end } = location;
    const text = lines.slice(start.line, end.line + 1).join('\n');
    const to = text.length - lines[end.line]!.length + end.column;
    const [before, original, after] = [text.slice(0, start.column), text.slice(start.column, to), text.slice(to)];
    const name = hash(file, ...[before, original, after, replacement].map(squeeze));
    const repeats = seen.get(name) ?? 0;
    seen.set(name, repeats + 1);
    return { id: hash(name, repeats).slice(0, 10), area, file, location, original: squeeze(original), replacement };
  });
}

/** Whether the mutant only empties a text of several words. No decision depends on such a text. */
export function isWording({ original, replacement }: Mutant): boolean {
  return /^(""|``)$/.test(replacement) && /\s/.test(original.replace(/\$\{[^}]*\}/g, ''));
}

/**
 * Takes `count` mutants, divided between their areas by weight. Each mutant has its own rank for a seed, so a seed
 * draws nearly the same sample after the source has changed.
 */
export function drawSample(mutants: readonly Mutant[], seed: number, count: number): Mutant[] {
  const areas = [...new Set(mutants.map(({ area }) => area))];
  let weightLeft = areas.reduce((sum, area) => sum + AREAS[area].weight, 0);
  const drawn = new Set<Mutant>();
  for (const area of areas) {
    const ranked = mutants
      .filter((mutant) => mutant.area === area)
      .map((mutant) => ({ mutant, rank: hash(seed, mutant.id) }))
      .sort((a, b) => (a.rank < b.rank ? -1 : 1));
    const share = Math.round(((count - drawn.size) * AREAS[area].weight) / weightLeft);
    for (const { mutant } of ranked.slice(0, share)) drawn.add(mutant);
    weightLeft -= AREAS[area].weight;
  }
  return mutants.filter((mutant) => drawn.has(mutant));
}

export function describeMutant({ id, file, location, original, replacement }: Mutant): string {
  const shorten = (code: string): string => (code.length > 110 ? `${code.slice(0, 109)}…` : code);
  return `${id} ${file}:${location.start.line + 1}  ${shorten(original)}  ->  ${shorten(squeeze(replacement))}`;
}
