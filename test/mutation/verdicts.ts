// Reads the list of harmless survivors, and sums up a run.
import { AREA_NAMES } from './areas.ts';
import type { Mutant } from './sample.ts';

export type Verdict = 'caught' | 'harmless' | 'SURVIVED';

export interface Result {
  readonly mutant: Pick<Mutant, 'area'>;
  readonly verdict: Verdict;
}

/** Returns the ids in the text of harmless.txt. @throws {Error} If a line lacks its file, its kind or its reason. */
export function parseHarmless(text: string): Set<string> {
  const ids = new Set<string>();
  for (const line of text.split('\n').filter((each) => each !== '' && !each.startsWith('#'))) {
    const id = /^([0-9a-f]{10}) \S+\.ts (?:equivalent|wording|cautious|cost): \S/.exec(line)?.[1];
    if (id === undefined) throw new Error(`This line of harmless.txt is not "id file kind: reason": ${line}`);
    ids.add(id);
  }
  return ids;
}

export function renderSummary(results: readonly Result[]): string[] {
  const count = (own: readonly Result[], verdict: Verdict): number => own.filter((r) => r.verdict === verdict).length;
  const rows = [...AREA_NAMES, 'all'].flatMap((name) => {
    const own = results.filter(({ mutant }) => name === 'all' || mutant.area === name);
    if (own.length === 0) return [];
    const caught = `${count(own, 'caught')} caught (${Math.round((100 * count(own, 'caught')) / own.length)}%)`;
    const survivors = `${count(own, 'harmless')} harmless, ${count(own, 'SURVIVED')} not judged`;
    return `${name}: ${own.length} tried, ${caught}, ${survivors}`;
  });
  const failed = count(results, 'SURVIVED');
  return [...rows, `${results.length - failed} passed, ${failed} failed`];
}
