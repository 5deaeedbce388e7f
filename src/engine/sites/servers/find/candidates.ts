import path from 'node:path';
import { InspectorError, NoRaftStorageError, UsageError } from '../../../errors.ts';
import { unlessFailed } from '../../../live/failures.ts';
import type { HostProcess } from '../../processes.ts';
import { type ServerFacts, serverFacts, type TracedSettings } from '../../settings/read-settings.ts';
import { listSettingsFiles } from '../../settings/documents.ts';
import type { HostFiles } from '../../settings/host-files.ts';
import { commandProgram, startsServer } from '../../settings/launch.ts';
import { expandSpecifiers } from '../../settings/systemd.ts';
import type { Inventory, UnitEntry } from './inventory.ts';
import { isProgramOf, programNames, SERVER_KINDS, type ServerKind } from './kinds.ts';
import { currentPlace, parseNote, readSource, type SettingsSource, startedCommand } from './source.ts';

/** How sure it is that a candidate is the server that the host runs. The surest one is taken. */
export const RANK = {
  usual: 0,
  masked: 1,
  installed: 2,
  enabled: 3,
  manifest: 4,
  noted: 4,
  process: 5,
  active: 6,
} as const;

/** One description of a server. A server can have several, such as its unit, its process and its environment file. */
export interface Candidate {
  readonly kind: ServerKind;
  readonly source: SettingsSource;
  readonly read: TracedSettings;
  readonly facts: ServerFacts;
  readonly rank: number;
  /** The systemd unit that runs it. */
  readonly unit: string | null;
  /** The user that it runs as, if that is known. */
  readonly user: string | null;
  /** The process that it describes. */
  readonly process?: HostProcess;
}

export interface Survey {
  readonly files: HostFiles;
  readonly inventory: Inventory;
  readonly processes: readonly HostProcess[];
  readonly kinds: readonly ServerKind[];
  readonly from: string | null;
}

export interface Candidates {
  readonly found: readonly Candidate[];
  /** The servers whose settings cannot be read. */
  readonly broken: readonly BrokenServer[];
}

export interface BrokenServer extends Pick<Candidate, 'kind' | 'source' | 'rank' | 'unit'> {
  readonly error: InspectorError;
  /** Set if only its data directory is not known. */
  readonly read: TracedSettings | null;
}

type Lead = Pick<Candidate, 'source' | 'rank' | 'unit' | 'user' | 'process'> & {
  readonly kinds: readonly ServerKind[];
  /** For a note: the data directory that the server had then. */
  readonly notedDataDir?: string;
};

/** Reads everything that may describe a server. Call it inside `files.resolve`. */
export async function findCandidates(survey: Survey): Promise<Candidates> {
  const found: Candidate[] = [];
  const broken: BrokenServer[] = [];
  for (const lead of [...serviceLeads(survey), ...processLeads(survey), ...usualLeads(survey)]) {
    try {
      const candidate = await follow(lead, survey);
      // A note is out of date if the settings have been given another data directory since.
      if (candidate !== null && candidate.facts.dataDir === (lead.notedDataDir ?? candidate.facts.dataDir))
        found.push(candidate);
    } catch (error) {
      if (!(error instanceof InspectorError)) throw error;
      if (lead.notedDataDir !== undefined) continue;
      const kind =
        lead.kinds.length === 1
          ? lead.kinds[0]
          : lead.kinds.find((each) => programNames(each).some((name) => lead.unit === `${name}.service`));
      if (kind === undefined || error instanceof NoRaftStorageError) continue;
      const read = await unlessFailed(readSource(lead.source, survey.files));
      broken.push({ kind, source: lead.source, rank: lead.rank, unit: lead.unit, error, read });
    }
  }
  // A unit or a manifest says more than the process that it has started.
  const ranked = found.map((candidate) => {
    const isService = candidate.read.origin.form === 'unit' || candidate.read.origin.form === 'manifest';
    const runs = found.some(
      (other) =>
        other.rank === RANK.process &&
        other.unit === candidate.unit &&
        (isSameServer(other, candidate) || (other.unit !== null && other.kind === candidate.kind)),
    );
    return isService && runs ? { ...candidate, rank: RANK.active } : candidate;
  });
  return { found: ranked.toSorted((a, b) => b.rank - a.rank), broken };
}

