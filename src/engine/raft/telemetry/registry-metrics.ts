import { Gauge, type Registry } from 'prom-client';

/** A scrape waits this long for a count, and then reports the previous one. */
const PATIENCE_MS = 1000;

export interface Counts {
  readonly index: number;
  readonly services: number;
  readonly instances: number;
  readonly checks: Readonly<Record<string, number>>;
}

/** Registers the gauges of the service registry. They are left out while no count is known. */
export function registerRegistryGauges(registry: Registry, count: () => Promise<Counts>): void {
  let known: Counts | null = null;
  let counting: Promise<void> | null = null;
  const refresh = (): Promise<void> =>
    (counting ??= new Promise((resolve) => {
      const timer = setTimeout(resolve, PATIENCE_MS);
      void count()
        .catch(() => null)
        .then((counts) => {
          [known, counting] = [counts, null];
          clearTimeout(timer);
          resolve();
        });
    }));
  const gauge = (name: keyof Counts, help: string): void =>
    void new Gauge({
      name: `raft_registry_${name}`,
      help,
      labelNames: ['status'],
      registers: [registry],
      async collect() {
        await refresh();
        this.reset();
        const value = known?.[name] ?? {};
        if (typeof value === 'number') this.set(value);
        else for (const [status, checks] of Object.entries(value)) this.set({ status }, checks);
      },
    });
  gauge('index', 'The entry that changed the registry last.');
  gauge('services', 'Services that have an instance.');
  gauge('instances', 'Registered instances.');
  gauge('checks', 'Health checks, by status.');
}
