import { isDenied, isTransient } from '../../../live/failures.ts';
import type { ClusterHealth } from '../../../live/gauges.ts';
import type { ClusterLink } from '../shipping/cluster-link.ts';

const LOOK_MS = 15_000;
/** Servers log each request that they deny. */
const DENIED_MS = 45_000;
/** After this time without a newer result, the health is unknown. */
const MAX_AGE_MS = 75_000;

/** Looks at the health of the cluster beside the shipping, so that neither the shipper nor a scrape waits for it. */
export class HealthWatch {
  private last: { readonly health: ClusterHealth; readonly at: number } | null = null;
  private lookAt = -Infinity;
  /** Why the members cannot be listed, unless that may pass by itself. */
  problem: { message: string; hint: string } | null = null;

  constructor(
    private readonly link: Pick<ClusterLink, 'borrow'>,
    private readonly nowMs: () => number = () => performance.now(),
  ) {}

  get health(): ClusterHealth | null {
    const { last } = this;
    return last !== null && this.nowMs() - last.at <= MAX_AGE_MS ? last.health : null;
  }

  /** Never throws, because no failure here may end the backup. */
  async lookIfDue(): Promise<void> {
    if (this.nowMs() < this.lookAt) return;
    let pauseMs = LOOK_MS;
    try {
      using borrowed = await this.link.borrow();
      const health = await borrowed.cluster.readHealth?.();
      if (health === undefined) return;
      this.last = { health, at: this.nowMs() };
      const { failure } = health;
      if (isDenied(failure)) pauseMs = DENIED_MS;
      if (failure === null) this.problem = null;
      else if (!isTransient(failure)) this.problem = describe(failure.message, failure.hint);
    } catch (error) {
      this.last = null;
      this.problem = describe(error instanceof Error ? error.message : String(error), 'Run doctor on the cluster');
    } finally {
      this.lookAt = this.nowMs() + pauseMs;
    }
  }
}

function describe(cause: string, hint: string): { message: string; hint: string } {
  return { message: `the metrics cannot show the health of the cluster: ${cause}`, hint };
}
