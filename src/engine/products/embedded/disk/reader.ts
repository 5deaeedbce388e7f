import type { StoreReader } from '../../../model/reading.ts';
import { toChanges } from '../../../disk/configurations.ts';
import { findNativeDir } from './data-dir.ts';
import { readRecords } from './log-reading.ts';
import { readNativeParts } from './parts.ts';
import { assemble, configurationsOf } from './report.ts';

/** Members of our own engine: docs/formats/native.md. The storage library is never asked: it dies on damaged files. */
export const nativeReader: StoreReader = {
  store: 'native',
  detect: (place) => findNativeDir(place) !== null,
  read(place, options) {
    const parts = readNativeParts(place, options);
    const { directory, keys, log } = parts;
    return {
      ...assemble(parts),
      configurations: toChanges(configurationsOf(parts)),
      records: (range = {}) => (log === null ? [].values() : readRecords(directory, keys, log.transaction, range)),
    };
  },
};
