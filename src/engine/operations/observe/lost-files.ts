// Asks the system whether a running server still has the files open that its next start would find.
import path from 'node:path';
import { type Fact, observed, unknown } from '../../cluster/fact.ts';
import { listViewpoints, type Viewpoint } from '../../sites/servers/viewpoints.ts';
import { refuseLastCopies } from '../../cluster/may-stop.ts';
import { InspectorError } from '../../errors.ts';
import { splitRecords } from '../../sites/task.ts';
import { resultOrError } from '../../live/failures.ts';
import type { Installation } from '../../model/host-rules.ts';
import { findLostFiles, isDeleted, type LostFile } from '../../model/lost-files.ts';
import { shellScript } from '../../system/shell-script.ts';
import { sleep } from '../../system/wait.ts';
import type { HostServer } from '../../sites/servers/find-server.ts';
import { SERVER_KINDS } from '../../sites/servers/find/kinds.ts';
import { knownDataDir } from '../../sites/servers/find/only-asked.ts';

/** A server that replaces its own database opens the new file well within this time. */
const REPLACE_MS = 1000;
const LIMITS = { timeoutMs: 30_000, maxBytes: 8 * 1024 ** 2 };

export interface FoundLostFiles {
  readonly files: readonly LostFile[];
  /** Where their links can be read. */
  readonly viewpoint: Viewpoint;
}

/** Changes nothing. A server that is not running has lost no files. */
export async function readLostFiles(server: HostServer): Promise<Fact<readonly LostFile[]>> {
  const found = await locateLostFiles(server);
  return found.isKnown ? observed(found.value.files) : found;
}

export async function locateLostFiles(server: HostServer): Promise<Fact<FoundLostFiles>> {
  const installation = SERVER_KINDS.find(({ profile }) => profile.kind === server.product.name)?.installation;
  if (installation === undefined) return unknown('it is not known which files it keeps open');
  if (knownDataDir(server) === null) return unknown('its data directory is not known');
  const places = listHeldFiles(installation, server.movedFrom ?? server.data.dataDir, server.data.walDir);
  const viewpoints = await resultOrError(listViewpoints(server));
  if (viewpoints instanceof InspectorError) return unknown(viewpoints.message);
  let reason = 'no shell in its container can list its open files';
  for (const viewpoint of viewpoints) {
    const files = await confirmLostFiles(viewpoint, places);
    if (files.isKnown) return observed({ files: files.value, viewpoint });
    reason = files.reason;
  }
  return unknown(reason);
}

/** The paths at which a server with these directories may keep a file open. */
export function listHeldFiles({ heldFiles }: Installation, dataDir: string, walDir: string | null): string[] {
  return heldFiles.map((file) => {
    const name = path.posix.basename(file);
    return walDir !== null && name.startsWith('*') ? path.posix.join(walDir, name) : path.posix.join(dataDir, file);
  });
}

/** Looks twice if a file is missing, because the server may be about to open the one that it has put in its place. */
export async function confirmLostFiles(
  viewpoint: Viewpoint,
  places: readonly string[],
  pause: (ms: number) => Promise<unknown> = sleep,
): Promise<Fact<readonly LostFile[]>> {
  const first = await lookForLostFiles(viewpoint, places);
  if (!first.isKnown || first.value.length === 0) return first;
  await pause(REPLACE_MS);
  const second = await lookForLostFiles(viewpoint, places);
  return second.isKnown ? second : first;
}

export async function lookForLostFiles(
  viewpoint: Viewpoint,
  places: readonly string[],
): Promise<Fact<readonly LostFile[]>> {
  const { run, pids, group = '', isOutside = false } = viewpoint;
  if (pids?.length === 0) return observed([]);
  const directories = isOutside ? [] : [...new Set(places.map((place) => path.posix.dirname(place)))];
  const args = [pids?.join(' ') ?? '', group, ...directories];
  const result = await resultOrError(run(shellScript('sites/shell/open-files.sh'), args, LIMITS));
  if (result instanceof InspectorError) return unknown(result.message);
  if (result.code !== 0) return unknown('the system has no /proc');
  const records = splitRecords(result.stdout, 4);
  const open = records
    .filter(([, descriptor]) => descriptor !== '')
    .map(([pid, descriptor, shown = '', place]) => ({
      link: `/proc/${pid}/fd/${descriptor}`,
      shown,
      isInPlace: isOutside ? !isDeleted(shown) : place !== '',
    }));
  const lost = findLostFiles(open, places);
  if (lost.length > 0 || open.some(({ isInPlace }) => isInPlace)) return observed(lost);
  return unknown(
    open.length < records.length ? 'its open files may not be read without root' : 'its database was not seen open',
  );
}

/**
 * The guard of every command that stops these servers and has no other copy of their data at hand.
 * @throws {RefusedError} `deleted-files`.
 */
export async function refuseStops(servers: readonly HostServer[]): Promise<void> {
  const holders = await Promise.all(
    servers.map(async (server) => ({ name: server.host.name, state: null, lostFiles: await readLostFiles(server) })),
  );
  const refusal = refuseLastCopies(holders);
  if (refusal !== null) throw refusal;
}
