// A restore over servers that refuse the operator's credentials.
import { type ClusterView, findBlindSpot, provenCluster } from '../../../cluster/view.ts';
import { type InspectorError, RefusedError } from '../../../errors.ts';
import type { Forecast } from '../../../model/forecast.ts';
import type { RunOptions } from './options.ts';

/**
 * A new installation does not know the credentials of a backup. Its servers need not accept them if the operator gives
 * up the data of every host, which is set aside. Once the run has made a cluster of its own, they have to.
 */
export function findObstacleToRun(
  view: ClusterView<unknown>,
  options: Pick<RunOptions, 'snapshot' | 'repo' | 'replace'> & { readonly isRebuilt: boolean },
): InspectorError | undefined {
  const { snapshot, repo, replace = [], isRebuilt } = options;
  const blindSpot = findBlindSpot(view);
  const isRestore = (snapshot ?? repo) !== undefined && !isRebuilt;
  if (!isRestore || view.failures.length > 0 || !(blindSpot instanceof RefusedError)) return blindSpot;
  const names = view.hosts.map(({ name }) => name);
  if (names.every((name) => replace.includes(name))) return undefined;
  if (view.hosts.some((host) => provenCluster(host) !== null)) return blindSpot;
  const hint =
    `${blindSpot.hint}. If this is a new installation that the backup is to replace, keep the credentials of the ` +
    `backup, and give up the data of the hosts: add --replace ${names.join(',')}`;
  return new RefusedError('not-authorized', blindSpot.reason, hint, { cause: blindSpot });
}

/** What follows from replacing a cluster that has refused the operator. */
export function forecastUnasked({ hosts }: Pick<ClusterView<unknown>, 'hosts'>): Partial<Forecast> {
  if (hosts.every(({ denial }) => denial === undefined)) return {};
  const followUp =
    'The passwords and tokens of the replaced cluster end with it. Give those of the backup to the agents and ' +
    'clients, and put them into any Secret that its installation has made.';
  const unknown = 'The servers refuse these credentials, so it is not known what their cluster holds.';
  return { warnings: [unknown, followUp], followUps: [followUp] };
}
