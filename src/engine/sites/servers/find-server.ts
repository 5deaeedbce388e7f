import path from 'node:path';
import { InspectorError, RefusedError, UnreadableError, UsageError } from '../../errors.ts';
import { commandService, unknownService } from '../services/command-service.ts';
import { type Host, HostError } from '../host.ts';
import { activeManifestPath, parkedManifestPath } from '../services/pod-manifest.ts';
import { type FindProcesses, identifyOldest, killablePids, listProcesses } from '../processes.ts';
import { runTask } from '../task.ts';
import { extendService, type Service } from '../services/service.ts';
import { findStaticPodPids, staticPodService } from '../services/static-pod.ts';
import { systemdService } from '../services/systemd-service.ts';
import { withUnitNeighbours } from '../services/unit-neighbours.ts';
import { CLEAR_FORECAST, mergeForecasts } from '../../model/forecast.ts';
import { serverFacts } from '../settings/read-settings.ts';
import { HostFiles } from '../settings/host-files.ts';
import { commandProgram } from '../settings/launch.ts';
import { productNamed } from '../../products/index.ts';
import { nameAfterFork } from '../../products/forks.ts';
import { shellScript } from '../../system/shell-script.ts';
import { resultOrError } from '../../live/failures.ts';
import {
  type Candidate,
  type Candidates,
  findCandidates,
  findRunning,
  isSameServer,
  preferFile,
  preferProcess,
  RANK,
  readNamed,
  type Survey,
  usesFile,
} from './find/candidates.ts';
import { findInstalled, type Installed, installerPaths, ownedError, ownedService, ownerOf } from './find/installers.ts';
import { takeInventory } from './find/inventory.ts';
import { isProgramOf, programNames, SERVER_KINDS } from './find/kinds.ts';
import { observe } from './find/observe.ts';
import { ownProcesses } from './find/own-processes.ts';
import { writeNote } from './find/source.ts';
import { BrokenServerError, serverWithoutData } from './find/unread-server.ts';
import type { HostServer, ServerHints } from './host-server.ts';

export type { HostServer, ServerHints };

/**
 * Finds the server on a host, and changes nothing.
 * @throws {HostError} If the host cannot be used.
 * @throws {UsageError} If there is no server, or there are several.
 */
export async function findServer(host: Host, hints: ServerHints): Promise<HostServer> {
  const survey = await surveyHost(host, hints);
  // An operator who names the settings and both commands has taken the server out of the installer's hands.
  const isOwnWay = [hints.from, hints.serviceStop, hints.serviceStart].every((hint) => hint !== undefined);
  const installed = isOwnWay ? null : await findInstalled(survey);
  const found = await resultOrError(survey.files.resolve(() => chooseSource(host, survey, hints)));
  if (found instanceof HostError) throw found;
  if (installed !== null && isMeant(host, installed, found, survey)) return ownedServer(host, installed);
  if (found instanceof BrokenServerError)
    return serverWithoutData(host, found.server, onHost(host, found.server.error), hints);
  if (found instanceof InspectorError) throw onHost(host, found);
  const { chosen, all, running, doubts } = found;
  const { kind, source } = chosen;
  const { assumption } = (running ?? chosen).read;
  const { settings, facts, nextStart, overrides, movedFrom } = await observe(chosen, running?.process, survey);
  const { program, owner } = await findProgramAndOwner(host, all, facts.dataDir);
  const findProcesses = ownProcesses(host, kind, facts.dataDir);
  const detected = detectService(host, all, survey, findProcesses);
  const service = withOwnCommands(host, detected, kind.program.name, hints, findProcesses);
  // Without its process, a server may not be found again, or another one may be taken for it.
  const note = async (): Promise<void> => {
    const unit = detected.kind === 'systemd' ? detected.title : null;
    if (service.kind === 'unknown' || !('command' in source || unit !== null || overrides.length > 0)) return;
    const { dataDir } = chosen.facts;
    await writeNote(host, kind, { notedAt: Date.now(), dataDir, source, unit, user: owner ?? 'root', overrides });
  };
  const product = productNamed(kind.profile.kind);
  const isDisabled = service.kind === 'systemd' && survey.inventory.findUnit(service.title)?.isEnabled === false;
  return {
    host,
    ...nameAfterFork(product, [program ?? [], all.flatMap(startWords)].flat()),
    foundIn: survey.from ?? describeSource(chosen),
    settings: withConfiguration(chosen, settings),
    nextStart: {
      ...nextStart,
      settings: withConfiguration(chosen, nextStart.settings),
      drift: mergeForecasts([nextStart.drift, { warnings: doubts }]),
    },
    // A file does not always show where a relative path starts, and the process does.
    locate: (running ?? chosen).read.locate,
    facts: assumption === undefined ? facts : { ...facts, assumption },
    ...(assumption !== undefined && { notice: `On ${host.name}, ${assumption}` }),
    program,
    launch: all.flatMap((each) => each.read.origin.launch ?? []).find(({ start }) => start.length > 0),
    data: {
      host,
      dataDir: path.resolve(facts.dataDir),
      walDir: facts.walDir,
      only: kind.installation.memberFiles(settings),
      owner,
    },
    ...(movedFrom !== undefined && { movedFrom }),
    findPids: async () =>
      detected.kind === 'static-pod' && 'file' in source
        ? findStaticPodPids(host, source.file)
        : killablePids(await findProcesses()),
    service: extendService(service, {
      identify: async () => identifyOldest(await findProcesses()),
      start: (onNotice = hints.onKill) => service.start(onNotice),
      stop: (onKill = hints.onKill) => note().then(() => service.stop(onKill)),
      kill: () => note().then(() => service.kill()),
    }),
    ...(isDisabled && { disabledUnit: service.title }),
    source,
  };
}

