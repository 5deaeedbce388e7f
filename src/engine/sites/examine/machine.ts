// What the rules of a product may ask of the machine of a member.
import fs from 'node:fs';
import path from 'node:path';
import { isFile } from '../../system/file-source.ts';
import { run } from '../../system/process.ts';
import type { Route } from '../../system/route.ts';
import type { Host } from '../host.ts';
import { LOCAL_HOST } from '../servers/local-server.ts';
import { routeThrough } from '../servers/route.ts';
import { askProgram } from './ask-program.ts';
import { type PemSource, readPemFiles } from './pem-files.ts';

/** The machine of a member. */
export interface Machine {
  /** Its name in sentences. */
  readonly name: string;
  hostname(): Promise<string>;
  /** Prepares to read small files. What is read is held only in memory. */
  files(paths: readonly string[]): Promise<PemSource>;
  /** Runs the server's program, and returns what it prints. Null if it cannot be run. */
  runProgram(argument: string): Promise<{ readonly program: string; readonly stdout: string } | null>;
  /** Leads connections out from that machine. Undefined for this one. */
  readonly route: Route | undefined;
}

/** The program of a server, and the rights with which it may be run. */
export type ServerProgram =
  /** The user is null for root. */
  | { readonly runsAs: 'server'; readonly words: readonly string[]; readonly user: string | null }
  /** A name or a path on this machine. */
  | { readonly runsAs: 'operator'; readonly name: string };

const PROGRAM_LIMITS = { timeoutMs: 10_000, maxBytes: 64 * 1024 };

/** @param program Null if the host does not have it. */
export function machineOf(host: Host, program: ServerProgram | null, nameOf: (uid: number) => string): Machine {
  return {
    name: host === LOCAL_HOST ? 'this host' : host.name,
    hostname: () => readHostname(host),
    files: async (paths) => ({ read: await readPemFiles(host, paths), ownerName: nameOf }),
    runProgram: async (argument) => (program === null ? null : runProgram(host, program, argument)),
    route: host === LOCAL_HOST ? undefined : routeThrough(new Map(), () => [host]),
  };
}

async function readHostname(host: Host): Promise<string> {
  if (host.container !== undefined) return host.container.hostname();
  const { stdout } = await host.run('uname -n', [], { asLoginUser: true });
  return stdout.trim();
}

async function runProgram(host: Host, program: ServerProgram, argument: string): ReturnType<Machine['runProgram']> {
  if (program.runsAs === 'server') {
    const { stdout } = await askProgram(host, [...program.words, argument], {
      user: program.user,
      seconds: 10,
      runsScripts: true,
    });
    return { program: program.words.join(' '), stdout };
  }
  const file = findExecutable(program.name);
  // The operator is often root, and must not run a file that the server's user could have replaced.
  if (file === undefined || ![0, process.getuid?.()].includes(fs.statSync(file).uid)) return null;
  const { stdout } = await run(file, [argument], PROGRAM_LIMITS);
  return { program: file, stdout };
}

function findExecutable(program: string): string | undefined {
  const directories = program.includes('/') ? [''] : (process.env['PATH'] ?? '').split(path.delimiter);
  return directories
    .map((directory) => path.join(directory, program))
    .find((file) => path.isAbsolute(file) && isFile(file));
}
