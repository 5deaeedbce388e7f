import { isSea } from 'node:sea';
import { fileURLToPath } from 'node:url';
import { rememberCommandLine } from '../../engine/system/sudo-advice.ts';
import { withoutSecrets } from './hide-secrets.ts';

/** Tells the engine how this run was started, for the advice to repeat it with sudo. */
export function noteCommandLine(words: readonly string[], root: URL): void {
  const script = isSea() ? [] : [fileURLToPath(new URL('bin/run.js', root))];
  rememberCommandLine({ program: [process.execPath, ...script], words: withoutSecrets(words) });
}
