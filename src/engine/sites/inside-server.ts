// What has to happen in the place of the server itself, which the scripts of a host do not see on every platform.
import { unlessFailed } from '../live/failures.ts';
import type { Host, HostResult, Reach } from './host.ts';

/** Tries a connection under the rules that apply to the server. Returns null if nothing there can try it. */
export function reachAsServer(host: Host, address: string, timeoutMs: number): Promise<Reach | null> {
  return host.container?.reachAsServer(address, timeoutMs) ?? host.reach(address, timeoutMs);
}

/** Runs a program of the server's image. It is for a host without `hasServerProgram`, and only while the server runs. */
export function runInImage(host: Host, words: readonly string[], timeoutMs: number): Promise<HostResult> {
  if (host.container === undefined) throw new Error(`${host.target} has no image`);
  return host.container.runProgram(words, timeoutMs);
}

/** The line that the operator types on this machine to run a program of the server's image. Null if there is no image. */
export function formatInImage(host: Host, words: readonly string[]): string | null {
  return host.container?.formatCommand(words) ?? null;
}

/** The present addresses of a server whose name and recorded address lag behind each start, as a pod's do. Otherwise null. */
export async function readMovingAddresses({ container, orchestrator }: Host): Promise<string[] | null> {
  if (container === undefined || orchestrator === undefined) return null;
  return (await unlessFailed(container.readNetwork([])))?.own ?? [];
}
