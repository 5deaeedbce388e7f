import path from 'node:path';
import { shellScript } from '../../system/shell-script.ts';
import { scriptError } from './call.ts';
import { chooseHome, workIn } from './change.ts';
import type { Listing } from './listing.ts';
import { isSpareFile } from './shape.ts';

/** Besides room for a snapshot from its leader, the server needs some for its log. */
const SPARE_BYTES = 256 * 1024 ** 2;

/**
 * Copies the member's files on their own disk, and returns the directory. It returns null, and copies nothing, if that
 * would take space that the server needs.
 */
export async function keepCopy(listing: Listing, copyId: string): Promise<string | null> {
  const { data } = listing;
  const files = listing.files.filter((file) => !isSpareFile(file.path));
  const home = chooseHome(listing, { files: [] });
  const bytes = files.reduce((sum, file) => sum + file.bytes, 0);
  if ((home ?? listing).freeBytes < 2 * bytes + SPARE_BYTES) return null;
  const work = `${data.dataDir}/${workIn(home)}`;
  const name = `copy-${copyId}`;
  const input = [...files.map((file) => `${file.source}\t${file.path}`), 'end'].map((line) => Buffer.from(`${line}\n`));
  const result = await data.host.run(shellScript('hosts/data/shell/keep-copy.sh'), [work, name], { input });
  if (result.code !== 0) throw scriptError(data, result, 'stage');
  return path.posix.join(work, name, 'data');
}
