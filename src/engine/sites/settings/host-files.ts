import path from 'node:path';
import { UnreadableError, UsageError } from '../../errors.ts';
import type { Container, Host } from '../host.ts';
import { runTask, splitRecords } from '../task.ts';
import { shellScript } from '../../system/shell-script.ts';
import { MAX_CONFIGURATION_BYTES, type ServerFiles } from './files.ts';
import { dropInDirectories } from './systemd.ts';

/** Each round follows the references of the files from the round before. */
const MAX_ROUNDS = 12;
const MAX_BYTES = 64 * 1024 ** 2;

interface Entry {
  readonly kind: string;
  readonly realPath: string;
  /** The bytes of a file in base64, or the names in a directory, each followed by a slash. */
  readonly content: string;
}

/**
 * The configuration files of a host, which are held in memory only. The parsers are synchronous, so they run inside
 * `resolve`. A file that has not been fetched looks missing to them. All such files are then fetched together, and the
 * parsers run again.
 */
export class HostFiles implements ServerFiles {
  readonly mayBeCopies = false;
  readonly #entries = new Map<string, Entry>();
  readonly #wanted = new Set<string>();
  #uname: readonly string[] = [];

  constructor(readonly host: Host) {}

  /** Returns the result of the first run of `parse` that had all the files it asked for. */
  async resolve<T>(parse: () => T | Promise<T>): Promise<T> {
    for (let round = 0; round < MAX_ROUNDS; round += 1) {
      this.#wanted.clear();
      try {
        const result = await parse();
        if (this.#wanted.size === 0) return result;
      } catch (error) {
        if (this.#wanted.size === 0) throw error;
      }
      await this.fetch([...this.#wanted]);
    }
    throw new UsageError(
      `the configuration files on ${this.host.name} refer to each other without end`,
      'Name the file that holds the settings with --from',
    );
  }

  /** Fetches files ahead of their use. */
  async fetch(places: readonly string[]): Promise<void> {
    if (this.host.container !== undefined) return this.#fetchFrom(this.host.container, places);
    const wanted = places.map((place) => path.resolve('/', place));
    // A unit comes with its drop-ins, which saves a round trip.
    const dropIns = wanted
      .filter((place) => place.endsWith('.service'))
      .flatMap((unit) => dropInDirectories(unit, path.basename(unit)))
      .filter((directory) => !this.#entries.has(directory));
    const args = [String(MAX_CONFIGURATION_BYTES + 1), ...new Set([...wanted, ...dropIns])];
    const script = shellScript('sites/settings/shell/fetch-files.sh');
    const output = await runTask(this.host, 'read the configuration', script, args, { maxBytes: MAX_BYTES });
    const [uname = [], ...records] = splitRecords(output, 4);
    this.#uname = uname;
    for (const [place = '', kind = '', realPath = '', content = ''] of records)
      this.#entries.set(place, { kind, realPath, content });
  }

  async #fetchFrom(container: Container, places: readonly string[]): Promise<void> {
    const fetchOne = async (place: string): Promise<void> => {
      const found = await container.readFile(place);
      const names = found.kind === 'directory' ? found.names.map((name) => `${name}/`).join('') : '';
      const content = found.kind === 'file' ? found.content.toString('base64') : names;
      this.#entries.set(place, { kind: found.kind, realPath: place, content });
    };
    await Promise.all(places.map((place) => fetchOne(path.resolve('/', place))));
  }

  kind(file: string): 'file' | 'directory' | 'other' | null {
    const kind = this.#entry(file)?.kind;
    if (kind === 'denied') return 'file';
    return kind === 'file' || kind === 'directory' || kind === 'other' ? kind : null;
  }

  /** @throws {UnreadableError} */
  readBytes(file: string): Buffer {
    const { kind = 'missing', content = '' } = this.#entry(file) ?? {};
    const bytes = Buffer.from(content, 'base64');
    if (kind === 'file' && bytes.length <= MAX_CONFIGURATION_BYTES) return bytes;
    const problems: Record<string, string> = {
      file: `has more than ${MAX_CONFIGURATION_BYTES} bytes`,
      missing: 'no such file',
      denied: 'permission denied',
    };
    throw new UnreadableError(`${this.host.name}:${file}`, problems[kind] ?? 'is not a file');
  }

  read(file: string): string {
    return new TextDecoder().decode(this.readBytes(file));
  }

  readWithMark(file: string): string {
    return this.readBytes(file).toString('utf8');
  }

  list(directory: string): string[] {
    const entry = this.#entry(directory);
    return entry?.kind === 'directory' ? entry.content.split('/').slice(0, -1).sort() : [];
  }

  realPath(file: string): string {
    return this.#entry(file)?.realPath ?? file;
  }

  foreignRoot(): null {
    return null;
  }

  hostName(): string {
    return this.#uname[0] ?? '';
  }

  kernelRelease(): string {
    return this.#uname[1] ?? '';
  }

  #entry(file: string): Entry | null {
    // A path with a variable whose value is unknown contains a zero byte, and cannot exist.
    if (file.includes('\0')) return null;
    const place = path.resolve('/', file);
    const entry = this.#entries.get(place);
    if (entry === undefined) this.#wanted.add(place);
    return entry ?? null;
  }
}
