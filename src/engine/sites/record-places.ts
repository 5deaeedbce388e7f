// The places in which the record of a change is kept for other operators.
import crypto from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { CheckFailedError } from '../errors.ts';
import type { MachineMark } from '../model/change-record.ts';
import { makeDirectories, readSmallFile, replaceDurably } from '../system/durable.ts';
import { REAL_FILES } from '../system/file-ops.ts';
import { orElse } from '../system/or-else.ts';
import { shellScript } from '../system/shell-script.ts';
import { stateDirectory } from '../system/state-directory.ts';
import { machineOf } from './containers/container-host.ts';
import type { Host, HostResult } from './host.ts';
import { parseHolder } from './lock-holder.ts';
import { parseMachineMark } from './machine-mark.ts';
import type { HostServer } from './servers/find-server.ts';
import type { RecordPlace } from './transport.ts';
import { transportOf } from './transports.ts';

const MAX_FILE_BYTES = 8 * 1024 ** 2;
const MAX_FILES = 8;
const STATE_ON_HOSTS = '/var/lib/raft-inspector';
/** A host that has just failed must not hold up a step for long. */
const CALL_MS = 8000;

type RecordedServer = Pick<HostServer, 'host' | 'product' | 'data'>;

/** Returns the one place that a platform has for all of these servers, or else one for each of them. */
export async function placesBeside(servers: readonly RecordedServer[]): Promise<RecordPlace[]> {
  const shared = await sharedPlaceOf(servers.map(({ host }) => host));
  if (shared !== undefined) return [shared];
  return servers.map(({ host, product, data }) => {
    // A machine may run several clusters.
    const name = recordName(product.name, host.container === undefined ? data.dataDir : host.name.replace(/^.*\//, ''));
    const machine = machineOf(host);
    return machine === null ? placeOnThisMachine(name) : placeOnHost(machine, name);
  });
}

/** The one place that a platform has for all of these hosts. It is found even if none of their servers is. */
export async function sharedPlaceOf(hosts: readonly Host[]): Promise<RecordPlace | undefined> {
  return hosts[0] && transportOf(hosts[0].target).record?.(hosts);
}

/** The place for a cluster whose hosts are not named. Only this user's later commands find it. */
export function placeWithoutHosts(product: string, clusterId: string): RecordPlace {
  return placeOnThisMachine(recordName(product, clusterId));
}

function recordName(product: string, subject: string): string {
  return `${product}-${crypto.hash('sha256', subject).slice(0, 12)}`;
}

function placeOnHost(host: Host, record: string): RecordPlace {
  const output = ({ code, stdout, stderr }: HostResult): string => {
    if (code === 0) return stdout;
    throw new CheckFailedError(stderr.trim().split('\n')[0] || `exit ${code}`, '');
  };
  let machine: MachineMark | null = null;
  return {
    name: host.name,
    locate: (name) => `${host.name}:${STATE_ON_HOSTS}/changes/${record}/${name}`,
    knownAs: () => ({ name: host.name, machine }),
    async read() {
      const args = [record, String(MAX_FILE_BYTES)];
      const limits = { maxBytes: MAX_FILES * MAX_FILE_BYTES, timeoutMs: 4 * CALL_MS };
      const printed = output(await host.run(shellScript('sites/shell/record-read.sh'), args, limits));
      const [mark = '', ...parts] = printed.split('\0');
      machine = parseMachineMark(mark);
      return new Map(parts.flatMap((name, at) => (at % 2 === 0 && name ? [[name, parts[at + 1] ?? ''] as const] : [])));
    },
    async write(name, text) {
      const bytes = Buffer.byteLength(text);
      if (bytes > MAX_FILE_BYTES) throw new CheckFailedError('the record is too large', '');
      const args = [record, name, String(bytes)];
      output(await host.run(shellScript('sites/shell/record-write.sh'), args, { inputText: text, timeoutMs: CALL_MS }));
    },
    readHolder: async () =>
      parseHolder(output(await host.run(shellScript('sites/shell/lock-read.sh'), [], { timeoutMs: CALL_MS }))),
  };
}

function placeOnThisMachine(record: string): RecordPlace {
  const directory = path.join(stateDirectory(), 'changes', record);
  const attempt = async <T>(work: () => T): Promise<T> => {
    try {
      return work();
    } catch (cause) {
      throw new CheckFailedError((cause as Error).message, '', { cause });
    }
  };
  const readFile = (name: string): [string, string] => [
    name,
    readSmallFile(REAL_FILES, path.join(directory, name), MAX_FILE_BYTES)?.toString() ?? '',
  ];
  const listFiles = (): string[] =>
    orElse(() => fs.readdirSync(directory), []).filter((name) => name.endsWith('.json'));
  return {
    name: directory,
    isPrivate: true,
    locate: (name) => path.join(directory, name),
    read: () => attempt(() => new Map(listFiles().slice(0, MAX_FILES).map(readFile))),
    write: (name, text) =>
      attempt(() => {
        makeDirectories(REAL_FILES, directory, 0o700);
        replaceDurably(REAL_FILES, path.join(directory, name), text, 0o600);
      }),
  };
}
