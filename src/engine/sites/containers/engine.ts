// Everything that is asked of Docker or Podman goes through its own program, on the machine that has the containers.
import { Writable } from 'node:stream';
import { z } from 'zod';
import { UsageError } from '../../errors.ts';
import { readTar } from '../../formats/archives/tar.ts';
import { printable } from '../../model/control-characters.ts';
import { tryParseJson } from '../../model/is-record.ts';
import { showList } from '../../model/measure-words.ts';
import { shellScript } from '../../system/shell-script.ts';
import { type ContainerFile, type Host, HostError, type HostResult, type HostRunOptions } from '../host.ts';
import { type Inspected, parseInspected } from './inspected.ts';
import { THIS_MACHINE } from './this-machine.ts';

/** A container with this label runs a copy of a backup, and is never taken for a server. */
export const COPY_LABEL = 'raft-inspector.copy';
const CALL_MS = 120_000;
const MAX_BYTES = 32 * 1024 ** 2;
const MAX_NAMES_SHOWN = 12;
const VOLUMES = z.array(z.object({ Driver: z.string(), Options: z.record(z.string(), z.string()).nullish() }));
/** Both engines exit with the same code for every failure of `cp`, so only their words tell a missing file. */
const NO_SUCH_FILE = /Could not find the file|No such container:path|could not be found on container|not a directory/;

export class Engine {
  private listing: Promise<Inspected[]> | null = null;

  constructor(
    readonly machine: Host,
    readonly name: string,
    readonly program: string,
  ) {}

  get isLocal(): boolean {
    return this.machine === THIS_MACHINE;
  }

  call(words: readonly string[], options: HostRunOptions = {}): Promise<HostResult> {
    const limits = { maxBytes: MAX_BYTES, timeoutMs: CALL_MS };
    return this.machine.run('exec "$@"', [this.program, ...words], { ...limits, mayLeaveProcesses: true, ...options });
  }

  /** Returns the output. @throws {HostError} If the call fails. */
  async demand(words: readonly string[]): Promise<string> {
    const result = await this.call(words);
    if (result.code !== 0) throw this.failure(result);
    return result.stdout;
  }

  /** @throws {HostError} If the engine does not answer. */
  inspectAll(): Promise<Inspected[]> {
    const list = async (): Promise<Inspected[]> => {
      const script = shellScript('sites/containers/shell/inspect-all.sh');
      const result = await this.machine.run(script, [this.program], { maxBytes: MAX_BYTES, timeoutMs: CALL_MS });
      const all = parseInspected(result.stdout);
      if (all === null) throw this.failure(result);
      return all.filter(({ Config }) => !(COPY_LABEL in Config.Labels));
    };
    return (this.listing ??= list().finally(() => (this.listing = null)));
  }

  /** Returns null if there is no container with this name or id. @throws {HostError} If the engine does not answer. */
  async inspect(name: string): Promise<Inspected | null> {
    // The engines would also take a short name such as "db" for the beginning of an id.
    const isMeant = ({ Name, Id }: Inspected): boolean => Name === name || (name.length >= 12 && Id.startsWith(name));
    const { stdout } = await this.call(['container', 'inspect', name]);
    return parseInspected(stdout)?.find(isMeant) ?? (await this.inspectAll()).find(isMeant) ?? null;
  }

  /** Whether the files of a volume are in its directory on the machine even while no container uses it. */
  async isPlainVolume(name: string): Promise<boolean> {
    const result = await this.call(['volume', 'inspect', name]);
    const [volume] = VOLUMES.safeParse(tryParseJson(result.stdout)).data ?? [];
    if (volume === undefined) throw this.failure(result);
    const { device, type } = volume.Options ?? {};
    return volume.Driver === 'local' && device === undefined && type === undefined;
  }

  /** Reads from the image and the volumes alike, whether the container runs or not. */
  async readFile(container: string, file: string): Promise<ContainerFile> {
    const chunks: Buffer[] = [];
    let bytes = 0;
    const output = new Writable({
      write(chunk: Buffer, _encoding, done): void {
        chunks.push(chunk);
        bytes += chunk.length;
        if (bytes <= MAX_BYTES) return done();
        done(new UsageError(`${file} in the container ${container} is too large to hold settings`, ''));
      },
    });
    const follow = this.name === 'docker' ? ['--follow-link'] : [];
    const result = await this.call(['cp', ...follow, `${container}:${file}`, '-'], { output });
    if (result.code === 0) return decodeCopy(Buffer.concat(chunks), file);
    if (NO_SUCH_FILE.test(result.stderr)) return { kind: 'missing' };
    throw this.failure(result);
  }

