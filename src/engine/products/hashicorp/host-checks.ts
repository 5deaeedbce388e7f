import {
  type Comparison,
  type ConfiguredServer,
  type HostChecks,
  isOn,
  type StoredMember,
} from '../../live/host-checks.ts';
import { commandText, placeholder, shellCommand, unquoted } from '../../model/command.ts';
import { causedBy, type DoctorCheck, good, notKnown, warning, wrong } from '../../model/doctor-check.ts';
import type { Finding } from '../../model/finding.ts';
import { counted, showList } from '../../model/measure-words.ts';
import { hasNeverJoined, idChoices, type MemberInfo, type MemberReport } from '../../model/member-report.ts';
import { joinCaution, retireWords } from '../../model/old-members.ts';
import type { MemberReading } from '../../model/reading.ts';
import { compareVersions } from '../../model/version.ts';
import { splitAddress } from '../../system/route.ts';
import { PROGRAM_NAMES } from './disk/program.ts';
import { NETWORK_SETTINGS } from './host-certificates.ts';
import { judgeJoinSettings } from './join-checks.ts';
import { joinRules } from './join.ts';
import type { HashicorpKind } from './live/api.ts';
import { hostAdviceFor } from './recover/host-advice.ts';
import { membership as membershipRules } from './membership.ts';
import type { AddressChange } from '../../live/membership-rules.ts';
import { ADDRESS_CHANGED } from '../../model/causes.ts';
import { ID_FILE_DAMAGED, serverFile } from './causes.ts';

export function hostChecks(kind: HashicorpKind): HostChecks {
  const network = NETWORK_SETTINGS[kind];
  return {
    certificates: async (server) => network.certificates(server),
    listeners: async ({ settings }) => (settings.size === 0 ? [] : network.listeners(settings)),
    compare: (server, data) => compare(kind, server, data),
  };
}

const isAboutPeersFile = ({ rule }: Finding): boolean => rule.startsWith('peers-json-');
const isAboutIdFile = ({ rule }: Finding): boolean => rule === 'node-id-missing' || rule === 'node-id-unlisted';

async function compare(kind: HashicorpKind, server: ConfiguredServer, data: StoredMember): Promise<Comparison> {
  const isBlank = data === 'empty' || (data !== 'unread' && hasNeverJoined(data.report));
  const joining = judgeJoinSettings(kind, server.settings, isBlank);
  if (data === 'empty') return { checks: joining, explained: [] };
  if (data === 'unread') return { checks: [...joining, ...(await lookForPeersFile(kind, server))], explained: [] };
  const checks = [
    ...joining,
    ...(await judgeIdentity(kind, server, data)),
    ...judgeLeftovers(kind, server, data),
    ...(await judgeVersion(kind, server, data.report)),
  ];
  const explained = data.findings.filter((found) => isAboutPeersFile(found) || isAboutIdFile(found));
  return { checks, explained, causeOfRule: { 'node-id-invalid': ID_FILE_DAMAGED } };
}

const MOVE_PEERS_FILE = 'Unless a recovery is under way, move the file away before the server starts again';

async function lookForPeersFile(kind: HashicorpKind, { settings, readFile }: ConfiguredServer): Promise<DoctorCheck[]> {
  const dataDir = settings.get('data-dir');
  const file = serverFile(kind, settings, 'raft/peers.json');
  if (dataDir === undefined || (await readFile(`${dataDir}/${file}`)) === null) return [];
  return [warning('leftovers', `${file} is present: at the next start it replaces the membership`, MOVE_PEERS_FILE)];
}

function judgeLeftovers(
  kind: HashicorpKind,
  server: ConfiguredServer,
  { report, findings }: MemberReading,
): DoctorCheck[] {
  const { settings } = server;
  const dataDir = server.locate(settings.get('data-dir') ?? null);
  const file = `${dataDir}/${serverFile(kind, settings, 'raft/peers.json')}`;
  const name = 'leftovers';
  const checks = findings.filter(isAboutPeersFile).map(({ rule, severity, message, fix }): DoctorCheck => {
    const check = (severity === 'error' ? wrong : warning)(name, message, fix || MOVE_PEERS_FILE);
    // A file that the server would accept may be a recovery that somebody has prepared.
    const isUseless = rule === 'peers-json-refused' && dataDir !== null;
    return isUseless ? { ...check, fixCommand: shellCommand('mv', file, `${file}.refused`) } : check;
  });
  const voters = report.confState?.voters.length ?? 0;
  const setting = isOn(settings.get('bootstrap')) ? 'bootstrap' : null;
  const founding = setting ?? (settings.get('bootstrap-expect') === '1' ? 'bootstrap_expect = 1' : null);
  if (founding !== null && voters > 1)
    checks.push(
      warning(
        name,
        `${founding} is set in a cluster of ${voters} voters: if the data is lost, the server creates a new, empty cluster`,
        `Remove ${founding} from its settings`,
      ),
    );
  return checks.length > 0 ? checks : [good(name, 'there is no peers.json')];
}