/**
 * Whether the command is about what an installer has on the host, and not about another server there.
 * @throws {UsageError} If that cannot be told.
 */
function isMeant(host: Host, installed: Installed, other: ChosenSource | InspectorError, { from }: Survey): boolean {
  if (other instanceof NoServerError) return true;
  if (installed.kind === 'no-member') return false;
  if (other instanceof InspectorError)
    return installed.kind === 'member' ? installed.member.places.includes(from ?? '') : !(other instanceof ChoiceError);
  const { chosen } = other;
  if (chosen.kind !== installed.of) return false;
  if (installed.kind === 'unread' || chosen.facts.dataDir === installed.member.settings.get('data-dir')) return true;
  // The package of the server may have been installed only for its client.
  if (from !== null || chosen.rank < RANK.enabled) return from === null;
  throw new ChoiceError(
    `${host.name} has 2 servers: that of ${installed.installer.title} (${installed.member.places[0]}), and ${describeSource(chosen)}`,
    'Choose one with --from',
  );
}

function ownedServer(host: Host, installed: Installed): HostServer {
  if (installed.kind === 'no-member') throw new NoServerError(`${host.name} ${installed.reason}`, installed.advice);
  if (installed.kind === 'unread') throw ownedError(host, installed, installed.advice);
  const { settings, places, memberFiles } = installed.member;
  const [foundIn = ''] = places;
  const locate = (named: string): string => named;
  const facts = serverFacts({ settings, locate }, foundIn);
  const owner = ownerOf(host, installed);
  return {
    host,
    product: productNamed(installed.of.profile.kind),
    foundIn,
    settings,
    locate,
    facts,
    program: null,
    data: { host, dataDir: facts.dataDir, walDir: facts.walDir, only: memberFiles, owner: null },
    findPids: async () => killablePids(await owner.findProcesses()),
    service: ownedService(host, owner),
    owner,
  };
}

interface ChosenSource {
  readonly chosen: Candidate;
  /** All descriptions of that server, the best first. */
  readonly all: readonly Candidate[];
  readonly running: Candidate | undefined;
  /** Sentences about what could not be read. */
  readonly doubts: readonly string[];
}

async function chooseSource(host: Host, survey: Survey, { dataDir }: ServerHints): Promise<ChosenSource> {
  const candidates = await findCandidates(survey);
  const users = candidates.found.filter(({ facts }) => path.resolve(facts.dataDir) === dataDir);
  const choice = users.length > 0 ? { found: users, broken: [] } : candidates;
  const best =
    survey.from === null ? chooseServer(host, survey, choice) : await chooseNamed(survey.from, survey, choice);
  const chosen = await preferFile(preferProcess(best, candidates), survey, candidates);
  const running = findRunning(chosen, candidates);
  const others = candidates.found.filter((other) => other === running || isSameServer(other, chosen));
  const doubts = candidates.broken
    .filter(({ unit }) => unit !== null && unit === running?.process?.unit)
    .map(
      ({ unit, error }) =>
        `On ${host.name}, ${unit} does not show how the server is going to start, so its process is used: ${error.message}.`,
    );
  return { chosen, all: [chosen, ...others], running, doubts };
}

