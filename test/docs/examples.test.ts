import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { loadAll } from 'js-yaml';
import { ensureBuilt, ROOT } from '../helpers/cli.ts';
import { programMissing, skipWithout } from '../helpers/skip-without.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';

const EXAMPLES = path.join(ROOT, 'examples');
const files = fs.readdirSync(EXAMPLES, { recursive: true, encoding: 'utf8' }).filter((name) => /\.\w+$/.test(name));
const read = (name: string): string => fs.readFileSync(path.join(EXAMPLES, name), 'utf8');

describe('examples', () => {
  before(ensureBuilt);

  it('use commands and flags that exist', () => {
    const { commands } = JSON.parse(fs.readFileSync(path.join(ROOT, 'oclif.manifest.json'), 'utf8')) as {
      commands: Record<string, { flags: Record<string, { char?: string }> }>;
    };
    let seen = 0;
    const units = fs.readdirSync(path.join(ROOT, 'deploy/systemd')).map((unit) => `../deploy/systemd/${unit}`);
    for (const name of [...files, ...units])
      for (const [line, topic = '', verb = ''] of read(name).matchAll(/raft-inspector ([a-z]+) ([a-z]+)[^\n&]*/g)) {
        const command = commands[`${topic}:${verb}`];
        assert.ok(command, `${name}: ${line}`);
        const known = Object.entries(command.flags).flatMap(([flag, { char }]) => [`--${flag}`, `-${char ?? flag}`]);
        for (const [flag] of line.matchAll(/(?<= )--?[a-z][a-z-]*/g))
          assert.ok(known.includes(flag), `${name}: ${flag}`);
        seen += 1;
      }
    assert.ok(seen >= 8, `only ${seen} commands were found`);
  });

  it('do not install the tool by its bare name, which is not on the npm registry', () => {
    for (const name of files)
      assert.doesNotMatch(read(name), /npm (?:install|i) (?:-g |--global )?raft-inspector(?![\w./-])/, name);
  });

  it('are sound files of their kind', () => {
    for (const name of files.filter((name) => /\.ya?ml$/.test(name))) assert.ok(loadAll(read(name)).length > 0, name);
    for (const name of files.filter((name) => name.endsWith('.sh')))
      execFileSync('sh', ['-n', path.join(EXAMPLES, name)]);
    for (const name of files.filter((name) => /\.(?:service|timer)$/.test(name)))
      for (const line of read(name).split('\n')) assert.match(line, /^(?:$|#|\[\w+\]$|[A-Z]\w+=)/, `${name}: ${line}`);
  });

  it('the units are what systemd takes', function () {
    const missing = programMissing('systemd-analyze', '--version');
    if (missing !== null) return skipWithout(this, missing);
    const root = temporaryDirectory('raft-inspector-units-');
    try {
      const units = files.filter((name) => /\.(?:service|timer)$/.test(name)).map((name) => path.basename(name));
      for (const name of units) {
        const here = read(`systemd/${name}`).replace(/(?<=^ExecStart=)\S+/gm, `"${path.join(EXAMPLES, 'backup.sh')}"`);
        fs.writeFileSync(path.join(root, name), here);
      }
      const checked = spawnSync('systemd-analyze', ['verify', ...units.map((name) => path.join(root, name))], {
        encoding: 'utf8',
      });
      assert.deepEqual([checked.status, checked.stderr], [0, '']);
    } finally {
      fs.rmSync(root, { recursive: true, force: true });
    }
  });

  it('backup.sh keeps the newest good ones, and none goes for a bad new one', () => {
    const root = temporaryDirectory('raft-inspector-backup-');
    try {
      const bin = path.join(root, 'bin');
      const backups = path.join(root, 'backups');
      fs.mkdirSync(bin);
      fs.mkdirSync(backups);
      // A stand-in for the tool: "saves" a text, and verifies by it.
      const tool = `#!/bin/sh\ncase "$2" in save) echo "$STATE" >"$4"; [ "$STATE" != unconfirmed ] || exit 11 ;; verify) grep -q good "$3" ;; esac\n`;
      fs.writeFileSync(path.join(bin, 'raft-inspector'), tool, { mode: 0o755 });
      const old = ['2026-01-01T023000Z.snap', '2026-01-02T023000Z.snap', '2026-01-03T023000Z.snap'];
      for (const name of [...old, 'by-hand.snap']) fs.writeFileSync(path.join(backups, name), 'good');
      const run = (state: string, keep = '2'): number | null =>
        spawnSync(path.join(EXAMPLES, 'backup.sh'), [backups], {
          env: { PATH: `${bin}:${process.env['PATH'] ?? ''}`, KEEP: keep, STATE: state },
        }).status;
      assert.notEqual(run('bad'), 0);
      assert.notEqual(run('good', '0'), 0, 'it would delete them all');
      assert.deepEqual(fs.readdirSync(backups).sort(), [...old, 'by-hand.snap'], 'a bad one is not left among them');
      assert.equal(run('good'), 0);
      const left = fs.readdirSync(backups);
      assert.equal(left.length, 3);
      assert.ok(left.includes('by-hand.snap') && left.includes(old[2] ?? '') && !left.includes(old[1] ?? ''));
      assert.equal(run('unconfirmed', '1'), 11);
      const added = fs.readdirSync(backups).filter((name) => !left.includes(name));
      assert.match(added.join(), /^unconfirmed-[\dTZ-]+\.snap$/);
      assert.equal(fs.readdirSync(backups).length, 4, 'an unconfirmed one is kept, and replaces none');
    } finally {
      fs.rmSync(root, { recursive: true, force: true });
    }
  });
});
