import { RefusedError } from '../../../errors.ts';
import type { Container } from '../../../hosts/host.ts';
import { unlessFailed } from '../../../live/failures.ts';
import { CLEAR_FORECAST } from '../../../model/forecast.ts';
import type { Installation } from '../../../model/host-rules.ts';
import type { NextStart } from './observe.ts';

/**
 * What the scripts of a pod would do to its data at a stop and a start.
 * @param preStop The command that the next stop runs. It is empty if the server has been stopped already.
 */
export async function forecastPodScripts(
  pod: Pick<Container, 'readFile'> & { readonly name: string },
  { findContainerHazard }: Installation,
  settings: ReadonlyMap<string, string>,
  preStop: readonly string[],
): Promise<NextStart> {
  const readScript = async (file: string): Promise<string | null> => {
    const found = await unlessFailed(pod.readFile(file));
    return found?.kind === 'file' ? found.content.toString() : null;
  };
  const hazard = (await findContainerHazard?.(settings, { words: preStop, readScript })) ?? null;
  if (hazard === null) return { settings, fixed: [], drift: CLEAR_FORECAST };
  const obstacles = [new RefusedError('pod-blocked', `the pod ${pod.name} ${hazard.reason}`, hazard.hint)];
  const warnings = [`The pod ${pod.name} ${hazard.reason}. ${hazard.ifReplaced}.`];
  return {
    settings,
    fixed: [],
    drift: { ...CLEAR_FORECAST, obstacles },
    ...(hazard.ifReplaced !== undefined && { driftAtJoin: { ...CLEAR_FORECAST, warnings } }),
  };
}
