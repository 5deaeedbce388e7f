import { execFileSync } from 'node:child_process';
import crypto from 'node:crypto';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { detectReader } from '../helpers/readers.ts';
import { unpackCase } from '../helpers/corpus.ts';
import { memberCases, membersOf, placeOf } from '../corpus/case-reading.ts';
import { ROOT } from '../helpers/cli.ts';
import { copyOf } from '../helpers/read-cases.ts';
import { temporaryDirectory, temporaryDirectoryBeside } from '../helpers/temporary-directory.ts';

/** Disks that belong together: what an operator would name on one command line. */
export interface DiskCase {
  name: string;
  /** `label=path`. */
  places: string[];
}

const FIXTURES = path.join(ROOT, 'fixtures');
const CACHE = path.join(os.tmpdir(), 'raft-inspector-cases');
const DEEPEST = 4;

/** Members' data below fixtures/: all that was made for a case, and captured clusters. */
export function fixtureDisks(): DiskCase[] {
  const captured = ['etcd', 'hashicorp-raft', 'consul'].flatMap((system) => memberCases(system));
  const corpus = captured.map((name) => ({
    name: `corpus/${name}`,
    places: membersOf(name).map((member) => `${member}=${path.join(ownCopy(name), placeBelow(name, member))}`),
  }));
  return [...corpus, ...casesIn('native'), ...casesIn('cases')];
}

/** `recover apply` refuses data that anybody reads: the unpacked cases that all tests share will not do. */
function ownCopy(name: string): string {
  const shared = unpackCase(name);
  const target = path.join(CACHE, path.basename(shared));
  if (fs.existsSync(target)) return target;
  fs.mkdirSync(CACHE, { recursive: true });
  const aside = temporaryDirectoryBeside(target);
  execFileSync('cp', ['-r', '--sparse=always', `${shared}/.`, aside]);
  fs.renameSync(aside, target);
  return target;
}

export function copyIfShared(directory: string, scratch: string): string {
  return directory.startsWith(`${FIXTURES}/`) ? copyOf(directory, temporaryDirectory('source-', scratch)) : directory;
}

function placeBelow(name: string, member: string): string {
  return path.relative(unpackCase(name), placeOf(name, member));
}

/** Each folder that holds disks, unpacked or packed, is a case. */
function casesIn(folder: string): DiskCase[] {
  const root = path.join(FIXTURES, folder);
  if (!fs.existsSync(root)) return [];
  const folders = fs
    .readdirSync(root, { withFileTypes: true, recursive: true })
    .filter((entry) => entry.isDirectory())
    .map((entry) => path.join(entry.parentPath, entry.name))
    .sort();
  const cases: DiskCase[] = [];
  for (const folder of folders) {
    if (
      cases.some(({ places }) => places.some((place) => folder.startsWith(`${place.slice(place.indexOf('=') + 1)}/`)))
    )
      continue;
    const archives = fs.readdirSync(folder).filter((name) => /\.(tar\.gz|tgz)$/.test(name));
    const found = [
      ...membersAt(folder, 1),
      ...archives.flatMap((name) => membersAt(unpacked(path.join(folder, name)), DEEPEST)),
    ];
    if (found.length > 0) cases.push({ name: path.relative(FIXTURES, folder), places: labelled(found) });
  }
  return cases;
}

function membersAt(directory: string, depth: number): string[] {
  const children = fs
    .readdirSync(directory, { withFileTypes: true })
    .filter((entry) => entry.isDirectory())
    .map((entry) => path.join(directory, entry.name))
    .sort();
  return children.flatMap((child) => {
    if (detectReader(child) !== null) return [child];
    return depth > 1 ? membersAt(child, depth - 1) : [];
  });
}

function labelled(directories: readonly string[]): string[] {
  const names = directories.map((directory) => path.basename(directory));
  return directories.map((directory, at) => {
    const name = names[at] ?? '';
    return `${names.indexOf(name) === at ? name : `${name}-${at}`}=${directory}`;
  });
}

/** Unpacked once, outside the tree; read-only by convention. */
function unpacked(archive: string): string {
  const digest = crypto.createHash('sha256').update(fs.readFileSync(archive)).digest('hex').slice(0, 12);
  const target = path.join(CACHE, digest);
  if (fs.existsSync(target)) return target;
  fs.mkdirSync(CACHE, { recursive: true });
  const aside = temporaryDirectoryBeside(target);
  execFileSync('tar', ['-xzf', archive, '-C', aside]);
  try {
    fs.renameSync(aside, target);
  } catch (error) {
    if (!fs.existsSync(target)) throw error; // another process was faster
    fs.rmSync(aside, { recursive: true, force: true });
  }
  return target;
}
