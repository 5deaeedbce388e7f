import { UsageError } from '../../../errors.ts';
import type { Host } from '../../../hosts/host.ts';
import { parkedManifestPath } from '../../../hosts/pod-manifest.ts';
import type { HostProcess } from '../../../hosts/processes.ts';
import { MAKE_STATE_DIRECTORY } from '../../../hosts/state.ts';
import { isRecord } from '../../../model/is-record.ts';
import { fromLaunch, readSettings, type TracedSettings } from '../../../places/from.ts';
import { guessRules, readEnvironment } from '../../../places/from/environment.ts';
import type { ServerFiles } from '../../../places/from/files.ts';
import { type EnvironmentFile, processLaunch, resolved } from '../../../places/from/launch.ts';
import { orElse } from '../../../system/or-else.ts';
import type { ServerKind } from './kinds.ts';

/** How a process was started, in a form that can be kept on its host. */
export interface StartedCommand {
  readonly words: readonly string[];
  /** The program's variables that do not come from `environmentFile`. */
  readonly variables: Readonly<Record<string, string>>;
  readonly environmentFile: string | null;
  readonly workingDirectory: string | null;
  readonly executable: string | null;
}

/** What the settings of a server are read from: a file or directory, or the command line of its process. */
export type SettingsSource = { readonly file: string } | { readonly command: StartedCommand };

/** What a host remembers about a server, because some of it cannot be found out once the process is gone. */
export interface ServerNote {
  readonly notedAt: number;
  readonly dataDir: string;
  readonly source: SettingsSource;
  readonly unit: string | null;
  readonly user: string;
}

/** A note is for the incident at hand. Later, the server may be started in another way. */
const NOTE_LIFE_MS = 14 * 24 * 3600 * 1000;

export async function readSource(source: SettingsSource, files: ServerFiles): Promise<TracedSettings> {
  if ('file' in source) return readSettings(currentPlace(source.file, files), files);
  const { words, variables, environmentFile, workingDirectory } = source.command;
  const environmentFiles = environmentFile === null ? [] : [unnamedFile(environmentFile, files)];
  const environment = new Map([
    ...Object.entries(variables),
    ...environmentFiles.flatMap((file) => [...knownVariables(file, files)]),
  ]);
  const launch = processLaunch({ pid: 0, words, environment, workingDirectory, isContained: false });
  return fromLaunch({ ...launch, file: `the command line of ${words[0]}`, environmentFiles }, 'process', files);
}

function unnamedFile(file: string, files: ServerFiles): EnvironmentFile {
  return { file, rules: guessRules(files.readWithMark(file), files) };
}

/** The process knows the values that only a shell could work out. */
function knownVariables(source: EnvironmentFile, files: ServerFiles): Map<string, string> {
  return new Map([...readEnvironment(source, files)].filter(([, value]) => resolved(value) !== null));
}

/** The manifest of a stopped static pod is parked outside the kubelet's directory. */
export function currentPlace(file: string, files: ServerFiles): string {
  const parked = parkedManifestPath(file);
  return files.kind(file) === null && files.kind(parked) === 'file' ? parked : file;
}

/**
 * Describes a running server. Its environment is taken to come from the first of `environmentFiles` that agrees with it.
 */
export function startedCommand(
  { words, environment, workingDirectory, executable }: HostProcess,
  { program, programs }: ServerKind,
  environmentFiles: readonly string[],
  files: ServerFiles,
): StartedCommand {
  const prefix = program.variablePrefix;
  const isSetting = (name: string): boolean => prefix !== null && name.startsWith(prefix);
  const variablesIn = (file: string | null): Map<string, string> =>
    file !== null && files.kind(file) === 'file'
      ? orElse(() => knownVariables(unnamedFile(file, files), files), new Map<string, string>())
      : new Map<string, string>();
  const agrees = (file: string): boolean => {
    const written = variablesIn(file);
    const isSame = (name: string): boolean => written.get(name) === environment.get(name);
    const identifying = [`${prefix}DATA_DIR`, `${prefix}NAME`].filter((name) => written.has(name));
    return [...written.keys()].filter(isSetting).some(isSame) && identifying.every(isSame);
  };
  const environmentFile = environmentFiles.find(agrees) ?? null;
  const written = variablesIn(environmentFile);
  // The note is stored on a disk, so it leaves out the secrets that only the process has.
  const isKept = (name: string): boolean =>
    isSetting(name) ||
    (programs.some((each) => name.startsWith(`${each.name.toUpperCase()}_`)) &&
      !/TOKEN|SECRET|PASSWORD|LICENSE|PIN|KEY$/.test(name));
  const variables = Object.fromEntries([...environment].filter(([name]) => isKept(name) && !written.has(name)));
  return { words, variables, environmentFile, workingDirectory, executable };
}

const WRITE_NOTE = `${MAKE_STATE_DIRECTORY}
umask 077
cat >"$state/$1.new" && { sync "$state/$1.new" 2>/dev/null; mv -f -- "$state/$1.new" "$state/$1.json"; }`;

/** @throws {UsageError} If the note cannot be written and the server could not be found without it. */
export async function writeNote(host: Host, { program }: ServerKind, note: ServerNote): Promise<void> {
  const { code, stderr } = await host.run(WRITE_NOTE, [program.name], { input: [Buffer.from(JSON.stringify(note))] });
  if (code !== 0 && 'command' in note.source && note.source.command.environmentFile === null)
    throw new UsageError(
      `cannot note on ${host.name} how ${program.name} was started: ${stderr.trim().split('\n').at(-1)}`,
      `Fix this on ${host.name}, then run the same command again`,
    );
}

/** Returns null for a note that is damaged or too old. */
export function parseNote(text: string): ServerNote | null {
  const note: unknown = orElse(() => JSON.parse(text) as unknown, null);
  if (!isRecord(note) || !isRecord(note['source']) || !(Date.now() - Number(note['notedAt']) < NOTE_LIFE_MS))
    return null;
  const { file, command } = note['source'];
  const isComplete =
    typeof file === 'string' ||
    (isRecord(command) && Array.isArray(command['words']) && isRecord(command['variables']));
  return isComplete ? (note as unknown as ServerNote) : null;
}
