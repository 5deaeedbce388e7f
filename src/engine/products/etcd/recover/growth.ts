import { RefusedError } from '../../../errors.ts';
import { retireWords } from '../../../model/old-members.ts';
import { HOST_ADVICE } from './host-advice.ts';
import { shellQuote } from '../../../model/shell-quote.ts';
import type { Fence, Join, PlannedMember } from '../../../model/plan.ts';
import { readMemberWrite } from '../disk/member-writes.ts';
import type { StoreMember } from '../disk/v2-store.ts';

/** What keeps the members that are left behind from coming back. */
export function fencesFor(others: readonly StoreMember[], hasNewId: boolean): Fence[] {
  return others.map(({ id, name, peerUrls }) => ({
    member: name ?? id,
    id,
    addresses: [...peerUrls],
    action: `${retireWords(HOST_ADVICE, name ?? id)}: ${
      hasNewId
        ? 'the new cluster refuses it, but it could form a quorum with other old members'
        : 'the cluster id stays the same'
    }`,
  }));
}

/**
 * Command line settings of the members that join, in the order in which they join: each has to name all that are
 * members by then, with exactly the stored peer addresses. Each is quoted for a shell, to be copied behind `etcd`.
 */
export function joinsFor(self: StoreMember, others: readonly PlannedMember[], targetMembers: number): Join[] {
  const joining = [...others]
    .sort(
      (a, b) =>
        Number(a.role === 'learner') - Number(b.role === 'learner') || ((a.name ?? a.id) < (b.name ?? b.id) ? -1 : 1),
    )
    .slice(0, Math.max(0, targetMembers - 1));
  const cluster = self.peerUrls.map((url) => `${self.name ?? self.id}=${url}`);
  return joining.map(({ name, id, addresses }) => {
    const label = name ?? id;
    cluster.push(...addresses.map((url) => `${label}=${url}`));
    return {
      member: label,
      ...(addresses[0] === undefined ? {} : { address: addresses[0] }),
      settings: [
        `--name ${shellQuote(label)}`,
        `--initial-advertise-peer-urls ${shellQuote(addresses.join(','))}`,
        `--initial-cluster ${shellQuote(cluster.join(','))}`,
        '--initial-cluster-state existing',
        "--data-dir '<an empty directory>'",
      ],
    };
  });
}

export const START_HINTS: readonly string[] = [
  'Start etcd as usual, of the same minor version, WITHOUT --force-new-cluster',
  'Left on, --force-new-cluster drops members at every start',
  'Keep its flags: --name, --data-dir, --listen-* and --advertise-* count; --initial-* are ignored once there is data',
];

/** Its name and client URLs, and the version of the cluster: what a leader writes as soon as it has one. */
export function isHousekeeping(command: Uint8Array): boolean {
  return readMemberWrite(command, 0, command.length) !== null;
}

/** @throws {RefusedError} `bad-address` for what etcd would not take as a peer URL. */
export function refuseBadAddress(selfAddress: string | null): void {
  if (selfAddress === null || /^https?:\/\/[^\s/,=]+:\d{1,5}$/.test(selfAddress)) return;
  throw new RefusedError(
    'bad-address',
    `${selfAddress} is not an etcd peer URL`,
    'Give it with its scheme and port, such as --self-address https://10.0.0.11:2380',
  );
}
