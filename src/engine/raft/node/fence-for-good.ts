import path from 'node:path';
import { replaceDurably } from '../../system/durable.ts';
import { REAL_FILES } from '../../system/file-ops.ts';
import { encodeFence } from '../native/fence-record.ts';
import { FENCE_FILE } from '../native/layout.ts';
import { OlderDiskError } from '../ports/damage.ts';

/**
 * Prevents a member whose disk was rolled back from starting again. A later leader might not know of the rollback, and
 * would count its acknowledgements.
 */
export function fenceForGood(dataDir: string, error: Error): void {
  if (!(error instanceof OlderDiskError)) return;
  const fence = { why: error.message, clusterId: null, generation: null, planId: null, at: new Date().toISOString() };
  try {
    replaceDurably(REAL_FILES, path.join(dataDir, FENCE_FILE), encodeFence(fence), 0o600);
  } catch {
    // The member stops anyway, and the leader will tell it again.
  }
}