/** Returns the detected service, unless the operator has given commands. */
function withOwnCommands(
  host: Host,
  detected: Service,
  program: string,
  { serviceStop: stop, serviceStart: start }: ServerHints,
  findProcesses: FindProcesses,
): Service {
  if (stop === undefined && start === undefined) return detected;
  const commands = commandService(host, { program, stop, start, detected }, findProcesses);
  if (detected.kind !== 'systemd') return commands;
  return extendService(withUnitNeighbours(host, detected.title, commands), {
    async forecast() {
      const ofUnit = (await detected.forecast?.()) ?? CLEAR_FORECAST;
      if (start === undefined) return ofUnit;
      // The operator's command may deal with what is wrong with the unit.
      const risks = ofUnit.obstacles.map((error) => `${error instanceof RefusedError ? error.reason : error.message}.`);
      return { ...CLEAR_FORECAST, warnings: [...ofUnit.warnings, ...risks] };
    },
  });
}

async function surveyHost(host: Host, { kind, from }: ServerHints): Promise<Survey> {
  const kinds = SERVER_KINDS.filter(({ profile }) => kind === undefined || profile.kind === productNamed(kind).name);
  const files = new HostFiles(host);
  const usual = kinds.flatMap(({ installation }) => [
    ...installation.manifests.flatMap((file) => [file, parkedManifestPath(file)]),
    ...installation.usualSettings,
  ]);
  usual.push(...kinds.flatMap(installerPaths));
  const [inventory, processes] = await Promise.all([
    takeInventory(host),
    listProcesses(host, kinds.flatMap(programNames)),
    files.fetch(from?.startsWith('/') === true ? [from, ...usual] : usual),
  ]);
  const named =
    from === undefined
      ? null
      : (inventory.findUnit(from)?.file ?? activeManifestPath(path.resolve(inventory.directory, from)));
  return { files, inventory, processes, kinds, from: named };
}

/** @throws {UsageError} If there is no server, or there are several. */
function chooseServer(host: Host, { kinds, processes }: Survey, { found, broken }: Candidates): Candidate {
  // A server whose settings are broken must not be passed over for a less likely one.
  const blocking = broken.filter(
    ({ kind, rank, unit }) =>
      !found.some(
        (other) => other.kind === kind && (other.rank >= rank || (unit !== null && other.process?.unit === unit)),
      ),
  );
  const failure = blocking
    .toSorted((a, b) => b.rank - a.rank)
    .find(({ rank }) => rank >= RANK.enabled || found.length === 0);
  if (failure !== undefined && found.every(({ kind }) => kind === failure.kind)) throw new BrokenServerError(failure);
  if (failure !== undefined)
    throw new ChoiceError(
      `${host.name} has several servers, and the settings of ${failure.kind.profile.kind} cannot be read: ${failure.error.message}`,
      'Choose one with --cluster-kind or --from',
    );
  const best = found
    .filter(({ kind, rank }) => rank === found.find((other) => other.kind === kind)?.rank)
    .filter((candidate, at, list) => list.findIndex((other) => isSameServer(other, candidate)) === at);
  const [first, second] = best;
  if (first === undefined) {
    const wanted = kinds.length === 1 ? `${productNamed(kinds[0]?.profile.kind ?? '').title} server` : 'server';
    const contained = processes.find(
      ({ isContained, words }) => isContained && kinds.some((kind) => isProgramOf(kind, commandProgram(words))),
    );
    if (contained !== undefined)
      throw new NoServerError(
        `no ${wanted} was found on ${host.name} outside a container, and process ${contained.pid} is one in a container`,
        `If it is a pod of a StatefulSet, use --statefulset instead of --host. ${NAME_THE_SOURCE}`,
      );
    throw new NoServerError(
      `no ${wanted} was found on ${host.name}: it has no such unit, static pod or process, and no settings in the usual places`,
      NAME_THE_SOURCE,
    );
  }
  if (second === undefined) return first;
  const listed = best.map((candidate) => `${candidate.kind.profile.kind} (${describeSource(candidate)})`);
  const differ = new Set(best.map(({ kind }) => kind)).size === best.length;
  throw new ChoiceError(
    `${host.name} has ${best.length} servers: ${listed.join(', ')}`,
    differ ? 'Choose one with --cluster-kind or --from' : 'Choose one with --from',
  );
}

/** The file that the operator names may be only a part of the settings, so the unit or process that uses it is preferred. */
async function chooseNamed(file: string, survey: Survey, { found }: Candidates): Promise<Candidate> {
  const users = found.filter((candidate) => candidate.rank > RANK.usual && usesFile(candidate, file, survey.files));
  const [first] = users;
  if (first !== undefined && users.every((other) => other.rank < first.rank || isSameServer(other, first)))
    return first;
  const named = await readNamed(file, survey);
  if (named !== null) return named;
  const [only, ...more] = survey.kinds;
  if (only !== undefined && more.length === 0)
    throw new UsageError(`${file} does not hold the settings of a server of the kind ${only.profile.kind}`, '');
  throw new ChoiceError(
    `on ${survey.files.host.name}, ${file} does not show which kind of server it is for`,
    'Name the unit, manifest, environment file or configuration of a server with --from, or add --cluster-kind',
  );
}

