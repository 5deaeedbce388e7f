// Examines the hosts of a cluster for a diagnosis. It writes nothing, and reads no data while all servers serve.
import type { DiskOn } from '../../../cluster/disks/reader.ts';
import { unknown } from '../../../cluster/fact.ts';
import { findExpectedMember, provenMember } from '../../../cluster/identify.ts';
import { type JudgedSituation, judgeSituation } from '../../../cluster/judge-situation.ts';
import { observeCluster } from '../../../cluster/observe.ts';
import type { ClusterView, HostFacts } from '../../../cluster/view.ts';
import { awaitProbes, hasReadyPod } from '../../../cluster/workload.ts';
import { InspectorError, UnreachableError, UnreadableError } from '../../../errors.ts';
import { type Host, HostError } from '../../../sites/host.ts';
import { commandOn } from '../../../sites/transports.ts';
import { resultOrError, unlessFailed } from '../../../live/failures.ts';
import type { LiveMember, MemberList } from '../../../live/member-list.ts';
import { type Command, shellCommand } from '../../../model/command.ts';
import { notKnown } from '../../../model/doctor-check.ts';
import type { RepairSite } from '../../../model/troubles.ts';
import type { WorkloadState } from '../../../model/workload.ts';
import { CONFIG_FLAGS } from '../../../sites/settings/read-settings.ts';
import { parseHost } from '../../../system/route.ts';
import { withinTimeLimit } from '../../../system/time-limit.ts';
import { REAL_CLOCK, sleep } from '../../../system/wait.ts';
import type { ClusterAccess } from '../../../sites/servers/access.ts';
import type { HostServer } from '../../../sites/servers/find-server.ts';
import { findClosedAddress } from '../../../operations/observe/client-addresses.ts';
import { hostProbes } from '../../../operations/observe/probes.ts';
import { answersWithoutCase } from '../../../operations/install/read-disk.ts';
import { unsealLine } from '../../../operations/restart/start-server.ts';
import type { FoundServers } from '../../../sites/servers/usable-servers.ts';
import { containerStart } from '../host/container-checks.ts';
import { type ExaminedHost, examineFound, type RemoteHostReport, unusableHost } from '../host/examine-host.ts';
import { HALF_SWAPPED, holdsNoEntry, type MemberData, reportOf, unreadableData } from '../host/member-checks.ts';
import { examineAuditFile } from './audit-file.ts';
import { findCourse, type HostFindings } from './facts.ts';
import { judgeLinks, type LinkFindings } from './links.ts';
import { examineOldVoters, type OldVoterFacts } from './old-voters.ts';
import { withPodFixes } from './pod-fault.ts';
import { remedyTest } from './remedy.ts';
import { findFault } from './server-fault.ts';
import { tryLinks } from './try-links.ts';

/** A host whose disk hangs must not keep the diagnosis back. */
const HOST_MS = 120_000;

type Hosts = FoundServers & { readonly access: ClusterAccess };

interface Placed {
  readonly found: HostServer;
  readonly member: LiveMember | undefined;
  readonly id: string | null;
  readonly peerAddress: string | null;
  readonly isWell: boolean;
  readonly failsRequests: boolean;
}

type Examined = Placed & ExaminedHost;

export interface HostExamination extends Pick<Hosts, 'servers'> {
  /** All hosts, also those that could not be used. */
  readonly named: readonly Host[];
  /**
   * @param list The members, which show whose data has to be read.
   * @param failing The endpoints that could not give that list.
   */
  finish(
    list: MemberList | null,
    failing: readonly string[],
  ): Promise<{
    hostFindings: HostFindings[];
    reports: RemoteHostReport[];
    situation: JudgedSituation;
    workload: WorkloadState | undefined;
    oldVoters: OldVoterFacts | null;
  }>;
}

