import path from 'node:path';
import { z } from 'zod';
import { keyPair } from '../../live/client-listener.ts';
import {
  type Comparison,
  type ConfiguredCertificate,
  type ConfiguredServer,
  type HostChecks,
  isOn,
  type StoredMember,
} from '../../live/host-checks.ts';
import { commandText, placeholder } from '../../model/command.ts';
import { causedBy, type DoctorCheck, good, notKnown, warning, wrong } from '../../model/doctor-check.ts';
import { firstSetting } from '../../model/host-rules.ts';
import { tryParseJson } from '../../model/is-record.ts';
import { counted, showList } from '../../model/measure-words.ts';
import { type MemberInfo, type MemberReport, nameOf } from '../../model/member-report.ts';
import { joinCaution, retireWords } from '../../model/old-members.ts';
import { parseVersion } from '../../model/version.ts';
import { addressOf, hostOf } from '../../system/route.ts';
import { HOST_ADVICE } from './recover/host-advice.ts';
import { controlPlaneCertificates, onMachine, renewalOf } from './renewals.ts';
import { ADDRESS_CHANGED, DATA_LOST, WRONG_VERSION } from '../../model/causes.ts';
import type { Finding } from '../../model/finding.ts';

type Settings = ConfiguredServer['settings'];

const AT_ANOTHER_MEMBER = { endpoint: placeholder('endpoint') };

export const hostChecks: HostChecks = {
  certificates: async (server) => [
    ...ownCertificates(server),
    ...kubeadmClients(server),
    ...rancherCertificates(server),
    ...controlPlaneCertificates(server.locate(firstSetting(server.settings, 'cert-file')) ?? ''),
  ],
  async listeners({ settings }) {
    const urls = [
      firstSetting(settings, 'listen-client-urls', 'advertise-client-urls'),
      firstSetting(settings, 'listen-peer-urls', 'initial-advertise-peer-urls'),
    ].flatMap(splitUrls);
    const metrics = urls.length === 0 ? [] : splitUrls(settings.get('listen-metrics-urls'));
    // The port for metrics is opened only when the member has joined its cluster.
    return [
      ...urls.map((address) => ({ address })),
      ...metrics.map((address) => ({ address, opensLater: true as const })),
    ];
  },
  compare,
};

function splitUrls(list: string | null | undefined): string[] {
  return (list ?? '')
    .split(',')
    .map((url) => url.trim().replace(/\/$/, ''))
    .filter((url) => url !== '');
}

function secureHosts(list: string | undefined): string[] {
  const secure = splitUrls(list).filter((url) => /^https:\/\/[^\0]+$/i.test(url));
  return [...new Set(secure.map(hostOf))];
}

/** etcd reads its certificate for every connection, but its authorities only at its start. */
function clientPort(settings: Settings): ConfiguredCertificate['shownAt'] {
  const url = splitUrls(settings.get('listen-client-urls')).find((each) => /^https:/i.test(each));
  // With these settings, it also refuses certificates of an authority that it has loaded.
  const isSelective = firstSetting(settings, 'client-cert-allowed-hostname', 'client-crl-file') !== null;
  return url === undefined || isSelective ? undefined : { address: addressOf(url), reloads: [] };
}

function ownCertificates({ settings, locate }: ConfiguredServer): ConfiguredCertificate[] {
  const file = (...names: string[]): string | null => locate(firstSetting(settings, ...names));
  const pair = (name: string, prefix: string, more: Partial<ConfiguredCertificate>): ConfiguredCertificate[] => {
    const certificate = file(`${prefix}cert-file`);
    if (certificate === null) return [];
    return [{ name, certificate, key: file(`${prefix}key-file`), ca: null, ...renewalOf(certificate), ...more }];
  };
  const ca = file('peer-trusted-ca-file', 'peer-ca-file');
  return [
    // The authority of the client port verifies clients. The server's certificate may come from another one.
    ...pair('certificate', '', {
      trusts: [file('trusted-ca-file', 'ca-file') ?? []].flat(),
      names: secureHosts(settings.get('advertise-client-urls')),
      shownAt: clientPort(settings),
    }),
    ...pair('peer-certificate', 'peer-', { ca, names: secureHosts(settings.get('initial-advertise-peer-urls')) }),
    ...pair('peer-certificate', 'peer-client-', { ca }),
  ];
}

