// Where the server on a copy of a backup runs, if the operator's machine cannot run it.
import type net from 'node:net';
import path from 'node:path';
import type { AskedProgram } from '../../live/servers/child-server.ts';
import type { HostServer } from '../servers/find-server.ts';

export interface CopyNeeds {
  /** The names that the server's program may have: that of the product, and then that of its fork. */
  readonly programs: readonly string[];
  /** The size to which its files may grow. */
  readonly fileBytes: number;
  /** What the server needs in addition to its files. */
  readonly memoryBytes: number;
}

export interface CopyJob {
  /** A directory on this machine with all files of the server, which finds a copy of it at the same path. */
  readonly directory: string;
  readonly args: readonly string[];
  readonly onLog: (output: Buffer) => void;
  readonly onSent: (bytes: number, totalBytes: number) => void;
}

/** Either the server has exited, or it was taken away for a reason that says nothing about its data. */
export type CopyEnd = { readonly code: number } | { readonly loss: string };

/** It ends by itself, and its files go, as soon as this process is gone or has been silent for half a minute. */
export interface PlacedServer {
  readonly ended: Promise<CopyEnd>;
  /** Joins a socket to a port on the loopback of the server. */
  carry(socket: net.Socket, port: number): void;
  /** Once the server has exited, replaces a file below the directory of the job by its own. @throws {InspectorError} */
  fetch(name: string): Promise<void>;
}

export interface CopyPlace {
  /** Continues "it runs ", such as `on vault-2`. */
  readonly name: string;
  /** How the server is cut off. It continues "the server ran on vault-2, ". */
  readonly cut: string;
  readonly program: AskedProgram;
  /** Sends no data before the cut is proven. @throws {InspectorError} */
  start(job: CopyJob): Promise<PlacedServer>;
  /** Ends the server, and removes all that `start` has made, also after a failure. It never throws. */
  clear(): Promise<void>;
}

export interface NoCopyPlace {
  /** A clause that names the host. */
  readonly why: string;
  readonly lacksRoom?: true;
  /** Set if the other servers need not be tried. */
  readonly holdsForAll?: true;
}

/** The word that starts the server in its image. If a script does that, the program has to be in the image's PATH. */
export function programInImage({ launch, fork }: HostServer, { programs }: CopyNeeds): string {
  const [first = ''] = launch?.start ?? [];
  if (programs.includes(path.posix.basename(first))) return first;
  return (fork === undefined ? programs[0] : programs.at(-1)) ?? '';
}

/** Finds room for a copy beside a server, with the same program. It leaves nothing behind. @throws {InspectorError} */
export type FindCopyPlace = (server: HostServer, needs: CopyNeeds) => Promise<CopyPlace | NoCopyPlace>;
