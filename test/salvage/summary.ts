import path from 'node:path';
import { describeDamage, KINDS } from './damage.ts';
import type { Judged, Result } from './judge.ts';

const RESULTS: readonly Result[] = ['exact', 'partial', 'hopeless'];

export function describeJudged({ seed, base, damage, result, faults, keys, surgery, story }: Judged): string {
  const verdict = faults.length > 0 ? `FAILED (${faults.join(', ')})` : 'passed';
  const counts = `${keys.affected} of ${keys.all} keys affected, ${keys.covered} covered`;
  const beside = surgery === null ? '' : `; surgery: ${surgery.result}`;
  const head = `seed ${seed}, ${base}: ${verdict}: ${result}, ${counts}${beside}`;
  return [head, ...damage.map(describeDamage), ...story].join('\n    ');
}

const sum = (all: readonly Judged[], of: (judged: Judged) => number): number =>
  all.reduce((total, judged) => total + of(judged), 0);
const percent = (part: number, whole: number): string => `${whole === 0 ? 0 : Math.round((100 * part) / whole)}%`;
const median = (numbers: readonly number[]): number => numbers.toSorted((a, b) => a - b)[numbers.length >> 1] ?? 0;
const isFound = ({ result }: Judged): boolean => result !== 'harmless' && result !== 'undetectable';

function renderRow(name: string, all: readonly Judged[]): string[] {
  const found = all.filter(isFound);
  const count = (result: Judged['result']): number => all.filter((judged) => judged.result === result).length;
  const share = (part: number): string => `${part} (${percent(part, found.length)})`;
  const operated = (result: Result): string =>
    found.some(({ surgery }) => surgery === null)
      ? ''
      : share(sum(found, ({ surgery }) => +(surgery?.result === result)));
  const ours = RESULTS.map((result) => share(count(result)));
  return [name, all.length, count('harmless'), count('undetectable'), ...ours, ...RESULTS.map(operated)].map(String);
}

function renderTable(all: readonly Judged[]): string[] {
  const nameOf = (file: string): string =>
    file.endsWith('.wal') ? "etcd's log" : path.basename(file).replace(/^db$/, "etcd's db");
  const filesOf = ({ damage }: Judged): string =>
    [...new Set(damage.map(({ file }) => nameOf(file)))].sort().join(' and ');
  const kindOf = ({ damage }: Judged): string | undefined => (damage.length > 1 ? 'two damages' : damage[0]?.kind);
  const groups = [
    ...[...new Set(all.map(filesOf))]
      .sort()
      .map((name) => [name, all.filter((each) => filesOf(each) === name)] as const),
    ...[...KINDS, 'two damages'].map((name) => [name, all.filter((each) => kindOf(each) === name)] as const),
    ['all', all] as const,
  ];
  const head = ['', 'seeds', 'harmless', 'undetectable', ...RESULTS, ...RESULTS.map((result) => `surgery: ${result}`)];
  const rows = [head, ...groups.filter(([, own]) => own.length > 0).map(([name, own]) => renderRow(name, own))];
  const widths = head.map((_, at) => Math.max(...rows.map((row) => row[at]?.length ?? 0)));
  const pad = (cell: string, at: number): string => cell[at === 0 ? 'padEnd' : 'padStart'](widths[at] ?? 0);
  return rows.map((row) => row.map(pad).join('  '));
}

function describeTightness(name: string, partial: readonly Judged[]): string[] {
  if (partial.length === 0) return [];
  const [covered, affected] = [sum(partial, ({ keys }) => keys.covered), sum(partial, ({ keys }) => keys.affected)];
  const middle = (count: 'covered' | 'affected' | 'all'): number => median(partial.map(({ keys }) => keys[count]));
  return [
    `${name}: ${partial.length} partial previews cover ${covered} keys, and ${affected} are affected. ` +
      `The medians are ${middle('covered')} and ${middle('affected')} of ${middle('all')} keys. ` +
      `${sum(partial, ({ keys }) => +(keys.covered > keys.all / 2))} cover more than half of the keys, ` +
      `and in ${sum(partial, ({ keys }) => +(keys.affected === 0))} no key is affected.`,
  ];
}

function compareWithSurgery(all: readonly Judged[]): string[] {
  if (all.some(({ surgery }) => surgery === null)) return [];
  const starts = (result: string | undefined): boolean => result === 'exact' || result === 'partial';
  const both = all.filter(({ result, surgery }) => starts(result) && starts(surgery?.result));
  const better = all.filter(
    ({ result, keys, surgery }) =>
      starts(surgery?.result) && (result === 'hopeless' || (surgery?.affected ?? 0) < keys.affected),
  );
  const [ours, theirs] = [sum(both, ({ keys }) => keys.affected), sum(both, ({ surgery }) => surgery?.affected ?? 0)];
  const opened = sum(all, ({ surgery }) => +(surgery?.isLeftOpen === true));
  const seeds = better.length > 0 ? `: seeds ${better.map(({ seed }) => seed).join()}` : '';
  return [
    `Where both give a server that starts (${both.length}), ${ours} keys are affected here, ${theirs} after surgery.`,
    `Surgery turns authentication off in ${opened}, and saves more in ${better.length}${seeds}.`,
  ];
}

export function renderSummary(results: readonly Judged[]): string {
  const all = results.toSorted((a, b) => a.seed - b.seed);
  const failed = all.filter(({ faults }) => faults.length > 0);
  const partialOf = (product: string): Judged[] =>
    all.filter(({ base, result }) => result === 'partial' && base.startsWith(product));
  const hidden = all.filter((judged) => isFound(judged) && judged.keys.undetectable > 0);
  return [
    ...renderTable(all),
    'The shares are of the seeds whose damage is neither harmless nor undetectable.',
    `In ${hidden.length} of those, a second damage that cannot be detected has changed keys.`,
    ...describeTightness('etcd', partialOf('etcd')),
    ...describeTightness('Vault', partialOf('vault')),
    ...compareWithSurgery(all),
    ...(failed.length > 0 ? [`Failed: --seeds ${failed.map(({ seed }) => seed).join()}`] : []),
    `${all.length - failed.length} passed, ${failed.length} failed`,
  ].join('\n');
}
