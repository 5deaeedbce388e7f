// The checks of `doctor host`, for this machine and for hosts alike.
import { type DoctorCheck, good, notKnown, overallState, unread, warning, wrong } from '../../../model/doctor-check.ts';
import { HOST_RULES } from '../../../sites/settings/launch.ts';
import type { ServerSettings } from '../../../sites/settings/read-settings.ts';
import type { CertificateFiles } from './certificates.ts';
import { judgeClock } from './clock.ts';
import { judgeFileSystem, judgeSyncs, raftTiming } from './disk.ts';
import type { DirectoryFacts, HostFacts, LogDisk } from './host-facts.ts';
import { judgeLostFiles } from './lost-files.ts';
import { checkMember, holdsNoEntry, type MemberChecks } from './member-checks.ts';
import { type ExpectedOwner, judgeOwnership, NEEDS_ROOT, summarizeOwnership } from './ownership.ts';
import { judgePorts } from './ports.ts';
import { judgeFileLimit, judgeResources } from './resources.ts';
import { judgeMounts, judgeServer, RECHECKED } from './server-checks.ts';
import { withSetAside } from './set-aside.ts';

/** The result of `doctor host`. */
export interface HostReport {
  /** `ill` if a check failed; `unverified` if none failed but this user may not read something that is required. */
  readonly state: 'well' | 'ill' | 'unverified';
  /** Null if no member was found, in which case only the host was examined. */
  readonly dataDir: string | null;
  readonly kind: string | null;
  /** Set if the server is a fork of that product. */
  readonly fork?: string | undefined;
  /** The member's server, if it is running and visible. */
  readonly pid: number | null;
  readonly checks: readonly DoctorCheck[];
}

export interface CheckOptions {
  /** Whether the disk may be measured with a file in the data directory. */
  readonly measures: boolean;
  /** A certificate to check instead of those in the configuration. */
  readonly certificate?: Omit<CertificateFiles, 'name'>;
}

interface Context extends CheckOptions {
  /** What the product's own rules say about the member's settings. */
  readonly byProduct: MemberChecks;
  readonly disk: LogDisk | null;
}

type Results = DoctorCheck | readonly DoctorCheck[];
type Check = (facts: HostFacts, context: Context) => Results | Promise<Results>;

/** In the order in which they run and are shown. */
const CHECKS: readonly Check[] = [
  ({ server }) => judgeLostFiles(server),
  ({ server }) => judgeServer(server, RECHECKED),
  withDirectory(({ assumption }) =>
    assumption === undefined
      ? []
      : warning('paths', assumption, 'If that is wrong, name the unit of the server with --from'),
  ),
  checkData,
  withDirectory(({ path }, { server, data }) => judgeMounts(server, path, !holdsNoEntry(data))),
  withDirectory((_directory, _facts, { byProduct }) => byProduct.settings),
  checkDisk,
  withDirectory(checkOwnership),
  ({ visibleProcesses }) =>
    visibleProcesses === 'none'
      ? notKnown('server', 'this system has no /proc, so a running server cannot be seen')
      : [],
  ({ clock }) => judgeClock(clock),
  ({ openFiles }) =>
    openFiles === null
      ? notKnown('open-files', 'no server is running')
      : judgeFileLimit(openFiles.limit, openFiles.whose),
  ({ resources }) => judgeResources(resources),
  checkPorts,
  (_facts, { byProduct }) => byProduct.certificates,
];

export async function runChecks(facts: HostFacts, options: CheckOptions): Promise<HostReport> {
  const { directory, kind, pid } = facts;
  const [byProduct, disk, setAside] = await Promise.all([
    checkMember(facts.member, facts.data, options.certificate),
    'path' in directory ? directory.logDisk() : null,
    'path' in directory ? directory.setAside() : [],
  ]);
  const context = { ...options, byProduct, disk };
  const results: DoctorCheck[] = [];
  for (const check of CHECKS) results.push(...[await check(facts, context)].flat());
  const checks = withSetAside(results, setAside);
  return { state: overallState(checks), dataDir: 'path' in directory ? directory.path : null, kind, pid, checks };
}

