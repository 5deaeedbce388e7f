import { loadReaders } from '../../src/engine/products/index.ts';

export const readers = await loadReaders();
export const { detectReader, readerFor } = readers;
