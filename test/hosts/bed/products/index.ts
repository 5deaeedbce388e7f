import { consulInstaller } from './consul.ts';
import { etcdInstaller } from './etcd.ts';
import { nativeInstaller } from './native.ts';
import { nomadInstaller } from './nomad.ts';
import { vaultInstaller } from './vault.ts';

export const INSTALLERS = {
  etcd: etcdInstaller('3.5'),
  consul: consulInstaller,
  nomad: nomadInstaller,
  vault: vaultInstaller,
  native: nativeInstaller,
};

export type ProductName = keyof typeof INSTALLERS;
