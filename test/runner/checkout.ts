// What git says about the checkout.
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { ROOT } from './table.ts';

function git(root: string, ...words: string[]): string {
  return execFileSync('git', words, { cwd: root, encoding: 'utf8', stdio: ['ignore', 'pipe', 'pipe'] });
}

function listFiles(root: string, command: string, ...words: string[]): string[] {
  const names = git(root, command, '-z', ...words).split('\0');
  return names.filter((file) => file !== '');
}

const listUntracked = (root: string): string[] => listFiles(root, 'ls-files', '--others', '--exclude-standard');
const listDiffering = (root: string, commit: string): string[] =>
  listFiles(root, 'diff', '--name-only', '--no-renames', commit);

function digestFile(root: string, file: string): string {
  const isFile = fs.lstatSync(path.join(root, file), { throwIfNoEntry: false })?.isFile();
  return isFile ? digest(fs.readFileSync(path.join(root, file))) : '';
}

function digest(content: string | Buffer): string {
  return createHash('sha256').update(content).digest('hex');
}

/** The files that differ from the point at which the checkout left `base`, including new and deleted ones. */
export function listChangedFiles(base: string, root = ROOT): string[] {
  return [...listDiffering(root, git(root, 'merge-base', base, 'HEAD').trim()), ...listUntracked(root)];
}

/** The variables that choose tests, their seeds or their programs, or that make a test accept any output. */
const SETTING = /^(RAFT_INSPECTOR_|UPDATE_|CORE_|CHAOS_|MOCHA_OPTIONS$|(ETCD|CONSUL)_BINARY$)/;

/** The commit, followed by a digest of the uncommitted changes and the settings of the tests if there are any. */
export function nameCheckout(root = ROOT, env = process.env): string {
  const commit = git(root, 'rev-parse', 'HEAD').slice(0, 12);
  const files = listChangedFiles('HEAD', root).map((file) => [file, digestFile(root, file)]);
  const settings = Object.keys(env)
    .filter((name) => SETTING.test(name))
    .sort()
    .map((name) => [name, env[name]]);
  if (files.length + settings.length === 0) return commit;
  return `${commit}+${digest(JSON.stringify([files, settings])).slice(0, 8)}`;
}

/**
 * Returns a function that lists the files whose content has changed since this call. A file that appears later counts
 * only once git tracks it, because a build leaves temporary ones.
 */
export function watchCheckout(root = ROOT): () => string[] {
  const commit = git(root, 'rev-parse', 'HEAD').trim();
  const before = new Map(listChangedFiles(commit, root).map((file) => [file, digestFile(root, file)]));
  return () =>
    [...new Set([...before.keys(), ...listDiffering(root, commit)])].filter(
      (file) => before.get(file) !== digestFile(root, file),
    );
}
