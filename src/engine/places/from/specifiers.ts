import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { unresolved } from './settings.ts';
import type { UnitFile } from './unit-file.ts';

/**
 * Puts in place what `%` and a letter stand for in a unit. What belongs to the running machine or to a user is only
 * known for this one.
 * @see man 5 systemd.unit, SPECIFIERS
 */
export function expandSpecifiers(text: string, unit: UnitFile): string {
  return text.replaceAll(/%(.)/gs, (all, letter: string) => specifier(letter, unit) ?? unresolved(all));
}

/** Directories of the system's services. */
const DIRECTORIES: Readonly<Record<string, string>> = {
  C: '/var/cache',
  E: '/etc',
  L: '/var/log',
  S: '/var/lib',
  T: '/tmp',
  V: '/var/tmp',
  t: '/run',
  h: '/root',
  u: 'root',
  g: 'root',
  U: '0',
  G: '0',
  s: '/bin/sh',
};

function specifier(letter: string, unit: UnitFile): string | null {
  const whole = unit.name.replace(/\.service$/, '');
  const at = whole.indexOf('@');
  const prefix = at === -1 ? whole : whole.slice(0, at);
  // A template by itself is not an instance yet.
  const instance = at === -1 ? '' : whole.slice(at + 1) || null;
  switch (letter) {
    case '%':
      return '%';
    case 'n':
      return instance === null ? null : unit.name;
    case 'N':
      return instance === null ? null : whole;
    case 'p':
      return prefix;
    case 'P':
      return unescapeUnit(prefix);
    case 'i':
      return instance;
    case 'I':
      return instance === null ? null : unescapeUnit(instance);
    case 'f':
      return instance === null ? null : `/${unescapeUnit(instance === '' ? prefix : instance).replace(/^\/+/, '')}`;
    case 'j':
      return prefix.slice(prefix.lastIndexOf('-') + 1);
    case 'J':
      return unescapeUnit(prefix.slice(prefix.lastIndexOf('-') + 1));
    case 'H':
      return hostName(unit);
    case 'l':
      return hostName(unit)?.split('.')[0] ?? null;
    case 'm':
      return lineOf(unit, '/etc/machine-id');
    case 'v':
      return unit.root === null ? os.release() : null;
    case 'y':
      return path.resolve(unit.file);
    case 'Y':
      return path.dirname(path.resolve(unit.file));
    default:
      return /\/systemd\/user(?:\/|$)/.test(path.dirname(path.resolve(unit.file)))
        ? homeOf(letter, unit)
        : (DIRECTORIES[letter] ?? null);
  }
}

/** A user's unit lies below the home directory: that much is known without the user. */
function homeOf(letter: string, unit: UnitFile): string | null {
  const home = /^(.+)\/\.(?:config|local\/share)\/systemd\/user/.exec(path.resolve(unit.file))?.[1] ?? null;
  if (home === null) return null;
  const below: Readonly<Record<string, string>> = { h: '', E: '/.config', C: '/.cache', S: '/.local/state' };
  return below[letter] === undefined ? null : `${home}${below[letter]}`;
}

function hostName(unit: UnitFile): string | null {
  return unit.root === null ? os.hostname() : lineOf(unit, '/etc/hostname');
}

function lineOf(unit: UnitFile, file: string): string | null {
  try {
    return (
      fs
        .readFileSync(path.join(unit.root ?? '/', file), 'utf8')
        .split('\n')[0]
        ?.trim() || null
    );
  } catch {
    return null;
  }
}

/** `-` is a slash and `\x2d` a byte in the name of a unit. */
function unescapeUnit(text: string): string {
  return Buffer.from(
    text
      .replaceAll('-', '/')
      .replaceAll(/\\x([0-9a-fA-F]{2})/g, (_, hex: string) => String.fromCharCode(Number.parseInt(hex, 16))),
    'latin1',
  ).toString('utf8');
}
