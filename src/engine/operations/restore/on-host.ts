import path from 'node:path';
import { InspectorError, RefusedError } from '../../errors.ts';
import { finishInterruptedChange, type HostData, installData } from '../../sites/data.ts';
import { unfinishedJournal } from '../../sites/data/change.ts';
import { listData } from '../../sites/data/listing.ts';
import { type Host, HostError } from '../../sites/host.ts';
import { lockHosts } from '../../sites/lock.ts';
import { runTask, splitRecords } from '../../sites/task.ts';
import { commandText } from '../../model/command.ts';
import type { HostPath } from '../../sites/paths/host-path.ts';
import { hostOf, pathForScript } from '../../sites/paths/remote-files.ts';
import { scratchDirectory } from '../../sites/paths/unpack-room.ts';
import { REAL_FILES } from '../../system/file-ops.ts';
import { shellScript } from '../../system/shell-script.ts';
import type { HostServer } from '../../sites/servers/find-server.ts';
import { refuseStops } from '../observe/lost-files.ts';
import { findServer } from '../../sites/platforms.ts';
import { operatorName } from '../steps/operator.ts';
import { notEmpty, type RestoreOrder, type RestoreReport, restoreSnapshot } from './restore.ts';

const CHANGE = 'restore-';

/**
 * Restores a snapshot into a directory on a host, which must be missing or empty. The member is built and checked on
 * this machine, and then installed completely or not at all.
 * @throws {RefusedError} Like `restoreSnapshot`, and `hosts-locked`.
 */
export async function restoreOnHost(request: Omit<RestoreOrder, 'into'>, into: HostPath): Promise<RestoreReport> {
  const host = hostOf(into);
  const lock = request.act ? await lockHosts([host], `${operatorName()}, snapshot restore`) : null;
  try {
    const { data, owner, server, storeSettings } = await describeTarget(host, into);
    const shown = `${into.host}:${data.dataDir}`;
    await refuseStops(server === null ? [] : [server]);
    await requireEmpty(data, shown, request.act);
    if (server !== null && (await server.service.isRunning()))
      throw new RefusedError(
        'process-running',
        `the server on ${host.name} is running, and ${data.dataDir} is its data directory`,
        'Stop it, and run this command again',
      );
    const built = path.join(scratchDirectory(), 'member');
    const found = server === null ? undefined : { host: host.name, settings: server.settings };
    const report = await restoreSnapshot(
      { ...request, into: data.dataDir, server: found, storeSettings },
      REAL_FILES,
      built,
    );
    if (request.act) {
      // Building can take minutes, and a server that was started meanwhile has made its own files.
      await requireEmpty(data, shown, true);
      await installData(data, `${CHANGE}${request.now.getTime()}`, built);
    }
    const asRoot = 'If the server runs as another user, give them to that user before you start it';
    const note = `The files belong to ${owner}${owner === 'root' ? `. ${asRoot}` : ''}`;
    return { ...report, into: shown, host: host.name, notes: [...report.notes, note] };
  } finally {
    await lock?.release();
  }
}

/** The files get the owner of the directory. If that is root or it is missing, they get the user of its server. */
async function describeTarget(
  host: Host,
  into: HostPath,
): Promise<{ data: HostData; owner: string; server: HostServer | null } & Pick<RestoreOrder, 'storeSettings'>> {
  const given = pathForScript(into);
  const [[home = '/', owned = '', kind] = []] = splitRecords(
    await runTask(host, `look at ${given}`, shellScript('operations/restore/shell/look-at-target.sh'), [given]),
    3,
  );
  const dataDir = path.posix.resolve(home, given);
  if (kind === 'file') throw notEmpty(`${into.host}:${dataDir}`, []);
  const found = await findServer(host, {}).catch((error: unknown) => {
    if (error instanceof InspectorError && !(error instanceof HostError)) return null;
    throw error;
  });
  const server = found?.data.dataDir === dataDir ? found : null;
  const isBeside = found !== null && path.posix.dirname(found.data.dataDir) === path.posix.dirname(dataDir);
  const [name = '', uid = ''] = owned.split(' ');
  const own = uid === '' || uid === '0' ? null : name === 'UNKNOWN' ? uid : name;
  const user = own === null && isBeside ? found.data.owner : null;
  const data = { ...(server?.data ?? { host, dataDir, walDir: null, only: null }), owner: user };
  // A directory beside the server's own is usually meant to take its place.
  return { data, owner: own ?? user ?? 'root', server, storeSettings: isBeside ? found.settings : undefined };
}

/** @throws {RefusedError} `not-empty`, also if this call has just finished an interrupted restore. */
async function requireEmpty(data: HostData, shown: string, act: boolean): Promise<void> {
  const listing = await listData(data);
  const open = unfinishedJournal(listing);
  if (open?.name.startsWith(`change-${CHANGE}`) === true) {
    if (!act) return;
    await finishInterruptedChange(data);
    throw new RefusedError(
      'not-empty',
      `${shown} is now complete: this run finished the last step of an earlier one`,
      `Check it: ${commandText('inspect member', [shown])}. To restore another snapshot, name another directory`,
    );
  }
  const names = new Set(listing.files.map((file) => file.path.split('/')[0] ?? ''));
  if (names.size > 0 || open !== undefined) throw notEmpty(shown, [...names]);
}
