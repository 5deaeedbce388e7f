import { createHash } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { RefusedError } from '../engine/errors.ts';
import { verifySnapshotPath } from '../engine/disks/readers/snapshots/index.ts';
import type { ClusterKind } from '../engine/live/cluster.ts';
import type { SnapshotFileReport } from '../engine/model/snapshot-file.ts';
import type { UpgradePlan } from '../engine/upgrade/upgrade-plan.ts';
import { isWholeCopy } from '../engine/disks/readers/snapshots/check-list.ts';

/** What `snapshot save` writes for each kind of cluster. */
const FORMATS: Readonly<Record<ClusterKind, SnapshotFileReport['format']>> = {
  etcd: 'etcd-db',
  consul: 'consul-archive',
  nomad: 'nomad-archive',
  vault: 'vault-archive',
  native: 'native',
};

/**
 * Reads the snapshot that should bring the old version back if nothing else does, to the last byte.
 * @throws {RefusedError} `snapshot-unfit` when it is not whole, or of another kind of cluster.
 */
export async function snapshotOfPlan(file: string, kind: ClusterKind): Promise<UpgradePlan['snapshot']> {
  const { reports, findings } = await verifySnapshotPath(file);
  const [report] = reports;
  const wrong = findings.find(({ severity }) => severity === 'error')?.message;
  const problem =
    report === undefined || !isWholeCopy(report)
      ? (wrong ?? `${file} is not a whole snapshot`)
      : reports.length > 1 || report.format !== FORMATS[kind]
        ? `${file} is not a snapshot that ${kind} takes`
        : null;
  if (report === undefined || problem !== null)
    throw new RefusedError(
      'snapshot-unfit',
      problem ?? `${file} cannot be used`,
      'Take a new one: raft-inspector snapshot save -o <file>',
    );
  const hash = createHash('sha256');
  let bytes = 0;
  for await (const piece of fs.createReadStream(file)) {
    hash.update(piece as Buffer);
    bytes += (piece as Buffer).length;
  }
  return { file: path.resolve(file), bytes, sha256: hash.digest('hex'), takenAt: report.takenAt };
}
