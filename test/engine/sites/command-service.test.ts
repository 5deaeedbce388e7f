import assert from 'node:assert/strict';
import fs from 'node:fs';
import { commandService, unknownService } from '../../../src/engine/sites/services/command-service.ts';
import { type FindProcesses, killProcesses, listProcesses } from '../../../src/engine/sites/processes.ts';
import { reasonInLog } from '../../../src/engine/sites/services/server-log.ts';
import type { Service } from '../../../src/engine/sites/services/service.ts';
import { type ConfiguredHost, configuredHosts } from '../../helpers/configured-host.ts';

const LIMITS = { stopMs: 30_000, graceMs: 20_000, startMs: 30_000, afterCommandMs: 1000, settleMs: 100 };
const IMPATIENT = { ...LIMITS, graceMs: 200 };
/** Stands in for a server. It ends by itself after a minute. */
const SERVER = '#!/bin/sh\necho $$ >@/pid\nfor second in $(seq 60); do sleep 1; done\n';
const STOP = 'kill $(cat @/pid)';

describe("a service of the operator's commands", () => {
  const configure = configuredHosts();
  let host: ConfiguredHost;
  let findProcesses: FindProcesses;

  beforeEach(() => {
    host = configure({ 'stand-in': SERVER });
    fs.chmodSync(host.at('stand-in'), 0o755);
    findProcesses = async () =>
      (await listProcesses(host.host, ['stand-in'])).filter(({ words }) => words.includes(host.at('stand-in')));
  });
  afterEach(async () =>
    killProcesses(
      host.host,
      (await findProcesses()).map(({ pid }) => pid),
    ),
  );

  function service(start: string | undefined, stop: string, limits = LIMITS): Service {
    const detected = unknownService(host.host, 'stand-in', findProcesses);
    const commands = { start: start?.replaceAll('@/', `${host.root}/`), stop: stop.replaceAll('@/', `${host.root}/`) };
    return commandService(host.host, { program: 'stand-in', detected, ...commands }, findProcesses, limits);
  }

  for (const [is, start] of Object.entries({
    'never ends': '@/stand-in',
    'leaves a daemon with its output open': '@/stand-in &',
  }))
    it(`starts a server with a command that ${is}, and runs no command in vain`, async () => {
      const own = service(`echo start >>@/calls; ${start}`, `echo stop >>@/calls; ${STOP}`);
      await own.start();
      await host.host.close();
      await own.start();
      assert.equal(await own.isRunning(), true);
      await own.stop();
      await own.stop();
      assert.deepEqual([await own.isRunning(), host.read('calls')], [false, 'start\nstop\n']);
    });

  it('fails if the start command exits 0 and no server runs', async () => {
    await assert.rejects(service('echo "error: no space left"; echo bye', STOP).start(), {
      message:
        'stand-in on db-1 did not start: --service-start exited 0, and the server does not run: error: no space left',
    });
  });

  it('fails if the stop command does nothing', async () => {
    const own = service('@/stand-in', 'true');
    await own.start();
    await assert.rejects(own.stop(), /on db-1 did not stop: --service-stop exited 0, and it runs as process \d+$/);
  });

  it('kills a server for which the stop command waits too long, and says so', async () => {
    const stop = 'mkfifo @/gate; read -r _ <@/gate';
    const own = service('@/stand-in; until [ -p @/gate ]; do sleep 0.1; done; echo >@/gate', stop, IMPATIENT);
    await own.start();
    const notices: string[] = [];
    await own.stop((notice) => notices.push(notice));
    assert.deepEqual(notices, ['stand-in on db-1 had not stopped after 0.2 s, and was killed']);
    assert.equal(await own.isRunning(), false);
  });

  it('fails if the stop command still hangs after the kill', async () => {
    const own = service('@/stand-in', 'sleep 20', { ...IMPATIENT, stopMs: 4000 });
    await own.start();
    await assert.rejects(own.stop(), /--service-stop has not ended in 4 s, and the server was killed$/);
  });

  it('runs the stop command after a kill, and ignores that it fails', async () => {
    const own = service('@/stand-in', 'echo stop >@/calls; exit 1');
    await own.start();
    await own.kill();
    assert.deepEqual([await own.isRunning(), host.read('calls')], [false, 'stop\n']);
  });

  it('does not kill a process whose data directory is unknown', async () => {
    await service('@/stand-in', STOP).start();
    const findCertain = findProcesses;
    findProcesses = async () => (await findCertain()).map((process) => ({ ...process, isUncertain: true }));
    await assert.rejects(service(undefined, 'true', { ...LIMITS, afterCommandMs: 50 }).kill(), /it runs as process/);
  });

  it('is of an unknown kind if a command is missing', () => {
    assert.equal(service(undefined, STOP).kind, 'unknown');
  });
});

describe('the reason in a log', () => {
  it('includes the error that a line announces', () => {
    const log = '==> failed to parse a.hcl: 1 error occurred:\n\t* invalid config key bogus\n';
    assert.equal(reasonInLog(log), '==> failed to parse a.hcl: 1 error occurred: invalid config key bogus');
  });

  it('is the record of a panic with its error, and no call in the stack', () => {
    const stack = [
      'panic: failed to create WAL',
      'goroutine 1 [running]:',
      'panic({0xf3b2a0?, 0xc0001?})',
      'go.uber.org/zap.(*Logger).Panic(0xc00007e000?, {0x10c1b2d?, 0x14?}, {0xc0001a2000, 0x1, 0x1})',
      '\tgo.uber.org/zap@v1.17.0/logger.go:227 +0x59',
      'main.main()',
    ].join('\n');
    const record = '{"level":"panic","msg":"failed to create WAL","error":"no space left on device"}';
    assert.equal(reasonInLog(`${record}\n${stack}`), 'failed to create WAL: no space left on device');
    assert.equal(reasonInLog(stack), 'panic: failed to create WAL');
  });

  it('is not a line of systemd, if the server has said something', () => {
    assert.equal(reasonInLog("no such user\netcd.service: Failed with result 'exit-code'.\n"), 'no such user');
  });

  it('is the fatal line, without its JSON and its stack', () => {
    const log =
      '{"level":"warn","msg":"failed to dial"}\n{"level":"fatal","msg":"no wal","error":"denied"}\n\tmain.go:1 error\nexit';
    assert.equal(reasonInLog(log), 'no wal: denied');
  });
});
