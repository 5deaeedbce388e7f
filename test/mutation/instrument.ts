// Makes mutants with StrykerJS. An instrumented file holds all of its mutants, and switch.ts turns one of them on.
import fs from 'node:fs';
import path from 'node:path';
import { Instrumenter } from '@stryker-mutator/instrumenter';
import { type AreaName, listSources } from './areas.ts';
import { type Change, isWording, type Mutant, nameMutants } from './sample.ts';

const ignore = (): void => {};
const SILENT = { debug: ignore, info: ignore, warn: ignore, isDebugEnabled: () => false };
/** StrykerJS lists an ignored mutant, but saves the time to plant it. */
const IGNORE_ALL = { shouldIgnore: () => 'only listed' };

/** With `true` it only lists the mutants. With ranges, it plants those in them. */
function instrument(name: string, content: string, mutate: true | Change['location'][]) {
  const logger = SILENT as unknown as ConstructorParameters<typeof Instrumenter>[0];
  const options = { plugins: null, excludedMutations: [], ignorers: mutate === true ? [IGNORE_ALL] : [] };
  return new Instrumenter(logger).instrument([{ name, content, mutate }], options);
}

export async function listMutants(root: string, area: AreaName, files: RegExp): Promise<Mutant[]> {
  const mutants: Mutant[] = [];
  for (const file of listSources(root, area).filter((name) => files.test(name))) {
    const source = fs.readFileSync(path.join(root, file), 'utf8');
    mutants.push(...nameMutants(area, file, source, (await instrument(file, source, true)).mutants));
  }
  return mutants.filter((mutant) => !isWording(mutant));
}

/** The calls by which instrumented code asks whether a mutant is on, and says that it has reached some. */
const CALLS = /\b(stry(?:MutAct|Cov)_\w+)\(("[^)]*)\)/g;

const keyOf = ({ location: { start, end }, replacement }: Change): string =>
  [start.line, start.column, end.line, end.column, replacement].join(' ');

/** Writes these mutants into one file of a sandbox, each under its id. */
export async function plantMutants(root: string, file: string, mutants: readonly Mutant[]): Promise<void> {
  const source = fs.readFileSync(path.join(root, file), 'utf8');
  const ranges = mutants.map(({ location }) => location);
  const planted = await instrument(file, source, ranges);
  const numbers = new Map(planted.mutants.map((change) => [keyOf(change), change.id]));
  const missing = mutants.find((mutant) => !numbers.has(keyOf(mutant)));
  if (missing !== undefined) throw new Error(`StrykerJS has not planted ${missing.id} in ${file}`);

  // StrykerJS numbers its mutants, and also plants those that lie inside of a chosen one.
  const ids = new Map(mutants.map((mutant) => [numbers.get(keyOf(mutant)), mutant.id]));
  const code = planted.files[0]!.content.replace(CALLS, (_, helper: string, list: string) => {
    const chosen = (JSON.parse(`[${list}]`) as string[]).flatMap((number) => ids.get(number) ?? []);
    return chosen.length === 0 ? 'false' : `${helper}(${JSON.stringify(chosen).slice(1, -1)})`;
  });
  const module = path.relative(path.dirname(file), 'test/mutation/switch.ts');
  const header = `import { installSwitch } from '${module}';\ninstallSwitch(${JSON.stringify(root)});\n`;
  fs.writeFileSync(path.join(root, file), header + code);
}
