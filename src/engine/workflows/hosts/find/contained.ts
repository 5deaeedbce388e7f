// Reads the settings of a server from the way in which its container is started, on any platform.
import path from 'node:path';
import { InspectorError, UsageError } from '../../../errors.ts';
import type { HostData } from '../../../hosts/data.ts';
import { type Host, HostError } from '../../../hosts/host.ts';
import type { Service } from '../../../hosts/service.ts';
import { fromLaunch, serverFacts } from '../../../places/from.ts';
import { HostFiles } from '../../../places/from/host-files.ts';
import { type Launch, parseCommand, refuseUnresolved, resolved, startsServer } from '../../../places/from/launch.ts';
import { expandShell, expandTemplate, findServerScript } from '../../../places/from/shell-command.ts';
import { scanShell } from '../../../places/from/shell-words.ts';
import { productNamed } from '../../../products/index.ts';
import type { HostServer, ServerHints } from '../find-server.ts';
import { Draft } from '../settings/draft.ts';
import { isProgramOf, SERVER_KINDS, type ServerKind } from './kinds.ts';

/** How a container is started. A value that is not known is marked as `unresolved`. */
export interface StartedContainer {
  readonly name: string;
  readonly image: string;
  /** Its command and arguments. Those that come from the image may be missing. */
  readonly words: readonly string[];
  readonly environment: ReadonlyMap<string, string>;
  readonly workingDirectory: string;
}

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

/** The parts of a server that its platform supplies. */
export interface ContainedParts {
  /** Its `container` reads the files of the server. */
  readonly host: Host;
  readonly service: Service;
  /** Says where scripts find the directories that the server has at these paths. */
  findData(dataDir: string, walDir: string | null): Promise<Omit<HostData, 'only'>>;
}

/** @throws {UsageError} If the settings cannot be read, or are not those of a Raft member. */
export async function readContainedServer(
  container: StartedContainer,
  kind: ServerKind,
  parts: ContainedParts,
): Promise<HostServer> {
  const { host, service } = parts;
  const launch = launchOf(container);
  const files = new HostFiles(host);
  const read = await files
    .resolve(async () => {
      const draft = new Draft(files);
      followScript(container, draft);
      const found = await fromLaunch(withImageFlags(launch, container, kind, draft), 'manifest', draft);
      // What is left out here depends on a Secret or on the output of a command, and is no address or path.
      const settings = new Map(
        [...found.settings].filter(([name, value]) => name === 'data-dir' || resolved(value) !== null),
      );
      if (!kind.installation.isMember(settings)) throw new UsageError(`${launch.file} runs no Raft server`, '');
      return { settings, facts: serverFacts({ ...found, settings }, launch.file) };
    })
    .catch((error: unknown) => {
      if (!(error instanceof InspectorError) || error instanceof HostError) throw error;
      const hint = 'The settings must be in the command, in variables, or in files that are mounted into the container';
      throw new UsageError(`on ${host.name}, ${error.message}`, hint, { cause: error });
    });
  const data = await parts.findData(read.facts.dataDir, read.facts.walDir);
  return {
    ...read,
    host,
    product: productNamed(kind.profile.kind),
    foundIn: launch.file,
    locate: launch.locate,
    program: null,
    launch,
    data: { ...data, only: kind.installation.memberFiles(read.settings) },
    service,
  };
}

function launchOf({ name, image, words, environment, workingDirectory }: StartedContainer): Launch {
  const expanded = expandShell(words, environment);
  // If the command does not name the program, the image runs it. A mirror may have given the image another name.
  const commands = [expanded, [image, ...expanded], [name, ...expanded]].map((each) => parseCommand(each));
  const command = commands.find(({ program }) => program !== null) ?? parseCommand(expanded);
  const file = `the container ${name}`;
  return {
    ...command,
    file,
    environment: new Map([...environment, ...command.assigned]),
    missing: [],
    hasWorkingDirectory: false,
    environmentFiles: [],
    isContained: true,
    locate(inside) {
      refuseUnresolved(file, inside);
      return path.posix.resolve(workingDirectory, inside);
    },
  };
}

/** The entry point of a product's image adds flags, unless the command names the program itself. */
function withImageFlags(
  launch: Launch,
  { words, environment }: StartedContainer,
  kind: ServerKind,
  draft: Draft,
): Launch {
  const { images = [] } = kind.installation;
  const image = images.find(({ programs }) => programs.includes(launch.program?.name ?? '')) ?? images[0];
  if (image === undefined || parseCommand(expandShell(words, environment)).program !== null) return launch;
  const local = path.posix.join(image.configDirectory, 'local.json');
  const text = environment.get(image.configVariable) ?? '';
  if (text !== '') draft.edit(local, () => text);
  const place = draft.kind(image.configDirectory) === 'directory' ? image.configDirectory : text === '' ? null : local;
  const added = [...image.flags, ...(place === null ? [] : [{ name: 'config', value: place }])];
  return { ...launch, flags: [...added, ...launch.flags] };
}

/**
 * Helm charts copy the configuration to a writable place, and put the pod's name and addresses into it with sed. This
 * repeats those two commands in a draft. It skips a replacement whose value is not known, and every other command.
 */
function followScript({ words, environment, workingDirectory }: StartedContainer, draft: Draft): void {
  const locate = (file: string): string => path.posix.resolve(workingDirectory, file);
  for (const command of scanShell(findServerScript(words)?.text ?? '').commands) {
    const [verb, ...rest] = command.map(({ template }) => expandTemplate(template, (name) => environment.get(name)));
    const [first = '', second, ...more] = rest.filter((word) => !word.startsWith('-'));
    if (second === undefined || more.length > 0 || resolved(`${first}${second}`) === null) continue;
    if (verb === 'cp' && draft.kind(locate(first)) === 'file') {
      const to =
        draft.kind(locate(second)) === 'directory' ? path.posix.join(second, path.posix.basename(first)) : second;
      draft.edit(locate(to), () => draft.read(locate(first)));
    }
    const [, , word, value = ''] = /^s([|/#])(\w+)\1((?:(?!\1).)*)\1g$/.exec(first) ?? [];
    if (verb === 'sed' && word !== undefined) draft.edit(locate(second), (text) => text.replaceAll(word, () => value));
  }
}
