import { describeRestoreDrill } from './restore-drill-product.ts';

describeRestoreDrill('etcd', 'short');
