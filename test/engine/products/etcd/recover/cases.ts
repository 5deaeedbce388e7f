import { execFileSync } from 'node:child_process';
import path from 'node:path';
import type { EtcdMinor } from '../../../../helpers/etcd-binaries.ts';
import { temporaryDirectory } from '../../../../helpers/temporary-directory.ts';

/** A member whose log is made anew, and what the result holds. */
export interface RecoverCase {
  folder: string;
  member: string;
  minor: EtcdMinor;
  /** In the notes of the plan. */
  why: RegExp;
  keys: number;
}

export const RECOVER_CASES: readonly RecoverCase[] = [
  {
    folder: 'damaged-db-34',
    member: 'cp-2',
    minor: '3.4',
    why: /its db is damaged \(page \d+ lies outside/,
    keys: 651,
  },
  { folder: 'removed-member-35', member: 'cp-3', minor: '3.5', why: /this member was removed/, keys: 61 },
  { folder: 'refused-learner-3516', member: 'm1', minor: '3.5', why: /Log and snapshot are rebuilt/, keys: 1 },
  { folder: 'learner-refused-then-voter-35', member: 'm5', minor: '3.5', why: /are rebuilt/, keys: 30 },
  { folder: 'updated-learner-3530', member: 'm4', minor: '3.5', why: /would refuse to promote it/, keys: 1 },
  { folder: 'large-record-34', member: 'm1', minor: '3.4', why: /entry 9 has 11000030 bytes/, keys: 1 },
];

const HOME = path.resolve(import.meta.dirname, '../../../../../fixtures/cases/etcd-recover');

/** Unpacks the member into a directory of its own; the caller removes its parent. */
export function unpackRecoverCase({ folder, member }: RecoverCase): string {
  const root = temporaryDirectory('raft-inspector-case-');
  execFileSync('tar', ['-xzf', path.join(HOME, folder, `${member}.tar.gz`), '-C', root]);
  return path.join(root, member);
}
