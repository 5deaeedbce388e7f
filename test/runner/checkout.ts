// What git says about the checkout.
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { ROOT } from './table.ts';

function git(root: string, ...words: string[]): string {
  return execFileSync('git', words, { cwd: root, encoding: 'utf8', stdio: ['ignore', 'pipe', 'pipe'] });
}

/** The files that differ from the point at which the checkout left `base`, including new and deleted ones. */
export function listChangedFiles(base: string, root = ROOT): string[] {
  const fork = git(root, 'merge-base', base, 'HEAD').trim();
  const tracked = git(root, 'diff', '--name-only', '--no-renames', '-z', fork);
  const untracked = git(root, 'ls-files', '--others', '--exclude-standard', '-z');
  return (tracked + untracked).split('\0').filter((file) => file !== '');
}

/** The commit, followed by a digest of the uncommitted changes if there are any. */
export function nameCheckout(root = ROOT): string {
  const commit = git(root, 'rev-parse', 'HEAD').slice(0, 12);
  const changed = listChangedFiles('HEAD', root);
  if (changed.length === 0) return commit;
  const digest = createHash('sha256');
  for (const file of changed) {
    const isFile = fs.lstatSync(path.join(root, file), { throwIfNoEntry: false })?.isFile();
    digest.update(`${file}\0`).update(isFile ? fs.readFileSync(path.join(root, file)) : '\0');
  }
  return `${commit}+${digest.digest('hex').slice(0, 8)}`;
}
