import { type PartialError, RefusedError } from '../../errors.ts';
import type { ProcessEnd } from '../../model/process-end.ts';
import { sleep } from '../../system/wait.ts';
import { SERVICE_LIMITS, serviceFailure } from '../services/service-waits.ts';
import type { Retirement, Service } from '../services/service.ts';
import { EndedAtStartError, explainEnd, throwIfKilled } from '../services/start-failure.ts';
import type { ContainerHost } from './container-host.ts';
import { reasonOf } from './engine.ts';
import { endOf, hasProcess, type Inspected, isStopped } from './inspected.ts';
import { containerRetirement, endRetirement } from './retirement.ts';
import { readAboveTraces, tailArguments } from '../services/log-tail.ts';
import { shellScript } from '../../system/shell-script.ts';

/** Podman shows a container as stopped for a moment between two restarts, and a stop has no effect then. */
const STOP_ATTEMPTS = 5;
const KILLED = 137;
const LOG_LINES = 400;
/** The container may have a long stop timeout of its own. */
const STOP_MS = 5 * SERVICE_LIMITS.stopMs;

/** Stops and starts a container through its engine, which suspends the restart policy of a container that it stops. */
export class ContainerService implements Service {
  readonly kind = 'container';
  readonly title: string;
  readonly retirement: Retirement;
  /** Whether the engine was trying to run the server when it was stopped. */
  private wasRestarting = false;

  constructor(private readonly host: ContainerHost) {
    this.title = `the container ${host.containerName}`;
    this.retirement = containerRetirement(host);
  }

  async isRunning(): Promise<boolean> {
    return hasProcess(await this.host.look());
  }

  async identify(): Promise<string | null> {
    const now = await this.host.look();
    return hasProcess(now) ? now.State.StartedAt : null;
  }

  async stop(onKill?: (notice: string) => void): Promise<void> {
    const before = await this.host.look();
    this.wasRestarting ||= before.State.Status === 'restarting';
    const after = await this.bringDown(before);
    if (hasProcess(before) && after.State.ExitCode === KILLED)
      onKill?.(`The server in ${before.Name} did not end within the stop timeout of its container, and was killed.`);
  }

  async kill(): Promise<void> {
    // This fails if the container has no process, which is just as good.
    await this.call('kill');
    await this.bringDown(await this.host.look());
  }

  async start(): Promise<void> {
    const before = await this.host.look();
    await endRetirement(this.host, before);
    if (before.State.Status === 'running') return;
    // The engine waits up to a minute before its own next attempt.
    if (!isStopped(before)) await this.bringDown(before);
    const result = await this.call('start');
    if (result.code !== 0) throw this.failure('start', reasonOf(result));
    this.wasRestarting = false;
    await sleep(SERVICE_LIMITS.settleMs);
    const after = await this.host.look();
    if (hasProcess(after)) return;
    throwIfKilled(`${this.title} on ${this.host.machine.name} did not start`, endOf(after));
    const log = await this.readLog(LOG_LINES, after.State.StartedAt);
    throw new EndedAtStartError((isKnownEnd) =>
      this.failure('start', explainEnd(endOf(after), log, isKnownEnd) ?? 'it ended at once, without an error'),
    );
  }

  async readEnd(): Promise<ProcessEnd | null> {
    return endOf(await this.host.look());
  }

  async release(): Promise<void> {
    if (this.wasRestarting) await this.call('start');
    this.wasRestarting = false;
  }

  async forecastUpgrade(isNewVersion: boolean): Promise<void> {
    if (!isNewVersion) return;
    const { Name, Config } = await this.host.look();
    throw new RefusedError(
      'wrong-program',
      `the container ${Name} was created from ${Config.Image}, so a restart cannot change its version`,
      'Plan with a --hook-restart that creates the container from the new image, such as "docker compose up -d <service>"',
    );
  }

  /** @param since The log of a container holds all its starts. */
  async readLog(lines: number, since?: string): Promise<string | null> {
    const { machine, program } = await this.host.engine();
    const script = shellScript('sites/shell/container-log.sh');
    return readAboveTraces(lines, async (depth) => {
      const args = [program, this.host.containerName, ...tailArguments(lines, depth), since ?? ''];
      const { code, stdout } = await machine.run(script, args, { maxBytes: 16 * 1024 ** 2 });
      return code === 0 ? stdout : null;
    });
  }

  private async bringDown(before: Inspected): Promise<Inspected> {
    const restarts = !['', 'no'].includes(before.HostConfig.RestartPolicy?.Name ?? '');
    if (isStopped(before) && !restarts) return before;
    let reason = '';
    for (let attempt = 0; attempt < STOP_ATTEMPTS; attempt += 1) {
      const result = await this.call('stop');
      if (restarts && (await this.host.engine()).name === 'podman') await sleep(SERVICE_LIMITS.settleMs);
      const now = await this.host.look();
      if (isStopped(now)) return now;
      reason = result.code === 0 ? 'something starts it again' : reasonOf(result);
    }
    throw this.failure('stop', reason);
  }

  private async call(verb: 'start' | 'stop' | 'kill') {
    return (await this.host.engine()).call([verb, this.host.containerName], { timeoutMs: STOP_MS });
  }

  private failure(verb: 'start' | 'stop', reason: string): PartialError {
    return serviceFailure(this.host.machine, this.title, verb, reason);
  }
}
