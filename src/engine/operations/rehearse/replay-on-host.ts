// Lets the program of a server apply a log on its own host, for an operator whose machine lacks that program. It works on
// a copy in a directory of its own, and never sees the member's files.
import crypto from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { finished } from 'node:stream/promises';
import type { FindRemoteProgram, RemoteJob, RemoteProgram } from '../../disk/replay.ts';
import { runInImage } from '../../sites/inside-server.ts';
import { CheckFailedError, RefusedError } from '../../errors.ts';
import type { HostRehearsalRules } from '../../live/servers/driver.ts';
import { printable } from '../../model/control-characters.ts';
import { FREE_SPACE_ON_HOST } from '../../model/free-space.ts';
import { firstSetting } from '../../model/host-rules.ts';
import { showSize } from '../../model/measure-words.ts';
import { rootOf } from '../../sites/data/change.ts';
import { listData, type Listing } from '../../sites/data/listing.ts';
import type { HostRunOptions } from '../../sites/host.ts';
import type { HostServer } from '../../sites/servers/find-server.ts';
import { runTask } from '../../sites/task.ts';
import { WORK_DIRECTORY } from '../../system/not-data.ts';
import { shellScript } from '../../system/shell-script.ts';
import { listFiles } from '../../system/tree.ts';
import { installedProgram, placeArguments, reasonIn, serverPid } from './on-host.ts';
import { SPARE_BYTES } from './rehearse.ts';

const ROOM = `${WORK_DIRECTORY}-replay`;
const VERSION_MS = 60_000;
const SHOWN_CHARS = 400;

/** Asks the servers in this order, and each only once. That changes nothing on them. */
export function programsOn(servers: readonly HostServer[]): FindRemoteProgram {
  const asked = new Map<HostServer, ReturnType<typeof findProgram>>();
  return async (fits) => {
    const reasons: string[] = [];
    for (const server of servers) {
      const asking = asked.get(server) ?? findProgram(server);
      asked.set(server, asking);
      const found = await asking;
      if (typeof found !== 'string' && fits(found.version)) return found;
      reasons.push(typeof found === 'string' ? found : `that of ${found.host} is ${found.version}`);
    }
    return { reasons };
  };
}

/** Returns the reason if the program of this server cannot be used. */
async function findProgram(server: HostServer): Promise<HostProgram | string> {
  const { host, product } = server;
  const rules = product.server?.onHost;
  if (rules === undefined) return `${product.title} cannot be run on ${host.name}`;
  const listing = await listData(server.data);
  const result = await (host.abilities.hasServerProgram
    ? host.run(shellScript('operations/rehearse/shell/replay-version.sh'), [
        ...placeArguments(listing),
        installedProgram(server),
        serverPid(server, listing),
        rules.versionFlag,
      ])
    : runInImage(host, [containedProgram(server, rules), rules.versionFlag], VERSION_MS));
  const version = result.code === 0 ? /\d+\.\d+\.\d+\S*/.exec(result.stdout)?.[0] : undefined;
  if (version !== undefined) return new HostProgram(server, rules, listing, version);
  return host.abilities.hasServerProgram
    ? reasonIn(result, host.name)
    : `that of ${host.name} can be used only while its container runs`;
}

function containedProgram({ launch }: HostServer, { processName }: HostRehearsalRules): string {
  return launch?.start.find((word) => path.posix.basename(word) === processName) ?? processName;
}

class HostProgram implements RemoteProgram {
  readonly host: string;
  readonly isContained: boolean;
  private readonly room: string;

  constructor(
    private readonly server: HostServer,
    private readonly rules: HostRehearsalRules,
    private readonly listing: Listing,
    readonly version: string,
  ) {
    this.host = server.host.name;
    this.isContained = !server.host.abilities.hasServerProgram;
    // A data directory that root has created could not be used by the server.
    const isMissing = !this.isContained && rootOf(listing) === undefined;
    this.room = `${server.data.dataDir}${isMissing ? '' : '/'}${ROOM}`;
  }

  async run({ directory, result, prepare, timeoutMs }: RemoteJob): Promise<string> {
    // Scripts may see the volume of a container at another path than its server does.
    const dataDir = firstSetting(this.server.settings, 'data-dir') ?? this.server.data.dataDir;
    const args = prepare(this.isContained ? `${dataDir}/${ROOM}/run` : '.');
    const files = listFiles(directory);
    // An interrupted command may have left its copy.
    await this.remove();
    await this.refuseLackOfRoom(files.reduce((sum, { facts }) => sum + facts.bytes, 0));
    try {
      for (const { path: file } of files) {
        const input = fs.createReadStream(path.join(directory, file));
        const digest = await this.call(shellScript('operations/rehearse/shell/replay-put.sh'), [file], { input });
        await this.compare(path.join(directory, file), digest);
      }
      await this.call(shellScript('operations/rehearse/shell/replay-give.sh'), []);
      const lines = (await this.start(args, timeoutMs)).trim().split('\n');
      await this.fetch(path.relative(directory, result), result);
      const fatal = lines.find((line) => this.rules.fatalMarks.some((mark) => line.includes(mark)));
      return `on ${this.host}, it said ${printable((fatal ?? lines.at(-1) ?? '').slice(0, SHOWN_CHARS))}`;
    } finally {
      // This must not hide the error of a host that has gone.
      await this.remove().catch(() => undefined);
    }
  }

  /** Returns the end of the program's output. */
  private async start(args: readonly string[], timeoutMs: number): Promise<string> {
    const { server, rules, listing } = this;
    if (this.isContained) {
      const { stdout, stderr } = await runInImage(server.host, [containedProgram(server, rules), ...args], timeoutMs);
      return stdout + stderr;
    }
    const words = [installedProgram(server), serverPid(server, listing), String(Math.ceil(timeoutMs / 1000)), ...args];
    return this.call(shellScript('operations/rehearse/shell/replay-run.sh'), words, { mayLeaveProcesses: true });
  }

  private async fetch(file: string, local: string): Promise<void> {
    const script = shellScript('operations/rehearse/shell/replay-take.sh');
    const output = fs.createWriteStream(local, { mode: 0o600 });
    await Promise.all([this.call(script, ['cat', file], { output }), finished(output)]);
    await this.compare(local, await this.call(script, ['sha256sum', file]));
  }

  private async compare(local: string, printed: string): Promise<void> {
    const digest = crypto.createHash('sha256');
    for await (const chunk of fs.createReadStream(local)) digest.update(chunk as Buffer);
    if (printed.startsWith(digest.digest('hex'))) return;
    throw new CheckFailedError(
      `${path.basename(local)} differs from its copy in ${this.room} on ${this.host}`,
      'No data was changed. Run the same command again',
    );
  }

  /** The db grows by what the log holds. A full disk would stop the server that uses it. */
  private async refuseLackOfRoom(bytes: number): Promise<void> {
    const { freeBytes } = await listData(this.server.data);
    const needed = 2 * bytes + SPARE_BYTES;
    if (freeBytes >= needed) return;
    throw new RefusedError(
      'no-space',
      `${this.host} has ${showSize(freeBytes)} free, and the replay there needs ${showSize(needed)}`,
      `No data was changed. ${FREE_SPACE_ON_HOST}. Or name a server program on this machine with --binary`,
    );
  }

  private async remove(): Promise<void> {
    await this.call('rm -rf -- "$1"', []);
  }

  private call(script: string, args: readonly string[], options?: HostRunOptions): Promise<string> {
    const [, owner = ''] = placeArguments(this.listing);
    return runTask(this.server.host, 'replay the log', script, [this.room, owner, ...args], options);
  }
}
