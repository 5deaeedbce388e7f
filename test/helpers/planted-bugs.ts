import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { build, type Plugin } from 'esbuild';
import { inlineShellScripts } from '../../scripts/shell-scripts.mjs';
import { PLANTED_BUGS } from '../sim/bugs/all.ts';
import type { Edit } from '../sim/bugs/planted-bug.ts';
import { ROOT } from './cli.ts';
import { temporaryDirectory } from './temporary-directory.ts';

/** What the files of edits are relative to. */
export const ENGINE = path.join(ROOT, 'src/engine/raft');

/** @throws {AssertionError} When the text is not there exactly once: the bug has to follow the source. */
export function carryOut(contents: string, { file, text, instead }: Edit): string {
  const parts = contents.split(text);
  assert.equal(parts.length, 2, `${file} holds this text ${parts.length - 1} times, not once: ${text}`);
  return parts.join(instead);
}

/** Changes the sources while they are read. */
function plant(edits: readonly Edit[], planted: Set<Edit>): Plugin {
  return {
    name: 'planted-bugs',
    setup({ onLoad }) {
      if (edits.length === 0) return;
      onLoad({ filter: new RegExp(edits.map(({ file }) => path.basename(file)).join('|')) }, (source) => {
        const own = edits.filter(({ file }) => path.join(ENGINE, file) === source.path);
        if (own.length === 0) return undefined;
        let contents = fs.readFileSync(source.path, 'utf8');
        for (const edit of own) {
          contents = carryOut(contents, edit);
          planted.add(edit);
        }
        return { contents, loader: 'ts' };
      });
    },
  };
}

/** A module with all that it imports, in one temporary file. */
export interface Bundle extends Disposable {
  readonly file: string;
}

/**
 * Bundles a module of the tests with these bugs in the engine; the sources stay as they are. A bundle also runs faster
 * than what the loader makes of single files.
 * @param files From the root of the repository. The bundle has the exports of all of them.
 */
export async function bundleWithBugs(files: readonly string[], ids: readonly string[]): Promise<Bundle> {
  const edits = ids.flatMap((id) => {
    const bug = PLANTED_BUGS[id];
    assert.ok(bug !== undefined, `there is no bug ${id}; there are ${Object.keys(PLANTED_BUGS).join(', ')}`);
    return bug.edits;
  });
  return bundleWithEdits(files, edits);
}

export async function bundleWithEdits(files: readonly string[], edits: readonly Edit[]): Promise<Bundle> {
  const planted = new Set<Edit>();
  fs.mkdirSync(path.join(ROOT, 'build'), { recursive: true });
  const directory = temporaryDirectory('planted-', path.join(ROOT, 'build')); // inside the repository: packages are found from there
  const remove = (): void => fs.rmSync(directory, { recursive: true, force: true });
  try {
    const outfile = path.join(directory, 'module.mjs');
    await build({
      stdin: { contents: files.map((file) => `export * from './${file}';`).join('\n'), resolveDir: ROOT },
      outfile,
      bundle: true,
      packages: 'external',
      format: 'esm',
      target: 'node20.19',
      platform: 'node',
      define: inlineShellScripts(ROOT),
      logLevel: 'silent',
      plugins: [plant(edits, planted)],
    });
    const missed = edits.filter((edit) => !planted.has(edit)).map((edit) => edit.file);
    assert.deepEqual(missed, [], `the files of these bugs are not imported by ${files.join(', ')}`);
    return { file: outfile, [Symbol.dispose]: remove };
  } catch (error) {
    remove();
    throw error;
  }
}

export async function importWithBugs<Module>(file: string, ids: readonly string[]): Promise<Module> {
  using bundle = await bundleWithBugs([file], ids);
  return (await import(pathToFileURL(bundle.file).href)) as Module;
}
