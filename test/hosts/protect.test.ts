import { describeProtection } from './protect-product.ts';

describeProtection('etcd');
