import fs from 'node:fs';
import path from 'node:path';
import { UsageError } from '../../errors.ts';
import { isDirectory, isFile, listDirectory } from '../../system/file-source.ts';
import { readPermitted } from '../../disk/permission.ts';
import { containerMounts } from './container-run.ts';
import { readConfiguration } from './documents.ts';
import { parseEnvironmentFile } from './environment-file.ts';
import { type Launch, NAME_IT, readCommand, refuseUnresolved, substitute } from './settings.ts';
import { expandSpecifiers } from './specifiers.ts';
import { type UnitFile, unitPath } from './unit-file.ts';
import { splitWords, withoutShell } from './words.ts';

const MAX_WORDS = 10_000;

/**
 * How systemd starts the server of a unit: its environment, the files with more of it, and the command line with both
 * put in place.
 * @see man 5 systemd.service, COMMAND LINES; man 5 systemd.exec, ENVIRONMENT
 */
export function launchOfUnit(unit: UnitFile): Launch {
  const expand = (text: string): string => expandSpecifiers(text, unit);
  const environment = new Map<string, string>();
  for (const pair of unit.values('Environment').flatMap(splitWords).map(expand)) {
    const at = pair.indexOf('=');
    if (at > 0) environment.set(pair.slice(0, at), pair.slice(at + 1));
  }
  const missing: string[] = [];
  for (const named of unit.values('EnvironmentFile')) addFile(environment, missing, unit, named);
  const commands = unit.values('ExecStart').flatMap((line) => commandsOf(line, expand, environment));
  const launches = commands.map((words) => readCommand(withoutShell(words, environment)));
  const known =
    launches.find((launch) => launch.program !== null) ??
    launches.find((launch) => launch.flags.length > 0) ??
    launches[0] ??
    readCommand([]);
  const workingDirectory = expand(unit.values('WorkingDirectory').at(-1) ?? '').replace(/^-/, '');
  const inContainer = containerMounts(commands.find((words) => readCommand(words).program === known.program) ?? []);
  return {
    file: unit.file,
    ...known,
    environment: new Map([...environment, ...(inContainer?.environment ?? []), ...known.assigned]),
    // Only etcd takes its settings from variables; for others they matter where the command line asks for them.
    missing: known.program === null || known.program === 'etcd' || usesUnset(unit, environment) ? missing : [],
    hasWorkingDirectory: inContainer === null,
    locate(name) {
      const outside = inContainer === null ? name : inContainer.onHost(name, unit.file);
      refuseUnresolved(unit.file, outside);
      if (path.isAbsolute(outside)) return unitPath(unit, outside);
      refuseUnresolved(unit.file, workingDirectory);
      return path.isAbsolute(workingDirectory)
        ? unitPath(unit, path.join(workingDirectory, outside))
        : besideRoot(unit, outside);
    },
  };
}

function usesUnset(unit: UnitFile, environment: ReadonlyMap<string, string>): boolean {
  const names = unit.values('ExecStart').flatMap((line) => [...line.matchAll(/\$\{?([A-Za-z_]\w*)/g)]);
  return names.some(([, name = '']) => !environment.has(name));
}

/**
 * systemd starts a service in the root directory. A unit that was copied together with its data may name that from
 * where it lies.
 */
function besideRoot(unit: UnitFile, name: string): string {
  const beside = path.resolve(path.dirname(unit.file), name);
  const inRoot = unitPath(unit, path.join('/', name));
  return !fs.existsSync(inRoot) && fs.existsSync(beside) ? beside : inRoot;
}

/**
 * A dash means that the file need not be there; one that is there and may not be read is never passed over. Names may
 * hold wildcards.
 */
function addFile(environment: Map<string, string>, missing: string[], unit: UnitFile, named: string): void {
  const name = expandSpecifiers(named.replace(/^-/, ''), unit);
  const isNeeded = !named.startsWith('-');
  const place = path.isAbsolute(name) ? unitPath(unit, name) : path.resolve(path.dirname(unit.file), name);
  const files = readPermitted(() => (/[*?[]/.test(place) ? matching(place) : isFile(place) ? [place] : []));
  if (files.length === 0 && isNeeded) missing.push(place);
  for (const file of files)
    for (const [key, value] of parseEnvironmentFile(readConfiguration(file))) environment.set(key, value);
}

/** Files that a name with wildcards in its last part means, sorted. */
function matching(place: string): string[] {
  const directory = path.dirname(place);
  if (!isDirectory(directory)) return [];
  return listDirectory(directory)
    .filter((name) => path.matchesGlob(name, path.basename(place)) && !name.startsWith('.'))
    .map((name) => path.join(directory, name))
    .filter(isFile);
}

/** The commands of one ExecStart= line; a word `;` stands between them. */
function commandsOf(
  line: string,
  expand: (text: string) => string,
  environment: ReadonlyMap<string, string>,
): string[][] {
  const prefix = /^[-@:+!|]*/.exec(line)?.[0] ?? '';
  const commands: string[][] = [[]];
  for (const raw of splitWords(line.slice(prefix.length))) {
    if (raw === ';') {
      commands.push([]);
      continue;
    }
    if (commands.length + (commands.at(-1)?.length ?? 0) > MAX_WORDS)
      throw new UsageError(`a command line of this unit has more than ${MAX_WORDS} words`, NAME_IT);
    const word = expand(raw);
    commands.at(-1)?.push(...(prefix.includes(':') ? [word] : withVariables(word, environment)));
  }
  // After `@` the second word is only what the program is told it is called.
  return prefix.includes('@') ? commands.map(([program = '', , ...rest]) => [program, ...rest]) : commands;
}

/** `$NAME` as a word of its own becomes as many words as its value has; `${NAME}` stands for the value as it is. */
function withVariables(word: string, environment: ReadonlyMap<string, string>): string[] {
  const name = /^\$([A-Za-z_]\w*)$/.exec(word)?.[1];
  if (name !== undefined) return splitWords(environment.get(name) ?? '');
  return [
    substitute(word, /\$\$|\$\{(\w+)\}/g, (_, inner) => (inner === undefined ? '$' : (environment.get(inner) ?? ''))),
  ];
}
