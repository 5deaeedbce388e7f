import fs from 'node:fs';
import path from 'node:path';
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
import { isOn } from '../../live/host-checks.ts';

const FIRST_SEGMENT = '0000000000000000-0000000000000000.wal';

export const joinRules: JoinRules = {
  identity: async (server) => identity(server),
  mayFoundCluster: async ({ settings, hasFixedSettings }) =>
    (hasFixedSettings !== true && settings.get('initial-cluster-state') !== 'existing') ||
    settings.has('force-new-cluster'),
  findForcingSetting: ({ settings }) => (isOn(settings.get('force-new-cluster')) ? 'force-new-cluster' : null),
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
  firstLogBytes: 64_000_000,
  // etcd receives the database as a temporary file, names it `.snap.db`, writes the `.snap`, and renames the database last.
  measureAppliedSnapshot(files) {
    const isInPlace =
      files.some((file) => /^member\/snap\/[\da-f-]+\.snap$/.test(file.path)) &&
      !files.some((file) => /^member\/snap\/(?:tmp|.*\.snap\.db$)/.test(file.path));
    return isInPlace ? (files.find((file) => file.path === 'member/snap/db')?.bytes ?? null) : null;
  },
  initialise: null,
  // With a log, etcd ignores its initial-cluster settings. It answers the leader at the address in the leader's request.
  async writeFirstData(directory, ids) {
    const { writeSegment } = await import('./write/wal.ts');
    for (const name of ['wal', 'snap']) fs.mkdirSync(path.join(directory, 'member', name), { recursive: true });
    writeSegment(path.join(directory, 'member/wal', FIRST_SEGMENT), {
      ...ids,
      snapshots: [{ position: { term: 0, index: 0 }, confState: null }],
      entries: [],
      hardState: { term: 0, vote: null, commit: 0 },
    });
  },
  introduce: null,
  // A joiner gets a new initial-cluster or a log, and members reject the messages of another cluster id.
  ways: null,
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
  const wanted: Record<string, string | null> =
    server.hasFixedSettings === true ? { 'force-new-cluster': null } : joinChanges(list, member);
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