/** kubeadm keeps the certificates of etcd's clients beside etcd's own. No setting of etcd names them. */
function kubeadmClients({ settings, locate }: ConfiguredServer): ConfiguredCertificate[] {
  const own = locate(firstSetting(settings, 'cert-file'));
  if (own === null) return [];
  const ca = locate(firstSetting(settings, 'trusted-ca-file'));
  const clients = { '../apiserver-etcd-client': 'kube-apiserver', 'healthcheck-client': 'etcdctl' };
  return Object.entries(clients).map(([stem, usedBy]) => {
    const base = path.posix.join(path.posix.dirname(onMachine(own)), stem);
    const files = { certificate: `${base}.crt`, key: `${base}.key`, ca };
    return { name: 'client-certificate', ...files, usedBy, isOptional: true, ...renewalOf(files.certificate) };
  });
}

/** k3s and RKE2 write etcd's settings themselves, and keep its certificates beside its data. */
function rancherCertificates({ settings, locate }: ConfiguredServer): ConfiguredCertificate[] {
  const dataDir = locate(firstSetting(settings, 'data-dir')) ?? '';
  if (settings.has('cert-file') || !/\/server\/db\/etcd\/?$/.test(dataDir)) return [];
  const file = (name: string): string => path.posix.join(dataDir, '../../tls/etcd', name);
  return [
    ['certificate', 'server-client', 'server-ca'],
    ['peer-certificate', 'peer-server-client', 'peer-ca'],
    ['client-certificate', 'client', 'server-ca'],
  ].map(([name = '', stem, ca]) => ({
    name,
    certificate: file(`${stem}.crt`),
    key: file(`${stem}.key`),
    ca: file(`${ca}.crt`),
    isOptional: true,
    ...renewalOf(file(`${stem}.crt`)),
  }));
}

async function compare(server: ConfiguredServer, data: StoredMember): Promise<Comparison> {
  if (data === 'unread') return { checks: checkForced(server, null), explained: [] };
  const hasNotJoined = data !== 'empty' && data.findings.some(({ rule }) => rule === 'joined-without-data');
  if (data === 'empty' || hasNotJoined || isLeftByFailedStart(data.report)) {
    const checks = [...(await judgeFirstStart(server)), ...checkForced(server, null)];
    return { checks, explained: data === 'empty' ? [] : data.findings };
  }
  return compareWithData(server, data);
}

/** Other programs embed etcd, and have neither its settings nor its version. */
function hasEtcdSettings({ settings, program = 'etcd' }: ConfiguredServer): boolean {
  return settings.size > 0 && program === 'etcd';
}

function checkForced(server: ConfiguredServer, report: MemberReport | null): DoctorCheck[] {
  return hasEtcdSettings(server) ? [judgeForced(server.settings, report)] : [];
}

async function judgeFirstStart(server: ConfiguredServer): Promise<DoctorCheck[]> {
  if (!hasEtcdSettings(server)) return [];
  const joins = server.settings.get('initial-cluster-state') === 'existing';
  return joins ? [await judgeJoining(server)] : judgeFounding(server);
}

async function compareWithData(
  server: ConfiguredServer,
  { report, findings }: Exclude<StoredMember, string>,
): Promise<Comparison> {
  const { settings } = server;
  const isConfigured = hasEtcdSettings(server);
  const members = report.confState?.members ?? [];
  const own = members.find(({ id }) => id === report.memberId);
  const isRemoved = own === undefined && report.memberId !== null && members.length > 0;
  const checks = [
    ...(isRemoved ? [judgeRemoved(report, server.isRunning)] : []),
    ...(own === undefined ? [] : [good('membership', `a ${own.role} among ${counted(members.length, 'member')}`)]),
    ...(isConfigured && own !== undefined
      ? [judgeIdentity(settings, own, members), ...judgeInitialCluster(settings, members)]
      : []),
    ...checkForced(server, report),
    ...(server.isRunning
      ? []
      : findings
          .filter(({ rule }) => rule === 'alarm-nospace')
          .slice(0, 1)
          .map(judgeAlarm)),
    ...(isConfigured ? await judgeVersion(server, report) : []),
  ];
  return { checks, explained: isRemoved ? findings.filter(({ rule }) => rule === 'server-does-not-start') : [] };
}