/** The store does not hold the server's id. It comes from the settings, and otherwise from the file `node-id`. */
async function judgeIdentity(
  kind: HashicorpKind,
  server: ConfiguredServer,
  data: MemberReading,
): Promise<DoctorCheck[]> {
  const { report, findings } = data;
  const members = report.confState?.members ?? [];
  // With raft protocol 2, a server is known by its address alone.
  if (members.every(({ id, addresses }) => addresses.includes(id))) return [];
  const configured = await joinRules[kind].identity(server);
  const id = configured.id ?? report.memberId;
  const atAddress = members.find(({ addresses }) => addresses.includes(configured.address ?? ''));
  if (id === null) {
    const missing = findings.find(isAboutIdFile);
    if (missing !== undefined) return [warning('identity', missing.message, missing.fix)];
    if (server.settings.size === 0) return [notKnown('identity', 'name its configuration with --from')];
    const detail =
      'neither node_id nor the file node-id gives an id, so the server makes a new one that no member knows';
    return [wrong('identity', detail, restoreId(kind, atAddress, members))];
  }
  const own = members.find((member) => member.id === id);
  if (own === undefined) {
    const stored = members.find((member) => member.id === report.memberId);
    // The file keeps an earlier id if node_id was set later, so without the settings it proves nothing.
    if (server.settings.size === 0 && !wasMember(data, id) && kind !== 'nomad')
      return [warning('identity', `the file node-id says ${id}, which the data does not list`, NAME_SETTINGS)];
    return [judgeUnlisted(kind, data, id, stored ?? atAddress)];
  }
  const membership = good('membership', `a ${own.role} among ${counted(members.length, 'member')}`);
  return [membership, judgeAddress(kind, own, members, configured.address)];
}

const NAME_SETTINGS = 'Its settings may give another id. Name them with --from';

function wasMember({ configurations }: MemberReading, id: string): boolean {
  return configurations.some(({ voters, learners }) => voters.includes(id) || learners.includes(id));
}

function restoreId(kind: HashicorpKind, likely: MemberInfo | undefined, members: readonly MemberInfo[]): string {
  const place = kind === 'nomad' ? 'into the file server/node-id' : 'into its settings as node_id';
  return likely === undefined
    ? `Write the id that it ran with, and never that of another server, ${place}. The servers are ${idChoices(members)}`
    : `Write ${likely.id} ${place}, and restart the server`;
}

/** @param likely The listed server that this one seems to be, by its file or its address. */
function judgeUnlisted(
  kind: HashicorpKind,
  data: MemberReading,
  id: string,
  likely: MemberInfo | undefined,
): DoctorCheck {
  const members = data.report.confState?.members ?? [];
  const advice = hostAdviceFor(kind);
  const rejoin = `${retireWords(advice, 'it')}. ${joinCaution(advice)}`;
  const listed = `the data lists only ${showList(members.map((member) => member.id))}`;
  if (wasMember(data, id)) {
    const detail = `${id} was removed from the cluster: ${listed}`;
    // The leader adds a server of Consul or Nomad again as soon as gossip reports it.
    return kind === 'vault'
      ? wrong('membership', detail, rejoin)
      : warning('membership', detail, 'If it should be a member, run it with retry_join, and the leader adds it again');
  }
  const fix = restoreId(kind, likely, members);
  const join = 'If every listed id belongs to another server, add this one as a new member with recover run';
  return wrong(
    'identity',
    `the server has the id ${id}, but ${listed}, so it takes no part in elections`,
    likely === undefined ? `${join}. Otherwise: ${fix}` : fix,
  );
}

function judgeAddress(
  kind: HashicorpKind,
  own: MemberInfo,
  members: readonly MemberInfo[],
  address: string | null,
): DoctorCheck {
  const name = 'identity';
  const [stored = ''] = own.addresses;
  // A name and an address may mean the same machine.
  const isName = (text: string): boolean => /[g-z]/i.test(splitAddress(text).host);
  const isComparable = address !== null && splitAddress(address).port !== 0 && isName(address) === isName(stored);
  if (!isComparable || address === stored) return good(name, `the data lists ${own.id} at ${stored}`);
  const atAddress = members.find(({ addresses }) => addresses.includes(address));
  const detail = `the data lists ${own.id} at ${stored}, but the settings give ${address}`;
  const moved = warning(
    name,
    atAddress === undefined ? detail : `${detail}, the address of ${atAddress.id}`,
    `Check that this is its own data and address. ${movedAdvice(kind, { name: own.id, address, isAlone: members.length === 1 })}`,
  );
  return causedBy(ADDRESS_CHANGED, moved);
}

function movedAdvice(kind: HashicorpKind, change: AddressChange & { address: string }): string {
  const single =
    membershipRules[kind].addressAdvice?.({ ...change, connection: { endpoint: placeholder('endpoint') } }) ?? '';
  if (change.isAlone) return single;
  const moves = [`${change.name}=${change.address}`, unquoted('<member>=<host:port>')];
  const all = commandText('recover plan', [placeholder('data directories')], { 'new-address': moves });
  const alone = commandText('recover plan', [], { from: placeholder('configuration'), 'self-address': change.address });
  return (
    `If the others have a leader: ${single}. If a majority has moved, stop them all and plan the move: ${all}. ` +
    `If only this server is left, stop it and recover it: ${alone}`
  );
}

/** The first releases that can read the store raft-wal. Nothing else in the data shows a version. */
const READS_WAL: Readonly<Record<HashicorpKind, string | null>> = { consul: '1.15.0', vault: '1.16.0', nomad: null };

async function judgeVersion(
  kind: HashicorpKind,
  server: ConfiguredServer,
  report: MemberReport,
): Promise<DoctorCheck[]> {
  const name = 'version';
  const needed = READS_WAL[kind];
  if (report.store !== 'raft-wal' || needed === null || server.settings.size === 0) return [];
  const title = PROGRAM_NAMES[kind];
  const found = await server.version();
  const need = `the log is in the store raft-wal, which needs ${title} ${needed}`;
  if (found === null) return [notKnown(name, `${need}, and the version of the program cannot be seen`)];
  const detail = `${found.source} is ${title} ${found.version}, and ${need}`;
  if (compareVersions(found.version, needed) >= 0) return [good(name, detail)];
  return [(found.isGuess ? warning : wrong)(name, detail, 'Run the version that wrote this data')];
}
