// Works out the command, the variables and the files with which the server in a container starts.
import path from 'node:path';
import { InspectorError } from '../../../errors.ts';
import { type ImageStart, NOTHING_ADDED, type ServerImage } from '../../../model/server-image.ts';
import { shellQuote } from '../../../model/shell-quote.ts';
import { unlessThrown } from '../../../system/or-else.ts';
import type { HostProcess } from '../../processes.ts';
import type { Draft } from '../../settings/change/draft.ts';
import { type Launch, parseCommand, refuseUnresolved, resolved, unresolved } from '../../settings/launch.ts';
import { expandShell, expandTemplate, findServerScript, findWorkingDirectory } from '../../settings/shell-command.ts';
import { scanShell } from '../../settings/shell-words.ts';
import { SERVER_KINDS, type ServerKind } from './kinds.ts';

const ENTRY_POINT = 'docker-entrypoint.sh';
const SHELL = /^(?:\S*\/)?(?:ba|a|da)?sh$/;
/** The words before a program that do not change its settings unseen. */
const WRAPPER = /^(?:\S*\/)?(?:env|exec|tini|dumb-init|(?:ba|a|da)?sh)$|^-|^\w+=/;

/** How a container is started. A value that is not known is marked as `unresolved`. */
export interface StartedContainer {
  readonly name: string;
  readonly image: string;
  /** Its command and arguments. Those that come from the image may be missing. */
  readonly words: readonly string[];
  readonly environment: ReadonlyMap<string, string>;
  readonly workingDirectory: string;
  /** Set if the words, the variables and the working directory include those of the image. */
  readonly isComplete?: boolean;
  /** Set if its start script has run, so that the files which it has written are those of the server. */
  readonly isStarted?: boolean;
}

/** The image of another maker whose scripts the command runs, and the server's words if those scripts supply them. */
export function findStarter({ image, words, environment }: StartedContainer) {
  const expanded = expandShell(words, environment);
  for (const each of SERVER_KINDS.flatMap(({ installation }) => installation.images ?? [])) {
    const { starter } = each;
    if (starter === undefined) continue;
    const at = expanded.indexOf(starter.script);
    if (at >= 0 || (words.length === 0 && starter.image.test(image)))
      return { image: each, words: [...starter.words, ...expanded.slice(at + 1)] };
    if (expanded.includes(starter.entryPoint)) return { image: each, words: null };
  }
  return null;
}

/** What the command of a container shows without any of its files. */
export function launchOf(container: StartedContainer): Launch {
  const { name, image, words, environment, workingDirectory } = container;
  const expanded = expandShell(words, environment);
  const own = parseCommand(expanded);
  // If the command does not name the program, the image runs it. A mirror may have given the image another name.
  const others = [findStarter(container)?.words ?? [], [image, ...expanded], [name, ...expanded]];
  const command = [own, ...others.map((each) => parseCommand(each))].find(({ program }) => program !== null) ?? own;
  const file = `the container ${name}`;
  const isPlain =
    own.program !== null &&
    own.start.slice(0, -1).every((word) => WRAPPER.test(word)) &&
    (findServerScript(words)?.sourced ?? []).length === 0;
  return {
    ...command,
    file,
    environment: new Map([...environment, ...own.assigned, ...command.assigned]),
    missing: [],
    // A default directory applies only if nothing unseen can have named another one.
    hasWorkingDirectory: container.isComplete === true && isPlain,
    environmentFiles: [],
    isContained: true,
    locate: locator(file, findWorkingDirectory(words, environment, workingDirectory)),
  };
}

function locator(file: string, start: string): Launch['locate'] {
  return (inside) => {
    refuseUnresolved(file, inside);
    if (path.posix.isAbsolute(inside)) return path.posix.resolve(inside);
    refuseUnresolved(file, start);
    return path.posix.resolve(start, inside);
  };
}

/** The launch of a running server. The variables and the directory of another user's process are hidden. */
export function withProcess(planned: Launch, { words, environment, workingDirectory }: HostProcess): Launch {
  const isShown = environment.size > 0 && workingDirectory !== null;
  const shown = isShown && { environment, hasWorkingDirectory: true, locate: locator(planned.file, workingDirectory) };
  return { ...planned, ...parseCommand(words), ...shown };
}

export interface PlannedStart extends Pick<ImageStart, 'unread' | 'user'> {
  readonly launch: Launch;
}

/**
 * Adds what the scripts of the image and of the command do, and puts the files that they write into the draft.
 * @param hasOwnFile Whether the operator has named a file, which then supplies the values that are not known.
 */
export function planStart(
  container: StartedContainer,
  kind: ServerKind,
  draft: Draft,
  hasOwnFile: boolean,
): PlannedStart {
  followScript(container, draft);
  const launch = launchOf(container);
  const { flags, variables, files, configDirectory, unread, user } = describeImageStart(container, launch, kind, draft);
  for (const [file, text] of Object.entries(files)) draft.edit(file, () => text);
  const places = configDirectory === null ? [] : listPlaces(configDirectory, Object.keys(files), draft);
  const added = flags
    .filter(({ value }) => value !== null || !hasOwnFile)
    .map(({ name, value, variable }) => ({ name, value: value ?? unresolved(`$${variable} in its entry point`) }));
  const environment = new Map(launch.environment);
  for (const [name, value] of Object.entries(variables))
    environment.set(name, value ?? unresolved(`$${name} in its entry point`));
  const all = [...added, ...places.map((value) => ({ name: 'config', value })), ...launch.flags];
  return { launch: { ...launch, flags: all, environment }, unread, user };
}

