import { execFileSync } from 'node:child_process';
import crypto from 'node:crypto';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { temporaryDirectory, temporaryDirectoryBeside } from './temporary-directory.ts';
import { copyTree } from './copy-tree.ts';

const CASES = path.resolve(import.meta.dirname, '../../fixtures/cases/etcd-read');
const CACHE = process.env['RAFT_INSPECTOR_CORPUS_CACHE'] ?? path.join(os.tmpdir(), 'raft-inspector-corpus');

/** Every archive with its members. */
export const READ_CASES = [
  ['db-behind-snapshot', 'cp-1'],
  ['power-loss', 'cp-1'],
  ['power-loss', 'cp-2'],
  ['power-loss', 'cp-3'],
  ['removed-member', 'cp-3'],
  ['restored-member', 'cp-1'],
  ['restored-member', 'cp-2'],
  ['corrupt-alarm', 'cp-1'],
  ['nospace-alarm', 'n1'],
  ['snapshot-count-1', 'n1'],
  ['zombie-members', 'zr35'],
  ['unpadded-records', 'cp-1'],
  ['huge-record', 'm1'],
  ['refused-changes', 'm1'],
  ['second-learner', 'm5'],
  ['updated-learner', 'm4'],
  ['rolled-back', 'm1'],
  ['rolled-back', 'm2'],
  ['forced-alone', 'm1'],
  ['forced-alone', 'm2'],
  ['two-backups', 'm1'],
  ['two-backups', 'm2'],
] as const;

/** The directory of one member of `fixtures/cases/etcd-read/<name>.tar.gz`, unpacked once; treat it as read-only. */
export function readCase(name: string, member: string): string {
  const archive = path.join(CASES, `${name}.tar.gz`);
  const mark = crypto.createHash('sha256').update(fs.readFileSync(archive)).digest('hex').slice(0, 12);
  const target = path.join(CACHE, `etcd-read--${name}-${mark}`);
  if (!fs.existsSync(target)) {
    fs.mkdirSync(CACHE, { recursive: true });
    const aside = temporaryDirectoryBeside(target);
    execFileSync('tar', ['-xzf', archive, '-C', aside]);
    try {
      fs.renameSync(aside, target);
    } catch (error) {
      if (!fs.existsSync(target)) throw error; // another process was faster
      fs.rmSync(aside, { recursive: true, force: true });
    }
  }
  return path.join(target, member);
}

/** A private copy, holes kept; the caller removes its parent. */
export function copyOf(directory: string, parent = temporaryDirectory('raft-inspector-copy-')): string {
  copyTree(directory, parent);
  return path.join(parent, path.basename(directory));
}
