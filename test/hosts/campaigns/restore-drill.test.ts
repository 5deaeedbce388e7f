import { describeRestoreDrill } from '../restore-drill-product.ts';

for (const product of ['etcd', 'consul', 'nomad', 'vault', 'native'] as const) describeRestoreDrill(product, 'full');
