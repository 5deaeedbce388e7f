import { PartialError, RefusedError } from '../../../errors.ts';
import type { Container, Host } from '../../../hosts/host.ts';
import { extendService, type Service } from '../../../hosts/service.ts';
import { unlessFailed } from '../../../live/failures.ts';
import { CLEAR_FORECAST } from '../../../model/forecast.ts';
import type { Installation } from '../../../model/host-rules.ts';
import type { NextStart } from './observe.ts';

/** Nobody can open a path below a device, not even root. */
const BLOCK_RECORD = 'ln -sfn /dev/null/raft-inspector "$1"';
const REMOVE_RECORD = 'rm -f "$1"';

export interface PodScripts {
  readonly nextStart: NextStart;
  /** Set if each stop has to go through `withoutHook`. */
  readonly hookRecord?: string;
}

/**
 * What the scripts of a pod would do to its data at a stop and a start.
 * @param preStop The command that runs before each stop.
 */
export async function forecastPodScripts(
  pod: Pick<Container, 'readFile'> & { readonly name: string },
  { findContainerHazard }: Installation,
  settings: ReadonlyMap<string, string>,
  preStop: readonly string[],
): Promise<PodScripts> {
  const readScript = async (file: string): Promise<string | null> => {
    const found = await unlessFailed(pod.readFile(file));
    return found?.kind === 'file' ? found.content.toString() : null;
  };
  const hazard = (await findContainerHazard?.(settings, { words: preStop, readScript })) ?? null;
  const clear = { settings, fixed: [], drift: CLEAR_FORECAST };
  if (hazard === null) return { nextStart: clear };
  if (hazard.hookRecord !== undefined) {
    const warnings = [`Each pod ${hazard.reason}. This command keeps its own stops from doing that. ${hazard.hint}.`];
    return { nextStart: { ...clear, drift: { ...CLEAR_FORECAST, warnings } }, hookRecord: hazard.hookRecord };
  }
  const obstacles = [new RefusedError('pod-blocked', `the pod ${pod.name} ${hazard.reason}`, hazard.hint)];
  const warnings = [`The pod ${pod.name} ${hazard.reason}. ${hazard.ifReplaced}.`];
  return {
    nextStart: {
      ...clear,
      drift: { ...CLEAR_FORECAST, obstacles },
      ...(hazard.ifReplaced !== undefined && { driftAtJoin: { ...CLEAR_FORECAST, warnings } }),
    },
  };
}

/**
 * Returns a service whose stops leave the membership alone. The hook cannot open `record` during the stop, so its shell
 * does not run the removal. The record of an earlier removal goes too, because the next start would take it as a reason
 * to delete the data that the server has by then.
 */
export function withoutHook(service: Service, host: Pick<Host, 'name' | 'run'>, record: string): Service {
  const change = async (script: string): Promise<void> => {
    const { code, stderr } = await host.run(script, [record]);
    if (code !== 0)
      throw new PartialError(
        `${record} in the pod ${host.name} could not be replaced: ${stderr.trim()}`,
        'Its server needs the right to change that directory. Correct that, and run the same command again',
      );
  };
  const around = async <T>(stop: () => Promise<T>): Promise<T> => {
    const isRunning = await service.isRunning();
    if (isRunning) await change(BLOCK_RECORD);
    const result = await stop();
    // A link that stays only spares the member at one more stop, which is no reason to leave the server down.
    await (isRunning ? unlessFailed(change(REMOVE_RECORD)) : change(REMOVE_RECORD));
    return result;
  };
  return extendService(service, {
    stop: (onKill) => around(() => service.stop(onKill)),
    kill: () => around(() => service.kill()),
    startAnew: () => service.startAnew?.() ?? service.start(),
    forecastUpgrade: async (isNewVersion) => service.forecastUpgrade?.(isNewVersion),
    release: async () => service.release?.(),
  });
}
