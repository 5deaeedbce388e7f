import fs from 'node:fs';
import path from 'node:path';
import { ChildServer } from '../../live/servers/child-server.ts';
import { freePorts } from '../../raft/adapters/free-ports.ts';
import type { StartedServer } from '../../live/servers/driver.ts';
import type { KeySource } from '../../raft/node/key-source.ts';
import { shellQuote } from '../../model/shell-quote.ts';

const READY_MS = 30_000;

/** How to run the tool: `[node, run.js]`. */
export type Program = readonly [file: string, ...args: string[]];

export interface NativeMemberOptions {
  readonly program: Program;
  readonly dataDir: string;
  /** Where its configuration and ready file go; the caller removes it. */
  readonly scratch: string;
  readonly clusterId: string;
  readonly generation: number;
  readonly member: { readonly id: string; readonly name?: string | undefined };
  /** Of the built-in state machines, the one that the data is of. Default: `kv`. */
  readonly machine?: string | undefined;
  readonly encryption?: KeySource | undefined;
  /** Default: a free one. */
  readonly port?: number | undefined;
  readonly timing?: 'fast' | 'calm' | undefined;
  readonly readyMs?: number | undefined;
}

/**
 * Starts a real member process of our own engine on a directory that holds its data already, on loopback and without
 * certificates.
 * @throws {UnreachableError} When it does not come up: with its last words.
 */
export async function startNativeMember(
  options: NativeMemberOptions,
): Promise<StartedServer & { readonly port: number }> {
  const { scratch, dataDir, member, encryption } = options;
  const [port = 0] = options.port === undefined ? await freePorts(1) : [options.port];
  const address = `127.0.0.1:${port}`;
  const { dump } = await import('js-yaml');
  const config = {
    clusterId: options.clusterId,
    ...(options.generation > 1 ? { generation: options.generation } : { initialMembers: [{ id: member.id, address }] }),
    member: { id: member.id, ...(member.name === undefined ? {} : { name: member.name }) },
    dataDir: path.resolve(dataDir),
    listen: address,
    insecureLoopback: true,
    timing: options.timing ?? 'fast',
    machine: options.machine ?? 'kv',
    ballastBytes: 0,
    ...(encryption && { encryption: asFromHere(encryption) }),
  };
  const configFile = path.join(scratch, `${member.id}.yaml`);
  fs.writeFileSync(configFile, dump(config), { mode: 0o600 });
  const child = await runNativeMember(options.program, configFile, options.readyMs ?? READY_MS);
  return {
    software: 'embedded engine',
    endpoints: [address],
    port,
    pid: child.pid,
    stop: () => child.stop(),
    kill: () => child.kill(),
    lastWords: () => child.lastWords(),
  };
}

/** A member takes paths and commands from the directory of its configuration; these are meant from ours. */
function asFromHere(source: KeySource): KeySource {
  if ('keyFile' in source) return { keyFile: path.resolve(source.keyFile) };
  return { keyCommand: `cd ${shellQuote(process.cwd())} || exit\n${source.keyCommand}` };
}

/** Starts the process of a member, and waits until it serves. @throws {UnreachableError} With its last words. */
export async function runNativeMember(
  [file, ...args]: Program,
  configFile: string,
  readyMs: number,
): Promise<ChildServer> {
  const readyFile = `${configFile}.ready`;
  fs.rmSync(readyFile, { force: true });
  const child = ChildServer.start('the member', file, [
    ...args,
    'node',
    'start',
    '--config',
    configFile,
    '--ready-file',
    readyFile,
  ]);
  await child.ready(async () => fs.existsSync(readyFile), readyMs);
  return child;
}