function judgeAlarm({ message }: Finding): DoctorCheck {
  return wrong('alarms', message, `Start the server, and free space: ${commandText('doctor', [], { execute: true })}`);
}

/** etcd creates its db before it asks the other members, and leaves it behind if it cannot join. */
function isLeftByFailedStart({ memberId, confState, appliedIndex, snapshots, state }: MemberReport): boolean {
  return memberId === null && confState === null && !appliedIndex && snapshots.length === 0 && !state?.keys;
}

function judgeRemoved({ memberId, confState }: MemberReport, isRunning: boolean): DoctorCheck {
  const members = confState?.members ?? [];
  const names = showList(members.map(({ id }) => nameOf(id, members)));
  const detail = `the data belongs to ${memberId}, and lists only ${names} as members`;
  // A new member finds itself in the configuration only when it has caught up.
  if (isRunning) return notKnown('membership', `${detail}; it may still be catching up`);
  const fix = `${retireWords(HOST_ADVICE, 'it')}. ${joinCaution(HOST_ADVICE)}`;
  return wrong('membership', `${detail}: it was removed, or never finished joining`, fix);
}

function judgeIdentity(settings: Settings, own: MemberInfo, members: readonly MemberInfo[]): DoctorCheck {
  const name = 'identity';
  const called = nameOf(own.id, members);
  const urls = splitUrls(settings.get('initial-advertise-peer-urls')).filter((url) => !url.includes('\0'));
  const other = members.find(({ id, addresses }) => id !== own.id && addresses.some((url) => urls.includes(url)));
  if (other !== undefined)
    return wrong(
      name,
      `the data belongs to ${called}, but the settings have the peer URL of ${nameOf(other.id, members)}`,
      `Do not start it. Give this host its own data, or the settings of ${called}: ` +
        `name ${called} and initial-advertise-peer-urls ${own.addresses.join(',')}`,
    );
  if (urls.length === 0 || own.addresses.length === 0 || own.addresses.some((url) => urls.includes(url)))
    return good(name, `the data belongs to ${called} (${own.id})`);
  const moved = warning(
    name,
    `the other members connect to ${showList(own.addresses)}, but the settings advertise ${showList(urls)}`,
    `If it has moved, tell the cluster, while that has a leader: ${commandText('member update', [called, urls[0]], AT_ANOTHER_MEMBER)}`,
  );
  return causedBy(ADDRESS_CHANGED, moved);
}

/** The entries of `--initial-cluster`. A name is repeated for each of its URLs. */
function parseInitialCluster(settings: Settings): { name: string; url: string }[] {
  return splitUrls(settings.get('initial-cluster')).map((entry) => {
    const at = entry.indexOf('=');
    return { name: entry.slice(0, Math.max(at, 0)), url: entry.slice(at + 1) };
  });
}

function initialClusterOf(members: readonly { name: string; addresses: readonly string[] }[]): string {
  return members.flatMap(({ name, addresses }) => addresses.map((url) => `${name}=${url}`)).join(',');
}

function usesDiscovery(settings: Settings): boolean {
  return firstSetting(settings, 'discovery', 'discovery-srv', 'discovery-endpoints') !== null;
}