/** Reads what the operator has named. @throws {InspectorError} */
export async function readNamed(file: string, survey: Survey): Promise<Candidate | null> {
  return follow({ source: { file }, rank: RANK.usual, unit: null, user: null, kinds: survey.kinds }, survey, true);
}

/**
 * A script may build a server's flags from an environment file. That file is then the better source, because it can be
 * changed. It counts as such if it has a setting for each flag.
 */
export async function preferFile(chosen: Candidate, survey: Survey, { found }: Candidates): Promise<Candidate> {
  const { form, launch } = chosen.read.origin;
  if (form !== 'process' || launch === null || launch.flags.length === 0) return chosen;
  const named = survey.from === null ? null : await readNamed(survey.from, survey).catch(() => null);
  const covers = (other: Candidate): boolean =>
    other.read.origin.form === 'environment' &&
    isSameServer(other, chosen) &&
    launch.flags.every(({ name }) => other.read.settings.has(name));
  return [...(named === null ? [] : [named]), ...found].find(covers) ?? chosen;
}

/** Returns the description of the process that runs this server now. */
export function findRunning(server: Candidate, { found }: Candidates): Candidate | undefined {
  const running = found.filter(({ kind, process }) => kind === server.kind && process !== undefined);
  return (
    running.find((other) => isSameServer(other, server)) ??
    running.find(({ process }) => server.unit !== null && process?.unit === server.unit)
  );
}

/** A unit that starts a script does not show the configuration files that the script gives the server. */
export function preferProcess(chosen: Candidate, candidates: Candidates): Candidate {
  const { form, launch, configurations } = chosen.read.origin;
  const running = findRunning(chosen, candidates);
  if (form !== 'unit' || launch?.program !== null || running === undefined) return chosen;
  return running.read.origin.configurations.every((place) => configurations.includes(place)) ? chosen : running;
}

export function isSameServer(a: Candidate, b: Candidate): boolean {
  return a.kind === b.kind && path.resolve(a.facts.dataDir) === path.resolve(b.facts.dataDir);
}

/** Whether the settings of a candidate come from this file or directory, among others. */
export function usesFile({ source, read: { origin } }: Candidate, file: string, files: HostFiles): boolean {
  const used = [
    ...('file' in source ? [source.file, currentPlace(source.file, files)] : []),
    ...(origin.unit?.dropIns ?? []),
    ...(origin.launch?.environmentFiles ?? []).map((source) => source.file),
    ...origin.configurations.flatMap((place) => [place, path.dirname(place), ...listSettingsFiles(place, files)]),
  ];
  if (origin.unit?.name === path.basename(file)) return true;
  return used.some((place) => path.resolve(files.realPath(place)) === files.realPath(file));
}

function unitLead({ name, file, isActive, isEnabled, isMasked }: UnitEntry, kinds: readonly ServerKind[]): Lead {
  const rank = RANK[isActive ? 'active' : isMasked ? 'masked' : isEnabled ? 'enabled' : 'installed'];
  return { source: { file }, rank, unit: name, user: null, kinds };
}

function serviceLeads({ inventory, processes, kinds, files }: Survey): Lead[] {
  const running = processes
    .filter(({ words }) => commandProgram(words) !== null)
    .flatMap(({ unit }) => inventory.findUnit(unit ?? '') ?? []);
  const units = [...new Map([...inventory.units, ...running].map((unit) => [unit.name, unit])).values()]
    // A mask is a link to /dev/null, and an alias is a link to a unit of another name.
    .filter(
      ({ file, name }) =>
        files.kind(file) !== 'other' && (name.includes('@') || path.basename(files.realPath(file)) === name),
    );
  const manifests = kinds.flatMap((kind) =>
    kind.installation.manifests
      .filter((file) => files.kind(currentPlace(file, files)) === 'file')
      .map((file): Lead => ({ source: { file }, rank: RANK.manifest, unit: null, user: null, kinds: [kind] })),
  );
  return [...units.map((unit) => unitLead(unit, kinds)), ...manifests];
}

