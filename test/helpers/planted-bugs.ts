import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { build, type Plugin } from 'esbuild';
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
      onLoad({ filter: /\.ts$/ }, (source) => {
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

/**
 * Imports a module of the tests. It and all it imports are bundled with those changes; the sources stay as they are. A
 * bundle also runs faster than what the loader makes of single files.
 * @param file From the root of the repository.
 */
export async function importWithBugs<Module>(file: string, ids: readonly string[]): Promise<Module> {
  const source = path.join(ROOT, file);
  const edits = ids.flatMap((id) => {
    const bug = PLANTED_BUGS[id];
    assert.ok(bug !== undefined, `there is no bug ${id}; there are ${Object.keys(PLANTED_BUGS).join(', ')}`);
    return bug.edits;
  });
  const planted = new Set<Edit>();
  fs.mkdirSync(path.join(ROOT, 'build'), { recursive: true });
  const directory = temporaryDirectory('planted-', path.join(ROOT, 'build')); // inside the repository: packages are found from there
  try {
    const outfile = path.join(directory, 'module.mjs');
    await build({
      entryPoints: [source],
      outfile,
      bundle: true,
      packages: 'external',
      format: 'esm',
      target: 'node20.19',
      platform: 'node',
      logLevel: 'silent',
      plugins: [plant(edits, planted)],
    });
    const missed = edits.filter((edit) => !planted.has(edit)).map((edit) => edit.file);
    assert.deepEqual(missed, [], `${file} does not import the files of these bugs`);
    return (await import(pathToFileURL(outfile).href)) as Module;
  } finally {
    fs.rmSync(directory, { recursive: true, force: true });
  }
}
