// The part of doctor's examination that is cheap enough to repeat for months. It compares no states.
import type { InspectorError } from '../../../errors.ts';
import { type EndpointRow, lookAt } from '../../../cluster/endpoints.ts';
import type { LiveCluster } from '../../../live/cluster.ts';
import { unlessFailed } from '../../../live/failures.ts';
import type { ClusterHealth } from '../../../live/gauges.ts';
import type { MemberList } from '../../../live/member-list.ts';
import { productNamed } from '../../../products/index.ts';
import type { ClusterAccess } from './examine.ts';
import { withVitals } from './maintenance.ts';
import { type MemberVitals, readVitals, shownCertificates } from './probes.ts';

const ASK_MS = 5000;
/** Servers log each handshake that only reads their certificate, and their page of metrics is large. */
const SETTINGS_MS = 10 * 60_000;

/** What changes only with the configuration of a server. */
interface Settings {
  /** By the monotonic clock. */
  readonly readAt: number;
  readonly healthyIds: string;
  readonly certificateEnds: readonly number[];
  readonly vitals: readonly MemberVitals[];
}

export class HealthReader {
  private settings: Settings | null = null;

  constructor(
    private readonly cluster: LiveCluster,
    private readonly access: Omit<ClusterAccess, 'only'>,
  ) {}

  /** `failure` says why there is no member list. */
  async read(): Promise<ClusterHealth & { readonly failure: InspectorError | null }> {
    const { cluster } = this;
    const look = await lookAt(cluster, this.access, ASK_MS);
    const { list } = look;
    const sizes = list && cluster.maintenance?.().space({ timeoutMs: ASK_MS });
    const space = (sizes && (await unlessFailed(sizes))) ?? [];
    const lacksQuota = space.some(({ quotaBytes }) => quotaBytes === null);
    const { certificateEnds, vitals } = await this.readSettings(list, lacksQuota);
    const reported = (list?.members ?? []).flatMap(({ certificateEnds: at }) => (at ? Date.parse(at) : []));
    const ends = [...certificateEnds, ...reported];
    return {
      kind: cluster.kind,
      list,
      servers: look.rows.map(judgeServer),
      space: withVitals(space, vitals),
      certificateEndsMs: ends.length === 0 ? null : Math.min(...ends),
      failure: look.list === null ? look.error : null,
    };
  }

  /** They are read again early when a member has gone or come back, which may have been for new settings. */
  private async readSettings(list: MemberList | null, lacksQuota: boolean): Promise<Settings> {
    const { settings } = this;
    const healthy = (list?.members ?? []).filter((member) => member.healthy);
    const healthyIds = healthy
      .map(({ id }) => id)
      .toSorted()
      .join();
    if (settings?.healthyIds === healthyIds && performance.now() - settings.readAt < SETTINGS_MS) return settings;
    const { endpoints, tls, route } = this.access;
    const { parseVitals } = productNamed(this.cluster.kind).health;
    const peerUrls = (list?.members ?? []).flatMap(({ addresses }) => addresses);
    const [vitals, ...shown] = await Promise.all([
      list && lacksQuota && parseVitals ? readVitals(list, endpoints, parseVitals, tls, ASK_MS, route) : [],
      shownCertificates(endpoints, tls, ASK_MS, route),
      shownCertificates(peerUrls, null, ASK_MS, route),
    ]);
    const certificateEnds = shown.flat().flatMap(({ validToMs }) => validToMs ?? []);
    return (this.settings = { readAt: performance.now(), healthyIds, certificateEnds, vitals });
  }
}

function judgeServer({ host, endpoint, state }: EndpointRow): { name: string; isServing: boolean | null } {
  const isKnown = state !== 'unknown' && state !== 'denied';
  return { name: host ?? endpoint ?? '', isServing: isKnown ? state === 'serving' : null };
}
