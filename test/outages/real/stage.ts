// A bed of hosts, together with what a story has done to it.
import { type Bed, waitFor } from '../../hosts/bed/bed.ts';

/** In the order in which seeds are given to them. */
export const PRODUCTS = ['etcd', 'consul', 'vault', 'nomad'] as const;
export type Product = (typeof PRODUCTS)[number];

export interface Stage {
  readonly bed: Bed;
  readonly product: Product;
  /** The hosts that are observed. At first, these are the members. */
  readonly hosts: readonly number[];
  readonly ledger: { readonly acknowledged: string[]; sentCount: number };
  /** The hosts that have lost their peers. */
  readonly cut: Set<number>;
  /** The hosts whose data makes them a cluster of one. */
  readonly forced: Set<number>;
  /** The hosts that will miss the first request of the next command. */
  readonly slow: Set<number>;
  /** Adds a line to the transcript. */
  readonly note: (text: string) => void;
}

export function makeStage(bed: Bed, note: Stage['note'] = () => undefined): Stage {
  const product = PRODUCTS.find((each) => each === bed.installer.name);
  if (product === undefined) throw new Error(`Stories cannot be played on ${bed.installer.name}.`);
  const ledger = { acknowledged: [], sentCount: 0 };
  return { bed, product, hosts: bed.members, ledger, cut: new Set(), forced: new Set(), slow: new Set(), note };
}

export function listReachable({ bed, hosts }: Stage): number[] {
  return hosts.filter((n) => bed.isOn(n));
}

export async function filterHosts(hosts: readonly number[], test: (n: number) => Promise<boolean>): Promise<number[]> {
  const results = await Promise.all(hosts.map(test));
  return hosts.filter((_, at) => results[at]);
}

export function succeeds(work: Promise<unknown>): Promise<boolean> {
  return work.then(
    () => true,
    () => false,
  );
}

/** Waits for a condition that a broken cluster may never meet, and says whether it did. */
export function holdsWithin(withinMs: number, condition: () => Promise<boolean>): Promise<boolean> {
  return succeeds(waitFor('a condition', condition, withinMs, 250));
}
