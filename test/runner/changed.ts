// Finds the slow tests that a change touches.
import fs from 'node:fs';
import path from 'node:path';
import { ROOT, type Row } from './table.ts';

/** The files that a file imports by a relative path. */
export function readImports(file: string): string[] {
  const text = fs.existsSync(path.join(ROOT, file)) ? fs.readFileSync(path.join(ROOT, file), 'utf8') : '';
  const found = text.matchAll(/(?:\bfrom |\bimport ?\(?)'(\.{1,2}\/[^']+)'/g);
  return [...found].map(([, relative = '']) => path.join(path.dirname(file), relative));
}

/**
 * A row is touched by a change below a path that it covers, in a file of the tests that it loads, or in a source file
 * that it imports itself. The imports of source files are not followed, because they lead nearly everywhere.
 */
export function findTouched(rows: readonly Row[], changed: readonly string[], importsOf = readImports): Row[] {
  return rows.filter(({ file, covers }) => {
    const loaded = new Set([file]);
    for (const each of loaded) {
      if (!each.startsWith('test/')) continue;
      for (const imported of importsOf(each)) if (each === file || imported.startsWith('test/')) loaded.add(imported);
    }
    return changed.some((each) => loaded.has(each) || covers.some((covered) => isBelow(each, covered)));
  });
}

export function isBelow(file: string, place: string): boolean {
  return file === place || file.startsWith(`${place}/`);
}
