import fs from 'node:fs';
import path from 'node:path';
import { UsageError } from '../../errors.ts';
import { listDirectory } from '../../system/file-source.ts';
import { readConfiguration } from './documents.ts';
import { foreignRoot, underRoot } from './foreign-root.ts';
import { NAME_IT } from './settings.ts';

/** Where systemd looks for units, the first before the others. @see man 5 systemd.unit, UNIT FILE LOAD PATH */
const LOAD_PATH = [
  'etc/systemd/system.control',
  'run/systemd/system.control',
  'run/systemd/transient',
  'run/systemd/generator.early',
  'etc/systemd/system',
  'etc/systemd/system.attached',
  'run/systemd/system',
  'run/systemd/system.attached',
  'run/systemd/generator',
  'usr/local/lib/systemd/system',
  'usr/lib/systemd/system',
  'lib/systemd/system',
  'run/systemd/generator.late',
] as const;

/** A unit with all its drop-ins: the values of each key of [Service] in the order in which systemd reads them. */
export interface UnitFile {
  /** As systemctl calls it: `etcd@n1.service`. */
  readonly name: string;
  readonly file: string;
  /** Root of the file system it belongs to, when that is not this machine's. */
  readonly root: string | null;
  values(key: string): string[];
}

export function isUnit(text: string): boolean {
  return /^[ \t]*\[(?:Unit|Service|Install)\][ \t]*\r?$/m.test(text);
}

/** An instance (`etcd@n1.service`) has no file of its own, only its template `etcd@.service`. */
export function templateOf(file: string): string | null {
  if (!/@[^/@]+\.service$/.test(file) || fs.lstatSync(file, { throwIfNoEntry: false }) !== undefined) return null;
  return file.replace(/@[^/@]+\.service$/, '@.service');
}

/** @param text Of the unit itself, as read from `file`. */
export function openUnit(file: string, text: string): UnitFile {
  const name = nameOf(file, text);
  const lines = [text, ...dropIns(file, name).map(readConfiguration)].flatMap(serviceLines);
  return {
    name,
    file,
    root: foreignRoot(file),
    values(key) {
      const values: string[] = [];
      for (const [name, value] of lines) {
        if (name !== key) continue;
        if (value === '') values.length = 0; // an empty one takes back what stood before
        else values.push(value);
      }
      return values;
    },
  };
}

/**
 * `key = value` lines of [Service]; a line that ends with a backslash goes on in the next, comments between them left
 * out.
 */
function serviceLines(text: string): [string, string][] {
  const found: [string, string][] = [];
  let section = '';
  let held: string[] = [];
  for (const line of text.split(/\r?\n/)) {
    if (/^\s*[#;]/.test(line)) continue;
    if (line.endsWith('\\')) {
      held.push(line.slice(0, -1));
      continue;
    }
    const whole = [...held, line].join(' ');
    held = [];
    section = /^\s*\[([^\]]*)\]\s*$/.exec(whole.slice(0, 256))?.[1] ?? section;
    const match = /^\s*([A-Za-z][A-Za-z0-9]*)\s*=/.exec(whole);
    if (section === 'Service' && match?.[1] !== undefined) found.push([match[1], whole.slice(match[0].length).trim()]);
  }
  return found;
}

/**
 * `systemctl cat` names the unit in a comment; a link stands for the unit that it leads to, unless it is an instance of
 * a template.
 */
function nameOf(file: string, text: string): string {
  const cat = /^# \/\S*\/([^/\s]+\.service)\r?$/m.exec(text.slice(0, 4096))?.[1];
  if (cat !== undefined && !file.endsWith('.service')) return cat;
  const name = path.basename(file);
  if (/@[^@]+\.service$/.test(name)) return name;
  try {
    return path.basename(fs.realpathSync(file));
  } catch {
    return name;
  }
}

/** Drop-ins in the order of their names; of two with the same name the one in the more important directory counts. */
function dropIns(file: string, name: string): string[] {
  const chosen = new Map<string, string>();
  for (const directory of dropInDirectories(file, name))
    for (const entry of listDirectory(directory))
      if (entry.endsWith('.conf') && !chosen.has(entry)) chosen.set(entry, path.join(directory, entry));
  const files = [...chosen.entries()].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, dropIn]) => dropIn);
  if (files.length > 1000) throw new UsageError(`${name} has ${files.length} drop-ins`, NAME_IT);
  return files.filter((file) => !isMasked(file));
}

function dropInDirectories(file: string, name: string): string[] {
  const names = [name, ...(name.includes('@') ? [name.replace(/@[^@]*(?=\.service$)/, '@')] : [])];
  const stem = name.replace(/\.service$/, '').replace(/@.*$/, '');
  for (let end = stem.lastIndexOf('-'); end > 0; end = stem.lastIndexOf('-', end - 1))
    names.push(`${stem.slice(0, end + 1)}.service`);
  names.push('service');
  const own = path.resolve(path.dirname(file));
  const base = LOAD_PATH.map((directory) => ({ at: `/${own}/`.replaceAll('//', '/').indexOf(`/${directory}/`) })).find(
    ({ at }) => at >= 0,
  );
  const root = base === undefined ? null : own.slice(0, base.at) || '/';
  const directories = root === null ? [own] : LOAD_PATH.map((directory) => path.join(root, directory));
  return names.flatMap((name) => directories.map((directory) => path.join(directory, `${name}.d`)));
}

/** A link to /dev/null, or an empty file, takes away a drop-in of the same name. */
function isMasked(file: string): boolean {
  try {
    const stat = fs.statSync(file);
    return !stat.isFile() || stat.size === 0;
  } catch {
    return false;
  }
}

/** Where an absolute path that the unit names lies here. */
export function unitPath(unit: UnitFile, name: string): string {
  return underRoot(unit.root, name);
}
