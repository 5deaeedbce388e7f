import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import path from 'node:path';
import { toBackedUpCluster } from '../../src/engine/workflows/repository/source.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';
import { skipUnlessLinux } from '../helpers/linux-only.ts';
import { explainFullDisk } from '../../src/engine/system/full-disk.ts';

const SOURCE = new URL('../../src/engine/workflows/repository/source.ts', import.meta.url).href;

describe('the scratch space of a backup', () => {
  const children: ChildProcess[] = [];
  let scratch: string;
  beforeEach(() => (scratch = temporaryDirectory('scratch-')));
  afterEach(() => {
    for (const child of children.splice(0)) child.kill('SIGKILL');
    fs.rmSync(scratch, { recursive: true });
  });

  async function beginDownload(): Promise<ChildProcess> {
    const script = `const { toBackedUpCluster } = await import(${JSON.stringify(SOURCE)});
      const takeSnapshot = () => new Promise(() => (console.log('begun'), setTimeout(() => {}, 60000)));
      await toBackedUpCluster({ cluster: { takeSnapshot } }, { scratch: ${JSON.stringify(scratch)} }).withSnapshot();`;
    const child = spawn(process.execPath, ['--import', 'tsx', '--input-type=module', '--eval', script]);
    children.push(child);
    await once(child.stdout, 'data');
    return child;
  }

  function download(takeSnapshot: () => Promise<unknown>): Promise<unknown> {
    return toBackedUpCluster({ cluster: { takeSnapshot } } as any, { scratch }).withSnapshot(async () => null);
  }

  it('loses what a killed process has left there, and nothing else', async function () {
    skipUnlessLinux(this, '/proc');
    await beginDownload();
    fs.mkdirSync(path.join(scratch, 'raft-inspector-snapshot-mine'));
    const kept = fs.readdirSync(scratch);
    const killed = await beginDownload();
    killed.kill('SIGKILL');
    await once(killed, 'exit');
    await assert.rejects(
      download(() => Promise.reject(new Error('no answer'))),
      /no answer/,
    );
    assert.deepEqual(fs.readdirSync(scratch), kept);
  });

  it('is named as the cause when it is full, with a write that is made to fail', async () => {
    const { open } = fs.promises;
    const full = Object.assign(new Error('ENOSPC: no space left on device, write'), { code: 'ENOSPC' });
    fs.promises.open = async (...args) => Object.assign(await open(...args), { writeFile: () => Promise.reject(full) });
    async function* chunks() {
      yield Buffer.alloc(100_000);
    }
    await assert.rejects(
      download(async () => ({ chunks }))
        .catch((error: unknown) => Promise.reject(explainFullDisk(error)))
        .finally(() => (fs.promises.open = open)),
      { message: `no-space: the disk is full at ${scratch}`, hint: /--scratch/ },
    );
  });
});
