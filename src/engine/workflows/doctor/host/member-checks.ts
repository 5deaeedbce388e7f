// The checks that compare a member's settings with its data and its certificates, on this machine or on a host.
import { InspectorError, PermissionError } from '../../../errors.ts';
import type {
  Comparison,
  ConfiguredCertificate,
  ConfiguredServer,
  ProgramVersion,
  StoredMember,
} from '../../../live/host-checks.ts';
import { probeHttp } from '../../../live/probes.ts';
import { CHANGE_INTERRUPTED, UNKNOWN } from '../../../model/causes.ts';
import { refuseHalfSwapped } from '../../../sites/paths/open.ts';
import { HalfSwappedError } from '../../../system/start-blocker.ts';
import { causedBy, type DoctorCheck, good, notKnown, unread, warning, wrong } from '../../../model/doctor-check.ts';
import type { Finding } from '../../../model/finding.ts';
import type { ServerProfile } from '../../../model/host-rules.ts';
import { hasNeverJoined, type MemberReport } from '../../../model/member-report.ts';
import { FAMILIES, loadReaders } from '../../../products/index.ts';
import type { Product } from '../../../products/product.ts';
import type { Machine } from '../../../sites/examine/machine.ts';
import { unreadableFinding } from '../../../sites/paths/unreadable.ts';
import type { Launch } from '../../../sites/settings/launch.ts';
import type { ServerSettings } from '../../../sites/settings/read-settings.ts';
import { orElse, unlessThrown } from '../../../system/or-else.ts';
import { readPermitted } from '../../../system/permission.ts';
import { RECOVER_ON_HOSTS } from '../cluster/outage.ts';
import { type CertificateFiles, checkCertificate, checkCertificates } from './certificates.ts';
import { checkLoaded, type RunningServer } from './loaded-certificates.ts';
import { NEEDS_ROOT } from './ownership.ts';
import { type MemberPorts, memberPorts } from './ports.ts';

export interface Member {
  readonly machine: Machine;
  /** Null if the tool knows nothing about its program. */
  readonly product: Product | null;
  readonly usualPorts: readonly number[];
  readonly config: ServerSettings;
  /** How it is started. Null if only its configuration is known. */
  readonly launch: Launch | null;
  readonly configurationFile: string | null;
  readonly isRunning: boolean;
  /** Set if its ports can be reached from its machine, so that it shows what it has loaded. */
  readonly running?: RunningServer | undefined;
  /** The user that its server runs as, if that is known. */
  readonly uid: number | null;
}

/** The data of a member, or the check that says why it was not read. */
export type MemberData = (Exclude<StoredMember, string> & { readonly verdict?: DataVerdict }) | 'empty' | DoctorCheck;

/** What `recover run` makes of the same copy. */
interface DataVerdict {
  readonly fault: string | null;
  readonly isPartlyRead: boolean;
}

export function reportOf(data: MemberData): MemberReport | null {
  return data === 'empty' || 'ok' in data ? null : data.report;
}

/** Whether the directory is known to hold no entry of any cluster. */
export function holdsNoEntry(data: MemberData): boolean {
  const report = reportOf(data);
  return report === null ? data === 'empty' : hasNeverJoined(report);
}

export const HALF_SWAPPED = causedBy(
  CHANGE_INTERRUPTED,
  wrong('data', 'its files are only partly replaced, and the server cannot start on them', CHANGE_INTERRUPTED.repair),
);

/**
 * Reads a data directory on this machine. The state of a running server is skipped, since it changes meanwhile and the
 * server has accepted it.
 */
export async function readMemberData(dataDir: string, walDir: string | null, isRunning: boolean): Promise<MemberData> {
  const { detectReader } = await loadReaders();
  const options = { depth: isRunning ? 'log' : 'full', ...(walDir !== null && { walDir }) } as const;
  try {
    refuseHalfSwapped(dataDir, dataDir);
    return readPermitted(() => detectReader(dataDir, options)?.read(dataDir, options) ?? 'empty');
  } catch (error) {
    if (error instanceof HalfSwappedError) return HALF_SWAPPED;
    if (error instanceof PermissionError) return unread('data', NEEDS_ROOT);
    if (!(error instanceof InspectorError)) throw error;
    return unreadableData(unreadableFinding('', error), isRunning);
  }
}

