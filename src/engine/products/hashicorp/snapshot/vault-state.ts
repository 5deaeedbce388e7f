import { CorruptDataError } from '../../../errors.ts';
import { BoltFile } from '../../../formats/bbolt/file.ts';
import type { FileSource } from '../../../system/file-source.ts';
import { learnerIds, voterIds } from '../disk/configuration.ts';
import { checkVaultPages } from '../disk/vault-pages.ts';
import { readVaultState } from '../disk/vault-state.ts';
import { blankReport, CheckList, concluded, type Verified } from '../../../disk/snapshots/check-list.ts';
import path from 'node:path';

/**
 * Verifies Vault's `vault.db`, which takes the place of its snapshots. bbolt pages have no checksums, so a file with a
 * sound structure is still unverifiable.
 */
export function verifyVaultState(source: FileSource, target: string): Verified {
  const list = new CheckList(source.name);
  const state = readVaultState(path.dirname(target), path.basename(target));
  for (const { byteOffset, problem } of findPageProblems(source)) list.fail('pages', problem, byteOffset);
  if (list.checks.length === 0) list.pass('pages', 'all pages reachable, none twice');
  if (state === null)
    list.unknown(
      'position',
      'does not say which entry it has applied',
      'Is it a new server? inspect member shows what its log holds',
    );
  list.unknown(
    'checksum',
    'is the state of a Vault server, which carries no checksum',
    'Save one that does: vault operator raft snapshot save',
  );
  const servers = state?.servers ?? null;
  return concluded(
    {
      ...blankReport(target, 'vault-state', source.size),
      term: state?.term ?? null,
      index: state?.index ?? null,
      confState: servers && { voters: voterIds(servers), learners: learnerIds(servers) },
    },
    list,
  );
}

function findPageProblems(source: FileSource): { byteOffset: number; problem: string }[] {
  try {
    const bolt = BoltFile.open(source);
    const { problems } = checkVaultPages(bolt, source.name);
    return (problems.length > 0 ? problems : bolt.fileProblems()).slice(0, 5);
  } catch (error) {
    if (!(error instanceof CorruptDataError)) throw error;
    return [{ byteOffset: error.byteOffset, problem: error.problem }];
  }
}
