import { createHash } from 'node:crypto';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import type { DrillRecord } from '../../model/drill-record.ts';
import { runSync } from '../../system/process.ts';
import type { ToolPlace } from './stage/stage.ts';

const PIPELINES = ['GITHUB_RUN_ID', 'CI_PIPELINE_URL', 'CI_PIPELINE_ID', 'BUILD_URL', 'BUILDKITE_BUILD_URL'] as const;

/** Where a run comes from and what it ran on: facts, no claims. */
export function provenanceOf(
  tool: ToolPlace,
  seed: string,
  software: string,
  cluster: DrillRecord['cluster'],
): { name: string; value: string }[] {
  const pipeline = PIPELINES.find((name) => process.env[name] !== undefined);
  const rows: [name: string, value: string | null][] = [
    ['tool', `raft-inspector ${tool.version}`],
    ['build', buildDigest(tool)],
    ['engine', `${software}, node ${process.version}`],
    ['cluster', cluster?.id ?? null],
    ['command', cluster?.command ?? null],
    ['host', `${os.hostname()}, ${os.type()} ${os.release()} ${os.arch()}`],
    [
      'machine',
      [
        `${os.availableParallelism()} cores`,
        os.cpus()[0]?.model ?? 'unknown processor',
        `${Math.round(os.totalmem() / 2 ** 30)} GiB`,
      ].join(', '),
    ],
    [
      'load average',
      os
        .loadavg()
        .map((average) => average.toFixed(2))
        .join(' '),
    ],
    ['seed', seed],
    ['commit', commit()],
    ['pipeline', pipeline === undefined ? null : `${pipeline}=${process.env[pipeline]}`],
    ['initiator', userName()],
    ['clock skew', `none: one clock for all ${cluster === null ? 'members and ' : ''}clients`],
    ['redaction', 'values are marks of the drill itself'],
    ['how to check', 'sha256sum -c over the artefacts below'],
  ];
  return rows.flatMap(([name, value]) => (value === null ? [] : [{ name, value }]));
}

/** Of the script that was run; null where it cannot be read. */
function buildDigest(tool: ToolPlace): string | null {
  try {
    const main = path.join(path.dirname(tool.supervisor), 'main.js');
    return createHash('sha256').update(fs.readFileSync(main)).digest('hex').slice(0, 16);
  } catch {
    return null;
  }
}

function commit(): string | null {
  const named = process.env['GITHUB_SHA'] ?? process.env['CI_COMMIT_SHA'];
  if (named !== undefined) return named;
  const { code, stdout } = runSync('git', ['rev-parse', '--short=12', 'HEAD'], { timeoutMs: 2000 });
  return code === 0 ? stdout.trim() : null;
}

function userName(): string {
  try {
    return os.userInfo().username;
  } catch {
    return String(process.getuid?.() ?? 'unknown');
  }
}
