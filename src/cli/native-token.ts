import { InspectorError, UnreadableError } from '../engine/errors.ts';
import { readTextFile } from '../engine/system/text-file.ts';
import { escapeControl } from './escape.ts';
import { writeError } from './output.ts';

const MAX_TOKEN_BYTES = 8192;

/**
 * The token for the embedded engine. Its file is read for every call, so that a watch or an upgrade outlives a token.
 * A file without one is only warned of: `--token-file` has always been accepted for clusters that ask for none.
 */
export function nativeToken(file: string | undefined, env: NodeJS.ProcessEnv): () => string | undefined {
  if (file === undefined) return () => env['RAFT_INSPECTOR_TOKEN'] || undefined;
  let token: string | undefined;
  let isFirst = true;
  return () => {
    try {
      token = readToken(file);
    } catch (error) {
      if (!(error instanceof InspectorError)) throw error;
      // Later the last token stands in: a pipe is read once, and a file is empty while it is rewritten.
      if (isFirst) writeError(`WARNING  no token is sent: ${escapeControl(error.message)}\n`);
    }
    isFirst = false;
    return token;
  };
}

function readToken(file: string): string {
  const token = /^(?:Bearer +)?([!-~]+)$/.exec(readTextFile(file, MAX_TOKEN_BYTES).trim())?.[1];
  if (token === undefined) throw new UnreadableError(file, 'has to hold the token and nothing else');
  return token;
}
