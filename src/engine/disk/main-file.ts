import type { StoreName } from '../model/member-report.ts';

/** For each store, the likeliest name first. Vault opens its state before its log. */
const MAIN_FILES: Readonly<Record<StoreName, readonly RegExp[]>> = {
  etcd: [/(?:^|\/)snap\/db$/],
  native: [/^raft\/data\.mdb$/],
  'raft-boltdb': [/^vault\.db$/, /(?:^|\/)raft-log\.db$/, /(?:^|\/)raft\.db$/, /^[^/]+\.db$/],
  'raft-wal': [/^vault\.db$/, /(?:^|\/)wal-meta\.db$/],
};

/**
 * The database file that a server opens first, among the files of a data directory; null if it is missing. A server
 * creates this file where there is none, but exits when the file is there and is not a database.
 */
export function findMainFile(store: StoreName, files: readonly { readonly path: string }[]): string | null {
  for (const pattern of MAIN_FILES[store]) {
    const found = files.find((file) => pattern.test(file.path));
    if (found !== undefined) return found.path;
  }
  return null;
}
