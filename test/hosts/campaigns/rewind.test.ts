import { describeRewind } from '../rewind-product.ts';

for (const product of ['consul', 'nomad', 'vault'] as const) describeRewind(product);
