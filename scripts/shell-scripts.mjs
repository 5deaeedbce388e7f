// The shell scripts under src/engine. The builds carry them as text, and `shellScript` reads them from there.
import fs from 'node:fs';
import path from 'node:path';

/** Returns the `define` that holds all scripts. */
export function inlineShellScripts(root) {
  const engine = path.join(root, 'src/engine');
  const names = fs.readdirSync(engine, { recursive: true, encoding: 'utf8' }).filter((name) => name.endsWith('.sh'));
  const texts = names
    .sort()
    .map((name) => [name.replaceAll(path.sep, '/'), fs.readFileSync(path.join(engine, name), 'utf8')]);
  return { __RAFT_INSPECTOR_SHELL__: JSON.stringify(JSON.stringify(Object.fromEntries(texts))) };
}
