import { InspectorError, RefusedError } from '../../errors.ts';
import type { LiveCluster } from '../../live/cluster.ts';
import { CLEAR_FORECAST, type Forecast, mergeForecasts } from '../../model/forecast.ts';
import { productNamed } from '../../products/index.ts';
import { checkCommand } from './check-command.ts';

/** The servers share this time, and each may need a new tunnel and a TLS handshake. */
const ASK_MS = 15_000;

/** A forecast as it appears in JSON. An obstacle has the fields of the error with which it would end the command. */
export interface ForecastReport extends Omit<Forecast, 'obstacles'> {
  readonly obstacles: readonly { code: string; rule?: string; message: string; hint: string }[];
}

/** An obstacle that several servers share is listed once. */
export function reportForecast({ obstacles, warnings, edits }: Forecast): ForecastReport {
  const distinct = new Map(obstacles.map((obstacle) => [obstacle.message, obstacle]));
  const describe = (error: InspectorError): ForecastReport['obstacles'][number] => ({
    code: error.code,
    ...(error instanceof RefusedError && { rule: error.rule }),
    message: error.message,
    hint: error.hint,
  });
  return { obstacles: [...distinct.values()].map(describe), warnings, edits };
}

/** Runs checks side by side. The error that one of them throws becomes an obstacle, so that it does not hide the others. */
export async function runChecks(checks: readonly (() => Promise<Partial<Forecast> | void>)[]): Promise<Forecast> {
  const runCheck = async (check: (typeof checks)[number]): Promise<Partial<Forecast>> => {
    try {
      return (await check()) ?? CLEAR_FORECAST;
    } catch (error) {
      if (!(error instanceof InspectorError)) throw error;
      return { obstacles: [error] };
    }
  };
  return mergeForecasts(await Promise.all(checks.map(runCheck)));
}

/**
 * Who unseals a server after its start. On hosts it is `--unseal-command`, or the operator if that is not given.
 * Elsewhere it is the operator's hook, or the operator by hand.
 */
export type Unsealer = { readonly by: 'flag'; readonly command: string | undefined } | { readonly by: 'hook' | 'hand' };

/**
 * Asks the cluster whether its servers need keys after a start, and checks the command that gives them. If none of them
 * answers, they may need keys.
 */
export async function forecastUnsealing(cluster: LiveCluster, unsealer: Unsealer): Promise<Partial<Forecast>> {
  const keys = cluster.unsealKeysNeeded === undefined ? 0 : await cluster.unsealKeysNeeded({ timeoutMs: ASK_MS });
  if (keys === 0) return CLEAR_FORECAST;
  if (unsealer.by === 'flag' && unsealer.command !== undefined)
    return checkCommand(unsealer.command, { what: '--unseal-command', isSecret: true });
  const advice = {
    flag: 'Have them at hand, because the run waits for you, or give --unseal-command.',
    hook: 'Unless your command unseals it, have them at hand, because the run waits for you.',
    hand: 'Have them at hand.',
  };
  const { title } = productNamed(cluster.kind);
  const need =
    keys === null
      ? `${title} did not say how it is sealed, so each server may need keys after its start.`
      : `Each server of ${title} is sealed after its start, and needs ${keys === 1 ? '1 key' : `${keys} keys`}.`;
  return { warnings: [`${need} ${advice[unsealer.by]}`] };
}