/** etcd ignores the setting while it has data, so an outdated one does harm only after the data is lost. */
function judgeInitialCluster(settings: Settings, members: readonly MemberInfo[]): DoctorCheck[] {
  const name = 'initial-cluster';
  const listed = parseInitialCluster(settings);
  if (usesDiscovery(settings) || listed.some(({ url }) => url.includes('\0'))) return [];
  const known = members.flatMap(({ addresses }) => addresses);
  const isCurrent =
    listed.length === 0
      ? members.length === 1
      : listed.length === known.length && listed.every(({ url }) => known.includes(url));
  if (isCurrent) return [good(name, 'names the members that the data lists')];
  const names = [...new Set(listed.map((entry) => entry.name))];
  const current = members.map(({ id, addresses }) => ({ name: nameOf(id, members), addresses }));
  const stale =
    `outdated: it names ${showList(names) || 'no member'}, and the data lists ` +
    current.map((member) => `${member.name} at ${member.addresses.join(', ')}`).join(', ');
  if (settings.get('initial-cluster-state') === 'existing')
    return [good(name, `${stale}. etcd ignores it while it has data`)];
  return [
    warning(
      name,
      `${stale}. If the data is lost, the server creates a new, empty cluster`,
      `Set --initial-cluster=${initialClusterOf(current)} and --initial-cluster-state=existing`,
    ),
  ];
}

const MAX_PEERS = 16;
/** The page `/members` of a peer URL. A member that has never run has no name. */
const PEER_MEMBERS = z
  .array(
    z.object({
      name: z.string().default(''),
      peerURLs: z.array(z.string()),
      clientURLs: z.array(z.string()).default([]),
    }),
  )
  .min(1);

async function askPeers({ settings, locate, fetch }: ConfiguredServer, peers: readonly { url: string }[]) {
  const file = (end: string): string | null => locate(firstSetting(settings, `peer-client-${end}`, `peer-${end}`));
  const [pair = null] = keyPair(file('cert-file'), file('key-file'));
  const pages = await Promise.all(peers.slice(0, MAX_PEERS).map(({ url }) => fetch(`${url}/members`, pair)));
  return pages.map((page) => PEER_MEMBERS.safeParse(tryParseJson(page ?? '')).data).find((list) => list !== undefined);
}

function judgeReturning(known: string, self: string, url: string | undefined): DoctorCheck {
  const replace = commandText('member replace', [known, self, url], AT_ANOTHER_MEMBER);
  const detail = `${known} has run before, and must not start again without its data`;
  return causedBy(
    DATA_LOST,
    wrong('initial-cluster', detail, `If the disk is not mounted, mount it. If it is lost: ${replace}`),
  );
}

/** With the state `new`, a member without data may start only while its cluster is being created. */
async function judgeFounding(server: ConfiguredServer): Promise<DoctorCheck[]> {
  const self = firstSetting(server.settings, 'name') ?? 'default';
  const listed = parseInitialCluster(server.settings).filter(({ url }) => /^https?:\/\/[^\0]+$/.test(url));
  const own = listed.find(({ name }) => name === self)?.url;
  if (own === undefined) return [];
  const members = await askPeers(
    server,
    listed.filter(({ name }) => name !== self),
  );
  const entry = members?.find(({ peerURLs }) => peerURLs.includes(own));
  if (entry !== undefined && entry.clientURLs.length > 0) return [judgeReturning(entry.name, self, own)];
  // A founding member has its name before its first start. One that was added has none.
  if (entry?.name !== '') return [];
  const detail = 'it was added to a running cluster, but with the state new it would create another one';
  return [{ ...wrong('initial-cluster', detail, 'Set --initial-cluster-state=existing'), isAwaited: true }];
}

