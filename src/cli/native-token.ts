import { InspectorError } from '../engine/errors.ts';
import { readTextFile } from '../engine/files/text-file.ts';

const MAX_TOKEN_BYTES = 8192;

/**
 * The token for the embedded engine. Its file is read for every call, so that a watch or an upgrade outlives a token.
 * A file without one is not an error: `--token-file` has always been accepted for clusters that ask for none.
 */
export function nativeToken(file: string | undefined, env: NodeJS.ProcessEnv): () => string | undefined {
  let token: string | undefined;
  return () => {
    const text = (file === undefined ? env['RAFT_INSPECTOR_TOKEN'] : textOf(file))?.trim() ?? '';
    // A pipe can be read only once, and a file is empty for a moment while it is rewritten.
    if (/^[!-~]+$/.test(text)) token = text;
    return token;
  };
}

function textOf(file: string): string | undefined {
  try {
    return readTextFile(file, MAX_TOKEN_BYTES);
  } catch (error) {
    if (error instanceof InspectorError) return undefined;
    throw error;
  }
}
