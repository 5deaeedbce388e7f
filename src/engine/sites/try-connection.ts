import { splitAddress } from '../system/route.ts';
import { shellScript } from '../system/shell-script.ts';
import type { Host, Reach } from './host.ts';

const ANSWERS: readonly Reach[] = ['open', 'closed', 'silent'];
/** Added to the time limit for the login, and for programs that give no clear answer before one does. */
const SPARE_MS = 60_000;

/**
 * Has a host try a TCP connection with one of its own programs: bash, perl, python, nc or curl.
 * @returns Null if none of them gives a clear answer.
 * @throws {HostError} If the host cannot be asked.
 */
export async function tryConnection(
  host: Pick<Host, 'run'>,
  address: string,
  timeoutMs: number,
): Promise<Reach | null> {
  const { host: name, port } = splitAddress(address);
  const args = [name, String(port), String(Math.max(1, Math.ceil(timeoutMs / 1000)))];
  const options = { asLoginUser: true, timeoutMs: timeoutMs + SPARE_MS };
  const { stdout } = await host.run(shellScript('sites/shell/try-connection.sh'), args, options);
  return ANSWERS.find((answer) => answer === stdout.trim()) ?? null;
}
