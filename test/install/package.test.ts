import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import { isBuiltin } from 'node:module';
import path from 'node:path';
import { ensureBuilt, ROOT, runCli, runNode } from '../helpers/cli.ts';

interface PackageJson {
  man: string[];
  dependencies: Record<string, string>;
}

/** What an install brings, as npm would pack it. */
describe('the npm package', function () {
  this.timeout(120_000);
  let files: string[];
  const pjson = JSON.parse(fs.readFileSync(path.join(ROOT, 'package.json'), 'utf8')) as PackageJson;

  before(() => {
    ensureBuilt();
    const packed = spawnSync('npm', ['pack', '--dry-run', '--json', '--ignore-scripts'], {
      cwd: ROOT,
      encoding: 'utf8',
    });
    assert.equal(packed.status, 0, packed.stderr);
    const answer = JSON.parse(packed.stdout) as
      | { files: { path: string }[] }[]
      | Record<string, { files: { path: string }[] }>;
    files = Object.values(answer).flatMap((value) => value.files.map((file) => file.path));
  });

  it('has every man page, and lists them for npm', () => {
    const pages = fs.readdirSync(path.join(ROOT, 'man')).map((name) => `man/${name}`);
    assert.deepEqual(pjson.man.toSorted(), pages.toSorted());
    assert.deepEqual(
      pages.filter((page) => !files.includes(page)),
      [],
    );
  });

  it('has the licence of each package inside the bundle as a text, and prints them', () => {
    const licences = fs.readFileSync(path.join(ROOT, 'dist/licences.txt'), 'utf8');
    for (const name of ['@oclif/core', '@grpc/grpc-js', 'zod', 'inquirer'])
      assert.match(licences, new RegExp(`^${name} \\d`, 'm'));
    const notices = licences.split(/^-{80}\n\n(?=\S+ \d)/m);
    const withoutTerms = notices.filter((notice) => !/warrant/i.test(notice));
    assert.deepEqual(withoutTerms, []);
    assert.ok(runCli(['version', '--licences']).stdout.endsWith(licences));
  });

  it('has every shell script inside the bundle', () => {
    const bundle = files
      .filter((name) => name.startsWith('dist/') && name.endsWith('.js'))
      .map((name) => fs.readFileSync(path.join(ROOT, name), 'utf8'))
      .join('');
    const all = fs.readdirSync(path.join(ROOT, 'src/engine'), { recursive: true, encoding: 'utf8' });
    const scripts = all.filter((name) => name.endsWith('.sh'));
    assert.ok(scripts.length > 0);
    // A name that is followed by a colon is a key of the inlined scripts, and not only a call that asks for one.
    assert.deepEqual(
      scripts.filter((name) => ![`${name}":`, `${name}\\":`].some((key) => bundle.includes(key))),
      [],
    );
  });

  it('has no sources, tests or fixtures', () => {
    const known =
      /^(bin|dist|deploy|types|man|drills|docs|examples)\/|\.md$|^(package\.json|oclif\.manifest\.json|LICENSE)$/;
    assert.deepEqual(
      files.filter((file) => !known.test(file) && file !== 'test/tiers.txt'),
      [],
    );
  });

  it('has every file that its pages link to', () => {
    const isPacked = (target: string): boolean => files.some((file) => `${file}/`.startsWith(path.join(target, '/')));
    const lost = files
      .filter((page) => page.endsWith('.md'))
      .flatMap((page) => {
        const text = fs.readFileSync(path.join(ROOT, page), 'utf8').replace(/^```.*?^```/gms, '');
        return [...text.matchAll(/\]\((?!https?:)([^)#\s]+)/g)]
          .filter(([, target = '']) => !isPacked(path.join(path.dirname(page), target)))
          .map(([, target]) => `${page}: ${target}`);
      });
    assert.deepEqual(lost, []);
  });

  it('loads no package that it does not install', () => {
    const loads = /^import .*from "([^."][^"]*)";$|\bimport\("([^."][^"]*)"\)/gm;
    const asked = files
      .filter((name) => name.startsWith('dist/') && name.endsWith('.js'))
      .flatMap((name) => [...fs.readFileSync(path.join(ROOT, name), 'utf8').matchAll(loads)])
      .map(([, first, second]) => first ?? second ?? '')
      .filter((name) => !isBuiltin(name));
    assert.ok(asked.includes('lmdb'));
    assert.deepEqual(
      asked.filter((name) => !Object.hasOwn(pjson.dependencies, name)),
      [],
    );
  });

  it('has a command reference that is what the generator makes', () => {
    const ran = runNode([path.join(ROOT, 'scripts/commands.mjs'), '--check']);
    assert.equal(ran.stderr, '');
    assert.equal(ran.code, 0);
  });
});
