import os from 'node:os';
import { runSteps, type Steps, wait } from './steps.ts';

export interface Host {
  readonly timeZone: string;
  readonly locale: string;
  readonly clockOffsetMs: number;
}

/** 400 days, an hour, a minute and a second: it shows in whatever unit a machine reads the clock. */
const OFFSET_MS = 400 * 86_400_000 + 3_661_001;

/** They differ from each other in everything, so at least one of them differs from the host of the test. */
export const OTHER_HOSTS: readonly Host[] = [
  { timeZone: 'Pacific/Kiritimati', locale: 'de-DE', clockOffsetMs: OFFSET_MS },
  { timeZone: 'Pacific/Marquesas', locale: 'en-US', clockOffsetMs: -30 * OFFSET_MS },
];

/** Runs as if on another host. The globals are put back whenever the work waits, so that no other test sees them. */
export function* runOnHost<T>(host: Host, steps: Steps<T>): Steps<T> {
  const result = runSteps(steps, (run) => {
    const undo = imitate(host);
    try {
      return run();
    } finally {
      for (const putBack of undo) putBack();
    }
  });
  return result instanceof Promise ? yield* wait(result) : result;
}

function imitate({ timeZone, locale, clockOffsetMs }: Host): (() => void)[] {
  const [RealDate, steadyMs] = [Date, performance.now() + OFFSET_MS];
  const nowMs = (): number => RealDate.now() + clockOffsetMs;
  const OtherDate = new Proxy(RealDate, {
    apply: () => new RealDate(nowMs()).toString(),
    construct: (target, given: unknown[], kind) =>
      Reflect.construct(target, given.length === 0 ? [nowMs()] : given, kind) as Date,
    get: (target, name): unknown => (name === 'now' ? nowMs : Reflect.get(target, name)),
  });
  const localise = (owner: object, name: string): (() => void) => {
    const withLocale = ([given = locale, ...rest]: unknown[]): unknown[] => [given, ...rest];
    const localised = new Proxy(Reflect.get(owner, name) as () => unknown, {
      apply: (target, self, given): unknown => Reflect.apply(target, self, withLocale(given)),
      construct: (target, given) => Reflect.construct(target, withLocale(given)) as object,
    });
    return replace(owner, name, localised);
  };
  return [
    setTimeZone(timeZone),
    replace(globalThis, 'Date', OtherDate),
    replace(performance, 'now', () => steadyMs),
    replace(process, 'uptime', () => steadyMs / 1000),
    replace(process, 'pid', process.pid + 1),
    replace(os, 'hostname', () => 'another-host'),
    ...['toLocaleString', 'toLocaleDateString', 'toLocaleTimeString'].map((name) => localise(RealDate.prototype, name)),
    ...[Number, BigInt].map(({ prototype }) => localise(prototype, 'toLocaleString')),
    ...['DateTimeFormat', 'NumberFormat'].map((name) => localise(Intl, name)),
  ];
}

function setTimeZone(timeZone: string): () => void {
  const before = process.env['TZ'];
  process.env['TZ'] = timeZone;
  return () => void (before === undefined ? delete process.env['TZ'] : (process.env['TZ'] = before));
}

function replace(owner: object, name: string, value: unknown): () => void {
  const before = Object.getOwnPropertyDescriptor(owner, name);
  Reflect.defineProperty(owner, name, { value, configurable: true, writable: true });
  return () => void (before ? Reflect.defineProperty(owner, name, before) : Reflect.deleteProperty(owner, name));
}
