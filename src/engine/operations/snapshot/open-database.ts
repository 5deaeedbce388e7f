// Takes the snapshot of a server that runs on a deleted or replaced database, if its own way would copy the wrong file.
import fs from 'node:fs';
import path from 'node:path';
import { PartialError, UnreachableError } from '../../errors.ts';
import type { DownloadWatch, LiveCluster, SnapshotOffer } from '../../live/cluster.ts';
import { unlessFailed } from '../../live/failures.ts';
import { printable } from '../../model/control-characters.ts';
import type { Installation } from '../../model/host-rules.ts';
import { scratchDirectory } from '../../sites/paths/unpack-room.ts';
import { shellScript } from '../../system/shell-script.ts';
import { sleep } from '../../system/wait.ts';
import type { ClusterAccess } from '../../sites/servers/access.ts';
import type { HostServer } from '../../sites/servers/find-server.ts';
import { SERVER_KINDS } from '../../sites/servers/find/kinds.ts';
import { locateLostFiles } from '../observe/lost-files.ts';
import type { Viewpoint } from '../../sites/servers/viewpoints.ts';
import { identifyServers } from '../observe/probes.ts';
import type { SnapshotSource } from './save.ts';

/** A server commits what it has acknowledged in batches, by default every 100 ms. */
const COMMIT_MS = 300;
const ATTEMPTS = 3;
const CHANGED = 75;

interface Hosts {
  readonly servers: readonly HostServer[];
  readonly access: ClusterAccess;
}

interface OpenDatabase {
  readonly server: HostServer;
  readonly link: string;
  readonly viewpoint: Viewpoint;
  readonly toSnapshot: NonNullable<Installation['toSnapshot']>;
}

/** Gives `work` the source of a snapshot. That is the cluster itself, unless a server has lost its database. */
export async function withSnapshotSource<T>(
  cluster: LiveCluster,
  { servers, access }: Hosts,
  work: (source: SnapshotSource) => Promise<T>,
): Promise<T> {
  const lost = (await Promise.all(servers.map(findOpenDatabase))).filter((each) => each !== null);
  if (lost.length === 0) return work(cluster);
  const sound = servers.filter((server) => !lost.some((each) => each.server === server));
  const others = sound.length === 0 ? null : await unlessFailed(access.open(sound));
  const takeSnapshot: SnapshotSource['takeSnapshot'] = async (options) => {
    const preferred = others && (await unlessFailed(others.takeSnapshot(options)));
    const offer = preferred?.isCurrent === true ? preferred : await cluster.takeSnapshot(options);
    const ids = await Promise.all(lost.map(async ({ server }) => (await readState(server, access))?.memberId));
    const own = lost[ids.indexOf(offer.member)];
    return own === undefined ? offer : fromOpenDatabase(offer, own, access);
  };
  return work({ takeSnapshot }).finally(() => others?.close());
}

async function readState(server: HostServer, access: ClusterAccess) {
  return (await identifyServers([server], access))[0]?.state;
}

async function findOpenDatabase(server: HostServer): Promise<OpenDatabase | null> {
  const installation = SERVER_KINDS.find(({ profile }) => profile.kind === server.product.name)?.installation;
  if (installation?.toSnapshot === undefined) return null;
  const found = await locateLostFiles(server);
  if (!found.isKnown) return null;
  const { files, viewpoint } = found.value;
  const link = files.find((file) => file.path.endsWith(`/${installation.databases[0]}`))?.link;
  return link === undefined ? null : { server, link, viewpoint, toSnapshot: installation.toSnapshot };
}

/** While clients write, no copy of the file is whole. The server is then asked after all, and its answer is checked. */
function fromOpenDatabase(offer: SnapshotOffer, open: OpenDatabase, access: ClusterAccess): SnapshotOffer {
  const { server, toSnapshot } = open;
  const busy = () =>
    new UnreachableError(
      `the server on ${server.host.name} gives no snapshot of the database that it has open, ` +
        'and clients keep changing that file',
      'Do not stop the server. Stop its clients, such as the API servers of Kubernetes, and run this again',
    );
  return {
    ...offer,
    async *chunks(watch) {
      const copy = path.join(scratchDirectory(), 'database');
      try {
        yield* (await copyWhileQuiet(open, copy, watch)) ? toSnapshot(fs.createReadStream(copy)) : offer.chunks(watch);
      } finally {
        fs.rmSync(copy, { force: true });
      }
    },
    async vouchFor(revision) {
      const now = (await readState(server, access))?.revision ?? Infinity;
      if (revision === null || revision < (offer.revision ?? 0) || revision > now) throw busy();
    },
  };
}

/** Returns false if the server has written to the file during every attempt. */
async function copyWhileQuiet(
  { server, link, viewpoint }: OpenDatabase,
  copy: string,
  watch?: DownloadWatch,
): Promise<boolean> {
  const script = shellScript('operations/snapshot/shell/read-open-database.sh');
  for (let attempt = 0; attempt < ATTEMPTS; attempt += 1) {
    await sleep(COMMIT_MS);
    const output = fs.createWriteStream(copy, { mode: 0o600 });
    if (watch !== undefined) output.on('drain', watch.onProgress);
    const { code, stderr } = await viewpoint.run(script, [link], { output, ...(watch && { signal: watch.signal }) });
    if (code === 0) return true;
    if (code !== CHANGED)
      throw new PartialError(
        `cannot read ${link} on ${server.host.name}: ${printable(stderr.trim()) || `exit ${code}`}`,
        'Do not stop the server. Run the same command again',
      );
  }
  return false;
}
