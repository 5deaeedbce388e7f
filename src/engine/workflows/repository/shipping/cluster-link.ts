// The connection of a process that runs for months, while hosts, tokens and certificates come and go.
import { InspectorError } from '../../../errors.ts';
import type { HostData } from '../../../sites/data/shape.ts';
import { resultOrError } from '../../../live/failures.ts';
import type { ClusterHealth } from '../../../live/gauges.ts';
import type { StatusReader } from '../../../live/status-reader.ts';
import type { BackedUpCluster } from '../source.ts';

const CHECK_CREDENTIALS_MS = 2000;
/** The pause between two connections doubles from the first to the second, and is the first again after a quiet spell. */
const FIRST_PAUSE_MS = 3000;
const MAX_PAUSE_MS = 30_000;
const LOOK_FOR_HOSTS_MS = 60_000;
/** Certificates and settings on the hosts change without a sign on this machine. */
const MAX_AGE_MS = 3_600_000;

export interface WatchedCluster extends BackedUpCluster, Pick<StatusReader, 'askCommit' | 'renewToken'> {
  /** Empty if only endpoints were named. */
  readonly servers: readonly { readonly endpoint: string; readonly data: HostData }[];
  /** Why each of the other hosts could not be used. */
  readonly unusable: readonly InspectorError[];
  readonly token: string | null;
  /** `failure` says why the members could not be listed. Absent where nobody watches the health. */
  readonly readHealth?: () => Promise<ClusterHealth & { readonly failure: InspectorError | null }>;
  /** Whether the files on this machine now hold other credentials than this connection uses. */
  hasNewCredentials(): boolean;
  close(): Promise<void>;
}

interface Connected {
  readonly cluster: WatchedCluster;
  readonly openedAt: number;
  users: number;
  checkedAt: number;
  isSuspect: boolean;
}

/** A connection that is not closed before this is disposed of. */
export interface Borrowed extends Disposable {
  readonly cluster: WatchedCluster;
  /** Asks for a new connection, with credentials that are read again. */
  suspect(): void;
}

/** A new connection is opened beside the old one, which serves until then. */
export class ClusterLink {
  /** Why the last new connection could not be opened. */
  failure: InspectorError | null = null;
  private current: Connected | null = null;
  private readonly all = new Set<Connected>();
  private opening: Promise<Connected | InspectorError> | null = null;
  private openedAt = -Infinity;
  private pauseMs = FIRST_PAUSE_MS;
  private isClosed = false;

  constructor(private readonly connect: () => Promise<WatchedCluster>) {}

  /** For a connection that its caller has opened, and closes. */
  static fixed(cluster: BackedUpCluster & Pick<StatusReader, 'askCommit'>): ClusterLink {
    const watched = {
      ...cluster,
      servers: [],
      unusable: [],
      token: null,
      hasNewCredentials: () => false,
      async close() {},
    };
    return new ClusterLink(async () => watched);
  }

  get isOpen(): boolean {
    return this.current !== null;
  }

  get unusable(): readonly InspectorError[] {
    return this.current?.cluster.unusable ?? [];
  }

  /** @throws {InspectorError} If no connection could be opened yet. */
  async borrow(): Promise<Borrowed> {
    if (this.current === null || this.isOutdated(this.current)) this.opening ??= this.open();
    const connected = this.current ?? (await (this.opening as Promise<Connected | InspectorError>));
    if (connected instanceof InspectorError) throw connected;
    connected.users += 1;
    return {
      cluster: connected.cluster,
      suspect: () => void (connected.isSuspect = true),
      [Symbol.dispose]: () => {
        connected.users -= 1;
        void this.closeUnused();
      },
    };
  }

  async close(): Promise<void> {
    this.isClosed = true;
    await this.closeUnused();
  }

  private isOutdated(connected: Connected): boolean {
    const now = performance.now();
    if (this.isClosed || now - connected.checkedAt < CHECK_CREDENTIALS_MS) return false;
    connected.checkedAt = now;
    const { cluster } = connected;
    const pausedMs = now - this.openedAt;
    if (cluster.hasNewCredentials()) return this.failure === null || pausedMs > this.pauseMs;
    const maxAgeMs = cluster.unusable.length > 0 ? LOOK_FOR_HOSTS_MS : MAX_AGE_MS;
    return pausedMs > this.pauseMs && (connected.isSuspect || now - connected.openedAt > maxAgeMs);
  }

  private async open(): Promise<Connected | InspectorError> {
    const wasQuiet = performance.now() - this.openedAt >= 2 * MAX_PAUSE_MS;
    const cluster = await resultOrError(this.connect());
    this.opening = null;
    this.openedAt = performance.now();
    this.pauseMs = wasQuiet ? FIRST_PAUSE_MS : Math.min(MAX_PAUSE_MS, 2 * this.pauseMs);
    if (cluster instanceof InspectorError) return (this.failure = cluster);
    this.failure = null;
    this.current = { cluster, openedAt: this.openedAt, checkedAt: this.openedAt, users: 0, isSuspect: false };
    this.all.add(this.current);
    void this.closeUnused();
    return this.current;
  }

  private async closeUnused(): Promise<void> {
    const unused = [...this.all].filter((each) => this.isClosed || (each !== this.current && each.users === 0));
    for (const each of unused) this.all.delete(each);
    await Promise.allSettled(unused.map(({ cluster }) => cluster.close()));
  }
}
