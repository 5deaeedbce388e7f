import { describeProtection } from '../protect-product.ts';

for (const product of ['consul', 'nomad', 'vault'] as const) describeProtection(product);
