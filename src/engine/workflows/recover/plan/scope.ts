import path from 'node:path';
import { findLayout } from '../../../products/hashicorp/disk/layout.ts';
import { type FileOps, REAL_FILES } from '../../../system/file-ops.ts';
import { withinScope } from '../../../system/scope.ts';
import type { RecoveryPlan } from '../../../model/plan.ts';

/**
 * What belongs to the Raft member in a directory that its program shares with other things: a Nomad agent keeps its
 * jobs' files there, a Consul agent its services. Null where all of it is the member's.
 */
export function memberScope(dataDir: string): string[] | null {
  const layout = findLayout(dataDir);
  if (layout === null || (layout.program !== 'consul' && layout.program !== 'nomad')) return null;
  const raft = path.posix.dirname(layout.log);
  if (raft === '.') return null;
  return [raft.replace(/\/wal$/, ''), ...(layout.nodeId === null ? [] : [layout.nodeId])];
}

/** The files of a plan's member, and all others elsewhere. */
export function memberOps({ scope }: Pick<RecoveryPlan, 'scope'>, dataDir: string, ops: FileOps = REAL_FILES): FileOps {
  return scope === undefined ? ops : withinScope(ops, dataDir, scope);
}
