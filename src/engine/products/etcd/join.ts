import { UsageError } from '../../errors.ts';
import {
  type ConfiguredIdentity,
  differingSettings,
  type JoinRules,
  type ServerDescription,
} from '../../live/join-rules.ts';
import { firstSetting } from '../../model/host-rules.ts';
import { membership } from './membership.ts';

export const joinRules: JoinRules = {
  identity: async (server) => identity(server),
  mayFoundCluster: async ({ settings }) =>
    settings.get('initial-cluster-state') !== 'existing' || settings.has('force-new-cluster'),
  newIdentityRisk: async () => null,
  // With force-new-cluster, the next restart would drop the members that have joined meanwhile.
  firstSettings: async ({ settings }) => differingSettings(settings, { 'force-new-cluster': null }),
  async joinSettings(server, { list, wanted }) {
    const { address, ...configured } = identity(server);
    const name = wanted?.name ?? configured.name;
    if (address === null)
      throw new UsageError(
        `${server.foundIn} on ${server.host} does not say at which URL the other members reach etcd`,
        'Set initial-advertise-peer-urls there, and run the command again',
      );
    const member = { id: name, name, address };
    const changes = { ...membership.joinChanges(list, member), ...(name !== configured.name && { name }) };
    return { member, changes: differingSettings(server.settings, changes) };
  },
  initialise: null,
  introduce: null,
  seal: null,
};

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