/** A file that could not be opened or copied is not known to be damaged. */
export function unreadableData({ rule, message, fix }: Finding, isRunning: boolean): DoctorCheck {
  if (isRunning || rule === 'place-unreachable') return unread('data', message);
  return rule === 'place-unreadable'
    ? causedBy(UNKNOWN, wrong('data', message, fix || UNKNOWN.repair))
    : wrong('data', message, damageAdvice(fix));
}

/** The store in a directory on this machine, and the kind of server that such data belongs to. */
export async function identifyData(dataDir: string): Promise<{ store: string | null; profile: ServerProfile | null }> {
  const { detectReader } = await loadReaders();
  const store = detectReader(dataDir)?.store ?? null;
  const family = FAMILIES.find(({ stores }) => stores.some(({ name }) => name === store));
  return { store, profile: (await family?.host?.identify(dataDir)) ?? null };
}

function damageAdvice(otherwise: string): string {
  const replace = `This replaces the member, or recovers the last one: ${RECOVER_ON_HOSTS}`;
  return otherwise === '' ? replace : `${otherwise.replace(/\.$/, '')}. ${replace}`;
}

export interface MemberChecks {
  /** Null if there is no Raft data. */
  readonly content: DoctorCheck | null;
  readonly settings: readonly DoctorCheck[];
  readonly certificates: readonly DoctorCheck[];
  readonly ports: MemberPorts;
}

/** @param given A certificate to check instead of those in the settings. */
export async function checkMember(
  member: Member,
  data: MemberData,
  given: Omit<CertificateFiles, 'name'> | undefined,
): Promise<MemberChecks> {
  const rules = await member.product?.health.loadHostChecks?.();
  const server = describeServer(member);
  const stored = typeof data === 'object' && 'ok' in data ? 'unread' : data;
  const [comparison, listeners = [], configured = []] = await Promise.all([
    rules?.compare(server, stored),
    rules?.listeners(server),
    rules?.certificates(server),
  ]);
  const own = configured.find(({ name }) => name === 'certificate');
  const all: ConfiguredCertificate[] =
    given === undefined ? configured : [{ name: 'certificate', names: own?.names ?? [], ...given }];
  return {
    content: judgeContent(member, data, comparison ?? {}),
    settings: comparison?.checks ?? [],
    certificates: await examineCertificates(member, all),
    ports: memberPorts(listeners, member.usualPorts),
  };
}

/** Only the certificates that the running server has not loaded. It reads no others, and no data. */
export async function findUnloaded(member: Member): Promise<DoctorCheck[]> {
  const rules = await member.product?.health.loadHostChecks?.();
  const shown = (await rules?.certificates(describeServer(member)))?.filter(({ shownAt }) => shownAt !== undefined);
  return (await examineCertificates(member, shown ?? [])).filter(({ isUnloaded }) => isUnloaded === true);
}

async function examineCertificates(
  { machine, uid, running }: Member,
  all: readonly ConfiguredCertificate[],
): Promise<DoctorCheck[]> {
  const paths = all.flatMap(({ certificate, key, ca, trusts = [] }) =>
    [certificate, key ?? [], ca ?? [], trusts].flat(),
  );
  const source = await machine.files([...new Set(paths)]);
  const use = { uid, nowMs: Date.now(), machine: source };
  if (running === undefined) return checkCertificates(all, use);
  const inUse = all
    .filter(({ shownAt }) => shownAt !== undefined)
    .map(async (files) => {
      const check = await checkLoaded(files, checkCertificate(files, use), running, { source, route: machine.route });
      return [files, check] as const;
    });
  return checkCertificates(all, use, new Map(await Promise.all(inUse)));
}