function processLeads({ inventory, processes, kinds, files, from }: Survey): Lead[] {
  const running = kinds.flatMap((kind) =>
    processes
      .filter(({ words, isContained }) => !isContained && isProgramOf(kind, commandProgram(words)))
      .map((process): Lead => {
        const environmentFiles = [...(from === null ? [] : [from]), ...kind.installation.usualSettings];
        const command = startedCommand(process, kind, environmentFiles, files);
        // A server that was started by hand or by cron is in the unit of sshd or cron, which must not be stopped.
        const unit = inventory.units.some(({ name }) => name === process.unit) ? process.unit : null;
        return { source: { command }, rank: RANK.process, unit, user: process.user, process, kinds: [kind] };
      }),
  );
  const noted = inventory.notes
    .flatMap((text) => parseNote(text) ?? [])
    .flatMap(({ source, unit, user, dataDir }): Lead[] => {
      const isThere = unit !== null && inventory.findUnit(unit) !== null;
      if ('file' in source && !isThere) return [];
      return [{ source, rank: RANK.noted, unit: isThere ? unit : null, user, kinds, notedDataDir: dataDir }];
    });
  return [...running, ...noted];
}

function usualLeads({ kinds, files }: Survey): Lead[] {
  return kinds.flatMap((kind) =>
    kind.installation.usualSettings
      .filter((file) => files.kind(file) !== null)
      .map((file): Lead => ({ source: { file }, rank: RANK.usual, unit: null, user: null, kinds: [kind] })),
  );
}

/** Returns null if the lead turns out to be something else than a Raft member of the wanted kinds. */
async function follow(
  { kinds, ...lead }: Lead,
  { files, inventory }: Survey,
  isNamed = false,
): Promise<Candidate | null> {
  const read = await readSource(lead.source, files);
  const kind = identify(read, isNamed && kinds.length === 1 ? kinds[0] : undefined);
  if (kind === null || !kinds.includes(kind) || !describesMember(read, kind, isNamed)) return null;
  const { unit, launch } = read.origin;
  const file = 'file' in lead.source ? lead.source.file : (launch?.file ?? '');
  refuseRelativeDirectory(read, kind, file);
  const candidate = { ...lead, kind, read, facts: serverFacts(read, file) };
  if (unit === null) return candidate;
  const isUnitUser = launch?.program != null && !launch.isContained;
  return {
    ...candidate,
    unit: inventory.findUnit(unit.name)?.name ?? null,
    user: lead.user ?? (isUnitUser ? expandSpecifiers(read.user ?? 'root', unit) : null),
  };
}

function describesMember(read: TracedSettings, kind: ServerKind, isNamed: boolean): boolean {
  const { unit, launch } = read.origin;
  if (launch?.program != null && !startsServer(launch.program, launch.words)) return false;
  // The operator may name a configuration to which a flag adds that the agent is a server.
  if (!kind.installation.isMember(read.settings) && !(isNamed && launch?.program == null)) return false;
  return unit === null || isNamed || runsServer(read, kind);
}

function refuseRelativeDirectory({ settings, origin }: TracedSettings, { program }: ServerKind, file: string): void {
  if (!['configuration', 'environment'].includes(origin.form) || program.configFiles === 'self-contained') return;
  if (path.isAbsolute(settings.get('data-dir') ?? '/')) return;
  throw new UsageError(`${file} names a relative data directory, and it is not known where the server is started`, '');
}

/** Finds out which kind of server these settings are for. */
export function identify(
  { program, settings, origin }: TracedSettings,
  assumed: ServerKind | undefined,
): ServerKind | null {
  if (program !== undefined) return SERVER_KINDS.find((kind) => programNames(kind).includes(program)) ?? null;
  const variables = [...(origin.launch?.environment.keys() ?? [])];
  return (
    SERVER_KINDS.find(({ installation }) => installation.recognises(settings)) ??
    SERVER_KINDS.find(
      ({ program: { variablePrefix } }) =>
        variablePrefix !== null && variables.some((name) => name.startsWith(variablePrefix)),
    ) ??
    assumed ??
    null
  );
}

/** Tells a server's unit from one that only mentions it, such as that of a backup with the same environment file. */
function runsServer(
  { origin: { unit, launch }, settings }: TracedSettings,
  { program, programs, installation }: ServerKind,
): boolean {
  if (unit === null || launch === null) return false;
  if (unit.values('Type').at(-1) === 'oneshot' && unit.values('RemainAfterExit').length === 0) return false;
  if (launch.program === null)
    return programNames({ programs }).includes(unit.name.replace(/(?:-server|-member)?(?:@.*)?\.service$/, ''));
  return launch.start.length === 1 || program.subcommand !== null || installation.recognises(settings);
}
