import { UnknownStoreError, UsageError } from '../errors.ts';
import { embedded } from './embedded/index.ts';
import { etcd } from './etcd/index.ts';
import { hashicorp } from './hashicorp/index.ts';
import type { Product, ProductFamily, Store } from './product.ts';

/** The registry. Shared code reaches a product only through this file. */
export const FAMILIES: readonly ProductFamily[] = [etcd, embedded, hashicorp];

export const STORES: readonly Store[] = FAMILIES.flatMap((family) => family.stores);
export const PRODUCTS: readonly Product[] = FAMILIES.flatMap((family) => family.products);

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
  const known = PRODUCTS.map((candidate) => candidate.name).join(', ');
  throw new UsageError(`there is no cluster kind ${name}`, `Known kinds: ${known}`);
}
