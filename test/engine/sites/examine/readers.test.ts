import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { readKernelFacts } from '../../../../src/engine/sites/examine/kernel.ts';
import { readListeners } from '../../../../src/engine/sites/examine/listeners.ts';
import { listOwners } from '../../../../src/engine/sites/examine/owners.ts';
import type { Host } from '../../../../src/engine/sites/host.ts';
import { LOCAL_HOST } from '../../../../src/engine/sites/servers/local-server.ts';
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts';
import { withoutRoot } from '../../../helpers/ordinary-user.ts';
import { onlyOnLinux, HOST_SCRIPTS } from '../../../helpers/linux-only.ts';

/** This machine, with a change to every script. */
function changedHost(change: (script: string) => string): Host {
  return { ...LOCAL_HOST, run: (script, ...rest) => LOCAL_HOST.run(change(script), ...rest) };
}

describe('the readers of the facts of a machine', () => {
  onlyOnLinux(HOST_SCRIPTS);
  let root: string;
  beforeEach(() => {
    root = temporaryDirectory('examine-');
  });
  afterEach(() => fs.rmSync(root, { recursive: true, force: true }));

  it('lists each entry of a large directory once', async () => {
    const files = Array.from({ length: 450 }, (_, at) => path.join(root, `file ${at}`));
    const inner = path.join(root, 'a');
    fs.mkdirSync(inner);
    files.push(path.join(inner, 'two\nlines'));
    for (const file of files) fs.writeFileSync(file, '');
    const { entries } = await listOwners(LOCAL_HOST, root, null);
    assert.deepEqual(entries.map(({ file }) => file).sort(), [inner, ...files].sort());
  });

  it('keeps the other files when one disappears', async () => {
    for (const name of ['gone', 'kept']) fs.writeFileSync(path.join(root, name), '');
    const removing = 'stat() { case $* in *./gone*) rm -f ./gone ;; esac; command stat "$@"; }';
    const { entries } = await listOwners(
      changedHost((script) => `${removing}\n${script}`),
      root,
      null,
    );
    assert.deepEqual(
      entries.map(({ file }) => path.basename(file)),
      ['kept'],
    );
  });

  it('does not call a directory empty that holds a link', async () => {
    fs.mkdirSync(path.join(root, 'lost+found'));
    assert.equal((await listOwners(LOCAL_HOST, root, null)).state, 'empty');
    fs.symlinkSync('elsewhere', path.join(root, 'member'));
    assert.equal((await listOwners(LOCAL_HOST, root, null)).state, 'filled');
  });

  it('tells a directory that is denied from one that is missing', async () => {
    const host: Host = { ...LOCAL_HOST, run: withoutRoot(LOCAL_HOST) };
    fs.chmodSync(root, 0o755);
    fs.mkdirSync(path.join(root, 'closed'), 0);
    const expected = { '.': ['filled', 1], closed: ['denied', 1], 'closed/data': ['denied', 1], gone: ['missing', 0] };
    for (const [name, result] of Object.entries(expected)) {
      const { state, hidden } = await listOwners(host, path.join(root, name), null);
      assert.deepEqual([state, hidden], result, name);
    }
    fs.rmdirSync(path.join(root, 'closed'));
  });

  it('reads the limits of the shell if no server runs', async () => {
    const { fileLimit, uid } = await readKernelFacts(
      LOCAL_HOST,
      { pid: null, shellPid: process.pid },
      async () => null,
    );
    assert.ok(fileLimit !== null && fileLimit.soft > 0);
    assert.equal(uid, null);
  });

  it('knows neither memory nor sockets without /proc', async () => {
    const host = changedHost((script) => script.replaceAll('/proc/', `${root}/`));
    const { resources, fileLimit, sockets } = await readKernelFacts(host, { pid: null, shellPid: 1 }, async () => null);
    assert.deepEqual([resources.memoryBytes, resources.load, fileLimit], [null, null, null]);
    assert.ok(resources.cores > 0);
    assert.equal(await readListeners(host, sockets, new Set([2379]), null), null);
  });
});
