// The faults of the network. None of them affects ssh from the laptop.
import { LAPTOP, type Running } from '../../hosts/bed/bed.ts';
import { holdsWithin, type Stage } from './stage.ts';

/** The tool gives a tunnel 3 s and an answer 5 s. sshd keeps trying after that, so no socket shows the end. */
const SILENCE_MS = 8000;

export async function cutFromPeers({ bed, cut }: Stage, n: number): Promise<void> {
  const peers = bed.members.filter((each) => each !== n).map((each) => bed.address(each));
  await bed.root(n, 'for peer; do ip route replace blackhole "$peer"; done', ...peers);
  cut.add(n);
}

export async function repairNetwork({ bed, cut }: Stage): Promise<void> {
  for (const n of cut) if (bed.isOn(n)) await bed.root(n, 'ip route flush type blackhole');
  cut.clear();
}

/**
 * Drops what a server sends from its client port. Its peers still reach it, so no election follows.
 * @returns A function that ends this once the first request of a command has run out of time.
 */
export async function silence({ bed, note }: Stage, n: number): Promise<(command: Running) => Promise<void>> {
  const { host, port } = new URL(bed.endpoint(n));
  // Requests also come through ssh tunnels, so the rule has to precede the one for the host's own addresses.
  const drop = 'ip rule add pref 1 ipproto tcp sport "$1" blackhole';
  await bed.root(n, `${drop}; ip rule add pref 2 table local; ip rule delete pref 0 table local`, port);
  const isAsked = async (): Promise<boolean> =>
    (await bed.root(n, 'ss -Htn state syn-sent dport = ":$1"', port)) !== '' ||
    (await bed.root(LAPTOP, 'ss -Htn state syn-sent dst "$1"', host)) !== '';
  return async (command) => {
    await holdsWithin(Infinity, async () => command.hasEnded || isAsked());
    note(`${bed.name(n)} misses ${command.hasEnded ? 'no' : 'a'} request`);
    await holdsWithin(SILENCE_MS, async () => command.hasEnded);
    await bed.root(n, 'ip rule add pref 0 table local; ip rule delete pref 1; ip rule delete pref 2');
  };
}
