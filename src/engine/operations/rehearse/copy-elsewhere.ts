// Runs the server of a copy beside one of the operator's servers. Its driver starts it as it would on this machine, and
// reaches it at the same ports on this machine's loopback.
import { EventEmitter } from 'node:events';
import { PassThrough } from 'node:stream';
import { InspectorError, RefusedError } from '../../errors.ts';
import { resultOrError, unlessFailed } from '../../live/failures.ts';
import { ChildServer, type Launch, type ServerProcess } from '../../live/servers/child-server.ts';
import type { ServerDriver } from '../../live/servers/driver.ts';
import { listenAt } from '../../live/servers/guard.ts';
import { type Rehearsable, type RestoredCopy, UnprovenError } from '../../live/servers/rehearsal.ts';
import type { Progress } from '../../model/reading.ts';
import { stateBytes } from '../../model/snapshot-file.ts';
import type { Product } from '../../products/product.ts';
import type { CopyEnd, CopyNeeds, CopyPlace, NoCopyPlace } from '../../sites/copy/place.ts';
import { findCopyPlace } from '../../sites/platforms.ts';
import type { ClusterAccess } from '../../sites/servers/access.ts';
import type { HostServer } from '../../sites/servers/find-server.ts';
import { listFiles } from '../../system/tree.ts';
import { SPARE_BYTES } from './rehearse.ts';

/** The servers that the operator has named. The `hosts` of an opened cluster fit. */
export interface CopyHosts {
  readonly servers: readonly HostServer[];
  readonly access: ClusterAccess;
}

const ASK_MS = 3000;
/** The exit code after SIGKILL. */
const KILLED = 137;
/** What a server needs without any data. */
const BASE_BYTES = 256 * 1024 ** 2;

export class CopyElsewhere {
  place: CopyPlace | null = null;
  /** Set if the server was taken away, which says nothing about its data. */
  loss: string | null = null;

  constructor(private readonly progress: Progress | undefined) {}

  /**
   * Takes the first of the servers beside which the copy can run. One that leads is tried last.
   * @param whyNotHere A clause.
   * @throws {UnprovenError} @throws {RefusedError} `no-space`.
   */
  async prepare(product: Product, copy: RestoredCopy, hosts: CopyHosts, whyNotHere: string): Promise<Rehearsable> {
    const driver = product.server as ServerDriver;
    const obstacles: NoCopyPlace[] = [];
    const servers = hosts.servers.filter((server) => server.product.name === product.name);
    if (servers.length === 0) obstacles.push({ why: `the named hosts have no server of ${product.title}` });
    const needs = estimateNeeds(driver, copy.scratch, stateBytes(copy.snapshot));
    for (const server of await putLeaderLast(servers, hosts.access)) {
      this.progress?.(0, 1, `look for room beside ${server.host.name}`);
      const place = await resultOrError(findCopyPlace(server, needs));
      if (place instanceof InspectorError || 'why' in place) {
        obstacles.push('why' in place ? place : { why: place.message });
        if ('holdsForAll' in place) break;
        continue;
      }
      const isolation = { kind: 'namespace', detail: `the server ran ${place.name}, ${place.cut}` } as const;
      const isolator = { isolation, isConfined: true, guard: null, launch: this.launchIn(place, copy.scratch) };
      const prepared = await driver.prepareRehearsal({ ...copy, elsewhere: { program: place.program, isolator } });
      if ('why' in prepared) obstacles.push(prepared);
      else {
        this.place = place;
        return prepared;
      }
    }
    const reasons = [...new Set([whyNotHere, ...obstacles.map(({ why }) => why)])].join('; ');
    if (!obstacles.some(({ lacksRoom }) => lacksRoom)) throw new UnprovenError(`the copy can run nowhere: ${reasons}`);
    const hint = "Name a host with more memory too, or use a Linux machine that has the server's program";
    throw new RefusedError('no-space', `there is no room for the copy: ${reasons}`, hint);
  }

  private launchIn(place: CopyPlace, directory: string): Launch {
    // The variables of this machine mean nothing there, and may hold secrets.
    return async (name, _file, args, { ports }) => {
      const process = new PlacedProcess(place);
      const child = new ChildServer(process, name);
      const onSent = (bytes: number, total: number): void => this.progress?.(bytes, total, `copy ${place.name}`);
      const onLog = (output: Buffer): void => void process.stdout.emit('data', output);
      const server = await resultOrError(place.start({ directory, args, onLog, onSent }));
      if (server instanceof InspectorError) {
        process.kill();
        throw new UnprovenError(`the copy could not be started ${place.name}: ${server.message}`);
      }
      const listeners = await listenAt(ports, (socket, at) => server.carry(socket, ports[at] ?? 0));
      void child.exited.then(() => listeners.close());
      void server.ended.then((ended) => {
        const end =
          'code' in ended && ended.code === KILLED ? { loss: 'it was killed, perhaps for lack of memory' } : ended;
        if ('loss' in end && !process.isEnding) this.loss = `the copy ${place.name} was lost: ${end.loss}`;
        process.end(end);
      });
      return child;
    };
  }
}

/** It counts as ended only when its place has been cleared. */
class PlacedProcess extends EventEmitter implements ServerProcess {
  readonly stdout = new PassThrough();
  readonly stderr = null;
  exitCode: number | null = null;
  signalCode: NodeJS.Signals | null = null;
  isEnding = false;

  constructor(private readonly place: CopyPlace) {
    super();
  }

  kill(): boolean {
    this.end(null);
    return true;
  }

  end(end: CopyEnd | null): void {
    if (this.isEnding) return;
    this.isEnding = true;
    void this.place.clear().then(() => {
      if (end !== null && 'code' in end) this.exitCode = end.code;
      else this.signalCode = 'SIGKILL';
      this.emit('exit');
    });
  }
}

/**
 * Besides its data, the server may write a snapshot of it.
 * @param directory Null while there is no data.
 * @param heldBytes The size of its state. By default, that of its files.
 */
export function estimateNeeds({ elsewhere }: ServerDriver, directory: string | null, heldBytes?: number): CopyNeeds {
  const bytes = (directory === null ? [] : listFiles(directory)).reduce(
    (sum, { facts }) => sum + facts.allocatedBytes,
    0,
  );
  return {
    programs: elsewhere?.programs ?? [],
    fileBytes: 2 * bytes + SPARE_BYTES,
    memoryBytes: BASE_BYTES + (elsewhere?.memoryPerByte ?? 1) * (heldBytes ?? bytes),
  };
}

export async function putLeaderLast(
  servers: readonly HostServer[],
  access: ClusterAccess,
): Promise<readonly HostServer[]> {
  if (servers.length < 2) return servers;
  const states = await Promise.all(servers.map((server) => unlessFailed(access.ask(server, ASK_MS))));
  const leads = (server: HostServer): number => Number(states[servers.indexOf(server)]?.isLeader === true);
  return servers.toSorted((a, b) => leads(a) - leads(b));
}