/** A pod that is stopped does not show the directories of its image. */
function listPlaces(directory: string, written: readonly string[], draft: Draft): readonly string[] {
  return draft.kind(directory) === 'directory' ? [directory] : written;
}

function describeImageStart(container: StartedContainer, { program }: Launch, kind: ServerKind, draft: Draft) {
  const { words, environment } = container;
  const expanded = expandShell(words, environment);
  const namesProgram = parseCommand(expanded).program !== null;
  const readFile = (file: string): string | null => unlessThrown(InspectorError, () => draft.read(file), null);
  const describe = (image: ServerImage | undefined, file: string, buildsCommand: boolean): ImageStart =>
    image?.describeStart({ environment, buildsCommand, file, readFile }) ?? NOTHING_ADDED;
  const started = findStarter(container);
  if (started !== null) return describe(started.image, started.image.starter?.entryPoint ?? '', started.words !== null);

  const entryPoint = expanded.find((word) => path.posix.basename(word) === ENTRY_POINT);
  if (namesProgram && entryPoint === undefined) return NOTHING_ADDED;
  const official = (kind.installation.images ?? []).filter(({ starter }) => starter === undefined);
  const image = official.find(({ programs }) => programs.includes(program?.name ?? '')) ?? official[0];
  const file = entryPoint?.startsWith('/') === true ? entryPoint : `/usr/local/bin/${ENTRY_POINT}`;
  const start = describe(image, file, !namesProgram);
  return words.includes(entryPoint ?? '') ? start : { ...start, user: null };
}

/** The script that the command of a container runs from a file, and its arguments. Null if it runs none. */
export function findScriptFile({ words, workingDirectory }: StartedContainer) {
  // The entry point of the official images runs any command that it does not know.
  const isPassedOn = (word: string, at: number): boolean =>
    WRAPPER.test(word) || (path.posix.basename(word) === ENTRY_POINT && words[at + 1]?.includes('/') === true);
  const at = words.findIndex((word, index) => !isPassedOn(word, index));
  const [file = '', ...args] = at < 0 ? [] : words.slice(at);
  if (!/^\S+$/.test(file) || parseCommand([file]).program !== null) return null;
  const isInPath = !file.includes('/') && !SHELL.test(words[at - 1] ?? '');
  return { file: path.posix.resolve(isInPath ? '/usr/local/bin' : workingDirectory, file), args };
}

/** The same container, as if its command had the text of that script. Null if the text shows no start of a server. */
export function withScriptText(container: StartedContainer, whole: string): StartedContainer | null {
  const { file = '', args = [] } = findScriptFile(container) ?? {};
  const text = takeBranch(whole, args[0] ?? '');
  // What a script does to its arguments is not followed.
  if (text.includes('\0') || (args.length > 0 && /\bshift\b|\bset\s+--/.test(text))) return null;
  const words = ['sh', '-c', text.replaceAll('"$@"', () => args.map(shellQuote).join(' ')), file];
  return findServerScript(words) === null ? null : { ...container, words };
}

/** An image for several programs chooses one with `case "$1"`. Returns the script with only the branch for this word. */
function takeBranch(text: string, word: string): string {
  const found = /^[ \t]*case\s+"?\$(?:1|\{1\})"?\s+in\b(.*?)\besac\b/ms.exec(text);
  if (found === null || /\bcase\b/.test(found[1] ?? '')) return text;
  for (const branch of (found[1] ?? '').split(';;')) {
    const [, patterns = '', body = ''] = /^([^)]*)\)(.*)$/s.exec(branch.replaceAll(/^[ \t]*#.*$/gm, '')) ?? [];
    const names = patterns.split('|').map((pattern) => pattern.trim().replaceAll(/["'(]/g, ''));
    if ((patterns !== '' && names.includes(word)) || names.includes('*')) {
      const isLast = scanShell(body).commands.at(-1)?.[0]?.value === 'exec';
      return `${text.slice(0, found.index)}${body}\n${isLast ? '' : text.slice(found.index + found[0].length)}`;
    }
    if (/[*?[$]/.test(patterns)) break;
  }
  return text;
}

/**
 * Helm charts copy the configuration to a writable place, and put the pod's name and addresses into it with sed. This
 * repeats those two commands in a draft. It skips a replacement whose value is not known, and every other command.
 * A copy that a running container shows is taken as it is.
 */
function followScript(
  { words, environment, workingDirectory, isStarted = false }: StartedContainer,
  draft: Draft,
): void {
  const written = new Set<string>();
  const locate = (file: string): string => path.posix.resolve(workingDirectory, file);
  for (const command of scanShell(findServerScript(words)?.text ?? '').commands) {
    const [verb, ...rest] = command.map(({ template }) => expandTemplate(template, (name) => environment.get(name)));
    const [first = '', second, ...more] = rest.filter((word) => !word.startsWith('-'));
    if (second === undefined || more.length > 0 || resolved(`${first}${second}`) === null) continue;
    if (verb === 'cp' && draft.kind(locate(first)) === 'file') {
      const to =
        draft.kind(locate(second)) === 'directory' ? path.posix.join(second, path.posix.basename(first)) : second;
      if (isStarted && draft.kind(locate(to)) === 'file') written.add(locate(to));
      else draft.edit(locate(to), () => draft.read(locate(first)));
    }
    const [, , word, value = ''] = /^s([|/#])(\w+)\1((?:(?!\1).)*)\1g$/.exec(first) ?? [];
    if (verb === 'sed' && word !== undefined && !written.has(locate(second)))
      draft.edit(locate(second), (text) => text.replaceAll(word, () => value));
  }
}
