import path from 'node:path';
import type { FileChange } from '../settings-files.ts';
import type { ServerFiles } from '../files.ts';
import type { HostFiles } from '../host-files.ts';
import type { EnvironmentFile, EnvironmentRules } from '../launch.ts';
import { encodeEdit } from './encode-edit.ts';

/** The files of a host as they would be after some edits, so that the parsers can check the edits before they are made. */
export class Draft implements ServerFiles {
  readonly mayBeCopies = false;
  /** `versions` has the text after each edit. */
  readonly #edited = new Map<string, { versions: readonly string[]; like: string | null }>();

  constructor(private readonly files: HostFiles) {}

  /**
   * A byte order mark is kept, and `change` does not see it.
   * @param like The file whose mode and owner a new file gets.
   */
  edit(file: string, change: (text: string) => string, like: string | null = null): void {
    const keepingMark = (text: string): string =>
      text.startsWith('\ufeff') ? `\ufeff${change(text.slice(1))}` : change(text);
    this.#replace(file, keepingMark, like);
  }

  /** `change` gets the text as the program that reads the file sees it. */
  editEnvironment({ file, rules }: EnvironmentFile, change: (text: string, rules: EnvironmentRules) => string): void {
    if (rules === 'lenient') this.edit(file, (text) => change(text, rules));
    else this.#replace(file, (text) => change(text, rules), null);
  }

  #replace(file: string, change: (text: string) => string, like: string | null): void {
    const before = this.kind(file) === null ? '' : this.readWithMark(file);
    const text = change(before);
    const { versions = [] } = this.#edited.get(path.resolve(file)) ?? {};
    if (text !== before) this.#edited.set(path.resolve(file), { versions: [...versions, text], like });
  }

  /** Returns a draft with the same edits, on which more can be tried. */
  copy(): Draft {
    const copy = new Draft(this.files);
    for (const [file, edit] of this.#edited) copy.#edited.set(file, edit);
    return copy;
  }

  /** The files that differ from those of an earlier draft. */
  editedSince(earlier: Draft): string[] {
    return [...this.#edited].flatMap(([file, { versions }]) =>
      earlier.#edited.get(file)?.versions.at(-1) === versions.at(-1) ? [] : [file],
    );
  }

  changes(): FileChange[] {
    return [...this.#edited].map(([file, { versions, like }]) => {
      const before = this.files.kind(file) === null ? null : this.files.readBytes(file);
      const shown = `${file} on ${this.files.host.name}`;
      const after = versions.reduce((bytes, text) => encodeEdit(bytes, text, shown), before ?? Buffer.alloc(0));
      return { file, before, after, like };
    });
  }

  kind(file: string): 'file' | 'directory' | 'other' | null {
    return this.#edited.has(path.resolve(file)) ? 'file' : this.files.kind(file);
  }

  read(file: string): string {
    return this.readWithMark(file).replace(/^\ufeff/, '');
  }

  readWithMark(file: string): string {
    return this.#edited.get(path.resolve(file))?.versions.at(-1) ?? this.files.readWithMark(file);
  }

  list(directory: string): string[] {
    const added = [...this.#edited.keys()].filter((file) => path.dirname(file) === path.resolve(directory));
    return [...new Set([...this.files.list(directory), ...added.map((file) => path.basename(file))])].sort();
  }

  realPath(file: string): string {
    return this.files.realPath(file);
  }

  foreignRoot(): null {
    return null;
  }

  hostName(): string {
    return this.files.hostName();
  }

  kernelRelease(): string {
    return this.files.kernelRelease();
  }
}
