// Finds out whether the next start of a server brings the planned version, and whether that version will work there.
import { RefusedError, type RuleId } from '../../errors.ts';
import { resultOrError, unlessFailed } from '../../live/failures.ts';
import { CLEAR_FORECAST, type Forecast, mergeForecasts } from '../../model/forecast.ts';
import { compareVersions } from '../../model/version.ts';
import { movesToLoopback } from '../../operations/observe/client-addresses.ts';
import { tryData, trySettings } from '../../operations/rehearse/new-program.ts';
import { unproven, type Verdict } from '../../operations/rehearse/verdict.ts';
import type { HostServer } from '../../sites/servers/find-server.ts';
import { readProgramVersion } from '../../sites/servers/program-version.ts';
import { listRefusals } from './preflight.ts';
import type { UpgradePlan } from './upgrade-plan.ts';

const ASKING = { user: null, seconds: 60, runsScripts: true };

/** It only reads. @throws {RefusedError} `wrong-program`. */
export async function forecastProgram(server: HostServer, plan: UpgradePlan): Promise<Forecast> {
  const { host, product } = server;
  await checkProgram(server, plan);
  return mergeForecasts([
    await forecastSettings(server, plan),
    movesToLoopback(server)
      ? refuse(
          plan,
          'client-address',
          `after its restart, ${product.title} on ${host.name} would take clients only on loopback`,
        )
      : {},
  ]);
}

/** For a host that may get its program later. If it has the planned one already, that has to accept the settings. */
export async function forecastIfInstalled(server: HostServer, plan: UpgradePlan): Promise<Partial<Forecast>> {
  if (plan.rollBack !== undefined || !server.host.abilities.hasServerProgram) return {};
  const found = await unlessFailed(readProgramVersion(server, ASKING));
  const isInstalled = found?.version != null && compareVersions(found.version, plan.to) === 0;
  return isInstalled ? forecastSettings(server, plan) : {};
}

async function forecastSettings(server: HostServer, plan: UpgradePlan): Promise<Partial<Forecast>> {
  const { host, product } = server;
  const subject = `${product.title} ${plan.to}`;
  const { verdict, detail } = await verdictOf(trySettings(server));
  if (verdict === 'fail')
    return refuse(plan, 'trial-failed', `${subject} rejects the settings on ${host.name}: ${detail}`);
  if (verdict === 'pass' || plan.from === plan.to) return {};
  return { warnings: [`${subject} was not tried on the real settings, because ${detail}.`] };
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
  { from, to, hookPrepare }: Pick<UpgradePlan, 'from' | 'to' | 'hookPrepare'>,
): Promise<void> {
  if (service.kind === 'static-pod' && from !== to)
    throw new RefusedError(
      'wrong-program',
      `${foundIn} on ${host.name} names the version of ${product.title}, so a restart cannot change it`,
      'Upgrade it with the tool that wrote the manifest, or plan with a --hook-restart that changes the image',
    );
  await service.forecastUpgrade?.(from !== to);
  const found = await readProgramVersion({ host, product, program }, ASKING);
  if (found === null || (found.version !== null && compareVersions(found.version, to) === 0)) return;
  const problem =
    found.version === null ? `does not tell its version (${found.said})` : `is version ${found.version}, not ${to}`;
  throw new RefusedError(
    'wrong-program',
    `${program?.at(-1)} on ${host.name} ${problem}`,
    hookPrepare === undefined
      ? `Install ${product.title} ${to} there without restarting it, then run the same command again`
      : `--hook-prepare has run, and has not installed ${to}. It runs on this machine, and gets the host in RAFT_INSPECTOR_HOST. Correct it, then run the same command again`,
  );
}
