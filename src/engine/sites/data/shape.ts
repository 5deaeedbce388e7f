import { STORES } from '../../products/index.ts';
import type { Host } from '../host.ts';

/** The data of one member on a host. The directories may be mount points, links, or missing. */
export interface HostData {
  readonly host: Host;
  readonly dataDir: string;
  readonly walDir: string | null;
  /** The names in `dataDir` that belong to the member, if the program keeps other things there too; otherwise null. */
  readonly only: readonly string[] | null;
  /** The user that the server runs as, who owns new directories. Null if that is root or unknown. */
  readonly owner: string | null;
  /** The `uid:gid` for the first files in a directory that belongs to root, if the server is not run by root. */
  readonly firstOwner?: string | null;
  /** Set if the server's image may delete all of `dataDir` at a start, so that nothing is safe in it. */
  readonly mayBeDeleted?: boolean;
  /** Compresses the files on their way, if the host has gzip. That is slower than a fast network. */
  readonly prefersCompression?: boolean;
}

// The store is not known before its files have been read, so the descriptions of all stores are used together.
const LAYOUTS = STORES.map((store) => store.recovery.layout);

/** The names of the directories in which servers keep their data. Links with other names are not followed. */
export const STORE_DIRECTORIES = [...new Set(LAYOUTS.flatMap((layout) => layout.directories))];

/** Where a copy of a data directory holds the files of a separate log directory. */
export const LOG_PLACE = LAYOUTS.find((layout) => layout.movableLog !== null)?.movableLog ?? 'wal';

const KEY_FILE = /\.(?:key|pem|p12|pfx)$/;
const UNFINISHED = /\.(?:tmp|part)(?:\/|$)/;

/** Whether a file holds keys or tokens. Such a file is never read or moved. */
export function isKeyFile(file: string): boolean {
  return KEY_FILE.test(file) || isProductKeyFile(file);
}

/** Whether it is one of the key files that servers write themselves. */
export function isProductKeyFile(file: string): boolean {
  return LAYOUTS.some((layout) => layout.keyFiles.some((pattern) => pattern.test(file)));
}

/** Whether a file only reserves space or was never finished, so that a copy does not need it. */
export function isSpareFile(file: string): boolean {
  return UNFINISHED.test(file) || LAYOUTS.some((layout) => layout.spareFiles.some((pattern) => pattern.test(file)));
}

/** Whether a recovery can be planned from parts of this file. */
export function mayStayPartial(file: string): boolean {
  return LAYOUTS.some((layout) => layout.partialFiles?.some((pattern) => pattern.test(file)));
}

/** Whether this may be the database that a server opens first, which the start blocker replaces. */
export function isMainFile(file: string): boolean {
  return STORES.some((store) => store.reading.mainFiles.some((pattern) => pattern.test(file)));
}

/** `host:dataDir`. */
export function placeName({ host, dataDir }: Pick<HostData, 'host' | 'dataDir'>): string {
  return `${host.target}:${dataDir}`;
}
