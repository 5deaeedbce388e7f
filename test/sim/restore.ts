import { SNAPSHOT_DIRECTORY } from '../../src/engine/raft/native/layout.ts';
import { SNAPSHOT_SUFFIX } from '../../src/engine/raft/native/snapshot-layout.ts';
import type { NamedSnapshot } from '../../src/engine/raft/ports/storage.ts';
import { planNativeRestore, recoveredId } from '../../src/engine/raft/storage/bootstrap.ts';
import { SnapshotFileStore } from '../../src/engine/raft/storage/snapshot-files.ts';
import type { Cluster } from './cluster.ts';
import { SimDisk } from './disk.ts';
import { inviteOldMembers } from './guests.ts';
import type { Host } from './host.ts';
import { LogDirectory } from './log-directory.ts';
import { Prng } from './prng.ts';
import { LATER_LIFE, laterSeed, TERM_STEP, WHY } from './second-life.ts';
import { SimProcess } from './sim-process.ts';
import type { Past, SimulationResult } from './simulation-options.ts';
import { runSeed } from './simulation.ts';

/** A snapshot on the disk of a member of an earlier run. */
interface Backup {
  readonly cluster: Cluster;
  readonly source: Host;
  readonly snapshot: NamedSnapshot;
}

/**
 * Restores one backup of a run twice. The first cluster grows among the original members, and ends in a power cut. The
 * second one has the same generation, first member and term, and meets the members of the first.
 * @returns The runs up to the first with a violation; none if no intact disk has a snapshot.
 */
export async function runRestores({ seed, cluster }: SimulationResult, keepLines = 0): Promise<SimulationResult[]> {
  const backups = [...cluster.hosts.values()]
    .filter((host) => host.isWhole)
    .flatMap((source) => source.truth.disk.snapshots.map((snapshot) => ({ cluster, source, snapshot })));
  if (backups.length === 0) return [];
  const prng = Prng.fromSeed(seed).split('backup');
  const backup = prng.pick(backups);
  // Under faults, a cluster of one often does not grow, and then leaves no members that could return.
  const plan = { ...LATER_LIFE, endsInQuorumLoss: true, ...(prng.chance(0.5) && { faults: [] }) };
  const first = await runSeed({ seed: laterSeed(seed, 1), past: restoreOf(backup, cluster, 2000), plan, keepLines });
  if (first.violations.length > 0) return [first];
  const past = restoreOf(backup, first.cluster, 3000);
  return [first, await runSeed({ seed: laterSeed(seed, 2), past, plan: LATER_LIFE, keepLines })];
}

function restoreOf(backup: Backup, before: Cluster, idsAfter: number): Past {
  const { source, snapshot } = backup;
  const generation = backup.cluster.common.generation + 1;
  return {
    cluster: backup.cluster,
    upTo: snapshot.index,
    generation,
    idsAfter,
    begin: async (cluster, { prng, prepare, settle }) => {
      const host = cluster.addHost(recoveredId(source.id, generation, new Set()));
      prepare(host);
      cluster.addAddress(host.id, source.address);
      await settle(restoreOnto(host, cluster, backup, prng.split('restore')));
      const isFirst = before === backup.cluster;
      cluster.world.counters.hit(isFirst ? 'restored' : 'restored-twice');
      inviteOldMembers(cluster, before, isFirst ? source.id : host.id, prng.split('guests'));
    },
  };
}

/** Saves the snapshot as `snapshot save` does, and makes a data directory of it with the shipped edit. */
async function restoreOnto(host: Host, { world, common }: Cluster, backup: Backup, prng: Prng): Promise<void> {
  const { source, snapshot } = backup;
  const process = new SimProcess(world, host.id, host, prng, null, () => undefined);
  const old = new SimDisk(world, 'backup');
  old.restore(source.disk.image());
  const pieces: Uint8Array[] = [];
  for await (const piece of new SnapshotFileStore(old.open(process)).raw(snapshot.id, backup.cluster.common))
    pieces.push(new Uint8Array(piece));
  const disk = host.disk.open(process);
  await disk.makeDirectory(SNAPSHOT_DIRECTORY);
  const file = await disk.open(`${SNAPSHOT_DIRECTORY}/${snapshot.id}${SNAPSHOT_SUFFIX}`, 'create');
  await file.write(0, Buffer.concat(pieces));
  await file.sync();
  await disk.syncDirectory(SNAPSHOT_DIRECTORY);
  const { manifest } = await new SnapshotFileStore(disk).open(snapshot.id);
  const { operations } = planNativeRestore(manifest, {
    to: { clusterId: common.clusterId, generation: common.generation, memberId: host.id, name: host.id },
    address: source.address,
    term: manifest.term + TERM_STEP,
    wallClockMs: 0,
    why: { ...WHY, source: snapshot.id },
  });
  const log = new LogDirectory(world, 'restore', () => undefined);
  await log.store.open(process).transact(operations);
  host.adopt({ ...host.image(), raft: log.image() });
}
