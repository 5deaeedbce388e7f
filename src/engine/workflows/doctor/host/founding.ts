import type { ToldSettings } from '../../../places/from.ts';
import { first } from '../../../places/from/settings.ts';

/** What a server does with these settings when it finds no data. */
export interface Founding {
  /** Completes "it ...". */
  readonly what: string;
  readonly fix: string;
}

const ETCD_SETTINGS = ['initial-cluster', 'initial-advertise-peer-urls', 'listen-peer-urls', 'listen-client-urls'];

const IF_FORMER = 'If this host is to join a cluster that exists, keep the server from starting';
const ETCD_FIX =
  `${IF_FORMER}. Add it with "member add", and give it the --initial-cluster and ` +
  '--initial-cluster-state=existing that this prints';

/** How a server would found a new cluster on an empty data directory; null if it would not, or if nothing says so. */
export function foundingOf({ settings, program }: ToldSettings): Founding | null {
  if (program === 'etcd' || (program === undefined && first(settings, ...ETCD_SETTINGS) !== null)) {
    if (first(settings, 'initial-cluster-state') === 'existing') return null;
    const names = (first(settings, 'initial-cluster') ?? '').split(',').map((entry) => entry.split('=')[0]);
    const isAlone = new Set(names).size === 1 && first(settings, 'discovery', 'discovery-srv') === null;
    return { what: foundsWords(isAlone), fix: ETCD_FIX };
  }
  const flag = ['bootstrap', 'cluster-init'].find((name) => settings.get(name) === 'true');
  if (flag !== undefined) return { what: foundsWords(true), fix: `${IF_FORMER}, and remove ${flag} from its settings` };
  const expected = Number(first(settings, 'bootstrap-expect') ?? 0);
  if (!(expected > 0)) return null;
  return { what: foundsWords(expected === 1), fix: `${IF_FORMER}, and remove bootstrap_expect from its settings` };
}

function foundsWords(isAlone: boolean): string {
  return isAlone
    ? 'founds a new, empty cluster of its own'
    : 'founds a new, empty cluster if enough other servers are without data too';
}