function judgeContent(
  { product, isRunning }: Member,
  data: MemberData,
  { explained = [], causeOfRule = {} }: Partial<Comparison>,
): DoctorCheck | null {
  if (data === 'empty') return null;
  if ('ok' in data) return data;
  const { report, findings } = data;
  const content = `the data directory of a member (${product?.name ?? report.store})`;
  if (hasNeverJoined(report) && report.clusterId === null)
    return { name: 'data', ok: null, detail: 'only the files of a first start: it has never joined a cluster on them' };
  // The files of a running server are read at different moments, so they need not fit each other.
  const inUse = `${content}; its server has it open, so a second one cannot start on it`;
  if (isRunning && data.verdict === undefined)
    return { name: 'data', ok: null, detail: `${inUse}. Only its log was read` };
  if (isRunning) return passUnlessDoubted(inUse, data.verdict);
  const errors = findings.filter(({ severity }) => severity === 'error');
  const fault = errors.find((found) => !explained.includes(found));
  if (fault !== undefined) {
    const cause = causeOfRule[fault.rule];
    return cause === undefined
      ? wrong('data', fault.message, damageAdvice(fault.fix))
      : causedBy(cause, wrong('data', fault.message, fault.fix));
  }
  if (report.serverStarts !== false) return passUnlessDoubted(content, data.verdict);
  if (explained.length > 0 && errors.length > 0) return { name: 'data', ok: null, detail: content };
  const says = report.serverSays ? `: "${report.serverSays}"` : '';
  return wrong('data', `the server does not start on it${says}`, damageAdvice(''));
}

function passUnlessDoubted(content: string, verdict: DataVerdict | undefined): DoctorCheck {
  if (verdict?.fault != null) return warning('data', `it is not whole: ${verdict.fault}`, damageAdvice(''));
  if (verdict?.isPartlyRead === true) return notKnown('data', 'only parts of it were read, and those show no damage');
  return good('data', content);
}

const FETCH_MS = 3000;

function describeServer(member: Member): ConfiguredServer {
  const { machine, config, configurationFile, isRunning } = member;
  const locate = (name: string | null): string | null => tryLocate(config, name);
  const read = async (file: string | null): Promise<string | null> => {
    if (file === null) return null;
    const files = await machine.files([file]);
    return orElse(() => files.read(file).text, null);
  };
  return {
    host: machine.name,
    foundIn: configurationFile ?? member.launch?.file ?? '',
    settings: config.settings,
    program: config.program,
    isRunning,
    locate,
    hostname: () => machine.hostname(),
    readFile: (name) => read(locate(name)),
    async readConfiguration() {
      const text = await read(configurationFile);
      return text === null || configurationFile === null ? null : { file: configurationFile, text };
    },
    version: () => readVersion(member),
    async fetch(url, pair) {
      const [certificate, key] = await Promise.all([read(pair?.cert ?? null), read(pair?.key ?? null)]);
      const signal = AbortSignal.timeout(FETCH_MS);
      const page = await probeHttp(url, { tls: { ca: null, certificate, key }, signal, route: machine.route });
      return page.kind === 'answer' && page.status === 200 ? page.body : null;
    },
  };
}

/** Translates a configured path into one on its machine. Returns null if it exists only inside a container. */
export function tryLocate(config: ServerSettings, name: string | null): string | null {
  return name === null ? null : unlessThrown(InspectorError, () => config.locate(name), null);
}

/** The tag of an image, which may be followed by a digest. */
const IMAGE_TAG = /^[^\s=@]+:v?(\d+\.\d+(?:\.\d+)?)[\w.-]*(?:@\S+)?$/;

async function readVersion({ machine, product, launch }: Member): Promise<ProgramVersion | null> {
  if (launch?.isContained === true) {
    // A manifest names the image first, and `docker run` after its options.
    const image = [launch.start[0], launch.start.at(-1)].find((word) => IMAGE_TAG.test(word ?? ''));
    const version = IMAGE_TAG.exec(image ?? '')?.[1];
    return version === undefined ? null : { version, source: `the image ${image}`, isGuess: false };
  }
  const query = product?.health.versionQuery ?? null;
  const said = query === null ? null : await machine.runProgram(query.argument);
  const version = query?.pattern.exec(said?.stdout ?? '')?.[1];
  if (said === null || version === undefined) return null;
  return { version, source: said.program, isGuess: (launch?.start.length ?? 0) === 0 };
}
