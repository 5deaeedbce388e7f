import path from 'node:path';
import { shellScript } from '../../system/shell-script.ts';
import { refusalOf, scriptError } from './call.ts';
import { chooseHome, workIn } from './change.ts';
import type { Listing } from './listing.ts';
import { isSpareFile } from './shape.ts';

/** Besides room for a snapshot from its leader, the server needs some for its log. */
const SPARE_BYTES = 256 * 1024 ** 2;
const ATTEMPTS = 3;

export interface KeptCopy {
  readonly directory: string;
  /** False if a running server has written to the files during every attempt. */
  readonly isVerified: boolean;
}

/** How many more bytes the disk needs to have free for `keepCopy`. */
export function lackForCopy(listing: Listing): number {
  const bytes = listing.files.reduce((sum, file) => sum + (isSpareFile(file.path) ? 0 : file.bytes), 0);
  return Math.max(0, 2 * bytes + SPARE_BYTES - (chooseHome(listing, { files: [] }) ?? listing).freeBytes);
}

/**
 * Copies the member's files on their own disk, and compares the copy with them. It returns null, and copies nothing, if
 * that would take space that the server needs.
 * @throws {PartialError} If the copy keeps differing, although no process has the files open.
 */
export async function keepCopy(listing: Listing, copyId: string): Promise<KeptCopy | null> {
  const { data } = listing;
  const files = listing.files.filter((file) => !isSpareFile(file.path));
  const home = chooseHome(listing, { files: [] });
  if (lackForCopy(listing) > 0) return null;
  const work = `${data.dataDir}/${workIn(listing, home)}`;
  const name = `copy-${copyId}`;
  const input = [...files.map((file) => `${file.source}\t${file.path}`), 'end'].map((line) => Buffer.from(`${line}\n`));
  for (let attempt = 1; ; attempt += 1) {
    const isLast = attempt === ATTEMPTS;
    const args = [work, name, listing.hasher.program, isLast && listing.user !== null ? 'keep' : 'refuse'];
    const result = await data.host.run(shellScript('sites/data/shell/keep-copy.sh'), args, { input });
    if (result.code === 0)
      return { directory: path.posix.join(work, name, 'data'), isVerified: !/^differs$/m.test(result.stdout) };
    if (isLast || refusalOf(result)[0] !== 'differs') throw scriptError(data, result, 'stage');
  }
}
