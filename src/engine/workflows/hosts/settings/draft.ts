import { isUtf8 } from 'node:buffer';
import path from 'node:path';
import type { FileChange } from '../../../hosts/settings-files.ts';
import type { ServerFiles } from '../../../places/from/files.ts';
import type { HostFiles } from '../../../places/from/host-files.ts';

const BYTE_ORDER_MARK = Buffer.from('\ufeff');

/** The files of a host as they would be after some edits, so that the parsers can check the edits before they are made. */
export class Draft implements ServerFiles {
  readonly mayBeCopies = false;
  readonly #edited = new Map<string, { text: string; like: string | null }>();

  constructor(private readonly files: HostFiles) {}

  /** @param like The file whose mode and owner a new file gets. */
  edit(file: string, change: (text: string) => string, like: string | null = null): void {
    const before = this.kind(file) === null ? '' : this.read(file);
    const text = change(before);
    if (text !== before) this.#edited.set(path.resolve(file), { text, like });
  }

  changes(): FileChange[] {
    return [...this.#edited].map(([file, { text, like }]) => {
      const before = this.files.kind(file) === null ? null : this.files.readBytes(file);
      const mark = before?.subarray(0, 3).equals(BYTE_ORDER_MARK) === true ? [BYTE_ORDER_MARK] : [];
      const after = Buffer.concat([...mark, Buffer.from(text, before === null || isUtf8(before) ? 'utf8' : 'latin1')]);
      return { file, before, after, like };
    });
  }

  kind(file: string): 'file' | 'directory' | 'other' | null {
    return this.#edited.has(path.resolve(file)) ? 'file' : this.files.kind(file);
  }

  /** Bytes that are not UTF-8, as in an old comment, are read as Latin-1, which writes them back unchanged. */
  read(file: string): string {
    const edited = this.#edited.get(path.resolve(file));
    if (edited !== undefined) return edited.text;
    const bytes = this.files.readBytes(file);
    return isUtf8(bytes) ? this.files.read(file) : bytes.toString('latin1');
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
