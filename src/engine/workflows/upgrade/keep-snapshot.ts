// Takes the snapshot that is the last way back from an upgrade, and keeps it on a host.
import fs from 'node:fs';
import path from 'node:path';
import { CheckFailedError, InspectorError } from '../../errors.ts';
import type { LiveCluster } from '../../live/cluster.ts';
import { resultOrError } from '../../live/failures.ts';
import { showSize } from '../../model/measure-words.ts';
import { type DownloadedSnapshot, downloadSnapshot } from '../../operations/snapshot/save.ts';
import { machineOf } from '../../sites/containers/container-host.ts';
import { sendFile } from '../../sites/paths/send-file.ts';
import { scratchDirectory } from '../../sites/paths/unpack-room.ts';
import type { HostServer } from '../../sites/servers/find-server.ts';
import { runTask } from '../../sites/task.ts';
import { workIn } from '../../sites/data/change.ts';
import { listData } from '../../sites/data/listing.ts';
import { WORK_DIRECTORY } from '../../system/not-data.ts';
import { explainFullDisk } from '../../system/full-disk.ts';
import { shellScript } from '../../system/shell-script.ts';
import type { UpgradePlan, UpgradeSnapshot } from './upgrade-plan.ts';

/** The disk may be that of the server, which needs room for snapshots of its own. */
const ROOM_FACTOR = 4;
const SPARE_BYTES = 64 * 1024 ** 2;

/** Downloads and verifies a snapshot into a private directory, which is removed when this process ends. */
export async function fetchSnapshot(
  cluster: LiveCluster,
  progress: (text: string) => void,
): Promise<DownloadedSnapshot> {
  try {
    return await downloadSnapshot(cluster, path.join(scratchDirectory(), 'snapshot'), {
      shown: 'the snapshot',
      progress: (_done, _total, text) => progress(`saving ${text}`),
    });
  } catch (thrown) {
    const cause = explainFullDisk(thrown);
    if (cause instanceof InspectorError || (cause as NodeJS.ErrnoException).code === undefined) throw cause;
    throw new CheckFailedError(`it cannot be stored on this machine: ${(cause as Error).message}`, '', { cause });
  }
}

/** Stores it on the first host that can take it. @throws {InspectorError} The failure of the first one. */
export async function keepSnapshot(
  taken: DownloadedSnapshot,
  servers: readonly HostServer[],
  plan: UpgradePlan,
): Promise<UpgradeSnapshot> {
  const failures: InspectorError[] = [];
  for (const server of servers) {
    const file = await resultOrError(storeOn(server, taken, plan));
    if (file instanceof InspectorError) failures.push(file);
    else return { file, bytes: taken.bytes, sha256: taken.sha256, takenAt: new Date(taken.takenAtMs).toISOString() };
  }
  throw failures[0] ?? new CheckFailedError('no host can be used', '');
}

async function chooseOnVolume(data: HostServer['data']): Promise<string> {
  const work = data.mayBeDeleted === true ? workIn(await listData(data)) : WORK_DIRECTORY;
  return path.posix.join(data.dataDir, `${work}-snapshots`);
}

/** Returns `host:path`. An earlier snapshot of the same plan is removed once this one is complete. */
async function storeOn({ host: own, data }: HostServer, taken: DownloadedSnapshot, plan: UpgradePlan): Promise<string> {
  const machine = machineOf(own);
  const host = machine ?? own;
  // Of a pod, only the volume lasts.
  const onVolume = machine === null ? await chooseOnVolume(data) : '';
  const script = shellScript('workflows/upgrade/shell/snapshot-room.sh');
  const [blocks, blockSize, directory] = (await runTask(host, 'make room for a snapshot', script, [onVolume])).split(
    '\n',
  );
  const [free, needed] = [Number(blocks) * Number(blockSize), ROOM_FACTOR * fs.statSync(taken.path).size + SPARE_BYTES];
  if (!(free >= needed))
    throw new CheckFailedError(
      `${host.name} has ${showSize(free)} free, and should have ${showSize(needed)} (recover clean may free some)`,
      '',
    );
  const prefix = `${directory}/${plan.kind}-${plan.from.replaceAll(/[^\w.-]/g, '-')}-${plan.planId.slice(0, 8)}-`;
  const file = `${prefix}${new Date(taken.takenAtMs).toISOString().replaceAll(/\D/g, '')}.snap`;
  await sendFile(host, taken, file);
  await host.run('for old in "$1"*.snap; do [ "$old" = "$2" ] || rm -f -- "$old"; done', [prefix, file]);
  return `${host.target}:${file}`;
}
