// Reads and updates test/tiers.txt, which says when each slow test runs. Its first lines explain the format.
import fs from 'node:fs';
import path from 'node:path';

export const ROOT = path.resolve(import.meta.dirname, '../..');
export const TABLE_FILE = path.join(ROOT, 'test/tiers.txt');

const TIERS = ['quick', 'ci', 'release', 'soak'] as const;
const BEDS = ['hosts', 'pods', 'containers'] as const;
const RESOURCES = ['cpu', 'servers', ...BEDS] as const;

export type Tier = (typeof TIERS)[number];

export interface Times {
  readonly seconds: number;
  readonly cpuSeconds: number;
}

export interface Row extends Times {
  /** The file and the pattern, as the table has them. */
  readonly id: string;
  readonly tier: Tier;
  readonly needs: (typeof RESOURCES)[number];
  readonly file: string;
  /** Matches the full titles of the row's tests. With null, the row has the tests that no other row takes. */
  readonly titles: RegExp | null;
  /** A change below one of these paths runs the row in `test:changed`. */
  readonly covers: readonly string[];
}

const ROW = /^(\S+) +(\S+) +(\d+) +(\d+) +((\S+)(?: +(\S.*))?)$/;

export function parseTable(text: string): Row[] {
  const rows: Row[] = [];
  let covers: string[] = [];
  let isInHeading = false;
  for (const [at, line] of text.split('\n').entries()) {
    if (line === '' || line.startsWith('#')) continue;
    const isHeading = line.startsWith('covers ');
    if (isHeading) covers = [...(isInHeading ? covers : []), ...line.split(/ +/).slice(1)];
    else rows.push({ ...parseRow(line, at + 1), covers });
    isInHeading = isHeading;
  }
  return rows;
}

function parseRow(line: string, lineNumber: number): Omit<Row, 'covers'> {
  const [, tierName, resource, seconds, cpuSeconds, id = '', name, pattern] = ROW.exec(line) ?? [];
  const tier = TIERS.find((each) => each === tierName);
  const needs = RESOURCES.find((each) => each === resource);
  if (tier === undefined || needs === undefined)
    throw new Error(
      `test/tiers.txt, line ${lineNumber}: a row needs a tier (${TIERS.join(', ')}), ` +
        `a resource (${RESOURCES.join(', ')}), two times and a file.`,
    );
  const titles = pattern === undefined ? null : new RegExp(pattern);
  return {
    id,
    tier,
    needs,
    seconds: Number(seconds),
    cpuSeconds: Number(cpuSeconds),
    file: `test/${name}.test.ts`,
    titles,
  };
}

export function readTable(): Row[] {
  return parseTable(fs.readFileSync(TABLE_FILE, 'utf8'));
}

/** The text of the table with new times for the rows that have some, by id. */
export function withTimes(text: string, measured: ReadonlyMap<string, Times>): string {
  const lines = text.split('\n').map((line) => {
    const [, tier = '', needs = '', , , id = ''] = ROW.exec(line) ?? [];
    const times = measured.get(id);
    if (times === undefined) return line;
    const numbers = [times.seconds, times.cpuSeconds].map((each) => String(Math.ceil(each)).padStart(5));
    return `${tier.padEnd(8)}${needs.padEnd(10)}${numbers.join('')}  ${id}`;
  });
  return lines.join('\n');
}

export function needsBed({ needs }: Row): boolean {
  return BEDS.some((bed) => bed === needs);
}

/** The row that a test belongs to. A test without one is quick. */
export function findRow(rows: readonly Row[], file: string, title: string): Row | undefined {
  const own = rows.filter((row) => row.file === file);
  return own.find(({ titles }) => titles?.test(title)) ?? own.find(({ titles }) => titles === null);
}

export function listTestFiles(): string[] {
  return fs
    .readdirSync(path.join(ROOT, 'test'), { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.test.ts'))
    .map((name) => `test/${name}`)
    .sort();
}

/** The files that have quick tests. Those with a time in the table come first, so that they do not end last. */
export function listQuickFiles(rows: readonly Row[], files: readonly string[] = listTestFiles()): string[] {
  const named = rows.filter(({ tier }) => tier === 'quick').toSorted((a, b) => b.seconds - a.seconds);
  const others = files.filter((file) => !rows.some((row) => row.file === file && row.titles === null));
  return [...new Set([...named.map(({ file }) => file), ...others])];
}
