import { etcd } from './clusters/etcd.ts';
import { walk } from './walk.ts';

walk('etcd', etcd);
