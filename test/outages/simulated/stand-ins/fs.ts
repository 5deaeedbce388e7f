// A stand-in for the files of the laptop whose command is running. No write is torn or lost; `test/crash` covers that.
import { constants } from 'node:fs';
import path from 'node:path';
import { current } from '../current.ts';
import { Laptop } from '../scheduler.ts';
import { only } from './outside.ts';

type File = { bytes: Buffer };

const WORKING_DIRECTORY = path.resolve();
const NO_LAPTOP = new Laptop('nobody');
const opened = new Map<number, { readonly file: File | null; position: number }>();
let lastDescriptor = 2;

const files = (): Laptop['files'] => (current.scheduler.running?.laptop ?? NO_LAPTOP).files;
const resolve = (name: string): string => path.resolve(WORKING_DIRECTORY, name);

function fail(code: string, name: string): never {
  throw Object.assign(new Error(`${code}: ${name}`), { code, path: name });
}

function find(name: string): File | null | undefined {
  const full = resolve(name);
  return WORKING_DIRECTORY.startsWith(full) ? null : files().get(full);
}

function need(name: string): File | null {
  const found = find(name);
  return found === undefined ? fail('ENOENT', name) : found;
}

function create<T extends File | null>(name: string, content: T): T {
  if (find(name) !== undefined) fail('EEXIST', name);
  need(path.dirname(resolve(name)));
  files().set(resolve(name), content);
  return content;
}

function describe(file: File | null) {
  const size = file?.bytes.length ?? 0;
  const kinds = {
    isFile: () => file !== null,
    isDirectory: () => file === null,
    isSymbolicLink: () => false,
    isFIFO: () => false,
  };
  return { ...kinds, size, blocks: 0, mode: 0o700, uid: 1000, gid: 1000, dev: 1, ino: 1, mtimeMs: 0, mtimeNs: 0n };
}

function statSync(name: string, options: { throwIfNoEntry?: boolean } = {}) {
  return options.throwIfNoEntry === false && find(name) === undefined ? undefined : describe(need(name));
}

function openSync(name: string, flags: string | number = 'r'): number {
  const isNumber = typeof flags === 'number';
  const mayCreate = isNumber ? (flags & constants.O_CREAT) !== 0 : !flags.startsWith('r');
  const mustCreate = isNumber ? (flags & constants.O_EXCL) !== 0 : flags.includes('x');
  const isNew = mustCreate || (mayCreate && find(name) === undefined);
  opened.set((lastDescriptor += 1), {
    file: isNew ? create(name, { bytes: Buffer.alloc(0) }) : need(name),
    position: 0,
  });
  return lastDescriptor;
}

function readdirSync(name: string): string[] {
  if (need(name) !== null) fail('ENOTDIR', name);
  const directory = resolve(name);
  return [...files().keys()].flatMap((each) => (path.dirname(each) === directory ? path.basename(each) : []));
}

function mkdirSync(name: string, { recursive = false } = {}): void {
  if (recursive && find(name) !== undefined) return;
  if (recursive) mkdirSync(path.dirname(resolve(name)), { recursive });
  create(name, null);
}

function rmSync(name: string): void {
  for (const each of files().keys()) if (`${each}/`.startsWith(`${resolve(name)}/`)) files().delete(each);
}

/** The shipped code only appends. What it prints is dropped. */
function writeSync(fd: number, bytes: Uint8Array, offset = 0): number {
  const file = opened.get(fd)?.file;
  if (file != null) file.bytes = Buffer.concat([file.bytes, bytes.subarray(offset)]);
  return bytes.length - offset;
}

function writeFileSync(name: string | number, content: string | Uint8Array): void {
  if (typeof name === 'number') return void writeSync(name, Buffer.from(content));
  (find(name) ?? create(name, { bytes: Buffer.alloc(0) })).bytes = Buffer.from(content);
}

export default only('fs', {
  constants,
  statSync,
  lstatSync: statSync,
  openSync,
  readdirSync,
  mkdirSync,
  rmSync,
  unlinkSync: rmSync,
  rmdirSync: rmSync,
  writeSync,
  writeFileSync,
  fsyncSync: () => {},
  closeSync: (fd: number) => void opened.delete(fd),
  fstatSync: (fd: number) => describe(opened.get(fd)!.file),
  accessSync: (name: string) => void need(name),
  existsSync: (name: string) => find(name) !== undefined,
  realpathSync: resolve,
  linkSync: (from: string, to: string) => void create(to, need(from)),
  renameSync(from: string, to: string): void {
    files().set(resolve(to), need(from));
    files().delete(resolve(from));
  },
  readSync(fd: number, into: Uint8Array, offset = 0, length = into.length, position: number | null = null): number {
    const handle = opened.get(fd)!;
    const from = position ?? handle.position;
    const count = handle.file!.bytes.subarray(from, from + length).copy(into, offset);
    handle.position = from + count;
    return count;
  },
  opendirSync(name: string) {
    const entries = readdirSync(name).map((each) => ({ name: each }));
    return { readSync: () => entries.shift() ?? null, closeSync: () => {} };
  },
  readFileSync(name: string, encoding?: 'utf8'): string | Buffer {
    const { bytes } = need(name) ?? fail('EISDIR', name);
    return encoding === undefined ? bytes : bytes.toString();
  },
});
