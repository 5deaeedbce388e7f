import { UsageError } from '../../errors.ts';
import {
  type ConfiguredIdentity,
  differingSettings,
  type JoinRules,
  type JoinSettings,
  type ServerDescription,
  STAND_IN,
} from '../../live/join-rules.ts';
import { firstSetting } from '../../model/host-rules.ts';
import { joinChanges, type PeerList } from './membership.ts';

export const joinRules: JoinRules = {
  identity: async (server) => identity(server),
  mayFoundCluster: async ({ settings }) =>
    settings.get('initial-cluster-state') !== 'existing' || settings.has('force-new-cluster'),
  newIdentityRisk: async () => null,
  // With force-new-cluster, the next restart would drop the members that have joined meanwhile.
  firstSettings: async ({ settings }) => differingSettings(settings, { 'force-new-cluster': null }),
  async joinSettings(server, { list, wanted }) {
    return joinSettings(server, list, wanted?.name);
  },
  async draftSettings(server, change) {
    if (change === 'first') return { changes: await this.firstSettings(server, {}), standIns: [] };
    const members = [{ name: STAND_IN, addresses: [`https://${STAND_IN}:2380`] }];
    return { changes: joinSettings(server, { members }).changes, standIns: ['initial-cluster'] };
  },
  initialise: null,
  introduce: null,
  seal: null,
};

function joinSettings(server: ServerDescription, list: PeerList, wantedName?: string): JoinSettings {
  const { address, ...configured } = identity(server);
  const name = wantedName ?? configured.name;
  if (address === null)
    throw new UsageError(
      `${server.foundIn} on ${server.host} does not say at which URL the other members reach etcd`,
      'Set initial-advertise-peer-urls there, and run the command again',
    );
  const member = { id: name, name, address };
  const wanted = joinChanges(list, member);
  const changes = new Map(differingSettings(server.settings, { ...wanted, ...(name !== configured.name && { name }) }));
  // etcd does not mind the order of the members.
  const sorted = (text: string | null | undefined): string | undefined => text?.split(',').sort().join(',');
  if (sorted(server.settings.get('initial-cluster')) === sorted(wanted['initial-cluster']))
    changes.delete('initial-cluster');
  return { member, changes };
}

function identity({ settings }: ServerDescription): ConfiguredIdentity & { name: string } {
  const urls = firstSetting(settings, 'initial-advertise-peer-urls')?.split(',');
  return {
    name: firstSetting(settings, 'name') ?? 'default',
    id: null,
    address:
      urls
        ?.map((url) => url.trim())
        .sort()
        .join(',') ?? null,
  };
}
