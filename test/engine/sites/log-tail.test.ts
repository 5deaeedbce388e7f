import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readAboveTraces, tailArguments } from '../../../src/engine/sites/services/log-tail.ts';
import { reasonInLog } from '../../../src/engine/sites/services/server-log.ts';
import { shellScript } from '../../../src/engine/system/shell-script.ts';

const FATAL = 'fatal error: runtime: out of memory';
const END = 'nomad.service: Failed with result exit-code.';

function goroutine(n: number): string[] {
  return [
    `goroutine ${n} gp=0xc000002380 m=nil [select, 2 minutes]:`,
    'runtime.gopark(0x0?, {0x1, 0x2}, ...)',
    '\truntime/proc.go:435 +0xce fp=0xc0 sp=0xc1 pc=0x47',
    'net/http.(*conn).serve[...](...)',
    '\tnet/http/server.go:2102',
    'created by net/http.(*Server).Serve in goroutine 1',
    '\tnet/http/server.go:3464 +0x485',
    '',
  ];
}

/** Reads the end of these lines with the script that hosts run. */
async function readTail(all: string[], lines: number) {
  const script = `${shellScript('sites/shell/log-tail.sh')}\nlast_lines "$1" "$2" tail -n`;
  const reads: string[] = [];
  const log = await readAboveTraces(lines, async (depth) => {
    const words = ['-c', script, 'sh', ...tailArguments(lines, depth)];
    reads.push(execFileSync('sh', words, { input: `${all.join('\n')}\n`, encoding: 'utf8' }));
    return reads.at(-1);
  });
  return { log, reads };
}

const crash = (goroutines: number): string[] => [
  '2027-01-09T06:00:00.000Z [INFO]  nomad: at work',
  FATAL,
  '',
  ...Array.from({ length: goroutines }, (_, n) => goroutine(n)).flat(),
  END,
];

describe('the end of a log', () => {
  for (const [goroutines, requests] of [
    [100, 2],
    [600, 3],
  ])
    it(`reaches above the stacks of ${goroutines} goroutines, and leaves most of them on the host`, async () => {
      const { log, reads } = await readTail(crash(goroutines), 60);
      assert.equal(reasonInLog(log), FATAL);
      assert.ok(log.endsWith(`${END}\n`));
      assert.deepEqual([reads.length, reads.join('').length < 8000], [requests, true]);
    });

  it('does so behind the prefix of a logger', async () => {
    for (const prefix of ['Jan  9 06:00:00 n1 nomad[7]: ', '2027-01-09T06:00:00.1Z stderr F ']) {
      const { log } = await readTail(
        crash(30).map((line) => prefix + line),
        60,
      );
      assert.ok(log.includes(FATAL), prefix);
    }
  });

  it('is read once if it has no stacks', async () => {
    const { reads } = await readTail(
      Array(500).fill('{"caller":"etcdserver/server.go:2052","msg":"slow (again)"}'),
      60,
    );
    assert.equal(reads.length, 1);
  });

  it('gives the indented error of an agent, and never the place of a call', () => {
    const error = '2027-01-09T06:00:00.000Z [ERROR] agent: Error starting agent: error="Failed to start Consul server"';
    const exit = '2027-01-09T06:00:00.001Z [INFO]  agent: Exit code: code=1';
    assert.equal(reasonInLog(`==> Starting Consul agent...\n    ${error}\n    ${exit}\n`), error);
    assert.equal(reasonInLog('it has ended\nnet/http/server.go:3464 +0x485'), 'it has ended');
  });
});
