/** `quick` in `npm test`, and `slow` in `npm run test:slow`. It is empty when files are named, and in `npm run test:long`. */
const scope = process.env['RAFT_INSPECTOR_SCOPE'] ?? '';
export const isSample = scope !== '';

function spread<T>(cases: readonly T[], count: number): T[] {
  if (cases.length <= count) return [...cases];
  return Array.from({ length: count }, (_, n) => cases[Math.floor((n * cases.length) / count)] as T);
}

/** Every case, or in a run of CI `count` of them, spread evenly over the list. */
export function sampled<T>(cases: readonly T[], count: number): T[] {
  return isSample ? spread(cases, count) : [...cases];
}

/** How often a drawn check is repeated: a fifth of `count` in a run of CI. */
export function rounds(count: number): number {
  return isSample ? Math.ceil(count / 5) : count;
}

/** For cases that CI runs all, each once: `npm test` takes `count` of them, and `npm run test:slow` takes the others. */
export function divided<T>(cases: readonly T[], count: number): T[] {
  const quick = spread(cases, count);
  return cases.filter((each) => !isSample || quick.includes(each) === (scope === 'quick'));
}

/** Cases of several hundred megabytes, which CI leaves out. */
const LARGE = ['etcd/multi-segment-34', 'etcd/missing-segment-34'];

/** The same for cases of the corpus, by name. */
export function dividedCases(names: readonly string[], count: number): string[] {
  return divided(isSample ? names.filter((name) => !LARGE.includes(name)) : names, count);
}
