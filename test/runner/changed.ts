// Finds the slow tests that a change touches.
import fs from 'node:fs';
import path from 'node:path';
import { estimateSeconds, limitSeconds } from './schedule.ts';
import { ROOT, type Row } from './table.ts';

/** Tests start these by their path, so no import leads to them. */
const SCRIPT = /^test\/.*\.(sh|pl|mjs|cjs)$/;

/** The files that a file imports by a relative path. */
export function readImports(file: string): string[] {
  const text = fs.existsSync(path.join(ROOT, file)) ? fs.readFileSync(path.join(ROOT, file), 'utf8') : '';
  const found = text.matchAll(/(?:\bfrom |\bimport ?\(?)'(\.{1,2}\/[^']+)'/g);
  return [...found].map(([, relative = '']) => path.join(path.dirname(file), relative));
}

/**
 * A row is touched by a change below a path that it covers, in a file of the tests that it loads, or in a source file
 * that it imports itself. The imports of source files are not followed, because they lead nearly everywhere.
 * The hooks of mocha count as loaded by every row, and a script as loaded with any file in its folder.
 */
export function findTouched(rows: readonly Row[], changed: readonly string[], importsOf = readImports): Row[] {
  if (listHooks().some((hook) => changed.includes(hook))) return [...rows];
  const scriptFolders = new Set(changed.filter((each) => SCRIPT.test(each)).map(findScriptFolder));
  return rows.filter(({ file, covers }) => {
    const loaded = new Set([file]);
    for (const each of loaded) {
      if (!each.startsWith('test/')) continue;
      for (const imported of importsOf(each)) if (each === file || imported.startsWith('test/')) loaded.add(imported);
    }
    if ([...loaded].some((each) => scriptFolders.has(path.dirname(each)))) return true;
    return changed.some((each) => loaded.has(each) || covers.some((covered) => isBelow(each, covered)));
  });
}

/**
 * The rows nearest to a change that fit the time of `test:changed`. A row whose own file has changed is always taken.
 * Then come those that import a changed file, and those whose names share rare words with the changed paths. Among
 * equals the main journeys of CI come first, and then the short rows.
 */
export function takeNearest(touched: readonly Row[], changed: readonly string[], importsOf = readImports): Row[] {
  const stemsOf = (text: string) => new Set(text.match(/[a-z]{3,}/g)?.map((word) => word.slice(0, 5)));
  const stems = new Map(touched.map((row) => [row, stemsOf(row.id)]));
  const weightOf = (stem: string): number => 1 / [...stems.values()].filter((each) => each.has(stem)).length;
  const named = stemsOf(changed.join(' ').replaceAll(/\b(src\/engine|src|test)\b/g, ''));
  const scored = touched.map((row) => {
    const shared = [...stems.get(row)!].filter((stem) => named.has(stem));
    const imported = importsOf(row.file).some((file) => changed.includes(file)) ? 1 : 0;
    return { row, score: shared.reduce((sum, stem) => sum + weightOf(stem), imported) };
  });
  const isMain = ({ tier }: Row): number => Number(tier === 'ci');
  scored.sort((a, b) => b.score - a.score || isMain(b.row) - isMain(a.row) || a.row.seconds - b.row.seconds);
  const taken = touched.filter(({ file }) => changed.includes(file));
  for (const { row } of scored)
    if (!taken.includes(row) && estimateSeconds([...taken, row]) <= limitSeconds('changed')) taken.push(row);
  return taken;
}

/** The settings of mocha, and the files that they make it load. */
function listHooks(): string[] {
  const settings = JSON.parse(fs.readFileSync(path.join(ROOT, '.mocharc.json'), 'utf8')) as { require: string[] };
  return ['.mocharc.json', ...settings.require.map((file) => path.normalize(file))];
}

/** The nearest folder with TypeScript, because scripts may have a folder of their own. */
function findScriptFolder(file: string): string {
  const folder = path.dirname(file);
  const names = fs.existsSync(path.join(ROOT, folder)) ? fs.readdirSync(path.join(ROOT, folder)) : [];
  return folder === 'test' || names.some((name) => name.endsWith('.ts')) ? folder : findScriptFolder(folder);
}

export function isBelow(file: string, place: string): boolean {
  return file === place || file.startsWith(`${place}/`);
}
