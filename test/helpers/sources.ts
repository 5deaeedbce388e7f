// The source files as text, for the tests of the architecture.
import fs from 'node:fs';
import path from 'node:path';
import { ROOT } from './cli.ts';

export const SRC = path.join(ROOT, 'src');
export const CATALOGUE = 'engine/rules/catalogue.ts';

export interface Source {
  file: string;
  text: string;
}

export function sources(): Source[] {
  return fs
    .readdirSync(SRC, { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith('.ts'))
    .sort()
    .map((file) => ({ file, text: fs.readFileSync(path.join(SRC, file), 'utf8') }));
}

export function importsOf(text: string): string[] {
  return [
    ...text.matchAll(
      /^\s*(?:import|export)\s[^'"]*?from\s+['"]([^'"]+)['"]|import\(\s*['"]([^'"]+)['"]\s*\)|^\s*import\s+['"]([^'"]+)['"]/gm,
    ),
  ].map((array) => array[1] ?? array[2] ?? array[3] ?? '');
}
