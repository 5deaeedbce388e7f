// The running cluster that is backed up.
import fs from 'node:fs';
import path from 'node:path';
import type { LiveCluster } from '../../live/cluster.ts';
import type { Connection } from '../../live/connection.ts';
import { unlessFailed } from '../../live/failures.ts';
import type { LiveMember } from '../../live/member-list.ts';
import type { StatusReader } from '../../live/status-reader.ts';
import type { Progress } from '../../model/reading.ts';
import { type DownloadedSnapshot, downloadSnapshot, type SnapshotSource } from '../../operations/snapshot/save.ts';
import { productNamed } from '../../products/index.ts';
import { placesBeside } from '../../sites/record-places.ts';
import type { RecordPlace } from '../../sites/transport.ts';
import type { Chunks } from './object-store.ts';
import { withBackupScratch } from './scratch.ts';

export const STATUS_MS = 3000;
const READ_BYTES = 1 << 20;

export type RecordedServers = Parameters<typeof placesBeside>[0];

export interface BackedUpCluster extends Pick<StatusReader, 'ask'> {
  readonly kind: string;
  readonly endpoints: readonly string[];
  /** Empty if the credentials may only take snapshots. */
  readMembers(): Promise<readonly Pick<LiveMember, 'id' | 'addresses'>[]>;
  /** For the questions that only one product has. A drill, which wrote all the data itself, has none. */
  readonly reached?: Connection | undefined;
  /** See `ProductData.readClock`. Absent where the servers are reached in no way that shows their time. */
  readonly readClock?: ((endpoint: string, timeoutMs: number) => Promise<number | null>) | undefined;
  /** Where a recovery leaves its record beside the servers. Absent if only endpoints were named. */
  readonly findRecordPlaces?: (() => Promise<readonly RecordPlace[]>) | undefined;
  /** Takes a snapshot and decodes all of it. Its content can be read until `work` has ended. */
  withSnapshot<T>(work: (taken: DownloadedSnapshot, read: () => Chunks) => Promise<T>): Promise<T>;
}

export function toBackedUpCluster(
  {
    cluster,
    endpoints,
    ask,
    reached,
    hosts,
  }: { cluster: LiveCluster; hosts?: { readonly servers: RecordedServers } | null } & Pick<
    BackedUpCluster,
    'endpoints' | 'ask' | 'reached'
  >,
  options: { scratch?: string | undefined; timeoutMs?: number | undefined; progress?: Progress },
  source: SnapshotSource = cluster,
): BackedUpCluster {
  return {
    kind: cluster.kind,
    endpoints,
    ask,
    async readMembers() {
      const list = await unlessFailed(cluster.memberList({ timeoutMs: STATUS_MS }));
      return list?.members ?? [];
    },
    reached,
    readClock:
      reached &&
      (async (endpoint, timeoutMs) =>
        (await productNamed(cluster.kind).data?.readClock(reached, endpoint, timeoutMs)) ?? null),
    findRecordPlaces: hosts == null ? undefined : async () => (await unlessFailed(placesBeside(hosts.servers))) ?? [],
    withSnapshot: (work) =>
      withBackupScratch(options.scratch, 'snapshot', async (scratch) => {
        const file = path.join(scratch, 'snapshot');
        const taken = await downloadSnapshot(source, file, { ...options, isThorough: true });
        return work(taken, () => fs.createReadStream(file, { highWaterMark: READ_BYTES }));
      }),
  };
}
