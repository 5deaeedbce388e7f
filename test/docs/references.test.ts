import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { findOtherVersions } from '../../scripts/release/versions.mjs';

/** What docs and comments point at has to be in this repository: files, headings, npm scripts and commands. */
const root = path.resolve(import.meta.dirname, '..', '..');
const FOLDERS = ['src', 'test', 'docs', 'scripts', 'fixtures', 'proto', 'man', 'bin', 'examples', 'deploy'];
const LEFT_OUT = new Set(['node_modules', 'dist', '.git', 'generated', 'testdata', 'coverage', 'build']);

const pages = [
  ...fs.readdirSync(root).filter((name) => name.endsWith('.md')),
  ...['docs', 'deploy', 'drills', 'examples', 'fixtures'].flatMap((folder) => walk(folder, '.md')),
];
const sources = ['src', 'test', 'scripts', 'bin'].flatMap((folder) => walk(folder, '.ts', '.mjs', '.cjs', '.js'));
const commands = Object.keys(JSON.parse(read('test/testdata/contract.json')) as Record<string, unknown>);

const INDEX = 'docs/README.md';
/** Some long pages are the target of hundreds of links, so each page is parsed only once. */
const anchorsByPage = new Map<string, string[]>();

describe('references', () => {
  it('in messages, help, alert rules and examples lead to a page', () => {
    const named = ['src', 'deploy', 'drills', 'examples']
      .flatMap((folder) => walk(folder, ''))
      .flatMap((file) => findNamedPages(file).map((target) => ({ file, target })));
    assert.ok(named.length > 0);
    assert.deepEqual(
      named.filter(({ target }) => !isLinkTarget('README.md', target)),
      [],
    );
  });

  it('lead from the index to every page', () => {
    const reached = new Set([INDEX]);
    for (const page of reached)
      for (const target of linksOf(page)) {
        const file = path.join(path.dirname(page), target.split('#')[0]!);
        if (target.startsWith('#') || !file.startsWith('docs/')) continue;
        for (const next of path.extname(file) === '' ? walk(file, '.md') : [file])
          if (next.endsWith('.md')) reached.add(next);
      }
    assert.deepEqual(
      walk('docs', '.md').filter((page) => !reached.has(page)),
      [],
    );
  });

  it('lead from the end of each chapter to the next', () => {
    const chapters = walk('docs/guide', '.md').sort();
    assert.deepEqual(
      chapters.map((page) => linksOf(page).at(-1)),
      [...chapters.slice(1).map((page) => path.basename(page)), '../troubleshooting.md'],
    );
  });

  it('lead from one page to another, and to headings that are there', () => {
    const lost = pages.flatMap((page) =>
      linksOf(page)
        .filter((target) => !isLinkTarget(page, target))
        .map((target) => `${page}: ${target}`),
    );
    assert.deepEqual(lost, []);
  });

  it('name files and folders that exist', () => {
    const path = new RegExp(`(?<![\\w./@-])(?:${FOLDERS.join('|')})/[\\w./@-]*\\w`, 'g');
    const lost = [...pages, ...sources].flatMap((file) =>
      prose(file)
        .flatMap((text) => [...text.matchAll(path)])
        .filter((match) => !/^[*<{$]/.test(match.input.slice(match.index + match[0].length).replace(/^[/-]/, '')))
        .map(([name]) => name)
        .filter((name) => !isThere(name))
        .map((name) => `${file}: ${name}`),
    );
    assert.deepEqual(lost, []);
  });

  it('name source files that exist, also where a page gives only the end of the path', () => {
    const lost = pages.flatMap((page) =>
      [...read(page).matchAll(/`(\w[\w./-]*\.ts)`/g)]
        .filter(([, name]) => !sources.some((source) => `/${source}`.endsWith(`/${name}`)))
        .map(([, name]) => `${page}: ${name}`),
    );
    assert.deepEqual(lost, []);
  });

  it('to this release give the version of the package', () => assert.deepEqual(findOtherVersions(root), []));

  it('name npm scripts and commands that exist', () => {
    const { scripts } = JSON.parse(read('package.json')) as { scripts: Record<string, string> };
    const lost = pages.flatMap((page) =>
      [
        ...[...read(page).matchAll(/npm run ([\w:-]+)/g)].filter(([, name]) => !((name as string) in scripts)),
        ...[...read(page).matchAll(/(?:`|\$ )raft-inspector ([a-z]+)(?: ([a-z]+))?/gm)].filter(
          ([, topic, command]) => !isCommand(topic as string, command),
        ),
      ].map(([text]) => `${page}: ${text}`),
    );
    assert.deepEqual(lost, []);
  });

  it('cite no document that readers do not have', () => {
    const absent =
      /command contract|contract §|requirement rows?\b|issue #?\d+|\((?:[A-Z]+\d+, )*[BS]\d{1,2}\b|'[BS]\d{1,2}[ :,]/i;
    const lost = [...pages, ...sources]
      .filter((file) => !file.endsWith('references.test.ts'))
      .flatMap((file) =>
        prose(file)
          .filter((text) => absent.test(text))
          .map((text) => `${file}: ${text.trim().slice(0, 100)}`),
      );
    assert.deepEqual(lost, []);
  });
});

function read(file: string): string {
  return fs.readFileSync(path.join(root, file), 'utf8');
}

function walk(folder: string, ...extensions: string[]): string[] {
  return fs.readdirSync(path.join(root, folder), { withFileTypes: true }).flatMap((entry) => {
    const name = `${folder}/${entry.name}`;
    if (entry.isDirectory()) return LEFT_OUT.has(entry.name) ? [] : walk(name, ...extensions);
    return extensions.some((extension) => name.endsWith(extension)) ? [name] : [];
  });
}

/** Of a page all of it; of code the comments and test names, line by line. */
function prose(file: string): string[] {
  const lines = read(file).split('\n');
  return file.endsWith('.md')
    ? lines
    : lines.filter((line) => /^\s*(?:\/\/|\/?\*)|\s\/\/ |^\s*(?:it|describe)\(|^\s*(?:name|id|title): '/.test(line));
}

function withoutFences(text: string): string {
  return text.replace(/^```.*?^```/gms, '');
}

function linksOf(page: string): string[] {
  return [...withoutFences(read(page)).matchAll(/\]\((?!https?:)([^)\s]*)\)/g)].map(([, target]) => target as string);
}

function isLinkTarget(page: string, target: string): boolean {
  const [file, heading] = target.split('#') as [string, string?];
  const full = file === '' ? page : path.join(path.dirname(page), file);
  if (!fs.existsSync(path.join(root, full))) return false;
  return heading === undefined || listAnchors(full).includes(heading);
}

function listAnchors(page: string): string[] {
  const known = anchorsByPage.get(page);
  if (known !== undefined) return known;
  const anchors = headings(read(page));
  anchorsByPage.set(page, anchors);
  return anchors;
}

/** The pages of the manual that a file names, each with its anchor if it has one. */
function findNamedPages(file: string): string[] {
  return read(file).match(/(?<!\w\/)\bdocs\/[\w/-]+\.md(?:#[\w-]+)?/g) ?? [];
}

function headings(text: string): string[] {
  return [...withoutFences(text).matchAll(/^#+ (.+)$/gm)].map(([, title]) =>
    (title as string)
      .toLowerCase()
      .replace(/[^\p{L}\p{N}\s_-]/gu, '')
      .replace(/\s/g, '-'),
  );
}

/** A name in prose may leave out the extension, or end where a sentence does. */
function isThere(name: string): boolean {
  const full = path.join(root, name.replace(/\.$/, ''));
  return fs.existsSync(full) || fs.existsSync(`${full}.ts`);
}

function isCommand(topic: string, command: string | undefined): boolean {
  const isTopic = commands.some((id) => id.startsWith(`${topic} `));
  if (!isTopic) return commands.includes(topic) || ['help', 'autocomplete', 'version'].includes(topic);
  return command === undefined || commands.includes(`${topic} ${command}`);
}
