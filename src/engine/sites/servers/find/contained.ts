// Reads the settings of a server in a container, on any platform: from its process, and from the way in which it starts.
import { InspectorError, NoRaftStorageError, UsageError } from '../../../errors.ts';
import type { HostData } from '../../data.ts';
import { type Host, HostError } from '../../host.ts';
import type { HostProcess } from '../../processes.ts';
import type { Service } from '../../services/service.ts';
import { resultOrError } from '../../../live/failures.ts';
import { CLEAR_FORECAST } from '../../../model/forecast.ts';
import { addUnread, listUnread, type Settings } from '../../../model/host-rules.ts';
import { showList } from '../../../model/measure-words.ts';
import { CONFIG_FLAGS, fromLaunch, type ServerFacts, serverFacts } from '../../settings/read-settings.ts';
import { HostFiles } from '../../settings/host-files.ts';
import { type Launch, resolved, startsServer } from '../../settings/launch.ts';
import { nameAfterFork } from '../../../products/forks.ts';
import { productNamed } from '../../../products/index.ts';
import type { Product } from '../../../products/product.ts';
import { unlessThrown } from '../../../system/or-else.ts';
import type { DataGap, HostServer, ServerHints } from '../host-server.ts';
import { Draft } from '../../settings/change/draft.ts';
import {
  findScriptFile,
  launchOf,
  planStart,
  type StartedContainer,
  withProcess,
  withScriptText,
  findStarter,
} from './container-start.ts';
import { isProgramOf, SERVER_KINDS, type ServerKind } from './kinds.ts';
import type { NextStart } from './observe.ts';
import { settingsOfFlags, withoutDataDirectory } from './only-asked.ts';

export type { StartedContainer };

/** Returns the kind of server that a container runs, or null if it runs none that the hints allow. */
export function kindInContainer(container: StartedContainer, hints: ServerHints): ServerKind | null {
  const { program, words } = launchOf(container);
  if (program === null || !startsServer(program, words)) return null;
  const wanted = hints.kind === undefined ? null : productNamed(hints.kind).name;
  return (
    SERVER_KINDS.find((kind) => isProgramOf(kind, program) && (wanted ?? kind.profile.kind) === kind.profile.kind) ??
    null
  );
}

/** The container with the text of its start script in its command. Null if no script shows the start of a server. */
export async function readStartScript(container: StartedContainer, files: HostFiles): Promise<StartedContainer | null> {
  const script = findScriptFile(container);
  if (script === null) return null;
  const text = await resultOrError(
    files.resolve(() => unlessThrown(InspectorError, () => files.read(script.file), '')),
  );
  return text instanceof InspectorError ? null : withScriptText(container, text);
}

/** The parts of a server that its platform supplies. */
export interface ContainedParts extends Pick<ServerHints, 'mayLack'> {
  /** Its `container` reads the files of the server. */
  readonly host: Host;
  readonly service: Service;
  /** A configuration inside the container, which the operator has named. It is read after the others. */
  readonly from?: string | undefined;
  /** The process of the server, if it runs and a script may have changed its settings. */
  readonly process?: HostProcess | undefined;
  /**
   * Says where scripts find the directories that the server has at these paths.
   * @param user The user to which the image's entry point changes, if the container starts as root.
   */
  findData(dataDir: string, walDir: string | null, user: string | null): Promise<Omit<HostData, 'only'>>;
}

interface Reading {
  readonly launch: Launch;
  readonly settings: Settings;
  readonly user: string | null;
  readonly facts: ServerFacts | DataGap;
}

type Whole = Reading & { readonly facts: ServerFacts };

const isWhole = (read: Reading | InspectorError | null): read is Whole =>
  read !== null && !(read instanceof InspectorError) && 'dataDir' in read.facts;

/** Whether it shows where the Raft data is, or that there is none. */
const isDecided = (read: Reading | InspectorError | null): boolean =>
  read instanceof InspectorError
    ? read instanceof NoRaftStorageError
    : read !== null && ('dataDir' in read.facts || read.facts.kind === 'in-memory');

/** @throws {UsageError} If the settings cannot be read, or are not those of a Raft member. */
export async function readContainedServer(
  container: StartedContainer,
  kind: ServerKind,
  parts: ContainedParts,
): Promise<HostServer> {
  const { host, service, process } = parts;
  const files = new HostFiles(host);
  const attempt = async (start: StartedContainer | null, running?: HostProcess) => {
    const read = start && (await resultOrError(files.resolve(() => readStart(start, kind, files, parts, running))));
    if (read instanceof HostError) throw read;
    return read;
  };
  const plain = (await attempt(container)) as Reading | InspectorError;
  const ofScript = isDecided(plain) ? null : await attempt(await readStartScript(container, files));
  const planned = [ofScript].find(isDecided) ?? plain;
  const actual = process === undefined ? null : await attempt(container, process);
  const read = [actual, planned].find(isDecided) ?? actual ?? planned;
  if (read instanceof InspectorError) throw explain(host, read);

  const { launch, settings, facts, user } = read;
  const server = {
    host,
    ...nameAfterFork(productNamed(kind.profile.kind), [launch.start.at(-1) ?? '', container.image]),
    foundIn: launch.file,
    settings,
    locate: launch.locate,
    program: null,
    launch,
    service,
  };
  if (!('dataDir' in facts))
    return withoutDataDirectory(server, { ...facts, error: explain(host, facts.error) }, parts);
  const data = await parts.findData(facts.dataDir, facts.walDir, user);
  const started = findStarter(container)?.image;
  const mayBeDeleted = (kind.installation.images ?? []).some(
    (image) => image.deletesData && (image === started || container.environment.has(image.deletesData.variable)),
  );
  return {
    ...server,
    facts,
    data: { ...data, only: kind.installation.memberFiles(settings), ...(mayBeDeleted && { mayBeDeleted }) },
    ...(read !== planned && { nextStart: compareStarts({ ...read, facts }, planned) }),
  };
}

