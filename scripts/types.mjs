// Writes the types of the library into types/, for whoever imports the installed package: `npm pack` runs it.
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import process from 'node:process';

const root = path.resolve(import.meta.dirname, '..');
const target = path.join(root, 'types');
const all = fs.mkdtempSync(path.join(root, 'types.new-'));
const ENTRIES = ['engine/library/index.d.ts', 'engine/library/testing.d.ts'];

try {
  const compiler = path.join(root, 'node_modules/typescript/bin/tsc');
  const project = path.join(import.meta.dirname, 'tsconfig.types.json');
  execFileSync(process.execPath, [compiler, '-p', project, '--outDir', all], { stdio: 'inherit' });
  fs.rmSync(target, { recursive: true, force: true });
  // Only what can be reached: most of the engine is behind it, and no one's business.
  const reached = new Set(ENTRIES);
  for (const file of reached) {
    const text = fs
      .readFileSync(path.join(all, file), 'utf8')
      .replace(/(from\s+|import\()(['"])(\.{1,2}\/[^'"]+)\.ts\2/g, '$1$2$3.js$2');
    for (const [, name] of text.matchAll(/(?:from\s+|import\()['"](\.{1,2}\/[^'"]+)\.js['"]/g))
      reached.add(path.posix.join(path.posix.dirname(file), `${name}.d.ts`));
    // Packages are bundled, so their types are not installed with this one. Node's types may be missing too.
    const foreign = /(?:from\s+|import\()['"]([^.'"][^'"]*)['"]/.exec(text)?.[1];
    if (foreign !== undefined)
      throw new Error(`the public types reach ${file}, which imports ${foreign}: mark what leads there as @internal`);
    fs.mkdirSync(path.dirname(path.join(target, file)), { recursive: true });
    fs.writeFileSync(path.join(target, file), text);
  }
  process.stderr.write(`wrote the types of ${reached.size} files\n`);
} finally {
  fs.rmSync(all, { recursive: true, force: true });
}
