import { RefusedError } from '../../../errors.ts';
import { unlessFailed } from '../../../live/failures.ts';
import type { ObjectStore } from '../object-store.ts';
import { nameByTime } from '../record.ts';
import { LOG, RECENT } from '../segment.ts';

const CONTENT = Buffer.from('A shipper has tried this folder. This file may be deleted.\n');

/**
 * Writes into both folders of the log. A policy that leaves one out would otherwise show only after some writes, when the
 * shipper has long been called ready. The names sort before every history. @throws {InspectorError}
 */
export async function tryBucket(store: ObjectStore): Promise<void> {
  const names = [LOG, RECENT].map((folder) => `${folder}/0-tried/${nameByTime(Date.now())}`);
  for (const name of names)
    await store.put(name, [CONTENT]).catch((error: unknown) => {
      if (!(error instanceof RefusedError)) throw error;
      const hint = 'Allow s3:PutObject on the folders that docs/reference/s3.md lists';
      throw new RefusedError(error.rule, `${name} cannot be stored: ${error.reason}`, hint);
    });
  await unlessFailed(store.remove(names));
}
