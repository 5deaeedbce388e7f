import type { StoreReader } from '../../../model/reading.ts';
import { toChanges } from '../../../disk/configurations.ts';
import { findNativeDir } from './data-dir.ts';
import { readRecords } from './log-reading.ts';
import { readNativeParts } from './parts.ts';
import { assemble, listConfigurations } from './report.ts';

/** Reads members of the embedded engine (docs/formats/native.md) without LMDB, which crashes on damaged files. */
export const nativeReader: StoreReader = {
  store: 'native',
  detect: (place) => findNativeDir(place) !== null,
  read(place, options) {
    const parts = readNativeParts(place, options);
    const { directory, keys, log } = parts;
    return {
      ...assemble(parts),
      configurations: toChanges(listConfigurations(parts)),
      records: (range = {}) => (log === null ? [].values() : readRecords(directory, keys, log.transaction, range)),
    };
  },
};
