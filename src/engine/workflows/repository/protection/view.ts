// What a running shipper knows about its repository.
import { readCatalog } from '../catalog.ts';
import { fingerprint } from '../damage.ts';
import type { Catalog } from '../history/types.ts';
import { findWeakness } from '../history/weakness.ts';
import type { ObjectStore } from '../object-store.ts';
import { findOldestMs } from './losses.ts';
import { readProofs } from './proofs.ts';
import { readTask } from './tasks.ts';

const LOOK_MS = 60_000;
/** The loss of a segment does not show in the fingerprint. */
const CATALOG_MS = 3_600_000;

/** The facts for the metrics. A time that does not exist is 0. */
interface Holdings {
  readonly oldestMs: number;
  readonly provenMs: number;
  readonly isWeak: boolean;
  readonly damaged: number;
}

export class RepositoryView {
  holdings: Holdings | null = null;
  private seen: { readonly fingerprint: string; readonly catalog: Catalog; readonly until: number } | null = null;
  /** By the monotonic clock. */
  private lookAt = 0;

  constructor(private readonly store: ObjectStore) {}

  /** The catalog that was read last. */
  get catalog(): Catalog | null {
    return this.seen?.catalog ?? null;
  }

  /** Listing a long log is costly, so the catalog is read only when the snapshots or the known damage have changed. */
  async readCatalog(): Promise<Catalog> {
    const present = await fingerprint(this.store);
    if (this.seen?.fingerprint !== present || performance.now() > this.seen.until) {
      const catalog = await readCatalog(this.store);
      const until = performance.now() + (findWeakness(catalog) === null ? CATALOG_MS : LOOK_MS / 2);
      this.seen = { fingerprint: present, catalog, until };
    }
    return this.seen.catalog;
  }

  /** Reads the holdings again, unless it has just done so. */
  async look(): Promise<void> {
    if (performance.now() < this.lookAt) return;
    this.lookAt = performance.now() + LOOK_MS;
    const catalog = await this.readCatalog();
    const { provenMs } = await readProofs(this.store, catalog, await readTask(this.store, 'rehearsal'), Date.now());
    this.holdings = {
      oldestMs: findOldestMs(catalog),
      provenMs,
      isWeak: findWeakness(catalog) !== null,
      damaged: catalog.findings.filter(({ severity }) => severity === 'error').length,
    };
  }

  /** Makes the next look read the repository. */
  expire(): void {
    this.lookAt = 0;
  }
}