/** A server that has no Raft data is not helped by another file. */
function explain(host: Host, error: InspectorError): UsageError {
  const place = host.orchestrator === undefined ? 'inside the container' : 'in the pod, or of a copy on this machine';
  const hint = `If a script supplies the settings, give --from the path of their file ${place}`;
  const message = `on ${host.name}, ${error.message}`;
  return new UsageError(message, error instanceof NoRaftStorageError ? error.hint : hint, { cause: error });
}

/** Once the server is stopped, only the way in which it starts shows where its data is. */
function compareStarts({ launch, settings, facts }: Whole, planned: Reading | InspectorError): NextStart {
  // An address that a script looks up may be another one at the next start.
  const lookedUp = isWhole(planned) ? [...planned.settings].filter(([, value]) => value.includes('{{')) : [];
  const next = { settings: new Map([...settings, ...lookedUp]), fixed: [], drift: CLEAR_FORECAST };
  if (isWhole(planned) && planned.facts.dataDir === facts.dataDir && planned.facts.walDir === facts.walDir) return next;
  const obstacle = new UsageError(
    `only the process in ${launch.file} shows that its data is in ${facts.dataDir}, so that would not be found after a stop`,
    'Create the container again on the same volume, and name that directory in its command or its variables',
  );
  return { ...next, drift: { ...CLEAR_FORECAST, obstacles: [obstacle] } };
}

/** @throws {UsageError} If it is no Raft member. */
async function readStart(
  container: StartedContainer,
  kind: ServerKind,
  files: HostFiles,
  { from }: ContainedParts,
  process: HostProcess | undefined,
): Promise<Reading> {
  const planning = new Draft(files);
  const { unread, user, ...planned } = planStart(container, kind, planning, from !== undefined);
  // The files that the scripts write are there by the time that the server runs.
  const draft = process === undefined ? planning : new Draft(files);
  const launch = withOwnFile(process ? withProcess(planned.launch, process) : planned.launch, from, draft);
  const found = await resultOrError(fromLaunch(launch, 'manifest', draft));
  if (found instanceof NoRaftStorageError) throw found;
  if (found instanceof InspectorError)
    return { launch, user, settings: settingsOfFlags(launch, kind), facts: { kind: 'settings', error: found } };
  const settings = withoutUnresolved(found.settings, productNamed(kind.profile.kind));
  if (process === undefined) addUnread(settings, unread);
  const inMemory = findDevMode(launch, kind, settings);
  if (inMemory !== null) return { launch, user, settings, facts: inMemory };
  if (!kind.installation.isMember(settings)) throw noMemberError(launch.file, settings, found.origin.configurations);
  try {
    return { launch, user, settings, facts: serverFacts({ ...found, settings }, launch.file) };
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    return { launch, user, settings, facts: { kind: 'directory', error } };
  }
}

function withOwnFile(launch: Launch, from: string | undefined, draft: Draft): Launch {
  if (from === undefined) return launch;
  if (draft.kind(launch.locate(from)) === null) throw new UsageError(`${launch.file} has no ${from}`, '');
  // A file that a script writes exists only while its container runs.
  const isMissing = ({ name, value }: Launch['flags'][number]): boolean =>
    CONFIG_FLAGS.includes(name) && (resolved(value) === null || draft.kind(launch.locate(value)) === null);
  return {
    ...launch,
    flags: [...launch.flags.filter((flag) => !isMissing(flag)), { name: 'config-file', value: from }],
  };
}

/** @throws {NoRaftStorageError} If the server does not even use Raft in that mode. */
function findDevMode({ file, flags }: Launch, { installation }: ServerKind, settings: Settings): DataGap | null {
  const { devMode } = installation;
  if (devMode === undefined || !flags.some(({ name, value }) => name === devMode.flag && value !== 'false'))
    return null;
  const error = new NoRaftStorageError(
    `${file} runs with -${devMode.flag}, so it keeps everything in memory and has no Raft data on disk`,
    `A stop loses all that it holds. To keep data, run it without -${devMode.flag}, with Raft data on a volume`,
  );
  if (devMode.usesRaft) return { kind: 'in-memory', error };
  if (installation.isMember(settings)) return null;
  throw error;
}

/** Leaves out what depends on a Secret or on the output of a command, and records it if it says how to reach the server. */
function withoutUnresolved(all: ReadonlyMap<string, string>, product: Product): Settings {
  const settings = new Map([...all].filter(([name, value]) => name === 'data-dir' || resolved(value) !== null));
  const asked: string[] = [];
  const get = (name: string): string | undefined => (asked.push(name), settings.get(name));
  product.client.readListener(Object.assign(new Map(settings), { get }));
  const missed = asked.filter((name) => all.has(name) && !settings.has(name));
  addUnread(settings, missed);
  return settings;
}

/** Without all settings, a server cannot be told from a client or from a server with other storage. */
function noMemberError(file: string, settings: Settings, configurations: readonly string[]): UsageError {
  const unread = listUnread(settings);
  if (unread.length === 0 && configurations.length > 0) return new UsageError(`${file} runs no Raft server`, '');
  const reason = unread.length === 0 ? 'no configuration was found' : `${showList(unread)} could not be read`;
  return new UsageError(`it is not known whether ${file} runs a Raft server, because ${reason}`, '');
}
