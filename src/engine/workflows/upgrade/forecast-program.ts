// Finds out whether the next start of a server brings the planned version, and whether that version will work there.
import { RefusedError, type RuleId } from '../../errors.ts';
import { resultOrError } from '../../live/failures.ts';
import { CLEAR_FORECAST, type Forecast, mergeForecasts } from '../../model/forecast.ts';
import { compareVersions } from '../../model/version.ts';
import { movesToLoopback } from '../../operations/observe/client-addresses.ts';
import { tryData, trySettings } from '../../operations/rehearse/new-program.ts';
import { unproven, type Verdict } from '../../operations/rehearse/verdict.ts';
import type { HostServer } from '../../sites/servers/find-server.ts';
import { kindNamed } from '../../sites/servers/find/kinds.ts';
import { listRefusals } from './preflight.ts';
import type { UpgradePlan } from './upgrade-plan.ts';

const VERSION_MS = 60_000;

/** It only reads. @throws {RefusedError} `wrong-program`. */
export async function forecastProgram(server: HostServer, plan: UpgradePlan): Promise<Forecast> {
  const { host, product } = server;
  await checkProgram(server, plan);
  const subject = `${product.title} ${plan.to}`;
  const { verdict, detail } = await verdictOf(trySettings(server));
  const isUntried = verdict === 'unverifiable' && plan.from !== plan.to;
  return mergeForecasts([
    verdict === 'fail'
      ? refuse(plan, 'trial-failed', `${subject} rejects the settings on ${host.name}: ${detail}`)
      : {},
    isUntried ? { warnings: [`${subject} was not tried on the real settings, because ${detail}.`] } : {},
    movesToLoopback(server)
      ? refuse(
          plan,
          'client-address',
          `after its restart, ${product.title} on ${host.name} would take clients only on loopback`,
        )
      : {},
  ]);
}

/** Starts the new program on a copy of the data. @param fetch See `tryData`. */
export async function rehearseProgram(
  server: HostServer,
  plan: UpgradePlan,
  fetch: () => Promise<string>,
): Promise<Partial<Forecast>> {
  const { verdict, detail } = await verdictOf(tryData(server, fetch));
  if (verdict === 'pass') return CLEAR_FORECAST;
  if (verdict === 'fail')
    return refuse(plan, 'trial-failed', `on a copy of the data on ${server.host.name}, ${detail}`);
  return { warnings: [`${server.product.title} ${plan.to} was not tried on a copy of the data, because ${detail}.`] };
}

/** A trial that cannot be made says nothing about the program. */
async function verdictOf(trial: Promise<Verdict>): Promise<Verdict> {
  const end = await resultOrError(trial);
  return end instanceof Error ? unproven(end.message) : end;
}

function refuse({ overrides }: UpgradePlan, rule: RuleId, message: string): Partial<Forecast> {
  const hint = 'Correct that, then run the same command again';
  return { obstacles: listRefusals({ obstacles: [{ rule, message, hint, canLift: true }] }, overrides) };
}

/** @throws {RefusedError} If a restart would start another version than the planned one. */
export async function checkProgram(
  { host, product, program, service, foundIn }: HostServer,
  { from, to }: Pick<UpgradePlan, 'from' | 'to'>,
): Promise<void> {
  if (service.kind === 'static-pod' && from !== to)
    throw new RefusedError(
      'wrong-program',
      `${foundIn} on ${host.name} names the version of ${product.title}, so a restart cannot change it`,
      'Upgrade it with the tool that wrote the manifest, or plan with a --hook-restart that changes the image',
    );
  await service.forecastUpgrade?.(from !== to);
  if (program === null) return;
  const words = [...program, ...kindNamed(product.name).installation.versionArguments];
  const { code, stdout, stderr } = await host.run('cd / && exec "$@"', words, { timeoutMs: VERSION_MS });
  const version = code === 0 ? /\d+\.\d+\.\d+(?:-[\w.]+)?/.exec(stdout)?.[0] : undefined;
  if (version !== undefined && compareVersions(version, to) === 0) return;
  const said = stderr.trim().split('\n')[0] || `exit ${code}`;
  const problem = version === undefined ? `does not tell its version (${said})` : `is version ${version}, not ${to}`;
  throw new RefusedError(
    'wrong-program',
    `${program.at(-1)} on ${host.name} ${problem}`,
    `Install ${product.title} ${to} there without restarting it, then run the same command again`,
  );
}
