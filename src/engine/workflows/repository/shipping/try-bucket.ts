import { RefusedError } from '../../../errors.ts';
import { unlessFailed } from '../../../live/failures.ts';
import { type ObjectStore, removeAll } from '../object-store.ts';
import { nameByTime } from '../record.ts';
import { LOG, RECENT } from '../segment.ts';

const FOLDERS = [LOG, RECENT].map((folder) => `${folder}/0-tried`);
const CONTENT = Buffer.from('A shipper has tried this folder. This file may be deleted.\n');

/**
 * Writes into both folders of the log. A policy that leaves one out would otherwise show only after some writes, when the
 * shipper has long been called ready. The names sort before every history. @throws {InspectorError}
 */
export async function tryBucket(store: ObjectStore): Promise<void> {
  const names = FOLDERS.map((folder) => `${folder}/${nameByTime(Date.now())}`);
  for (const name of names)
    await store.put(name, [CONTENT]).catch((error: unknown) => {
      if (!(error instanceof RefusedError)) throw error;
      const hint = 'Allow s3:PutObject on the folders that docs/reference/s3.md lists';
      throw new RefusedError(error.rule, `${name} cannot be stored: ${error.reason}`, hint);
    });
  await unlessFailed(store.remove(names));
}

/** Each start of a shipper that may not delete leaves two. */
export async function removeOldTrials(store: ObjectStore): Promise<void> {
  const names: string[] = [];
  for (const folder of FOLDERS) for await (const { name } of store.list(folder)) names.push(name);
  await removeAll(store, names);
}
