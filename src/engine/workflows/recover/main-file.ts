import type { StoreName } from '../../model/member-report.ts';
import { storeNamed } from '../../products/index.ts';

/**
 * The database file that a server opens first, among the files of a data directory; null if it is missing. A server
 * creates this file where there is none, but exits when the file is there and is not a database.
 */
export function findMainFile(store: StoreName, files: readonly { readonly path: string }[]): string | null {
  for (const pattern of storeNamed(store).reading.mainFiles) {
    const found = files.find((file) => pattern.test(file.path));
    if (found !== undefined) return found.path;
  }
  return null;
}
