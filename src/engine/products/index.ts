import { UnknownStoreError, UsageError } from '../errors.ts';
import type { ReadOptions, StoreReader } from '../model/reading.ts';
import { embedded } from './embedded/index.ts';
import { etcd } from './etcd/index.ts';
import { hashicorp } from './hashicorp/index.ts';
import type { Product, ProductFamily, Store } from './product.ts';

/** The registry. Shared code reaches a product only through this file. */
export const FAMILIES: readonly ProductFamily[] = [etcd, embedded, hashicorp];

export const STORES: readonly Store[] = FAMILIES.flatMap((family) => family.stores);
export const SNAPSHOT_FORMATS = new Map(STORES.flatMap(({ snapshots }) => Object.entries(snapshots?.formats ?? {})));

/** Whether the snapshots of a product have a revision that never falls. */
export function countsRevisions(product: string): boolean {
  return STORES.some(
    ({ traits, snapshots }) =>
      traits.hasRevisions && Object.values(snapshots?.formats ?? {}).some((format) => format.product === product),
  );
}

/** The kind that is assumed for `host:port` when no product is detected. Practice clusters are of this kind. */
export const DEFAULT_KIND = 'native';
/** The kind that is assumed for a URL when no product is detected. Its variables win over those of other products. */
export const PREFERRED_KIND = 'etcd';

/** In the order in which help lists them, with the default last. */
export const PRODUCTS: readonly Product[] = FAMILIES.flatMap((family) => family.products).toSorted(
  (a, b) => Number(a.name === DEFAULT_KIND) - Number(b.name === DEFAULT_KIND),
);
export const CLUSTER_KINDS = PRODUCTS.map((product) => product.name);

/** @throws {UnknownStoreError} When a file names a store that this version does not have. */
export function storeNamed(name: string): Store {
  const store = STORES.find((candidate) => candidate.name === name);
  if (store !== undefined) return store;
  throw new UnknownStoreError(`this version does not know the store ${name}`, 'Use the version that wrote the file');
}

/** @throws {UsageError} When there is no such product. */
export function productNamed(name: string): Product {
  const product = PRODUCTS.find((candidate) => candidate.name === name);
  if (product !== undefined) return product;
  throw new UsageError(`there is no cluster kind ${name}`, `Known kinds: ${CLUSTER_KINDS.join(', ')}`);
}

/** The product that runs on a data directory, or null if this tool cannot connect to it. */
export function findProduct({ store, product }: { store: string; product: string | null }): Product | null {
  return PRODUCTS.find(({ name }) => name === store) ?? PRODUCTS.find(({ name }) => name === product) ?? null;
}

export interface Readers {
  /** The reader of the first store that recognises `path`, or null. */
  readonly detectReader: (path: string, options?: ReadOptions) => StoreReader | null;
  /** Returns the reader for a path that must hold Raft data. @throws {UnknownStoreError} If it does not. */
  readonly readerFor: (path: string, shown: string, options?: ReadOptions) => StoreReader;
}

/** Loads the readers of all stores. Detecting and reading are synchronous after that. */
export async function loadReaders(): Promise<Readers> {
  const readers = await Promise.all(STORES.map(({ reading }) => reading.loadReader()));
  const detectReader: Readers['detectReader'] = (path, options = {}) =>
    readers.find((reader) => reader.detect(path, options)) ?? null;
  return {
    detectReader,
    readerFor(path, shown, options) {
      const reader = detectReader(path, options);
      if (reader !== null) return reader;
      throw new UnknownStoreError(
        `${shown} holds no Raft data`,
        'Name the data directory, the Raft directory in it, or one store file: inspect stores lists the known formats',
      );
    },
  };
}
