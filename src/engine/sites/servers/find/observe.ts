// The process of a running server is the truth about its settings. Its files can say something else for two reasons:
// a script changes the settings on their way to the server, or the files were edited after its start.
import path from 'node:path';
import { InspectorError, RefusedError } from '../../../errors.ts';
import { type Host, HostError } from '../../host.ts';
import type { HostProcess } from '../../processes.ts';
import { runTask } from '../../task.ts';
import { HOLDING_DROP_INS } from '../../services/unit-neighbours.ts';
import { CLEAR_FORECAST, type Forecast } from '../../../model/forecast.ts';
import { showList } from '../../../model/measure-words.ts';
import { fromLaunch, type ServerFacts, serverFacts, type ServerSettings } from '../../settings/read-settings.ts';
import { listSettingsFiles } from '../../settings/documents.ts';
import type { HostFiles } from '../../settings/host-files.ts';
import { processLaunch, resolved } from '../../settings/launch.ts';
import { expandSpecifiers } from '../../settings/systemd.ts';
import { shellScript } from '../../../system/shell-script.ts';
import type { Candidate, Survey } from './candidates.ts';
import { isSameFile } from './own-processes.ts';
import { type Difference, parseNote } from './source.ts';

type Settings = ReadonlyMap<string, string>;

/** How a server is going to start. */
export interface NextStart {
  readonly settings: Settings;
  /** The settings that the command which starts the server sets itself, so that no edit of a file changes them. */
  readonly fixed: readonly string[];
  /** What differs from the running server in a way that matters. */
  readonly drift: Forecast;
  /** Takes the place of `drift` if the server is going to join as a new member. */
  readonly driftAtJoin?: Forecast;
  /** Asks the host which files of the settings are newer than the process. Absent unless a unit names them all. */
  readonly listEditedFiles?: () => Promise<string[]>;
}

export interface Observed {
  /** Those of the running server, or else those of its next start. */
  readonly settings: Settings;
  readonly facts: ServerFacts;
  readonly nextStart: NextStart;
  /** What has to be remembered once the process is gone. */
  readonly overrides: readonly Difference[];
  /** The data directory with which the process was started, if its files have been moved away from there since. */
  readonly movedFrom?: string;
}

/** Compares the settings in the files of a server with its process, or with what was noted before its stop. */
export async function observe(server: Candidate, process: HostProcess | undefined, survey: Survey): Promise<Observed> {
  const { files } = survey;
  const { host } = files;
  const written = withDataDir(server.read, server.facts.dataDir);
  const actual = process === undefined ? null : await readProcess(process, files);
  const factsOf = (settings: Settings): ServerFacts => serverFacts({ ...server.read, settings }, host.name);
  if (process === undefined || actual === null) {
    const overrides = notedOverrides(server, survey).filter(
      (each) => each.written === (written.get(each.name) ?? null),
    );
    const settings = withValues(server.read.settings, overrides);
    return { settings, facts: factsOf(settings), nextStart: { settings, fixed: [], drift: CLEAR_FORECAST }, overrides };
  }
  const differences = await findDifferences(host, written, actual);
  const open = await findOpenDirectory(host, server, process, actual.get('data-dir') ?? '');
  const edited = differences.length === 0 && open === null ? [] : await findEditedFiles(server, process, files);
  const isScript = server.read.origin.launch?.program == null;
  const overrides = differences.filter(
    (each) => edited.length === 0 || (each.written === null ? isScript : resolved(each.written) === null),
  );
  const next = withValues(server.read.settings, overrides);
  const moved = open === null ? [] : [{ name: 'data-dir', written: null, actual: open }];
  const settings = withValues(server.read.settings, [...differences, ...moved]);
  const facts = factsOf(settings);
  // An edit replaces a value that only a shell can work out.
  const fixed = overrides.filter((each) => resolved(each.written ?? '') !== null).map(({ name }) => name);
  const drift = describeDrift(host.name, facts, factsOf(next), edited);
  // A configuration that was edited no longer shows where the process has opened its files.
  const isMoved = open !== null && (edited.length === 0 || server.read.origin.configurations.length === 0);
  const movedFrom = isMoved ? actual.get('data-dir') : undefined;
  const isNamed = server.read.origin.unit !== null && !isScript;
  const lookup = isNamed && { listEditedFiles: () => findEditedFiles(server, process, files) };
  return {
    settings,
    facts,
    nextStart: { settings: next, fixed, drift, ...lookup },
    overrides,
    ...(movedFrom && { movedFrom }),
  };
}

/** A data directory is compared by its absolute path. */
function withDataDir({ settings }: ServerSettings, dataDir: string): Settings {
  return new Map([...settings, ['data-dir', path.resolve(dataDir)]]);
}

function withValues(settings: Settings, differences: readonly Difference[]): Settings {
  const changed = new Map(settings);
  for (const { name, actual } of differences)
    if (actual === null) changed.delete(name);
    else changed.set(name, actual);
  return changed;
}

