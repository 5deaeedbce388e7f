import { type Asking, askProgram } from '../examine/ask-program.ts';
import type { HostServer } from './find-server.ts';
import { kindNamed } from './find/kinds.ts';

export type ProgramVersion = { readonly version: string } | { readonly version: null; readonly said: string };

/** Asks the program that the next start of a server runs. Null if that program is not known. */
export async function readProgramVersion(
  { host, product, program }: Pick<HostServer, 'host' | 'product' | 'program'>,
  asking: Asking,
): Promise<ProgramVersion | null> {
  if (program === null) return null;
  const words = [...program, ...kindNamed(product.name).installation.versionArguments];
  const { code, stdout, stderr } = await askProgram(host, words, asking);
  const version = code === 0 ? /\d+\.\d+\.\d+(?:-[\w.]+)?/.exec(stdout)?.[0] : undefined;
  return version === undefined ? { version: null, said: stderr.trim().split('\n')[0] || `exit ${code}` } : { version };
}
