import assert from 'node:assert/strict';
import fs from 'node:fs';
import { unknown } from '../../../../../src/engine/cluster/fact.ts';
import { command, formatCommand, shellCommand } from '../../../../../src/engine/model/command.ts';
import { wrong } from '../../../../../src/engine/model/doctor-check.ts';
import { productNamed } from '../../../../../src/engine/products/index.ts';
import { diagnose } from '../../../../../src/engine/workflows/doctor/diagnose/diagnose.ts';
import { judgeServer, readLastRun } from '../../../../../src/engine/workflows/doctor/host/server-checks.ts';
import { explainLines } from '../../../../../src/engine/workflows/doctor/log/explain.ts';

type Kind = 'etcd' | 'consul' | 'nomad' | 'vault';

const NO_ADDRESS = '==> No private IPv4 address found';
const RECOVER = 'raft-inspector recover run';

/** The diagnosis of a single server that has ended with this log, and whose other checks pass. */
async function examine(kind: Kind, log: string, more: object = {}) {
  const stopped = { isRunning: false, state: null, suspendedPid: null, block: null, mounts: null };
  const server = { ...stopped, lastRun: await readLastRun(log, productNamed(kind), stopped) };
  const checks = judgeServer(server);
  const host = { host: 'a', server, checks, brokenLinks: [], site: null, restart: null, unseal: null, ...more };
  const { diagnosis, next } = diagnose({
    list: null,
    cluster: { fault: null, next: [] },
    situation: unknown('it is not needed'),
    hostFindings: [host as never],
    recover: command('recover run'),
  });
  return { ...diagnosis!, checks, next: next.map(formatCommand) };
}

describe('a message in the log of a server that doctor examines', () => {
  for (const kind of ['etcd', 'consul', 'nomad', 'vault'] as const)
    it(`gets the cause and the repair that doctor --log gives, for each recorded end of ${kind}`, async () => {
      let compared = 0;
      for (const line of fs.readFileSync(`fixtures/logs/${kind}.txt`, 'utf8').trim().split('\n')) {
        const live = await examine(kind, line);
        if (['stopped', 'start-failed'].includes(live.cause)) continue;
        const [{ diagnosis }] = await explainLines((onLine) => onLine(line), kind);
        assert.deepEqual([live.cause, live.summary], [diagnosis?.cause, diagnosis?.summary], line);
        assert.ok(diagnosis?.repair.endsWith(live.repair), line);
        compared += 1;
      }
      assert.ok(compared >= 5, `only ${compared} lines were compared`);
    });

  for (const [kind, words, cause] of [
    ['etcd', 'truncated, or lost', 'data-lost'],
    ['etcd', 'crc mismatch', 'data-damaged'],
    ['etcd', 'member count is unequal', 'wrong-join-settings'],
    ['etcd', 'address already in use', 'port-in-use'],
    ['etcd', 'expected IP in URL', 'bad-settings'],
    ['consul', 'invalid config key', 'bad-settings'],
    ['consul', 'read-only file system', 'read-only-disk'],
    ['nomad', 'unexpected keys', 'bad-settings'],
  ] as const)
    it(`is ${cause} where ${kind} has logged "${words}"`, async () => {
      const lines = fs.readFileSync(`fixtures/logs/${kind}.txt`, 'utf8').split('\n');
      assert.equal(
        (
          await examine(
            kind,
            lines.find((line) => line.includes(words))!,
          )
        ).cause,
        cause,
      );
    });

  for (const [check, cause] of Object.entries({ ports: 'port-in-use', 'disk-space': 'disk-full' }))
    it(`is not needed if the check ${check} has failed`, async () => {
      assert.equal((await examine('etcd', '', { checks: [wrong(check, 'it is taken', 'Free it')] })).cause, cause);
    });

  it('names the setting in the diagnosis and in the check', async () => {
    const { repair, checks } = await examine('consul', NO_ADDRESS);
    assert.match(repair, /^Set bind_addr or advertise_addr/);
    assert.equal(checks[0]?.fix, repair);
  });

  it('is followed by a plain start if no host has data', async () => {
    const next = async (more: object) => (await examine('consul', NO_ADDRESS, { isBlank: true, ...more })).next;
    assert.deepEqual(await next({ start: shellCommand('docker', 'start', 'a') }), ['docker start a']);
    assert.deepEqual(await next({ restart: shellCommand('systemctl', 'restart', 'a') }), ['systemctl restart a']);
    assert.deepEqual(await next({ pod: { standing: 'unready' } }), []);
    assert.deepEqual(await next({ isBlank: false }), [RECOVER]);
  });

  it('does not doubt that a server has failed which is seen to be stopped', async () => {
    const { cause, summary } = await examine('consul', 'Error: the moon is in the way');
    assert.doesNotMatch(`${cause} ${summary}`, /A command has failed/);
  });
});