/** Returns null if its configuration cannot be read. */
async function readProcess(process: HostProcess, files: HostFiles): Promise<Settings | null> {
  const launch = processLaunch(process);
  try {
    const read = await files.resolve(() => fromLaunch(launch, 'process', files));
    return withDataDir(read, serverFacts(read, launch.file).dataDir);
  } catch (error) {
    if (!(error instanceof InspectorError) || error instanceof HostError) throw error;
    return null;
  }
}

async function findDifferences(host: Host, written: Settings, actual: Settings): Promise<Difference[]> {
  const isSameDirectory = await isSameFile(host, written.get('data-dir') ?? '', actual.get('data-dir') ?? '');
  return [...new Set([...written.keys(), ...actual.keys()])]
    .filter((name) => (name === 'data-dir' ? !isSameDirectory : written.get(name) !== actual.get(name)))
    .map((name) => ({ name, written: written.get(name) ?? null, actual: actual.get(name) ?? null }));
}

/** Returns the data directory in which a process has its database open, if that is not the expected one. */
async function findOpenDirectory(
  host: Host,
  { kind }: Candidate,
  { openFiles }: HostProcess,
  expected: string,
): Promise<string | null> {
  const open = kind.installation.databases.flatMap((name) =>
    openFiles.filter((file) => file.endsWith(`/${name}`)).map((file) => ({ name, file })),
  );
  if (open.some(({ name, file }) => file === path.join(expected, name))) return null;
  for (const { name, file } of open) if (await isSameFile(host, file, path.join(expected, name))) return null;
  const [first] = open;
  return first === undefined ? null : path.resolve('/', first.file.slice(0, -first.name.length));
}

function notedOverrides({ facts, unit }: Candidate, { inventory }: Survey): readonly Difference[] {
  const notes = inventory.notes.flatMap((text) => parseNote(text) ?? []);
  return notes.find((note) => note.dataDir === facts.dataDir && note.unit === (unit ?? note.unit))?.overrides ?? [];
}

/** Returns the files of a server's settings that have changed since its process started. */
async function findEditedFiles(server: Candidate, { startTicks }: HostProcess, files: HostFiles): Promise<string[]> {
  const { unit, launch, configurations } = server.read.origin;
  const unitFiles =
    unit === null
      ? []
      : [unit.file, ...unit.dropIns.filter((file) => !HOLDING_DROP_INS.some((name) => file.endsWith(name)))];
  const named = unit?.values('EnvironmentFile').map((name) => expandSpecifiers(name.replace(/^-/, ''), unit)) ?? [];
  const places = [
    ...(launch?.environmentFiles ?? []).map(({ file }) => file),
    ...named.filter((file) => resolved(file) !== null),
    ...configurations.flatMap((place) => [...listSettingsFiles(place, files), place]),
    ...unitFiles.filter((file) => files.kind(file) !== null),
  ];
  const script = shellScript('sites/servers/shell/change-times.sh');
  const output = await runTask(files.host, 'see when the settings changed', script, [server.unit ?? '', ...places]);
  const [now = '', uptime, ticks, reload, ...times] = output.split('\0');
  const startedMs = 1000 * (Number.parseFloat(now) - Number(uptime) + startTicks / (Number(ticks) || 100));
  const changedMs = (time = ''): number => Date.parse(`${time.replace(' ', 'T').replace(/ .*/, '')}Z`);
  // The start and the time since the boot are rounded to a tick.
  const edited = places.filter((_, at) => changedMs(times[at]) > startedMs + 10);
  return [...new Set(edited.length === 0 && reload === 'NeedDaemonReload=yes' ? [server.unit ?? ''] : edited)];
}

/** A server that comes back on another directory lacks its data, and may found a new cluster. */
function describeDrift(host: string, now: ServerFacts, next: ServerFacts, edited: readonly string[]): Forecast {
  const cause =
    edited.length === 0 ? '' : `, because ${showList(edited)} ${edited.length === 1 ? 'has' : 'have'} changed since`;
  const sentences = (rows: readonly (readonly [what: string, show: (facts: ServerFacts) => string | null])[]) =>
    rows
      .filter(([, show]) => show(now) !== show(next))
      .map(
        ([what, show]) =>
          `server on ${host} runs with the ${what} ${show(now) || '(none)'}, and would start again with ` +
          `${show(next) || '(none)'}${cause}`,
      );
  const directories = sentences([
    ['data directory', ({ dataDir }) => path.resolve(dataDir)],
    ['log directory', ({ walDir }) => walDir && path.resolve(walDir)],
  ]);
  const identity = sentences([
    ['name', ({ name }) => name],
    ['peer address', ({ peerAddresses }) => peerAddresses.toSorted().join(',')],
  ]);
  const hint = 'Put the directory that it uses now into its settings, then run the same command again';
  return {
    ...CLEAR_FORECAST,
    obstacles: directories.map((text) => new RefusedError('settings-drifted', `the ${text}`, hint)),
    warnings: identity.map((text) => `The ${text}.`),
  };
}
