import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { PRODUCTS } from '../../../../src/engine/products/index.ts';
import { GENERAL_HOST_ADVICE, retireSteps } from '../../../../src/engine/model/old-members.ts';
import { ROOT } from '../../../helpers/cli.ts';
import { skipWithout } from '../../../helpers/skip-without.ts';
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts';
import { AS_ROOT } from '../../../helpers/mounts.ts';
import { skipUnlessLinux } from '../../../helpers/linux-only.ts';

/** What a member of each product keeps in its data directory, and what else may be there and has to stay. */
const LAYOUTS: [product: string, moved: string[], kept: string[]][] = [
  ['etcd', ['member'], ['lost+found']],
  ['consul', ['node-id', 'raft', 'serf'], ['tls']],
  ['nomad', ['server'], ['alloc', 'client']],
  ['vault', ['raft', 'vault.db'], ['tls']],
  ['native', ['.lock', 'raft', 'state'], ['lost+found']],
];

describe('the steps on the host of a former member', () => {
  let root: string;
  let directory: string;
  beforeEach(() => {
    root = temporaryDirectory('raft-inspector-aside-');
    directory = path.join(root, "the member's data");
    fs.mkdirSync(directory, { mode: 0o750 });
  });
  afterEach(() => fs.rmSync(root, { recursive: true, force: true }));

  const stepsFor = (product: string) =>
    retireSteps(
      PRODUCTS.find(({ name }) => name === product)?.recovery.hostAdvice ?? GENERAL_HOST_ADVICE,
      'old',
      directory,
    );
  const commandFor = (product: string): string => stepsFor(product)[1]?.command ?? '';

  for (const [product, moved, kept] of LAYOUTS)
    it(`${product}: stop the supervisor, then set the data aside and leave the directory itself`, function () {
      if (product === 'native') skipUnlessLinux(this, 'mv -t');
      const steps = stepsFor(product);
      const [stop, aside, join] = [steps[0], steps[1], steps.at(-1)];
      assert.match(stop?.text ?? '', /^Keep the server from starting/);
      assert.match(aside?.text ?? '', /is a guess/);
      assert.match(join?.text ?? '', /founds? a new, empty cluster/);
      for (const name of [...moved, ...kept]) fs.writeFileSync(path.join(directory, name), name);
      const before = fs.statSync(directory);
      execFileSync('sh', ['-c', commandFor(product)]);
      const after = fs.statSync(directory);
      assert.deepEqual([after.ino, after.mode, after.uid], [before.ino, before.mode, before.uid]);
      assert.deepEqual([fs.readdirSync(`${directory}.old`), fs.readdirSync(directory)], [moved, kept]);

      // Typed again, it does not overwrite what it has set aside.
      for (const name of moved) fs.writeFileSync(path.join(directory, name), 'new');
      assert.notEqual(spawnSync('sh', ['-c', commandFor(product)]).status, 0);
      for (const name of moved) assert.equal(fs.readFileSync(path.join(`${directory}.old`, name), 'utf8'), name);
    });

  it('work on a mount point', function () {
    const mount = 'mount -t tmpfs none "$1"';
    const inNamespace = (script: string) =>
      spawnSync('unshare', [...AS_ROOT, '-m', 'sh', '-ec', script, '-', directory], { encoding: 'utf8' });
    if (inNamespace(mount).status !== 0) skipWithout(this, 'this user may not mount a file system');
    const ran = inNamespace(
      `${mount}; mkdir "$1/member"; echo keys > "$1/member/db"; ${commandFor('etcd')}; ls -A "$1"`,
    );
    assert.deepEqual([ran.status, ran.stdout], [0, '']);
    assert.equal(fs.readFileSync(`${directory}.old/member/db`, 'utf8'), 'keys\n');
  });

  it('are the only kind of advice: no message tells the operator to wipe data', () => {
    const files = fs.readdirSync(path.join(ROOT, 'src'), { recursive: true, encoding: 'utf8' });
    const wiping = files
      .filter((file) => file.endsWith('.ts'))
      .filter((file) =>
        /['`][^'`\n]*(\bwip(e|ed|ing)\b|\brm -r)/i.test(fs.readFileSync(path.join(ROOT, 'src', file), 'utf8')),
      );
    // The exceptions remove the tool's own copies, and never the data of a member.
    assert.deepEqual(wiping, [
      'engine/operations/rehearse/new-program.ts',
      'engine/operations/rehearse/replay-on-host.ts',
      'engine/workflows/recover/run/stored-values.ts',
    ]);
  });
});
