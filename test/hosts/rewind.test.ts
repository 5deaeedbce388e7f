import { describeRewind } from './rewind-product.ts';

describeRewind('etcd');
