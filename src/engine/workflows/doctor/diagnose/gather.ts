// Examines the hosts of a cluster for a diagnosis. It writes nothing, and reads only the data of servers that do not serve.
import { InspectorError, UnreachableError, UnreadableError } from '../../../errors.ts';
import { HostError } from '../../../hosts/host.ts';
import { commandOn } from '../../../hosts/transports.ts';
import { unlessFailed } from '../../../live/failures.ts';
import type { ConfiguredIdentity } from '../../../live/join-rules.ts';
import type { LiveMember, MemberList } from '../../../live/member-list.ts';
import { type Command, shellCommand } from '../../../model/command.ts';
import type { RepairSite } from '../../../model/troubles.ts';
import { CONFIG_FLAGS } from '../../../places/from.ts';
import { addressOf } from '../../../system/route.ts';
import { withinTimeLimit } from '../../../system/time-limit.ts';
import { sleep } from '../../../system/wait.ts';
import type { ClusterAccess } from '../../hosts/access.ts';
import type { HostServer } from '../../hosts/find-server.ts';
import { configuredIdentity } from '../../hosts/join.ts';
import { unsealLine } from '../../hosts/start-server.ts';
import type { FoundServers } from '../../hosts/usable-servers.ts';
import { isConfiguredAs } from '../../../cluster/situation/members.ts';
import { hostsOfMembers } from '../cluster/survey.ts';
import { type ExaminedHost, examineFound, type RemoteHostReport, unusableHost } from '../host/examine-remote.ts';
import { isBlank, reportOf } from '../host/member-checks.ts';
import type { Patient } from './facts.ts';
import { remedyTest } from './remedy.ts';
import { findFault } from './server-fault.ts';

const LINK_MS = 3000;
/** A host whose disk hangs must not keep the diagnosis back. */
const HOST_MS = 120_000;

type Hosts = FoundServers & { readonly access: ClusterAccess };

/** `identities` has one entry for each server of `hosts`. */
type Surroundings = { hosts: Hosts; list: MemberList | null; identities: (ConfiguredIdentity | null)[] };

interface Examined extends ExaminedHost {
  readonly found: HostServer;
  readonly member: LiveMember | undefined;
  readonly id: string | null;
  readonly peerAddress: string | null;
  readonly isWell: boolean;
}

export async function gatherPatients(
  hosts: Hosts,
  list: MemberList | null,
): Promise<{ patients: Patient[]; reports: RemoteHostReport[] }> {
  const identities = await Promise.all(hosts.servers.map((server) => unlessFailed(configuredIdentity(server))));
  const examined = await Promise.all(hosts.servers.map((server) => examineServer(server, { hosts, list, identities })));
  const unusable = hosts.unusable.map(({ host, error }) => ({ ...unusableHost(host, error), error }));
  const patients = [
    ...(await Promise.all(examined.map((each) => toPatient(each, examined, hosts.access, list)))),
    ...unusable.map((each) => ({
      ...withoutServer(each),
      member: list?.members.find(({ name }) => name === each.report.host),
      obstacle: obstacleOf(each.error),
    })),
  ];
  const byName = (a: { host: string }, b: { host: string }): number =>
    a.host.localeCompare(b.host, 'en', { numeric: true });
  const reports = [...examined, ...unusable].map(({ report }) => ({
    ...report,
    // The disk is measured only by `doctor host`, because that takes writes.
    checks: report.checks.filter(({ name }) => name !== 'fsync'),
  }));
  return { patients: patients.sort(byName), reports: reports.sort(byName) };
}

function obstacleOf(error: InspectorError): Patient['obstacle'] {
  if (error instanceof HostError) return error.mayBeLost ? 'unreachable' : 'other';
  return error instanceof UnreadableError || error.cause instanceof UnreadableError ? 'settings' : 'other';
}

async function examineServer(found: HostServer, { hosts, list, identities }: Surroundings): Promise<Examined> {
  const identity = identities[hosts.servers.indexOf(found)] ?? null;
  // A server with a copy of the settings of another one has its id too.
  const isOfAnother = ({ healthy, addresses: [address = ''] }: LiveMember): boolean =>
    healthy && identities.some((each) => each?.address === address) && address !== (identity?.address ?? address);
  const names = list && hostsOfMembers(list, { hosts });
  const listed = list?.members
    .filter((each) => !isOfAnother(each))
    .filter(
      (each) => names?.get(each.id) === found.host.name || (identity !== null && isConfiguredAs({ identity }, each)),
    );
  const member = listed?.find(({ healthy }) => !healthy) ?? listed?.[0];
  const isWell = list?.leader != null && member?.healthy === true;
  const options = { measures: false, access: hosts.access, reads: isWell ? 'nothing' : 'parts' } as const;
  const waiting = new AbortController();
  const late = new UnreachableError(
    `${found.host.name} was not examined in time`,
    'Use doctor host, or a longer --timeout',
  );
  const host = await Promise.race([
    examineFound(found.host, found, options),
    sleep(withinTimeLimit(2 * HOST_MS) / 2, waiting.signal).then(() => unusableHost(found.host, late)),
  ]).finally(() => waiting.abort());
  const id = identity?.id ?? (isWell ? member.id : host.facts && reportOf(host.facts.data)?.memberId) ?? null;
  return { ...host, found, member, id, isWell, peerAddress: member?.addresses[0] ?? identity?.address ?? null };
}

