// `npm version` runs this after it has changed package.json. It copies the version to the other files, and gives it to
// the unreleased changes of the changelog.
import fs from 'node:fs';
import path from 'node:path';
import { COPIES, readVersion, UNRELEASED } from './versions.mjs';

const root = path.resolve(import.meta.dirname, '../..');
const version = readVersion(root);
const read = (file) => fs.readFileSync(path.join(root, file), 'utf8');
const edit = (file, change) => fs.writeFileSync(path.join(root, file), change(read(file)));

for (const [file, pattern] of COPIES) edit(file, (text) => text.replace(pattern, version));
edit('CHANGELOG.md', (text) => text.replace(UNRELEASED, `## ${version}`));
