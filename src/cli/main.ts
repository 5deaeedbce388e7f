import { fileURLToPath } from 'node:url';
import { type Command, Config, type Interfaces, settings, Plugin } from '@oclif/core';
import { type Asked, type Catalogue, readCommandLine, withoutHelp, wordsBeforeData } from './frame/command-line.ts';
import { presentFailure, type Run, toFailure } from './frame/failure.ts';
import { globalFlags } from './flags/common.ts';
import { manner } from './frame/output-options.ts';
import { ClosedPipe, terminalWidth, writeAll } from './frame/output.ts';
import { withoutSecrets } from './frame/hide-secrets.ts';
import { noteCommandLine } from './frame/typed-command.ts';
import { tidyValues } from './frame/typed-values.ts';
import { nameFailedWrites } from '../engine/system/failed-writes.ts';

/** Commands that are bundled into the program, instead of being read from the package's directory. */
export interface BundledCommands {
  plugins: NonNullable<Interfaces.Options['plugins']>;
}

/**
 * Runs one command line. The framework's own dispatcher is not used: it answers an unknown verb of a known topic with
 * the topic's help and exit 0.
 */
export async function main(words: string[], root: URL, carried?: BundledCommands): Promise<void> {
  settings.enableAutoTranspile = false;
  noteCommandLine(words, root);
  nameFailedWrites();
  let run: Run = { command: '', version: 'unknown', startedAt: new Date() };
  try {
    const config = await Config.load({ root: fileURLToPath(root), userPlugins: false, devPlugins: false, ...carried });
    run = { ...run, version: config.version };
    const { asked, isHelp } = readCommandLine(words, buildCatalogue(config.commands));
    const problem = findProblem(asked);
    if (problem !== null) {
      const { explainUnknown } = await import('./hints/explain.ts');
      throw explainUnknown(problem, isHelp ? withoutHelp(words) : words, config.commands, isHelp ? 'help' : 'run');
    }
    if (asked.kind === 'command') run = { ...run, command: asked.id.replaceAll(':', ' ') };
    if (asked.kind === 'command' && !isHelp) {
      await config.runCommand(asked.id, tidyValues(asked.argv, config.findCommand(asked.id, { must: true })));
      return;
    }
    const { help } = await import('./help/help.ts');
    const id = asked.kind === 'command' ? asked.id : asked.kind === 'topic' ? asked.topic : '';
    const lines = help(id, config.commands, wordsBeforeData(words).includes('-h') ? 'short' : 'full', terminalWidth());
    writeAll(1, `${lines.join('\n')}\n`);
  } catch (error) {
    if (error instanceof ClosedPipe) return;
    process.exitCode = await presentFailure(toFailure(error, run.command), run, manner());
  }
}

function buildCatalogue(commands: readonly Command.Loadable[]): Catalogue {
  const flags: Record<string, boolean> = {};
  for (const { name, char, aliases = [], type } of commands.flatMap((command) => Object.values(command.flags)))
    for (const word of [...[name, ...aliases].map((long) => `--${long}`), ...(char === undefined ? [] : [`-${char}`])])
      // Until the command is known, a flag that is a switch in any command takes no value.
      flags[word] = type === 'option' && flags[word] !== false;
  return { ids: commands.map(({ id }) => id), flags };
}

/** Null if the line names a command or a page of the help. */
function findProblem(asked: Asked): string | null {
  if (asked.kind === 'unknown')
    return `"${withoutSecrets(asked.words.split(' ')).join(' ')}" is not a command of this version`;
  const stray = asked.kind === 'root' ? asked.flags.find((flag) => !isGlobal(flag)) : undefined;
  return stray === undefined ? null : `no command given, only ${stray.split('=')[0]}`;
}

function isGlobal(flag: string): boolean {
  return (flag.split('=')[0] ?? '').slice(2) in globalFlags;
}

/** The package information of a program that has its commands bundled in. */
export interface BundledPackage {
  readonly root: string;
  readonly pjson: Interfaces.PJSON;
  readonly manifest: Interfaces.Manifest;
  load(id: string): Promise<{ default: unknown }>;
}

/** Presents the bundled commands to oclif as a plugin. */
export async function loadBundledCommands(cargo: BundledPackage): Promise<BundledCommands> {
  const { root, pjson, manifest } = cargo;
  const { commands: _directory, ...oclif } = pjson.oclif;
  const plugin = new Plugin({ root, isRoot: true, ignoreManifest: true, pjson: { ...pjson, oclif } });
  await plugin.load();
  plugin.commands = Object.values(manifest.commands).map(({ id, ...command }) => ({
    id,
    ...command,
    load: async () => Object.assign((await cargo.load(id)).default as Command.Class, { id, plugin }),
  }));
  return { plugins: new Map([[plugin.name, plugin]]) };
}
