import { z } from 'zod';
import type { ObjectStore } from './object-store.ts';
import { NEWEST_FORMAT, readJson, SNAPSHOTS, writeJson } from './record.ts';

/**
 * Releases up to 0.4.0 would overlook the recent segments, and restore too little. They take this object for the record of
 * a snapshot in a later format, and so refuse the repository.
 */
export const FORMAT_MARK = {
  name: `${SNAPSHOTS}/format-99991231T000000000Z.json`,
  schema: z.object({ format: z.int() }),
};

export async function hasFormatMark(store: ObjectStore): Promise<boolean> {
  return (await readJson(store, FORMAT_MARK)) !== null;
}

export async function setFormatMark(store: ObjectStore): Promise<void> {
  if (!(await hasFormatMark(store))) await writeJson(store, FORMAT_MARK.name, { format: NEWEST_FORMAT });
}
