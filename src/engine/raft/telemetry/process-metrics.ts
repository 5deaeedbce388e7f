import { collectDefaultMetrics, Registry } from 'prom-client';

let ofProcess: Registry | null = null;

/** Memory, CPU, open files and event-loop delay. Their collectors cannot be stopped, so members of one process share them. */
export function registerProcessMetrics(registry: Registry): void {
  if (ofProcess === null) collectDefaultMetrics({ register: (ofProcess = new Registry()) });
  for (const { name } of ofProcess.getMetricsAsArray()) {
    const metric = ofProcess.getSingleMetric(name);
    // These walk every socket of the process at each scrape.
    if (metric !== undefined && !name.startsWith('nodejs_active_')) registry.registerMetric(metric);
  }
}
