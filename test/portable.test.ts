// The quick tests have to pass on a Mac too. This scan finds what only Linux has in their text. It cannot see what the
// code under test needs, or which of a file's tests a skip covers.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { listQuickFiles, readTable } from './runner/table.ts';
import { ROOT } from './helpers/cli.ts';

const STARTS = String.raw`\b(?:spawn|exec|execFile)(?:Sync)?\(\s*['\x60]`;
const READS = String.raw`\bfs\.(?!symlink)\w+\(\s*['\x60]`;

/** A test file that has one of these needs a skip. */
const LINUX_ONLY: Readonly<Record<string, RegExp>> = {
  'a program of Linux': new RegExp(
    `${STARTS}(?:flock|setsid|setpriv|unshare|nsenter|timeout|u?mount|ip|getent|openssl|sha256sum|truncate|systemd)\\b`,
  ),
  'a GNU flag': new RegExp(
    `${STARTS}(?:cp|mv|rm|ln|du|df|stat|sed|date|readlink)',\\s*\\[[^\\]]*'(?:--\\w|-[cdibtT]')|` +
      `'--(?:sparse|transform|no-fork|owner|mtime|sort)\\b|\\benv -0`,
  ),
  "a directory of Linux's kernel": new RegExp(`${READS}/(?:proc|sys|dev/shm)\\b`),
  'a loopback address that macOS lacks': /\.listen\([^)]*'127\.(?!0\.0\.1')/,
  'the scripts for hosts, run on this machine':
    /\b(?:localHost|configuredHosts|programLoaded|examineHost)\(|\b(?:LOCAL_HOST|SHELL_PLATFORM)\b|\/(?:host-data|helpers\/partial-copy)\.ts'/,
};

/** No skip excuses this, because the result would depend on what is installed. */
const SYSTEM_DIRECTORY = new RegExp(`${READS}/(?:etc|var|run|opt|srv|home|root)\\b`);

const SKIPS = /\b(?:skipUnlessLinux|onlyOnLinux|programMissing|isolationMissing|describeWith\w*Mounts)\(|\bIS_LINUX\b/;

/** Helpers that only work on Linux. A test that uses one is found by the last pattern above. */
const LINUX_HELPERS =
  /^test\/(?:hosts\/|helpers\/(?:local-host|configured-host|shell-platform|program-loaded|host-data|partial-copy)\.ts)/;

const read = (file: string): string => fs.readFileSync(path.join(ROOT, file), 'utf8');

/** The quick tests, and all that they import from `test`. */
function quickSources(): string[] {
  const files = new Set(listQuickFiles(readTable()));
  for (const file of files)
    for (const [, imported = ''] of read(file).matchAll(/^(?:import|\}).* from '(\.[^']+\.ts)';$/gm)) {
      const target = path.posix.join(path.posix.dirname(file), imported);
      if (target.startsWith('test/')) files.add(target);
    }
  return [...files].filter((file) => file !== 'test/portable.test.ts' && !LINUX_HELPERS.test(file));
}

function findOffences(text: string): string[] {
  const needs = Object.entries(LINUX_ONLY).flatMap(([need, pattern]) => (pattern.test(text) ? need : []));
  return [...(SKIPS.test(text) ? [] : needs), ...(SYSTEM_DIRECTORY.test(text) ? ['a real system directory'] : [])];
}

describe('the quick tests', () => {
  it('use nothing that only Linux has, or skip with a reason (test/helpers/linux-only.ts)', () => {
    const files = quickSources();
    assert.ok(files.includes('test/helpers/corpus.ts'));
    assert.deepEqual(
      files.flatMap((file) => findOffences(read(file)).map((offence) => `${file}: ${offence}`)),
      [],
    );
  });

  it('are scanned for the usual ways to depend on Linux', () => {
    for (const text of [
      "spawn(\n  'flock', [file])",
      "execFileSync('cp', ['-r', '--sparse=always', a, b])",
      "execFileSync('stat', ['-c', '%s', file])",
      'fs.readFileSync(`/proc/${pid}/stat`)',
      "server.listen(0, '127.0.0.2')",
      'const host = localHost();',
    ]) {
      assert.equal(findOffences(text).length, 1, text);
      assert.deepEqual(findOffences(`onlyOnLinux('it');\n${text}`), [], text);
    }
    assert.equal(findOffences("onlyOnLinux('it'); fs.readdirSync('/var/lib/etcd')").length, 1);
    assert.deepEqual(findOffences("execFileSync('cp', ['-R', a, b]); server.listen(0, '127.0.0.1')"), []);
  });
});
