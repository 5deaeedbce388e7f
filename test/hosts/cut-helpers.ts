import fs from 'node:fs';
import type { AllowedAddress, CutForecast, CutProof, CutState } from '../../src/engine/sites/cut/cut.ts';
import type { Bed } from './bed/bed.ts';
import { outputOf } from './bed/processes.ts';

/** As long as a record may be, and with characters that a shell would act on. */
export const RECORD = `${'é \'"$(false) `x` \\n %s\n'.repeat(10_000)}\n`;

export function firewallMissing(): string | null {
  const absent = ['nft', 'iptables'].find((name) => !fs.existsSync(`/usr/sbin/${name}`));
  return absent === undefined ? null : `the cut needs ${absent}, which is not installed`;
}

interface CutResults {
  readonly forecast: CutForecast;
  readonly probe: CutProof;
  readonly read: CutState[];
  readonly error?: string;
  readonly ms: Record<string, number>;
  /** What the tool says about changed settings. */
  readonly drift: string[];
}

export async function callCut(
  bed: Bed,
  hosts: readonly number[],
  calls: readonly ('forecast' | 'impose' | 'probe' | 'read' | 'lift')[],
  allowed: readonly AllowedAddress[] = [],
): Promise<CutResults> {
  const args = [hosts.map((n) => bed.name(n)).join(','), JSON.stringify(allowed), ...calls];
  return JSON.parse(outputOf('the cut', await bed.script('test/hosts/cut-script.ts', args))) as CutResults;
}

/**
 * Counts the IP packets that machine `n` gets from these addresses, from now on. Returns how to read the counter.
 * @param to Only packets to this IPv4 address count.
 */
export async function countPackets(
  bed: Bed,
  n: number,
  from: readonly string[],
  to?: string,
): Promise<() => Promise<number>> {
  const rules = from.map((address) => `${address.includes(':') ? 'ip6' : 'ip'} saddr ${address} counter name seen`);
  const table = `table inet watch
    delete table inet watch
    table inet watch {
      counter seen { }
      chain arriving {
        type filter hook prerouting priority -400
        icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert } accept
        ${to === undefined ? '' : `ip daddr != ${to} accept`}
        ${rules.join('\n')}
      }
    }`;
  await bed.root(n, 'printf "%s\\n" "$1" | nft -f -', table);
  return async () => Number(/packets (\d+)/.exec(await bed.root(n, 'nft list counter inet watch seen'))![1]);
}

/** Whether machine `n` can open a TCP connection within a second. */
export async function connects(bed: Bed, n: number, address: string, port: number, user = 'root'): Promise<boolean> {
  const script = 'setpriv --reuid "$3" timeout 1 bash -c \'exec 3<>"/dev/tcp/$0/$1"\' "$1" "$2"';
  return (await bed.tryRoot(n, script, address, String(port), user)).code === 0;
}

/** Lets the unit of the server name root, so that a cut has to apply to the whole host. */
export async function runAsRoot(bed: Bed, n: number): Promise<void> {
  const directory = `/etc/systemd/system/${bed.installer.service}.service.d`;
  await bed.root(
    n,
    'mkdir -p "$1"; printf "[Service]\\nUser=root\\n" >"$1/root.conf"; systemctl daemon-reload',
    directory,
  );
}
