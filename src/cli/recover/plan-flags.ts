import { Flags, type Interfaces } from '@oclif/core';
import { flagWords } from '../../engine/model/command.ts';
import type { RecoveryPlan } from '../../engine/model/plan.ts';
import { type Finding, finding } from '../../engine/model/finding.ts';
import { UsageError } from '../../engine/errors.ts';
import { refuseCredentials } from '../cluster/client-environment.ts';
import { flagsIn, givenFlags, splitCommas, type Values } from '../flags/common.ts';
import { addressOf } from '../../engine/system/route.ts';
import { parseHostPath } from '../../engine/sites/paths/host-path.ts';
import { factFlags, type FactFlagValues } from './survey-pick.ts';

const helpGroup = 'PLAN';
const { choice, count, text, list } = flagsIn(helpGroup);

/** The help of `--bump-revision`, here and in `recover run`. */
export const BUMP_SUMMARY =
  'etcd: raise the revision by this much, so that watch clients resynchronize (default: above every earlier one, if writes may be lost; 0: never)';

/** The help of `--salvage`, here and in `recover run`. */
export const SALVAGE_SUMMARY =
  'If the last copy is damaged, save what can still be read and accept the loss of the rest';

/** The operator's choices for a plan. They are the same for `recover plan` and `recover bootstrap`. */
export const planFlags = {
  source: text('<label>', 'Label of the member to recover from, if not the best one; needs --override other-source'),
  'in-doubt': choice(['keep', 'drop'], 'What to do with entries that may or may not be committed'),
  'new-cluster-id': choice(
    ['auto', 'keep', 'new'],
    'Cluster id of the recovered cluster; auto keeps the old one if that is safe',
  ),
  'bump-revision': count(0, BUMP_SUMMARY),
  'self-address': text('<address>', "The source's new address for other members, if it changes"),
  'new-address': list(
    '<member>=<host:port>',
    'hashicorp/raft: new address of a voter, if all voters survived but moved; give one for each voter',
  ),
  'raft-protocol': Flags.custom<2 | 3>({ options: ['2', '3'], parse: async (word) => (word === '2' ? 2 : 3) })({
    helpGroup,
    summary: 'hashicorp/raft: the raft_protocol of the servers, if the data does not show it',
  }),
  'target-members': Flags.custom<3 | 5>({ options: ['3', '5'], parse: async (word) => (word === '5' ? 5 : 3) })({
    helpGroup,
    default: 3,
    summary: 'Number of voters the cluster should have in the end',
  }),
};

const result = flagsIn('CONNECTION, FOR recover verify');

/** How to reach the recovered member. The plan stores these for `recover verify`: only file paths, never a secret. */
export const connectionFlags = {
  endpoint: result.texts('<host:port>', 'Client address of the recovered member (default: taken from --from)'),
  ...result.certificates,
};

/** The file that `--from` names: the server's own configuration. */
type Source = { from?: string | undefined };
type PlanFlagValues = Interfaces.InferredFlags<typeof planFlags>;

/** The flags as `makePlan` takes them, with what the server's own configuration says. */
export async function readPlanChoices(
  flags: PlanFlagValues & FactFlagValues & Values<typeof connectionFlags> & Source,
) {
  const addresses = [flags['self-address'] ?? [], splitCommas(flags.endpoint ?? [])].flat();
  for (const address of addresses) refuseCredentials(address);
  const server = await configured(flags);
  return {
    ...(flags.source !== undefined && { source: flags.source }),
    inDoubt: flags['in-doubt'],
    newClusterId: flags['new-cluster-id'],
    bumpRevision: flags['bump-revision'] ?? null,
    selfAddress: flags['self-address'] ?? null,
    newAddresses: parseNewAddresses(flags),
    raftProtocol: flags['raft-protocol'] ?? null,
    targetMembers: flags['target-members'],
    connection: mergeConnection(flags, server?.connection ?? null),
    quotaBytes: server?.quotaBytes ?? null,
    factWords: flagWords(givenFlags(factFlags, flags)).map(String),
  };
}

/** @throws {UsageError} If a value is not `<member>=<host:port>`, or `--self-address` is given too. */
function parseNewAddresses(flags: PlanFlagValues): Record<string, string> | null {
  const words = flags['new-address'] ?? [];
  if (words.length === 0) return null;
  if (flags['self-address'] !== undefined)
    throw new UsageError(
      '--new-address and --self-address cannot be combined',
      '--new-address keeps every voter, --self-address makes a cluster of one',
    );
  const addresses: Record<string, string> = {};
  for (const word of words) {
    // An id may be an address and contain any character, so the last equals sign separates the two.
    const at = word.lastIndexOf('=');
    if (at < 1 || !/^(\[[0-9a-fA-F:.%]+\]|[^\s:/]+):\d{1,5}$/.test(word.slice(at + 1)))
      throw new UsageError(
        `--new-address ${word} is not <member>=<host:port>`,
        'Write it like this: --new-address n1=10.1.0.11:8300',
      );
    const member = word.slice(0, at);
    if (addresses[member] !== undefined)
      throw new UsageError(`--new-address names ${member} twice`, 'Give each voter one address');
    addresses[member] = word.slice(at + 1);
  }
  return addresses;
}

/** Flags take precedence over the server's configuration. Null if neither gives a connection. */
function mergeConnection(
  flags: Values<typeof connectionFlags>,
  known: RecoveryPlan['connection'],
): RecoveryPlan['connection'] {
  if (Object.keys(givenFlags(connectionFlags, flags)).length === 0) return known;
  const { endpoint, cacert = known?.cacert, cert = known?.cert, key = known?.key } = flags;
  const endpoints = endpoint === undefined ? (known?.endpoints ?? []) : splitCommas(endpoint);
  return { endpoints, cacert: cacert ?? null, cert: cert ?? null, key: key ?? null };
}

async function configured({ from }: Source) {
  if (from === undefined) return null;
  const file = parseHostPath(from);
  if (file !== null) {
    const { hostOf } = await import('../../engine/sites/paths/remote-files.ts');
    const { findServer } = await import('../../engine/sites/platforms.ts');
    // Its certificates are files on that host.
    return { ...(await findServer(hostOf(file), { from: file.path })).facts, connection: null };
  }
  const { connectionTo } = await import('../../engine/sites/settings/read-settings.ts');
  const { serverFrom } = await import('../../engine/sites/settings/local-start.ts');
  const server = await serverFrom(from);
  return { ...server, connection: connectionTo(server) };
}

/**
 * The peer address in the server's configuration may differ from the one in its data. Joining members use the latter.
 */
export async function addressFindings(
  plan: RecoveryPlan,
  flags: Source & { 'self-address'?: string | undefined },
): Promise<Finding[]> {
  const given = flags['self-address'] === undefined ? ((await configured(flags))?.peerAddresses ?? []) : [];
  const stored = plan.cluster.members.find((member) => member.id === plan.outcome.memberId)?.addresses ?? [];
  // Vault's settings have a URL where its data has only the host and the port.
  const addresses = stored.some((address) => address.includes('://')) ? given : given.map(addressOf);
  if (addresses.length === 0 || stored.length === 0 || addresses.some((id) => stored.includes(id))) return [];
  return [
    finding(
      'address-differs',
      'warn',
      `its peer address is ${addresses.join(', ')} in ${flags.from}, but ` +
        `${stored.join(', ')} in its data; the data is used`,
      { member: plan.source, fix: `If it has moved, plan again with --self-address ${addresses[0]}` },
    ),
  ];
}