function withoutServer({ report: { host, checks } }: ExaminedHost): Patient {
  const nothing = { server: null, data: null, site: null, restart: null, unseal: null };
  return { ...nothing, host, checks, member: undefined, obstacle: 'other', isBlank: false, brokenLinks: [] };
}

async function toPatient(
  own: Examined,
  all: readonly Examined[],
  access: ClusterAccess,
  list: MemberList | null,
): Promise<Patient> {
  const { facts, found, member } = own;
  if (facts === null) return { ...withoutServer(own), member };
  const setting = found.product.health.clusterSetting;
  const isSealed = facts.server.state?.state === 'sealed';
  const line = isSealed ? await unlessFailed(unsealLine(found, access)) : null;
  const patient: Patient = {
    ...withoutServer(own),
    member,
    id: own.id,
    cluster: setting === null ? undefined : `${setting.name} ${found.settings.get(setting.name) ?? setting.usual}`,
    server: facts.server,
    obstacle: null,
    isBlank: isBlank(facts.data),
    data: reportOf(facts.data),
    brokenLinks: own.isWell || !listens(own) ? [] : await tryLinks(own, all),
    site: describeSite(found, member),
    sharedFiles: await sumSharedFiles(own, all),
    restart: restartOf(found),
    unseal: line === null ? null : { line },
  };
  const fault = findFault(patient, list);
  const [script, ...args] = (fault && remedyTest(fault.cause, patient)) ?? [];
  const tested = script === undefined ? null : await unlessFailed(found.host.run(script, args));
  return { ...patient, hasRemedy: tested?.code === 0 };
}

function describeSite(
  { host, product, service, data, program, settings, launch, owner }: HostServer,
  member: LiveMember | undefined,
): RepairSite | null {
  if (host.container !== undefined || owner !== undefined || program === null) return null;
  const named = (launch?.flags ?? []).filter(({ name }) => CONFIG_FLAGS.includes(name));
  return {
    target: host.target,
    product: product.name,
    unit: service.kind === 'systemd' ? service.title : null,
    program: program[0] ?? null,
    user: data.owner,
    vacantId: member?.healthy === false ? member.id : null,
    dataDir: data.dataDir,
    settings,
    settingsPaths: named.map(({ value }) => value.replace(/\/$/, '')),
  };
}

async function sumSharedFiles({ found, member }: Examined, all: readonly Examined[]): Promise<string | undefined> {
  const site = describeSite(found, member);
  const seen = all.flatMap(({ facts }) => facts?.server.lastRun?.sightings ?? []);
  const remedies = site === null ? [] : seen.map(({ message, line }) => message.causes[0].remedy?.(site, line));
  const files = remedies.find((remedy) => remedy != null && 'copies' in remedy)?.copies;
  if (files === undefined) return undefined;
  const sums = await unlessFailed(found.host.run('cd "$1" && shift && sha256sum "$@"', [found.data.dataDir, ...files]));
  return sums?.code === 0 ? sums.stdout : undefined;
}

function restartOf({ host, service }: HostServer): Command | null {
  if (service.kind !== 'systemd') return null;
  // A server may report its start only once it has a leader.
  return commandOn(host.target, shellCommand('systemctl', 'restart', '--no-block', service.title));
}

/** A connection to a pod goes through the API server, and says nothing about the network between pods. */
function listens({ facts, found }: Examined): boolean {
  return found.host.container === undefined && ['serving', 'no-leader'].includes(facts?.server.state?.state ?? '');
}

async function tryLinks(own: Examined, all: readonly Examined[]): Promise<string[]> {
  const tryLink = async ({ found: { host } }: Examined, { peerAddress, found }: Examined): Promise<string[]> => {
    if (peerAddress === null) return [];
    const reach = await unlessFailed(host.reach(addressOf(peerAddress), LINK_MS));
    const outcome = reach === 'closed' ? 'is refused' : 'gets no answer';
    return reach === 'open' || reach === null
      ? []
      : [`a connection from ${host.name} to ${found.host.name} at ${addressOf(peerAddress)} ${outcome}`];
  };
  const others = all.filter((other) => other !== own && listens(other));
  // Another server that is not well reports the connections to itself.
  const tries = others.flatMap((other) => [tryLink(other, own), ...(other.isWell ? [tryLink(own, other)] : [])]);
  return (await Promise.all(tries)).flat();
}