const NAME_THE_SOURCE = 'Name its unit, manifest, environment file or configuration on the host with --from';

/** The operator has to say which server is meant. */
class ChoiceError extends UsageError {}

/** The host can be used, but no server is installed on it. */
export class NoServerError extends ChoiceError {}

/** The parsers know nothing of hosts, and their advice is for a data directory on this machine. */
function onHost(host: Host, error: InspectorError): InspectorError {
  if (error instanceof ChoiceError) return error;
  const message = error instanceof UnreadableError ? error.message : `on ${host.name}, ${error.message}`;
  return new UsageError(message, `Correct the server's settings, or name the right file on the host with --from`, {
    cause: error,
  });
}

/** The file of a self-contained program is its setting `config`, however the file was found. */
function withConfiguration(
  { kind, read }: Candidate,
  settings: ReadonlyMap<string, string>,
): ReadonlyMap<string, string> {
  const [file] = read.origin.configurations;
  return kind.program.configFiles === 'self-contained' && file !== undefined
    ? new Map([...settings, ['config', file]])
    : settings;
}

function describeSource({ source, read: { origin } }: Candidate): string {
  if ('file' in source) return source.file;
  const { environmentFile, words } = source.command;
  return origin.configurations[0] ?? environmentFile ?? words[0] ?? '';
}

/** @param candidates The descriptions of one server, the best first. */
function detectService(
  host: Host,
  candidates: readonly Candidate[],
  { inventory }: Survey,
  findProcesses: FindProcesses,
): Service {
  const name = candidates[0]?.kind.program.name ?? '';
  for (const { source, read, unit } of candidates) {
    if (read.origin.form === 'manifest' && 'file' in source) return staticPodService(host, source.file);
    if (unit !== null) return systemdService(host, unit, findProcesses);
  }
  // A unit that starts a script does not show which settings it uses, so it is known only by its name.
  const unit = candidates[0]?.read.origin.form === 'process' ? null : inventory.findUnit(`${name}.service`);
  const isUsual = candidates.some(
    ({ source, kind }) => 'file' in source && kind.installation.usualSettings.includes(source.file),
  );
  return unit?.isEnabled === true && isUsual
    ? systemdService(host, unit.name, findProcesses)
    : unknownService(host, name, findProcesses);
}

/** Where neither a unit nor a process tells the user, it is the owner of the data, or else the package's account. */
async function findProgramAndOwner(
  host: Host,
  candidates: readonly Candidate[],
  dataDir: string,
): Promise<{ program: string[] | null; owner: string | null }> {
  const [{ kind, read }] = candidates as [Candidate];
  const isContained = read.origin.launch?.isContained === true;
  const [first = kind.program.name, ...rest] = candidates.map(startWords).find((words) => words.length > 0) ?? [];
  const args = [first, dataDir, isContained ? '' : (kind.profile.account ?? '')];
  const script = shellScript('sites/servers/shell/program-and-owner.sh');
  const [found = '', owned = '', account = ''] = (await runTask(host, 'look for the program', script, args)).split(
    '\0',
  );
  const user = candidates.find(({ user }) => user !== null)?.user ?? parseOwner(owned) ?? account;
  return {
    program: isContained || found === '' ? null : [found, ...rest],
    owner: ['', 'root', '0'].includes(user) ? null : user,
  };
}

/** Takes a name and a number as `stat` prints them. Returns null for root. */
function parseOwner(owned: string): string | null {
  const [name = '', uid = ''] = owned.split(' ');
  if (uid === '' || uid === '0') return null;
  return name === 'UNKNOWN' ? uid : name;
}

/** Returns the program, or the interpreter and the script, without wrappers such as `env` or `sh -c`. */
function startWords({ source, read: { origin } }: Candidate): string[] {
  const start = origin.launch?.start ?? [];
  const last = start.at(-1);
  if (last === undefined) return [];
  if ('command' in source) {
    const { executable, workingDirectory } = source.command;
    if (start.length > 1) return [executable ?? start[0] ?? '', path.resolve(workingDirectory ?? '/', last)];
    // The path on the command line may be a link that an upgrade turns to another program.
    return [last.startsWith('/') ? last : (executable ?? last)];
  }
  const interpreter = start.slice(0, -1).findLast((word) => /(?:^|\/)node(?:js)?$/.test(word));
  return interpreter === undefined ? [last] : [interpreter, last];
}
