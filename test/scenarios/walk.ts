import { ensureBuilt } from '../helpers/cli.ts';
import { ClusterCertificates } from '../helpers/cluster-certificates.ts';
import { skipWithout } from '../helpers/skip-without.ts';
import type { ClusterMaker } from './cluster.ts';
import { type ProductName, PRODUCTS, ROWS } from './matrix.ts';
import { Operator } from './operator.ts';
import { bringBack, REFUSALS, type Scene, SCENARIOS } from './scenarios.ts';

/** Walks one cluster of a product through its scenarios. After each, the cluster has to be well again. */
export function walk(product: ProductName, maker: ClusterMaker): void {
  describe(`scenarios: ${PRODUCTS[product]}`, function () {
    this.timeout(600_000);
    let scene: Scene | undefined;

    async function end(): Promise<void> {
      scene?.operator.end();
      await scene?.cluster.end();
      scene = undefined;
    }

    async function reset({ cluster, operator, certificates }: Scene): Promise<void> {
      operator.useCertificate(await certificates.client('operator'));
      operator.endpoints = cluster.endpoints;
      operator.planFlags = [];
      operator.trouble = null;
    }

    before(ensureBuilt);
    after(end);

    for (const [id, { state, ability, gaps }] of ROWS) {
      const gap = gaps?.[product];
      const scenario = gap === undefined ? SCENARIOS[id] : REFUSALS[id];
      if (scenario === undefined) continue;
      it(`${id}: ${state}, ${gap === undefined ? ability : 'is refused with the reason'}`, async function () {
        const build = id === 'half-upgraded' ? 'older' : 'current';
        try {
          if (scene === undefined) {
            skipWithout(this, maker.missing('current') ?? maker.missing(build));
            const certificates = await ClusterCertificates.make('shop');
            const cluster = await maker.start(build, certificates);
            scene = { cluster, certificates, operator: new Operator(cluster, product) };
            await reset(scene);
            if (build === 'current') await bringBack(scene);
          }
          await scenario(scene);
          if (id === 'removed' || (state === 'healthy' && id !== 'stepdown')) return;
          await reset(scene);
          await bringBack(scene);
        } catch (error) {
          // The next scenario gets a new cluster, unless this one has changed nothing.
          if (state !== 'healthy') await end();
          throw error;
        }
      });
    }
  });
}
