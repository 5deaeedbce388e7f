import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import type { Suite } from 'mocha';
import type { FileOps } from '../../src/engine/system/file-ops.ts';
import { isInside } from '../../src/engine/operations/install/work-area.ts';
import type { ApplyWorld } from '../../src/engine/operations/install/world.ts';
import { ROOT } from './cli.ts';
import { fakeWorld } from './fake-recovery.ts';
import { systemError } from './memory-disk.ts';
import { skipWithout } from './skip-without.ts';

const INSIDE = 'RAFT_INSPECTOR_OWN_MOUNTS';

/**
 * A suite that mounts filesystems. It runs in a second mocha, in mount and network namespaces of its own, so that its
 * mounts end with it and nothing is sent to an address of a fixture. Only root can run it.
 * @param file The test file, `import.meta.filename`.
 */
export function describeWithMounts(title: string, file: string, body: (this: Suite) => void): void {
  describeInNamespaces(['--mount', '--net', '--'], title, file, body);
}

/** The same for a suite that involves no other user, so that any user can run it in a user namespace. */
export function describeWithOwnMounts(title: string, file: string, body: (this: Suite) => void): void {
  describeInNamespaces([...AS_ROOT, '--mount', '--net', '--'], title, file, body);
}

/** The options with which `unshare` gives any user the right to mount. */
export const AS_ROOT = process.geteuid?.() === 0 ? [] : ['--map-root-user'];

function describeInNamespaces(namespaces: string[], title: string, file: string, body: (this: Suite) => void): void {
  if (process.env[INSIDE] === '1') return void describe(title, body);
  describe(title, () => {
    it('passes in a mount namespace of its own', function () {
      this.timeout(3_600_000);
      if (spawnSync('unshare', [...namespaces, 'true']).status !== 0)
        return skipWithout(this, 'a mount namespace cannot be made here (unshare --mount)');
      const mocha = [process.execPath, path.join(ROOT, 'node_modules/mocha/bin/mocha.js'), file, '--fgrep', title];
      const script = 'ip link set lo up && exec "$@" --fail-zero';
      const ran = spawnSync('unshare', [...namespaces, 'sh', '-c', script, 'sh', ...mocha], {
        cwd: ROOT,
        encoding: 'utf8',
        env: { ...process.env, [INSIDE]: '1' },
      });
      assert.equal(ran.status, 0, `${ran.stdout}${ran.stderr}`);
      console.log(ran.stdout.trim().replaceAll(/^/gm, '      '));
    });
  });
}

/** The real mounts of one test, inside `describeWithMounts`. */
export class Mounts {
  private readonly places: string[] = [];

  /** Makes a directory a filesystem of its own, with what it holds and a `lost+found` that only root may enter. */
  disk(directory: string, size = '1g'): void {
    const before = `${directory}.before`;
    fs.mkdirSync(directory, { recursive: true });
    fs.renameSync(directory, before);
    fs.mkdirSync(directory);
    this.mount(['-t', 'tmpfs', '-o', `size=${size}`, 'tmpfs'], directory);
    fs.mkdirSync(path.join(directory, 'lost+found'), { mode: 0o700 });
    fs.utimesSync(path.join(directory, 'lost+found'), 0, 0);
    execFileSync('cp', ['-a', '--sparse=always', `${before}/.`, directory]);
    fs.rmSync(before, { recursive: true });
  }

  /** A bind mount, as a Kubernetes volume is: the device number stays the same. */
  bind(directory: string, place = directory): void {
    fs.mkdirSync(place, { recursive: true });
    this.mount(['--bind', directory], place);
  }

  /** Mounts a disk at another place instead. */
  move(from: string, to: string): void {
    fs.mkdirSync(to, { recursive: true });
    execFileSync('mount', ['--move', from, to]);
    this.places[this.places.indexOf(from)] = to;
  }

  /** Mounts that the test made by other means, to be unmounted with the rest. */
  adopt(...places: string[]): void {
    this.places.push(...places);
  }

  unmountAll(): void {
    for (const place of this.places.splice(0).toReversed()) execFileSync('umount', ['--lazy', place]);
  }

  private mount(words: readonly string[], place: string): void {
    assert.equal(process.env[INSIDE], '1', 'mounts are made only inside describeWithMounts');
    execFileSync('mount', [...words, place]);
    this.places.push(place);
  }
}

/** A stand-in for bind mounts on a simulated disk: no rename or link crosses one, and a mount point stays in place. */
export function mountedWorld(disk: FileOps, mounts: readonly string[], more: Partial<ApplyWorld> = {}): ApplyWorld {
  const mountOf = (file: string): string | undefined =>
    mounts.toSorted().findLast((mount) => isInside(path.dirname(file), mount));
  const check = (from: string, to = from): void => {
    if (mountOf(from) !== mountOf(to)) throw systemError('EXDEV', from);
    if (mounts.some((mount) => isInside(mount, from) || mount === to)) throw systemError('EBUSY', from);
  };
  const own: Partial<FileOps> = {
    rename: (from, to) => (check(from, to), disk.rename(from, to)),
    link: (from, to) => (check(from, to), disk.link(from, to)),
    removeDirectory: (directory) => (check(directory), disk.removeDirectory(directory)),
  };
  const ops = new Proxy(disk, {
    get(target, name: keyof FileOps) {
      const member = own[name] ?? target[name];
      return typeof member === 'function' ? member.bind(target) : member;
    },
  });
  return fakeWorld(ops, { mountsIn: (place) => mounts.filter((mount) => isInside(mount, place)), ...more });
}
