// A container may get another address at each start, and the one in its data may then go to a server that joins.
// Consul takes two servers at one address for the same, and would try to remove its only voter.
import { recordedMember } from '../../../cluster/situation/members.ts';
import { predictAddresses } from '../../../sites/addresses.ts';
import { joinAddress, splitAddress } from '../../../system/route.ts';
import type { HostsPick } from './ranking.ts';
import type { SurveyedHost } from './survey.ts';

/** Moves the source to the address that it gets at its start, if its settings leave that open. All servers are stopped. */
export async function withNextAddress(pick: HostsPick, { name, identity, server }: SurveyedHost): Promise<HostsPick> {
  if (identity.address !== null || !server.product.membership.learnsNewAddresses) return pick;
  const disk = pick.disks.find(({ host }) => host.name === name);
  const [from] = (disk && recordedMember(disk)?.addresses) ?? [];
  const [only, other] = await predictAddresses(server.host, []);
  if (disk === undefined || from === undefined || only === undefined || other !== undefined) return pick;
  const to = joinAddress(only, splitAddress(from).port);
  const moved = { ...disk, host: { ...disk.host, move: to === from ? undefined : { from, to } } };
  return { ...pick, disks: pick.disks.map((each) => (each === disk ? moved : each)) };
}
