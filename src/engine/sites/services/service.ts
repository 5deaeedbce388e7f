import { CLEAR_FORECAST, type Forecast } from '../../model/forecast.ts';
import type { ProcessEnd } from '../../model/process-end.ts';

/** Stops and starts a server on its host. Each call does nothing if the server is already in the wanted state. */
export interface Service {
  readonly kind: 'systemd' | 'static-pod' | 'pod' | 'container' | 'commands' | 'hooks' | 'installer' | 'unknown';
  /** For screens, such as `etcd.service`. */
  readonly title: string;
  /** What `kill` does, if that may be something other than a SIGKILL. */
  readonly killTitle?: string;
  /** Whether a process of the server exists. */
  isRunning(): Promise<boolean>;
  /** A word that differs for each process of the server, or null if it has none. Absent if that cannot be seen. */
  identify?(): Promise<string | null>;
  /**
   * Resolves once the process is gone and its supervisor will not start it again.
   * @param onKill Is given a sentence if the server hangs in its shutdown and the tool kills it.
   * @throws {InspectorError} If it does not stop, or if the kind is `unknown`.
   */
  stop(onKill?: (notice: string) => void): Promise<void>;
  /** The same, but the process gets SIGKILL, as in a crash. A pod says so if it could only be shut down. */
  kill(): Promise<void | 'shut-down'>;
  /**
   * Resolves once the process exists. It does not wait until the server is ready, which may take other members.
   * @param onNotice Is given a sentence for each service that was stopped with the server and does not start again.
   * @throws {InspectorError} If it does not start, with the last line of its log.
   */
  start(onNotice?: (notice: string) => void): Promise<void>;
  /** Like `start`, for an upgrade. A server whose program is part of its pod gets a new pod. */
  startAnew?(): Promise<void>;
  /** @throws {RefusedError} If `startAnew` would not bring the version that the operator expects. It only reads. */
  forecastUpgrade?(isNewVersion: boolean): Promise<void>;
  /** Hands a stopped server back to a supervisor that was trying to run it before the stop, and does not wait. */
  release?(): Promise<void>;
  /** Finds what would keep the server from being stopped and started, and what else a stop affects. It only reads. */
  forecast?(purpose?: 'upgrade'): Promise<Forecast>;
  /** Absent if nothing is known that keeps a stopped server down for good. */
  readonly retirement?: Retirement;
  /** Absent unless the tool can make the server start at boot. */
  readonly autostart?: Autostart;
  /** The other services that were stopped with the server, and wait for its start. */
  listStopped?(): Promise<string[]>;
  /**
   * How its last process has ended. Null if it has ended well, or nothing is recorded. A pod also gives that of the
   * process before the running one, until that is ready.
   */
  readEnd?(): Promise<ProcessEnd | null>;
  /** The end of the server's log, or null if it cannot be found. */
  readLog(lines: number): Promise<string | null>;
}

/** Keeps a stopped server from starting, also after a reboot. The next `start` of its service takes that back. */
export interface Retirement {
  /** It only reads. */
  isPossible(): Promise<boolean>;
  /** Returns the command with which the operator takes it back on that machine, or null if a usual start does. */
  apply(): Promise<string | null>;
}

/** Whether a server starts when its machine boots. Neither change starts or stops it. */
export interface Autostart {
  /** `other` cannot be changed, or not be changed back, such as a unit without an [Install] section. */
  read(): Promise<'enabled' | 'disabled' | 'other'>;
  enable(): Promise<void>;
  disable(): Promise<void>;
}

/** Returns a service that does what `service` does, apart from `changes`. */
export function extendService(service: Service, changes: Partial<Service>): Service {
  return {
    kind: service.kind,
    title: service.title,
    isRunning: () => service.isRunning(),
    ...(service.identify && { identify: service.identify.bind(service) }),
    ...(service.retirement && { retirement: service.retirement }),
    ...(service.autostart && { autostart: service.autostart }),
    stop: (onKill) => service.stop(onKill),
    kill: () => service.kill(),
    start: (onNotice) => service.start(onNotice),
    forecast: async (purpose) => (await service.forecast?.(purpose)) ?? CLEAR_FORECAST,
    listStopped: async () => (await service.listStopped?.()) ?? [],
    readEnd: async () => (await service.readEnd?.()) ?? null,
    readLog: (lines) => service.readLog(lines),
    ...changes,
  };
}

/** Returns the service whose start is that of an upgrade. */
export function startingAnew(service: Service): Service {
  return extendService(service, { start: (onNotice) => service.startAnew?.() ?? service.start(onNotice) });
}