/** Makes the comparison that etcd makes at a start without data, with the member list from the same peer URLs. */
async function judgeJoining(server: ConfiguredServer): Promise<DoctorCheck> {
  const { settings } = server;
  const name = 'initial-cluster';
  if (usesDiscovery(settings)) return notKnown(name, 'the members are found by discovery');
  const self = firstSetting(settings, 'name') ?? 'default';
  const listed = parseInitialCluster(settings);
  const advertised = splitUrls(settings.get('initial-advertise-peer-urls'));
  const own = advertised.length > 0 ? advertised : listed.flatMap((entry) => (entry.name === self ? entry.url : []));
  if ([self, ...own, ...listed.map(({ url }) => url)].some((text) => text.includes('\0')))
    return notKnown(name, 'it depends on a variable whose value is not known');
  const add = commandText('member add', [self, own[0] ?? placeholder('peer URL')], AT_ANOTHER_MEMBER);
  const others = listed.filter((entry) => entry.name !== self && /^https?:\/\//.test(entry.url));
  if (!listed.some((entry) => entry.name === self) || others.length === 0)
    return wrong(
      name,
      `it has to name ${self} and the members to join, so etcd does not start`,
      `Use the setting that this prints: ${add}`,
    );
  const members = await askPeers(server, others);
  if (members === undefined)
    return warning(
      name,
      `no member answers at ${showList(
        others.map(({ url }) => url),
        'or',
      )}, and etcd does not start without one`,
      'Check that they run, and the firewall and the peer certificates between the hosts',
    );
  const entry = members.find(({ peerURLs }) => peerURLs.some((url) => own.includes(url)));
  if (entry === undefined)
    return wrong(name, `the cluster has no member at ${showList(own, 'or')}`, `Add it first: ${add}`);
  if (entry.name !== '') return judgeReturning(entry.name, self, own[0]);
  return { ...compareWithPeers(settings, members, entry), isAwaited: true };
}

type PeerMember = z.output<typeof PEER_MEMBERS>[number];

/** @param entry The member that was added for this server. */
function compareWithPeers(settings: Settings, members: readonly PeerMember[], entry: PeerMember): DoctorCheck {
  const name = 'initial-cluster';
  const self = firstSetting(settings, 'name') ?? 'default';
  const listed = parseInitialCluster(settings);
  const count = new Set(listed.map((each) => each.name)).size;
  const known = members.flatMap(({ peerURLs }) => peerURLs);
  const strange = listed.filter(({ url }) => !known.includes(url)).map(({ url }) => url);
  if (count === members.length && strange.length === 0) return good(name, 'names the members of the running cluster');
  const current = members.map((member, at) => ({
    name: member === entry ? self : member.name || `unstarted-${at}`,
    addresses: member.peerURLs,
  }));
  const fix = `Set --initial-cluster=${initialClusterOf(current)}`;
  // etcd accepts two URLs as equal if their hosts resolve to the same address.
  return count === members.length
    ? warning(name, `the cluster does not know ${showList(strange)}`, fix)
    : wrong(name, `it names ${count} members, and the cluster has ${members.length}: "member count is unequal"`, fix);
}

function judgeForced(settings: Settings, report: MemberReport | null): DoctorCheck {
  const name = 'leftovers';
  if (!isOn(settings.get('force-new-cluster'))) return good(name, 'force-new-cluster is not set');
  const members = report?.confState?.members ?? [];
  const others = members.filter(({ id }) => id !== report?.memberId).map(({ id }) => nameOf(id, members));
  const fix = 'Remove force-new-cluster from its settings before it starts again';
  if (members.length > 0 && others.length === 0)
    return warning(name, 'force-new-cluster is set: every start removes the members that have joined meanwhile', fix);
  const whom = showList(others) || 'all other members';
  return wrong(name, `force-new-cluster is set: at its next start it removes ${whom}, and forms its own cluster`, fix);
}

/** The data records the version of the cluster, which is that of its oldest member. */
async function judgeVersion({ version }: ConfiguredServer, { software }: MemberReport): Promise<DoctorCheck[]> {
  const name = 'version';
  const stored = software?.version ?? '';
  const [, needed] = parseVersion(stored) ?? [];
  if (needed === undefined) return [];
  const found = await version();
  const [major, minor = 0, patch = 0] = parseVersion(found?.version ?? '') ?? [];
  if (found === null || major !== 3)
    return [notKnown(name, `the data needs etcd ${stored}, and the version of the program cannot be seen`)];
  const detail = `${found.source} is etcd ${found.version}, and the data is of ${stored}`;
  if (minor > needed + 1) {
    const fix = `Run etcd 3.${needed + 1} on all members first, and restart each once more on it`;
    return [causedBy(WRONG_VERSION, warning(name, `${detail}: an upgrade must not skip a version`, fix))];
  }
  if (minor >= needed) return [good(name, detail)];
  const fix = `Run etcd ${stored} on this data`;
  // Late releases of 3.4 have a flag with which they start on data of 3.5.
  if (found.isGuess || (needed === 5 && minor === 4 && patch >= 32))
    return [warning(name, `${detail}, on which it may not start`, fix)];
  return [wrong(name, `${detail}: "cluster cannot be downgraded"`, fix)];
}
