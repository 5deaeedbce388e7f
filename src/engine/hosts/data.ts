import type { Host } from './host.ts';

/** The data of one member on a host. The directories may be mount points, links, or missing. */
export interface HostData {
  readonly host: Host;
  readonly dataDir: string;
  readonly walDir: string | null;
  /** The names in `dataDir` that belong to the member, if the program keeps other things there too; otherwise null. */
  readonly only: readonly string[] | null;
  /** The user that the server runs as, who owns new directories. Null if that is root or unknown. */
  readonly owner: string | null;
}

/** Counts the member's files, without what earlier changes have set aside. */
export declare function measureData(data: HostData): Promise<{ files: number; bytes: number; freeBytes: number }>;

// Each change has an id of letters, digits and dashes, and is journaled on the host. Repeating it with the same id
// finishes an interrupted change, and does nothing after a complete one. The server must be stopped.

/** Moves the member's files aside on the same disk, and leaves an empty directory. Returns where they are now. */
export declare function setDataAside(data: HostData, changeId: string): Promise<{ keptIn: string | null }>;

/** Sets the member's files aside, and puts a copy of a directory of this machine in their place. */
export declare function installData(
  data: HostData,
  changeId: string,
  directory: string,
): Promise<{ keptIn: string | null }>;

/**
 * Brings back the files from before a change, also an interrupted one, and sets the current files aside. It does
 * nothing if the host does not know the change. Returns where the current files are now.
 */
export declare function undoDataChange(data: HostData, changeId: string): Promise<{ keptIn: string | null }>;
