import path from 'node:path';
import { replaceDurably } from '../../system/durable.ts';
import { REAL_FILES } from '../../system/file-ops.ts';
import { encodeFence } from '../native/fence-record.ts';
import { FENCE_FILE } from '../native/layout.ts';
import { OlderDiskError } from '../ports/damage.ts';

/**
 * Keeps a member whose disk went back in time from being started again: another leader may not know what this one knew,
 * and would count on the disk.
 */
export function fenceForGood(dataDir: string, error: Error): void {
  if (!(error instanceof OlderDiskError)) return;
  const fence = { why: error.message, clusterId: null, generation: null, planId: null, at: new Date().toISOString() };
  try {
    replaceDurably(REAL_FILES, path.join(dataDir, FENCE_FILE), encodeFence(fence), 0o600);
  } catch {
    // It ends in any case, and the leader tells it again.
  }
}