/** A check that is left out if no member was found. */
function withDirectory(
  check: (directory: DirectoryFacts, facts: HostFacts, context: Context) => ReturnType<Check>,
): Check {
  return (facts, context) => ('path' in facts.directory ? check(facts.directory, facts, context) : []);
}

function checkData({ directory, member }: HostFacts, { byProduct }: Context): DoctorCheck {
  if (!('path' in directory)) return directory;
  if (byProduct.content !== null) return byProduct.content;
  const name = 'data';
  const { state } = directory.listing;
  if (state === 'denied') return unread(name, NEEDS_ROOT);
  if (state === 'missing' && !directory.isConfigured)
    return wrong(name, `${directory.path} is not a directory`, 'Check the path');
  const found = state === 'missing' ? `${directory.path} does not exist` : 'no Raft data';
  const bootstrap = bootstrapWarning(member.config);
  if (bootstrap !== null)
    return warning(name, `${found}, and with its settings the server ${bootstrap.what}`, bootstrap.fix);
  return state === 'empty'
    ? good(name, 'empty, as for a new member')
    : warning(name, found, 'If a member should have its data here, check the path, and that its disk is mounted');
}

/** Describes the new cluster that a server would create on an empty data directory, or returns null if it would not. */
export function bootstrapWarning({ settings, program }: ServerSettings): { what: string; fix: string } | null {
  const [bootstrap] = HOST_RULES.flatMap((rules) => rules.bootstrap(settings, program) ?? []);
  if (bootstrap === undefined) return null;
  return {
    what: `creates a new, empty cluster ${bootstrap.isAlone ? 'of its own' : 'if enough other servers have no data either'}`,
    fix: `If this host should join an existing cluster, keep the server from starting${bootstrap.remedy}`,
  };
}

async function checkDisk(facts: HostFacts, { measures, disk }: Context): Promise<Results> {
  if (disk === null) return [];
  const times = measures ? await disk.measureSyncs() : 'not measured, because of --no-write';
  const { fileSystem } = disk;
  return [
    judgeSyncs(times, raftTiming(facts.profile, facts.member.config.settings)),
    ...(typeof fileSystem === 'string'
      ? [unread('disk-space', fileSystem)]
      : judgeFileSystem(fileSystem, disk.directory)),
  ];
}

function checkOwnership(directory: DirectoryFacts, facts: HostFacts): Results {
  const { profile, pid, member } = facts;
  const { configuredUid, hasKnownLaunch, listing } = directory;
  if (listing.state === 'missing') return [];
  const known = [
    { uid: pid === null ? null : member.uid, why: 'runs' },
    { uid: configuredUid, why: 'unit' },
    { uid: hasKnownLaunch ? null : directory.deniedUid, why: 'caller' },
  ];
  const expected = known.find((each): each is ExpectedOwner => each.uid !== null) ?? null;
  const ownership = summarizeOwnership(listing, expected);
  // A static pod, and a unit without a user, run as root even if a package has created the account.
  const account = profile?.account ?? '';
  const usualOwner = pid === null && !hasKnownLaunch && facts.uidOf(account) !== null ? account : null;
  return judgeOwnership(ownership, expected, profile, usualOwner, (uid) => facts.nameOf(uid));
}

async function checkPorts(facts: HostFacts, { byProduct: { ports } }: Context): Promise<DoctorCheck> {
  const { pid, visibleProcesses } = facts;
  const listeners = await facts.listeners(new Set(ports.ports.map(({ port }) => port)));
  // The listener may be the member's own server, running as another user.
  if (pid === null && visibleProcesses === 'own' && listeners?.some((listener) => listener.pid === null) === true)
    return unread('ports', `${listeners[0]?.port} is in use, and only root can see by whom`);
  return judgePorts(ports, listeners, pid);
}
