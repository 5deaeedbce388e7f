import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { ensureBuilt, ROOT } from './cli.ts';

export const RELEASE_NODE = path.join(os.tmpdir(), 'raft-inspector-release-node/package/bin/node');

/** Builds the single executable with the Node of a release, because the machine's own may not be fit for that. */
export function buildExecutable(file: string): string {
  assert.ok(fs.existsSync(RELEASE_NODE), 'Run scripts/node-binary.sh first.');
  ensureBuilt();
  const { status, stderr } = spawnSync(RELEASE_NODE, [path.join(ROOT, 'scripts/rescue.mjs'), '--out', file]);
  assert.equal(status, 0, String(stderr));
  assert.doesNotMatch(String(stderr), /warning/i);
  return file;
}