/** Begins with what is needed even if all is well, so that the cluster can be sampled meanwhile. */
export function beginExamination(hosts: Hosts): HostExamination {
  const { servers, unusable, access } = hosts;
  const { product } = servers[0] as HostServer;
  const named = [...servers, ...unusable.map(({ error }) => error)];
  const observing = observeCluster<HostServer>(named, hostProbes(access), { depth: 'diagnosis' });
  const withoutData = servers.map((found) =>
    examineFound(found.host, found, { measures: false, access, reads: 'nothing' }),
  );
  // Not all of these results are awaited.
  void Promise.allSettled([observing, ...withoutData]);
  return {
    servers,
    named: [...servers, ...unusable].map(({ host }) => host),
    async finish(list, failing) {
      const late = new UnreachableError('the hosts were not observed in time', 'Give a longer --timeout');
      const view = await unlessLate(observing, { hosts: [], failures: [late] });
      const answers = answersWithoutCase(view.hosts, product, access);
      const placed = placeServers(hosts, view, list, failing);
      const examine = (each: Placed, at: number): Promise<Examined> => {
        const { found, isWell, failsRequests } = each;
        const isSeen = view.hosts.some(({ server }) => server === found);
        const reads = async () =>
          isSeen ? toMemberData(await resultOrError(answers.disk({ host: found.host.name }))) : NOT_OBSERVED;
        // The log of a server that fails requests is read again, because only now does it hold their errors.
        const early = isWell && !failsRequests ? withoutData[at] : undefined;
        const options = { measures: false, access, reads: isWell ? ('nothing' as const) : reads };
        return withReport(each, early ?? examineFound(found.host, found, options));
      };
      const members = placed.flatMap(({ found, isWell, member, peerAddress }) =>
        isWell && member?.role === 'voter' ? { server: found, address: peerAddress } : [],
      );
      const [examined, situation, workload, oldVoters] = await Promise.all([
        Promise.all(placed.map(examine)),
        unlessLate(judgeSituation(view, product, answers), unknown('the disks were not read in time')),
        settleWorkload(view, list),
        unlessLate(examineOldVoters(servers, members), null),
      ]);
      const { hostFindings, reports } = await describeHosts(hosts, examined, list);
      const podOf = (host: string) => workload?.pods.find(({ name }) => name === host);
      return {
        hostFindings: hostFindings.map((each) => ({
          ...each,
          course: findCourse(situation, each.host),
          pod: podOf(each.host),
          checks: withPodFixes(each.checks, podOf(each.host)),
        })),
        reports: reports.map((each) => ({ ...each, checks: withPodFixes(each.checks, podOf(each.host)) })),
        situation,
        workload,
        oldVoters,
      };
    },
  };
}

/** A cluster that has just got its leader is not yet known to its probes. */
async function settleWorkload({ workload, hosts }: ClusterView<HostServer>, list: MemberList | null) {
  const orchestrator = hosts[0]?.server.host.orchestrator;
  if (workload === undefined || orchestrator === undefined || list?.leader == null) return workload;
  return unlessLate(
    awaitProbes(workload, () => orchestrator.readWorkload(), hasReadyPod, REAL_CLOCK),
    workload,
  );
}

const NOT_OBSERVED = notKnown('data', 'the server could not be observed');

function unlessLate<T>(work: Promise<T>, otherwise: T): Promise<T> {
  const waiting = new AbortController();
  const late = sleep(withinTimeLimit(2 * HOST_MS) / 2, waiting.signal).then(() => otherwise);
  return Promise.race([work, late]).finally(() => waiting.abort());
}

function toMemberData(disk: DiskOn<HostFacts> | InspectorError): MemberData {
  if (disk instanceof InspectorError) return notKnown('data', disk.message);
  const { reading, fault, host, evidence, holdsNoStore, isPartlyRead = false } = disk;
  if (reading !== null) return { ...reading, verdict: { fault, isPartlyRead } };
  if (disk.isHalfSwapped === true) return HALF_SWAPPED;
  if (holdsNoStore === true) return 'empty';
  const [found] = evidence.findings;
  return found === undefined ? notKnown('data', 'it could not be read') : unreadableData(found, host.isRunning);
}

