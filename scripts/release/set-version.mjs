// `npm version` runs this after it has changed package.json. It copies the version to the other files, gives it to the
// unreleased changes of the changelog, and lists today's flags as released.
import fs from 'node:fs';
import path from 'node:path';
import { COPIES, readVersion, UNRELEASED } from './versions.mjs';

const root = path.resolve(import.meta.dirname, '../..');
const version = readVersion(root);
const read = (file) => fs.readFileSync(path.join(root, file), 'utf8');
const edit = (file, change) => fs.writeFileSync(path.join(root, file), change(read(file)));

/** Turns the contract's `--format -f <b|a> required` into `--format=a|b` and `-f=a|b`. */
function toReleasedFlags(line) {
  const values = /<(.+)>/.exec(line)?.[1].split('|').sort().join('|');
  const names = line.split(' ').filter((word) => word.startsWith('-'));
  return names.map((name) => (values === undefined ? name : `${name}=${values}`));
}

/** Only adds, so that a flag or a value that has been dropped by mistake still fails its test. */
function addReleasedFlags(text) {
  const lines = text.trim().split('\n');
  const released = new Map(lines.map((line) => line.split(': ')).map(([name, flags]) => [name, flags.split(' ')]));
  for (const [name, { flags }] of Object.entries(JSON.parse(read('test/testdata/contract.json'))))
    released.set(name, [...new Set([...(released.get(name) ?? []), ...flags.flatMap(toReleasedFlags)])].sort());
  return [...released.keys()]
    .sort()
    .map((name) => `${name}: ${released.get(name).join(' ')}\n`)
    .join('');
}

for (const [file, pattern] of COPIES) edit(file, (text) => text.replace(pattern, version));
edit('CHANGELOG.md', (text) => text.replace(UNRELEASED, `## ${version}`));
edit('test/testdata/released-flags.txt', addReleasedFlags);
