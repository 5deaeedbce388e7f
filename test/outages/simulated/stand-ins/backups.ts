// Stand-ins for the snapshot of a world, and for the data that is restored from it. No log is replayed.
import { chooseRevision } from '../../../../src/engine/model/revision.ts';
import type { SnapshotFileReport } from '../../../../src/engine/model/snapshot-file.ts';
import type * as restoring from '../../../../src/engine/operations/restore/restore.ts';
import { stage } from '../current.ts';
import { compact, copyDisk, type Disk, lastOf, raiseRevision, revisionOf, votersOf } from '../world.ts';
import fs from './fs.ts';

export async function verifyForRestore({ file }: { file: string }): Promise<SnapshotFileReport> {
  const { backup, isEtcd, product } = stage().world;
  const voters = votersOf(backup!);
  return {
    path: file,
    format: isEtcd ? 'etcd-db' : `${product}-archive`,
    verdict: 'verified',
    ...{ term: lastOf(backup!).term, index: lastOf(backup!).index },
    ...{ bytes: 1, checks: [], entriesPast: null, parts: [], formatVersion: null, takenAt: null },
    confState: { voters: voters.map(({ id }) => id), learners: [] },
    peerAddresses: Object.fromEntries(voters.map(({ id, address }) => [id, [address]])),
    state: isEtcd ? { revision: revisionOf(backup!), keys: backup!.keys.length, hash: null } : null,
  };
}

export const restoreSnapshot: typeof restoring.restoreSnapshot = async (request) => {
  const { world } = stage();
  const { file, into, addresses, revisions, now, bumpRevision: by } = request;
  const machine = world.machines.find(({ address }) => addresses.includes(address))!;
  const memberId = world.newId(machine);
  const disk: Disk = { ...copyDisk(world.backup!), memberId, isRestored: true, lineage: world.newKey() };
  if (world.isEtcd) disk.clusterId = `${memberId}-cluster`;
  compact(disk, [{ id: memberId, address: machine.address }]);
  const isRaised = world.isEtcd && revisions?.replacesCluster === true;
  if (isRaised)
    raiseRevision(disk, chooseRevision({ own: revisionOf(disk), known: revisions.known, nowMs: now.getTime(), by }));
  fs.mkdirSync(into, { recursive: true });
  fs.writeFileSync(`${into}/disk`, JSON.stringify(disk));
  const snapshot = await verifyForRestore({ file });
  return { snapshot, member: { id: memberId }, ...(isRaised && { bumpedRevision: revisionOf(disk) }) } as never;
};

export const rehearseSnapshot = async () => ({ verdict: 'pass', detail: 'it serves', restoreMs: 1, checks: [] });
export const chooseReplay = async () => ({});
export const checkAgainstBackup = async () => null;
