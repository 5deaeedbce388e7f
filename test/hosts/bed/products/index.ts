import { etcdInstaller } from './etcd.ts';

export const INSTALLERS = { etcd: etcdInstaller('3.5') };

export type ProductName = keyof typeof INSTALLERS;
