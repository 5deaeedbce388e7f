import { InspectorError } from '../../errors.ts';
import type { ConfiguredServer, HostChecks } from '../../live/host-checks.ts';
import { helpText } from '../../model/command.ts';
import { type DoctorCheck, good, notKnown, warning, wrong } from '../../model/doctor-check.ts';
import { counted } from '../../model/measure-words.ts';
import { joinCaution, retireWords } from '../../model/old-members.ts';
import type { MemberReport } from '../../model/member-report.ts';
import type { MemberReading } from '../../model/reading.ts';
import { formatIdentityUri } from '../../raft/adapters/grpc/credentials.ts';
import { type NodeConfig, parseNodeConfig } from '../../raft/node/config.ts';
import { HOST_ADVICE } from './recover/host-advice.ts';

export const hostChecks: HostChecks = {
  async certificates(server) {
    const { settings, locate } = server;
    const [certificate = null, key = null, ca = null] = ['cert', 'key', 'ca'].map((name) =>
      locate(settings.get(name) ?? null),
    );
    if (certificate === null) return [];
    const config = await readConfig(server);
    const names = isConfig(config)
      ? [formatIdentityUri({ clusterId: config.clusterId, kind: 'member', name: config.member.id })]
      : [];
    return [{ name: 'certificate', certificate, key, ca, names }];
  },
  async listeners(server) {
    const config = await readConfig(server);
    const all = isConfig(config)
      ? [config.listen, config.http?.listen, config.metrics?.listen]
      : [server.settings.get('listen')];
    return all.flatMap((address) => (address === undefined ? [] : [{ address }]));
  },
  async compare(server, data) {
    const config = await readConfig(server);
    const checks = [
      ...(config instanceof InspectorError ? [wrong('settings', config.message, config.hint)] : []),
      ...(typeof data === 'string' ? [] : judgeMembership(data)),
      ...(typeof data === 'string' || !isConfig(config) ? [] : [judgeIdentity(config, data.report)]),
    ];
    return { checks, explained: [] };
  },
};

/** Parses the file as the member does. Returns the error with which it would not start, or null if there is no file. */
async function readConfig({
  readConfiguration,
  hostname,
}: Pick<ConfiguredServer, 'readConfiguration' | 'hostname'>): Promise<NodeConfig | InspectorError | null> {
  const found = await readConfiguration();
  if (found === null) return null;
  const name = await hostname();
  try {
    return parseNodeConfig(found.file, found.text, name);
  } catch (error) {
    if (error instanceof InspectorError) return error;
    throw error;
  }
}

function isConfig(config: NodeConfig | InspectorError | null): config is NodeConfig {
  return config !== null && !(config instanceof InspectorError);
}

function judgeMembership({ report: { memberId, confState }, configurations }: MemberReading): DoctorCheck[] {
  const name = 'membership';
  if (memberId === null || confState === null) return [];
  const own = confState.members.find(({ id }) => id === memberId);
  if (own !== undefined) return [good(name, `a ${own.role} among ${counted(confState.members.length, 'member')}`)];
  if (!configurations.some(({ voters, learners }) => [...voters, ...learners].includes(memberId)))
    return [notKnown(name, `the data does not list ${memberId}, which may still be catching up`)];
  const fix = `${retireWords(HOST_ADVICE, 'it')}. ${joinCaution(HOST_ADVICE)}`;
  return [wrong(name, `${memberId} was removed from the cluster`, fix)];
}

function judgeIdentity(config: NodeConfig, report: MemberReport): DoctorCheck {
  const name = 'identity';
  const { clusterId, memberId, generation = null, confState } = report;
  if (clusterId === null || memberId === null) return notKnown(name, 'the data does not show whose it is');
  const differing = [
    { key: 'clusterId', stored: clusterId, given: config.clusterId },
    { key: 'member.id', stored: memberId, given: config.member.id },
    { key: 'generation', stored: generation, given: config.generation ?? generation },
  ].filter(({ stored, given }) => stored !== null && stored !== given);
  if (differing.length > 0)
    return wrong(
      name,
      `the member does not start: ${differing.map(({ key, stored, given }) => `${key} is ${given}, but ${stored} in the data`).join('; ')}`,
      `If this is its data, set ${differing.map(({ key, stored }) => `${key} to ${stored}`).join(' and ')} in ` +
        `${config.file}. Otherwise correct dataDir`,
    );
  const [address] = confState?.members.find(({ id }) => id === memberId)?.addresses ?? [];
  // The members of a practice cluster reach each other through proxies.
  if (address === undefined || address === config.advertise || config.isLab)
    return good(name, `the data belongs to ${memberId} of cluster ${clusterId}`);
  return warning(
    name,
    `the other members connect to ${address}, but the settings advertise ${config.advertise}`,
    `If it has moved, tell the cluster, while that has a leader: ${helpText('member update')}`,
  );
}
