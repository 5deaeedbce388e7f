import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { ROOT } from './cli.ts';

interface Field {
  name: string;
  isOptional: boolean;
}

/** The lines between a heading and the next one. */
function readSection(page: string, heading: string): string[] {
  const sections = fs.readFileSync(path.join(ROOT, page), 'utf8').split(/^#+ /m);
  return sections.find((section) => section.startsWith(`${heading}\n`))?.split('\n') ?? [];
}

function parseFields(text = ''): Field[] {
  return [...text.matchAll(/`(\w+)[[\]]*`(\?)?/g)].map(([, name = '', mark]) => ({ name, isOptional: mark === '?' }));
}

/** The forms of a command's result in docs/json-fields.md, or a part of the envelope in docs/json.md. */
function readForms(heading: string): Field[][] {
  const results = readSection('docs/json-fields.md', heading).filter((line) => line.startsWith('| `data` |'));
  if (results.length > 0) return results.map((row) => parseFields(row.split(' | ')[1]));
  const rows = readSection('docs/json.md', heading).filter((line) => line.startsWith('| `'));
  assert.notEqual(rows.length, 0, `${heading} is not documented`);
  return [rows.flatMap((row) => parseFields(row.split(' | ')[0]))];
}

/** Asserts that the value has the fields of one documented form, and no others. */
export function assertFields(heading: string, value: object): void {
  const differences = readForms(heading).map((fields) => [
    ...Object.keys(value)
      .filter((key) => !fields.some(({ name }) => name === key))
      .map((key) => `${key} is not documented`),
    ...fields
      .filter(({ name, isOptional }) => !isOptional && !(name in value))
      .map(({ name }) => `${name} is not in the answer`),
  ]);
  assert.deepEqual(differences.toSorted((a, b) => a.length - b.length)[0], [], heading);
}
