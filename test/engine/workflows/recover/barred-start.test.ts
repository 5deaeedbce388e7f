// No Consul that writes server_metadata.json has been run, so the test adds that file to a directory that it builds.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import type { RaftLayout } from '../../../../src/engine/products/hashicorp/disk/layout.ts';
import { lastSeenFindings } from '../../../../src/engine/products/hashicorp/disk/last-seen.ts';
import { productNamed } from '../../../../src/engine/products/index.ts';
import { describeBarredStart } from '../../../../src/engine/workflows/recover/run/barred-start.ts';
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts';

describe('the start of an intact Consul that was stopped for long', () => {
  it('is warned of, with a command that ends the warning', () => {
    const root = temporaryDirectory('raft-inspector-barred-');
    const server = { host: { name: 'consul-1', target: '' }, product: productNamed('consul'), data: { dataDir: root } };
    const warn = () => describeBarredStart(server, lastSeenFindings({ root, program: 'consul' } as RaftLayout));
    const stopFor = (days: number): void =>
      fs.writeFileSync(
        path.join(root, 'server_metadata.json'),
        JSON.stringify({ last_seen_unix: Math.floor(Date.now() / 1000) - days * 86_400 }),
      );
    stopFor(6);
    assert.deepEqual(warn(), []);
    stopFor(8);
    const [, move] = /^On consul-1, the server last ran 8 days ago.*: (?:sudo )?(mv .*)$/.exec(warn()[0]!)!;
    execFileSync('sh', ['-c', move!]);
    assert.deepEqual([warn(), fs.readdirSync(root)], [[], ['server_metadata.json.old']]);
    fs.rmSync(root, { recursive: true });
  });
});
