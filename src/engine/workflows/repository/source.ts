// The running cluster and the member that are backed up.
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import type { LogTail, ReplayRules } from '../../disk/replay.ts';
import type { LiveCluster } from '../../live/cluster.ts';
import type { StatusReader } from '../../live/endpoint-state.ts';
import { unlessFailed } from '../../live/failures.ts';
import { withScratch } from '../../live/servers/child-server.ts';
import type { Progress } from '../../model/reading.ts';
import { loadReaders } from '../../products/index.ts';
import type { Product } from '../../products/product.ts';
import { readPermitted } from '../../system/permission.ts';
import { otherHistory } from '../replay/proof.ts';
import { identifyProduct } from '../replay/sources.ts';
import { type ComparedMember, compareOrigin } from '../snapshot/against.ts';
import { type DownloadedSnapshot, downloadSnapshot } from '../snapshot/save.ts';
import type { Chunks } from './object-store.ts';

export const STATUS_MS = 3000;

export interface BackedUpCluster extends Pick<StatusReader, 'ask'> {
  readonly kind: string;
  readonly endpoints: readonly string[];
  /** Empty if the credentials may only take snapshots. */
  readAddresses(): Promise<string[]>;
  /** Takes a snapshot and decodes all of it. Its content can be read until `work` has ended. */
  withSnapshot<T>(work: (taken: DownloadedSnapshot, read: () => Chunks) => Promise<T>): Promise<T>;
}

export function toBackedUpCluster(
  { cluster, endpoints, ask }: { cluster: LiveCluster } & Pick<BackedUpCluster, 'endpoints' | 'ask'>,
  options: { scratch?: string | undefined; timeoutMs?: number | undefined; progress?: Progress },
): BackedUpCluster {
  return {
    kind: cluster.kind,
    endpoints,
    ask,
    async readAddresses() {
      const list = await unlessFailed(cluster.memberList({ timeoutMs: STATUS_MS }));
      return list?.members.flatMap(({ addresses }) => addresses) ?? [];
    },
    withSnapshot: (work) =>
      withScratch(options.scratch ?? os.tmpdir(), 'snapshot', async (scratch) => {
        const file = path.join(scratch, 'snapshot');
        const taken = await downloadSnapshot(cluster, file, { ...options, isThorough: true });
        return work(taken, () => fs.createReadStream(file));
      }),
  };
}

/** The data directory of a running member. It is never written to, and its files are not locked. */
export interface ShippedMember {
  readonly directory: string;
  readonly product: Pick<Product, 'name' | 'title'>;
  readonly rules: ReplayRules;
  readonly tail: LogTail;
  /** Looks only at which files the directory has. @throws {InspectorError} If it no longer holds data. */
  detect(): void;
  /**
   * Reads the directory, and compares it with the snapshot if one is given.
   * @throws {InspectorError} If it cannot be read. @throws {RefusedError} `other-history`.
   */
  check(snapshot?: DownloadedSnapshot): Promise<void>;
}

/** @throws {InspectorError} If the directory holds no data of a product whose log can be shipped. */
export async function openMember(directory: string, walDir: string | undefined): Promise<ShippedMember> {
  const place = walDir === undefined ? {} : { walDir };
  const options = { depth: 'log', ...place } as const;
  const { readerFor } = await loadReaders();
  const read = (): ComparedMember => ({
    directory,
    reading: readPermitted(() => readerFor(directory, directory, options).read(directory, options)),
  });
  const product = identifyProduct({ snapshots: [], members: [read()] });
  const rules = await product.data.loadReplayRules();
  return {
    directory,
    product,
    rules,
    tail: rules.openTail(directory, place),
    detect: () => void readPermitted(() => readerFor(directory, directory, options)),
    async check(snapshot) {
      const member = read();
      if (snapshot === undefined || compareOrigin(snapshot.report, snapshot.origin, member).sameness !== 'other')
        return;
      // The files of a running server can be misread once.
      const compared = compareOrigin(snapshot.report, snapshot.origin, read());
      if (compared.sameness === 'other')
        throw otherHistory(`${directory} is not of the cluster at the endpoint: ${compared.why}`);
    },
  };
}