async function describeHosts(hosts: Hosts, examined: readonly Examined[], list: MemberList | null) {
  const unusable = hosts.unusable.map(({ host, error }) => ({ ...unusableHost(host, error), error }));
  const peers = examined.flatMap(({ facts, found, peerAddress, isWell, failsRequests }) =>
    facts === null
      ? []
      : { host: found.host.name, found, server: facts.server, peerAddress, isWell: isWell && !failsRequests },
  );
  const links = await unlessLate(tryLinks(peers), []);
  const describe = (own: Examined): Promise<HostFindings> => {
    const end = peers.find(({ found }) => found === own.found);
    return toFindings(
      { ...own, ...(end ? judgeLinks(end, peers, links) : { brokenLinks: [] }) },
      examined,
      hosts.access,
      list,
    );
  };
  const hostFindings = [
    ...(await Promise.all(examined.map(describe))),
    ...unusable.map((each) => ({
      ...withoutServer(each),
      member: provenMember(list?.members ?? [], {
        identity: { id: null, name: each.report.host, address: null },
        machines: [each.report.host],
      }),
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
  return { hostFindings: hostFindings.sort(byName), reports: reports.sort(byName) };
}

function obstacleOf(error: InspectorError): HostFindings['obstacle'] {
  if (error instanceof HostError) return error.mayBeLost ? 'unreachable' : 'other';
  return error instanceof UnreadableError || error.cause instanceof UnreadableError ? 'settings' : 'other';
}

function placeServers(
  { servers, access }: Hosts,
  view: ClusterView<HostServer>,
  list: MemberList | null,
  failing: readonly string[],
): Placed[] {
  const claimants = servers.map((found) => ({
    found,
    identity: { id: null, name: found.facts.name, address: null },
    machines: [found.host.name, parseHost(access.endpoint(found))],
    ...view.hosts.find(({ server }) => server === found),
  }));
  return claimants.map((claimant) => {
    const { found, identity } = claimant;
    const member = findExpectedMember(list?.members ?? [], claimant, claimants);
    const isWell = list?.leader != null && member?.healthy === true;
    const id = identity.id ?? (isWell ? member.id : null);
    const failsRequests = failing.includes(access.endpoint(found));
    return { found, member, id, isWell, failsRequests, peerAddress: member?.addresses[0] ?? identity.address };
  });
}

async function withReport(placed: Placed, examining: Promise<ExaminedHost>): Promise<Examined> {
  const { host } = placed.found;
  const late = new UnreachableError(`${host.name} was not examined in time`, 'Use doctor host, or a longer --timeout');
  const examined = await unlessLate(examining, unusableHost(host, late));
  return {
    ...placed,
    ...examined,
    id: placed.id ?? (examined.facts && reportOf(examined.facts.data)?.memberId) ?? null,
  };
}

function withoutServer({ report: { host, checks } }: ExaminedHost): HostFindings {
  const nothing = { server: null, data: null, site: null, restart: null, unseal: null };
  return { ...nothing, host, checks, member: undefined, obstacle: 'other', isBlank: false, brokenLinks: [] };
}

async function toFindings(
  own: Examined & LinkFindings,
  all: readonly Examined[],
  access: ClusterAccess,
  list: MemberList | null,
): Promise<HostFindings> {
  const { facts, found, member } = own;
  if (facts === null) return { ...withoutServer(own), member };
  const setting = found.product.health.clusterSetting;
  const isSealed = facts.server.state?.state === 'sealed';
  const line = isSealed ? await unlessFailed(unsealLine(found, access)) : null;
  const findings: HostFindings = {
    ...withoutServer(own),
    member,
    id: own.id,
    cluster: setting === null ? undefined : `${setting.name} ${found.settings.get(setting.name) ?? setting.usual}`,
    server: facts.server,
    obstacle: null,
    isBlank: holdsNoEntry(facts.data),
    data: reportOf(facts.data),
    failsRequests: own.failsRequests,
    peerAddress: own.peerAddress,
    closedAddress: own.isWell && member !== undefined ? await findClosedAddress(member, found) : undefined,
    brokenLinks: own.brokenLinks,
    linksTried: own.linksTried,
    auditFile:
      own.isWell && !own.failsRequests ? undefined : await examineAuditFile(found, facts.server, own.report.pid),
    site: describeSite(found, member),
    sharedFiles: await sumSharedFiles(own, all),
    start: await containerStart(found),
    restart: restartOf(found),
    unseal: line === null ? null : { line },
  };
  const fault = findFault(findings, list);
  const [script, ...args] = (fault && remedyTest(fault.cause, findings)) ?? [];
  const tested = script === undefined ? null : await unlessFailed(found.host.run(script, args));
  return { ...findings, hasRemedy: tested?.code === 0 };
}

function describeSite(
  { host, product, service, data, program, settings, launch, owner }: HostServer,
  member: LiveMember | undefined,
): RepairSite | null {
  if (!host.abilities.hasServerProgram || owner !== undefined || program === null) return null;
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
  const remedies = site === null ? [] : seen.map(({ causes, line }) => causes[0].remedy?.(site, line));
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
