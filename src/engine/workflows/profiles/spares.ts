import { UsageError } from '../../errors.ts';
import { listNames, nameOfTarget, placeKey } from './places.ts';
import type { Profile } from './profile.ts';
import type { Place } from './schema.ts';

const NOWHERE = { host: undefined, container: undefined, statefulset: undefined, endpoint: undefined };
const NO_OPTIONS = { from: undefined, 'service-stop': undefined, 'service-start': undefined };

/**
 * The profile as a restore drill sees it: with the credentials of the cluster, and the spares in place of its servers.
 * @throws {UsageError} If a spare is one of those servers.
 */
export function withSpares(profile: Profile): Profile {
  const spares = readSpares(profile);
  const isAlike = spares === null || placeKey(spares) === placeKey(profile);
  const seen = { ...profile, ...NOWHERE, ...(!isAlike && NO_OPTIONS), ...spares };
  const own = listServers(profile);
  const shared = listServers(seen).find((server) => own.includes(server));
  if (shared === undefined || seen.context !== profile.context || seen.kubeconfig !== profile.kubeconfig) return seen;
  throw new UsageError(
    `the profile names ${shared} as a spare, and as a part of the cluster`,
    'A drill cuts its spares off and overwrites them. Name others under spares',
  );
}

/** Bare names are of the same kind as those of the cluster, and hosts if it has only endpoints. */
function readSpares(profile: Profile): Place | null {
  const { spares, container } = profile;
  if (!Array.isArray(spares)) return spares ?? null;
  const key = placeKey(profile) ?? 'host';
  if (key === 'container') return { container: spares };
  if (key === 'host') return { host: spares, ...(container && { container }) };
  const [statefulset = '', other] = listNames(spares);
  if (other === undefined) return { statefulset };
  throw new UsageError(
    'the spares of a StatefulSet are one other StatefulSet, and the profile names several',
    'Write spares: <namespace>/<name>. For spare hosts, write spares: { host: [<name>, <name>] }',
  );
}

function listServers(place: Profile): string[] {
  const key = placeKey(place);
  return key === undefined ? [] : listNames(place[key]).map(nameOfTarget);
}