  failure(result: Pick<HostResult, 'stderr'>): HostError {
    const { name } = this.machine;
    return new HostError(
      name,
      'refused',
      `${this.name} on ${name} cannot be used: ${reasonOf(result)}`,
      `Check that "${this.name} ps" works${this.isLocal ? ' for your user' : ' there as root'}, then run the same command again`,
    );
  }
}

export function reasonOf({ stderr }: Pick<HostResult, 'stderr'>): string {
  const lines = stderr.split('\n').filter((line) => line.trim() !== '' && !/^(?:See|Run) '.* --help'/.test(line));
  const last = printable(lines.at(-1) ?? '').replace(/^(?:docker: |Error: |Error response from daemon: )+/, '');
  return last.replace(/\.$/, '') || 'no reason was given';
}

/** `cp` prints an archive, whose first entry is the file or the directory itself. */
async function decodeCopy(archive: Buffer, file: string): Promise<ContainerFile> {
  const entries: { name: string; kind: string; chunks: Buffer[] }[] = [];
  async function* whole(): AsyncGenerator<Buffer> {
    yield archive;
  }
  const open: Parameters<typeof readTar>[3] = ({ name, kind }) => {
    const chunks: Buffer[] = [];
    entries.push({ name, kind, chunks });
    return { write: (chunk) => void chunks.push(Buffer.from(chunk)), end: () => undefined };
  };
  await readTar(whole(), file, () => 0, open, 'any-entry');
  const [first] = entries;
  if (first?.kind === 'file' && entries.length === 1) return { kind: 'file', content: Buffer.concat(first.chunks) };
  const names = entries.flatMap(({ name }) => name.split('/').filter((part) => part !== '')[1] ?? []);
  return { kind: 'directory', names: [...new Set(names)] };
}

/** The engines that are installed on a machine. One that is set to use a service on the network is only described. */
export async function findEngines(machine: Host): Promise<{ engines: Engine[]; elsewhere: string | null }> {
  const { stdout } = await machine.run(shellScript('sites/containers/shell/find-engines.sh'));
  const rows = [...stdout.matchAll(/^(\w+)\t(.+)\t(.*)$/gm)];
  // The ports and paths that such a service reports would be taken for those of this machine.
  const remote = rows.filter(([, , , service = '']) => /^(?:tcp|ssh|https?):/.test(service));
  return {
    engines: rows
      .filter((row) => !remote.includes(row))
      .map(([, name = '', program = '']) => new Engine(machine, name, program)),
    elsewhere: remote.map(([, name, , service]) => `${name} is set to use ${service}`)[0] ?? null,
  };
}

/**
 * Returns the engine that has a container.
 * @throws {UsageError} If there is no engine, or no such container.
 * @throws {HostError} If an engine that might have it does not answer.
 */
export async function findEngineOf(machine: Host, container: string): Promise<Engine> {
  const { engines, elsewhere } = await findEngines(machine);
  const answers = await Promise.allSettled(engines.map((engine) => engine.inspect(container)));
  const ids = answers.map((answer) => (answer.status === 'fulfilled' ? answer.value?.Id : undefined));
  // The program docker may be Podman under another name, and then both have the same container.
  const found = engines[ids.findLastIndex((id) => id !== undefined)];
  if (new Set(ids.filter((id) => id !== undefined)).size > 1)
    throw new UsageError(
      `both Docker and Podman on ${machine.name} have a container named ${container}`,
      'Give its id in place of its name',
    );
  if (found !== undefined) return found;
  if (elsewhere !== null)
    throw new UsageError(
      `on ${machine.name}, ${elsewhere}, which may be another machine`,
      'Name that machine with --host, or run the command there',
    );
  for (const answer of answers) if (answer.status === 'rejected') throw answer.reason;
  if (engines.length === 0)
    throw new UsageError(
      `neither docker nor podman is installed on ${machine.name}`,
      machine === THIS_MACHINE
        ? 'Put it in your PATH, or name the machines of the containers with --host'
        : 'Check --host',
    );
  const names = (await Promise.all(engines.map((engine) => engine.inspectAll()))).flat().map(({ Name }) => Name);
  const known = [...new Set(names)].sort();
  const listed = known.length === 0 || known.length > MAX_NAMES_SHOWN ? '' : `. It has ${showList(known)}`;
  throw new UsageError(
    `${machine.name} has no container named ${container}${listed}`,
    'Check the name. If the container was removed, create it again without starting it, as "docker compose create" does',
  );
}
