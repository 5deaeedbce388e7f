// Lets a program apply a log in the place where the copy will run, for an operator whose machine lacks that program.
import path from 'node:path';
import type { FindRemoteProgram, RemoteJob } from '../../disk/replay.ts';
import { InspectorError, RefusedError, UnreachableError } from '../../errors.ts';
import { resultOrError } from '../../live/failures.ts';
import { printable } from '../../model/control-characters.ts';
import type { CopyEnd, CopyPlace, NoCopyPlace } from '../../sites/copy/place.ts';
import { findCopyPlace } from '../../sites/platforms.ts';
import type { HostServer } from '../../sites/servers/find-server.ts';
import { type CopyHosts, estimateNeeds, putLeaderLast } from './copy-elsewhere.ts';

const SHOWN_CHARS = 400;

export function programsBeside(open: () => Promise<CopyHosts | null>): FindRemoteProgram {
  // A replay asks when it is planned, and again when it is made.
  const asked = new Map<HostServer, ReturnType<typeof findPlace>>();
  return async (fits) => {
    const hosts = await open();
    const reasons: string[] = [];
    for (const server of hosts === null ? [] : await putLeaderLast(hosts.servers, hosts.access)) {
      const asking = asked.get(server) ?? findPlace(server, null);
      asked.set(server, asking);
      const [place, host] = [await asking, server.host.name];
      const version = 'why' in place ? '' : (/\d+\.\d+\.\d+\S*/.exec(place.program.printed)?.[0] ?? 'unknown');
      if (!('why' in place) && fits(version))
        return { host, version, isContained: false, run: (job) => run(server, job) };
      reasons.push('why' in place ? place.why : `that of ${host} is ${version}`);
      if ('holdsForAll' in place) break;
    }
    return { reasons };
  };
}

async function findPlace(server: HostServer, directory: string | null): Promise<CopyPlace | NoCopyPlace> {
  const driver = server.product.server;
  if (driver?.elsewhere === undefined) return { why: `${server.host.name} has a server of ${server.product.title}` };
  const place = await resultOrError(findCopyPlace(server, estimateNeeds(driver, directory)));
  return place instanceof InspectorError ? { why: place.message } : place;
}

async function run(server: HostServer, { directory, result, prepare, timeoutMs }: RemoteJob): Promise<string> {
  const args = prepare(directory);
  const place = await findPlace(server, directory);
  if ('why' in place)
    throw new RefusedError(
      place.lacksRoom ? 'no-space' : 'no-copy',
      `the log cannot be applied: ${place.why}`,
      "Name another host, or the server's program on this machine with --binary",
    );
  let log = '';
  const onLog = (output: Buffer): void => void (log = (log + output.toString()).slice(-4 * SHOWN_CHARS));
  try {
    const placed = await place.start({ directory, args, onLog, onSent: () => undefined });
    const late = new Promise<CopyEnd>((end) => setTimeout(end, timeoutMs, { loss: 'it took too long' }).unref());
    const end = await Promise.race([placed.ended, late]);
    if ('loss' in end) throw new UnreachableError(end.loss, '');
    await placed.fetch(path.relative(directory, result));
    return `${place.name}, it said ${printable((log.trim().split('\n').at(-1) ?? '').slice(0, SHOWN_CHARS))}`;
  } catch (cause) {
    if (!(cause instanceof InspectorError)) throw cause;
    const problem = `the log could not be applied ${place.name}: ${cause.message}`;
    throw new RefusedError('no-copy', problem, 'Nothing was changed. Run the same command again', { cause });
  } finally {
    await place.clear();
  }
}
