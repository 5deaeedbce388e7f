import { consulInstaller } from './consul.ts';
import { etcdInstaller } from './etcd.ts';
import { nativeInstaller } from './native.ts';
import { nomadInstaller } from './nomad.ts';
import { openbaoInstaller } from './openbao.ts';
import { vaultInstaller } from './vault.ts';

/** No package has these servers, so variables name their programs. */
export const UNPACKAGED_INSTALLERS = {
  openbao: openbaoInstaller,
  'etcd-3.6': etcdInstaller('3.6'),
  'etcd-3.7': etcdInstaller('3.7'),
};

export const INSTALLERS = {
  etcd: etcdInstaller('3.5'),
  consul: consulInstaller,
  nomad: nomadInstaller,
  vault: vaultInstaller,
  native: nativeInstaller,
  ...UNPACKAGED_INSTALLERS,
};

export type ProductName = keyof typeof INSTALLERS;
