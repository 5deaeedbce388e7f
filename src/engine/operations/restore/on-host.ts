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
import { resultOrError } from '../../live/failures.ts';
import { productNamed, SNAPSHOT_FORMATS } from '../../products/index.ts';
import { type HostServer, NoServerError, type ServerHints } from '../../sites/servers/find-server.ts';
import { SERVER_KINDS } from '../../sites/servers/find/kinds.ts';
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
    const { data, ownUser, server, neighbours } = await describeTarget(host, into);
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
    const besideSettings = new Map(neighbours.map(({ product, settings }) => [product.name, settings]));
    const report = await restoreSnapshot(
      { ...request, into: data.dataDir, server: found, besideSettings },
      REAL_FILES,
      built,
    );
    // The files get the owner of the directory. If that is root or it is missing, they get the user of its server.
    const user = ownUser === null ? ((server ?? findReplaced(neighbours, report))?.data.owner ?? null) : null;
    const owner = ownUser ?? user ?? 'root';
    if (request.act) {
      // Building can take minutes, and a server that was started meanwhile has made its own files.
      await requireEmpty(data, shown, true);
      await installData({ ...data, owner: user }, `${CHANGE}${request.now.getTime()}`, built);
    }
    const asRoot = 'If the server runs as another user, give them to that user before you start it';
    const note = `The files belong to ${owner}${owner === 'root' ? `. ${asRoot}` : ''}`;
    return { ...report, into: shown, host: host.name, notes: [...report.notes, note] };
  } finally {
    await lock?.release();
  }
}

interface Target {
  readonly data: HostData;
  /** The owner of the directory, unless that is root or the directory is missing. */
  readonly ownUser: string | null;
  /** The server whose data directory it is. */
  readonly server: HostServer | null;
  /** The servers whose data directory is beside it. It is usually meant to take the place of one of those. */
  readonly neighbours: readonly HostServer[];
}

async function describeTarget(host: Host, into: HostPath): Promise<Target> {
  const given = pathForScript(into);
  const [[home = '/', owned = '', kind] = []] = splitRecords(
    await runTask(host, `look at ${given}`, shellScript('operations/restore/shell/look-at-target.sh'), [given]),
    3,
  );
  const dataDir = path.posix.resolve(home, given);
  if (kind === 'file') throw notEmpty(`${into.host}:${dataDir}`, []);
  const servers = await findServers(host, dataDir);
  const server = servers.find(({ data }) => data.dataDir === dataDir) ?? null;
  const [name = '', uid = ''] = owned.split(' ');
  return {
    data: { ...(server?.data ?? { host, dataDir, walDir: null, only: null }), owner: null },
    ownUser: uid === '' || uid === '0' ? null : name === 'UNKNOWN' ? uid : name,
    server,
    neighbours: servers.filter(({ data }) => path.posix.dirname(data.dataDir) === path.posix.dirname(dataDir)),
  };
}

/** Returns the server with this data directory, or else the server of each product whose settings can be read. */
async function findServers(host: Host, dataDir: string): Promise<HostServer[]> {
  const find = async (kind?: ServerHints['kind']): Promise<HostServer[] | null> => {
    const found = await resultOrError(findServer(host, { kind, dataDir }));
    if (found instanceof HostError) throw found;
    return found instanceof NoServerError ? [] : found instanceof InspectorError ? null : [found];
  };
  const findEach = () => Promise.all(SERVER_KINDS.map(({ profile }) => find(productNamed(profile.kind).name)));
  // The paths of a server in a container are not those of the host.
  return (await find()) ?? (await findEach()).flatMap((found) => found ?? []).filter((each) => each.host === host);
}

/** Not every format shows its product, and the neighbour then has to be the only one. */
function findReplaced(neighbours: readonly HostServer[], { snapshot }: RestoreReport): HostServer | undefined {
  const kind = SNAPSHOT_FORMATS.get(snapshot.format)?.product ?? null;
  const fitting = neighbours.filter(({ product }) => kind === null || product.name === kind);
  return fitting.length === 1 ? fitting[0] : undefined;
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
