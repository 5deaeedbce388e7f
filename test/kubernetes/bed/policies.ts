// The bed's network plugin ignores NetworkPolicies. kube-router, whose controller k3s also uses, adds their enforcement.
import fs from 'node:fs';
import path from 'node:path';
import { KUBERNETES_CACHE } from '../../helpers/kubernetes.ts';
import { quote, SYSTEM_PATH } from '../../hosts/bed/processes.ts';
import type { Cluster } from './cluster.ts';

const ROUTER = path.join(KUBERNETES_CACHE, 'policies/bin/kube-router');

/** Why policies cannot be enforced here; null if they can. */
export function policiesMissing(): string | null {
  if (!fs.existsSync(ROUTER)) return 'kube-router is not installed (scripts/kubernetes-binaries.sh policies)';
  return fs.existsSync('/proc/sys/net/bridge') ? null : 'the kernel cannot filter bridges (br_netfilter)';
}

/** From now on, the only node of the cluster enforces policies. */
export async function enforcePolicies(cluster: Cluster): Promise<void> {
  const home = path.join(cluster.directory, 'node');
  const bin = path.join(home, 'policy-bin');
  if (fs.mkdirSync(bin, { recursive: true }) === undefined) return;
  writeWrappers(bin);
  const only = ['--run-firewall=true', '--run-router=false', '--run-service-proxy=false', '--enable-cni=false'];
  const place = [
    '--kubeconfig',
    `${home}/kubeconfig`,
    '--hostname-override=node',
    '--service-cluster-ip-range=10.96.0.0/16',
  ];
  const script = 'echo 1 >/proc/sys/net/bridge/bridge-nf-call-iptables && exec "$@"';
  const router = cluster.spawnOnNode([
    'env',
    `PATH=${bin}:${SYSTEM_PATH}`,
    'sh',
    '-c',
    script,
    'sh',
    ROUTER,
    ...only,
    ...place,
  ]);
  await router.waitForOutput(/Starting network policy controller full sync goroutine/);
}

/** Debian's programs are only unpacked, so scripts tell them where their libraries are. */
function writeWrappers(bin: string): void {
  const [firewall, policies] = ['firewall', 'policies'].map((each) => path.join(KUBERNETES_CACHE, each, 'usr'));
  const lib = `lib/${process.arch === 'x64' ? 'x86_64' : 'aarch64'}-linux-gnu`;
  const variables = `LD_LIBRARY_PATH=${quote(`${firewall}/${lib}:${policies}/${lib}`)} XTABLES_LIBDIR=${quote(`${firewall}/${lib}/xtables`)}`;
  const write = (name: string, ...words: string[]): void =>
    fs.writeFileSync(path.join(bin, name), `#!/bin/sh\n${variables} exec ${words.map(quote).join(' ')} "$@"\n`, {
      mode: 0o755,
    });
  for (const name of ['iptables', 'iptables-save', 'iptables-restore'])
    write(name, `${firewall}/sbin/xtables-nft-multi`, name);
  for (const name of ['ipset', 'conntrack']) write(name, `${policies}/sbin/${name}`);
}
