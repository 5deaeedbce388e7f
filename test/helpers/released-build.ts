import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { ROOT } from './cli.ts';
import { temporaryDirectoryBeside } from './temporary-directory.ts';

/** The releases whose embedded engine has no lineage ids and a lower feature level. The first one is version 0.1.0. */
export const EARLY_RELEASES = ['f47823b', '582d6975'] as const;

/** The first release that has `recover run`. */
export const RUN_RELEASE = '1a525ec8';

/** The release whose unfinished recoveries, on hosts and in a StatefulSet, every later version finishes and undoes. */
export const CASE_RELEASE = '9ea5cd4c';

export const RELEASES = [...EARLY_RELEASES, RUN_RELEASE, CASE_RELEASE] as const;

/** Version 0.4.0, the first release that has `etcd-salvage`. Every later version applies its plans. */
export const SALVAGE_RELEASE = 'a07ea5fc';

/** Version 0.5.0, whose unfinished changes every later version finishes. */
export const LAST_RELEASE = 'e13928fb';

type Release = (typeof RELEASES)[number] | typeof SALVAGE_RELEASE | typeof LAST_RELEASE;

/** Builds a released version of this tool once, from its history: for members that still run it. */
export function releasedBuild(commit: Release = 'f47823b'): { bin: string } | { missing: string } {
  // The build links to the packages of this checkout, so it cannot serve another checkout or outlive this one.
  const packages = fs.realpathSync(path.join(ROOT, 'node_modules'));
  const checkout = createHash('sha256').update(packages).digest('hex').slice(0, 12);
  const directory = path.join(os.tmpdir(), `raft-inspector-${commit}-${checkout}`);
  const bin = path.join(directory, 'bin/run.js');
  if (fs.existsSync(bin)) return { bin };
  const run = (program: string, words: string[], cwd: string): Buffer =>
    execFileSync(program, words, { cwd, stdio: ['ignore', 'pipe', 'pipe'], maxBuffer: 1 << 30 });
  try {
    run('git', ['cat-file', '-e', `${commit}^{commit}`], ROOT);
  } catch {
    return { missing: `the release cannot be built: this checkout has no history (commit ${commit})` };
  }
  // Whole or not at all: another test process may need it in the same moment.
  const aside = temporaryDirectoryBeside(directory);
  try {
    run('git', ['archive', '-o', path.join(aside, 'source.tar'), commit], ROOT);
    run('tar', ['-xf', 'source.tar'], aside);
    fs.symlinkSync(packages, path.join(aside, 'node_modules'));
    run(process.execPath, ['scripts/build.mjs'], aside);
    fs.renameSync(aside, directory);
  } catch (error) {
    fs.rmSync(aside, { recursive: true, force: true });
    if (!fs.existsSync(bin)) throw error;
  }
  return { bin };
}
