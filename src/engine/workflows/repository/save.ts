import crypto from 'node:crypto';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { RefusedError } from '../../errors.ts';
import type { LiveCluster } from '../../live/cluster.ts';
import type { StatusReader } from '../../live/endpoint-state.ts';
import { unlessFailed } from '../../live/failures.ts';
import { withScratch } from '../../live/servers/child-server.ts';
import type { Progress } from '../../model/reading.ts';
import { type DownloadedSnapshot, downloadSnapshot } from '../snapshot/save.ts';
import {
  FORMAT,
  nameByTime,
  type Backup,
  readCatalog,
  recordName,
  type SnapshotRecord,
  SNAPSHOTS,
  tagCluster,
} from './catalog.ts';
import { encryptTo } from './encryption.ts';
import type { ObjectStore } from './object-store.ts';

const ASK_MS = 3000;

/** A running cluster that is backed up. */
export interface BackedUpCluster extends Pick<StatusReader, 'ask'> {
  readonly cluster: LiveCluster;
  readonly endpoints: readonly string[];
}

export interface SaveOptions {
  /** By default, those of the newest snapshot, so that an encrypted repository stays encrypted. */
  readonly recipients: readonly string[] | undefined;
  readonly overrides: readonly string[];
  readonly scratch?: string | undefined;
  readonly timeoutMs?: number | undefined;
  readonly progress?: Progress;
  /** Set by a shipper. It checks the snapshot against its member, and the snapshot then begins a history. */
  readonly checkForHistory?: (snapshot: DownloadedSnapshot) => Promise<void>;
}

/** Takes a snapshot, decodes all of it, and stores it. @throws {RefusedError} `other-cluster`. */
export async function saveToRepository(store: ObjectStore, source: BackedUpCluster, options: SaveOptions) {
  const [newest] = (await readCatalog(store)).backups;
  const recipients = [...(options.recipients ?? newest?.record.recipients ?? [])];
  const encrypt = await encryptTo(recipients);
  const { clusterId, addresses } = await identifyCluster(source);
  return withScratch(options.scratch ?? os.tmpdir(), 'snapshot', async (scratch) => {
    const taken = await downloadSnapshot(source.cluster, path.join(scratch, 'snapshot'), {
      ...options,
      isThorough: true,
    });
    const { index, term, state, confState } = taken.report;
    const members = [...(confState?.voters ?? []), ...(confState?.learners ?? [])];
    const identity = {
      product: source.cluster.kind,
      clusterId,
      members,
      addresses: [...new Set([...addresses, ...(taken.origin.addresses ?? [])])],
    };
    if (newest !== undefined && !options.overrides.includes('other-cluster')) {
      refuseStranger(identity, newest.record, store);
      refuseEmptySuccessor(taken, newest, store);
    }
    await options.checkForHistory?.(taken);

    const name = nameByTime(taken.takenAtMs);
    const object = `${SNAPSHOTS}/${name}.snap${recipients.length === 0 ? '' : '.age'}`;
    const hash = crypto.createHash('sha256');
    let bytes = 0;
    async function* measured(): AsyncGenerator<Uint8Array> {
      for await (const chunk of await encrypt(fs.createReadStream(taken.path))) {
        hash.update(chunk);
        bytes += chunk.length;
        options.progress?.(bytes, taken.bytes, object);
        yield chunk;
      }
    }
    await store.put(object, measured());
    const record: SnapshotRecord = {
      format: FORMAT,
      object,
      bytes,
      sha256: hash.digest('hex'),
      recipients,
      takenAt: new Date(taken.takenAtMs).toISOString(),
      ...identity,
      index: index ?? 0,
      term,
      revision: state?.revision ?? null,
      history: options.checkForHistory === undefined ? null : `${name}-${tagCluster({ clusterId, recipients })}`,
    };
    await store.put(recordName(record), [Buffer.from(`${JSON.stringify(record, null, 2)}\n`)]);
    return { record, taken };
  });
}

/** Credentials that may only take snapshots show neither the id nor the addresses. */
async function identifyCluster({ cluster, endpoints, ask }: BackedUpCluster) {
  const [list, ...states] = await Promise.all([
    unlessFailed(cluster.memberList({ timeoutMs: ASK_MS })),
    ...endpoints.map((endpoint) => ask(endpoint, ASK_MS)),
  ]);
  return {
    clusterId: states.find(({ state, clusterId }) => state === 'serving' && clusterId !== null)?.clusterId ?? null,
    addresses: list?.members.flatMap(({ addresses }) => addresses) ?? [],
  };
}

type Identity = Pick<SnapshotRecord, 'product' | 'clusterId' | 'members' | 'addresses'>;

/** A restore gives a cluster new ids, so one that runs at the same addresses counts as the same. */
function refuseStranger(own: Identity, known: Identity, { location }: ObjectStore): void {
  const shares = (field: 'members' | 'addresses'): boolean => own[field].some((each) => known[field].includes(each));
  const hasOtherId = own.clusterId !== null && known.clusterId !== null && own.clusterId !== known.clusterId;
  if (own.product === known.product && (shares('addresses') || (shares('members') && !hasOtherId))) return;
  throw new RefusedError(
    'other-cluster',
    `${location} holds the backups of the ${known.product} cluster ${known.clusterId ?? `of ${known.members.join(', ')}`}, and this is another one`,
    'Give each cluster its own repository. If this one has replaced the other, add --override other-cluster once',
  );
}

/**
 * Servers that lost their disks can found a new cluster with the same addresses and ids. Its backup would become the
 * newest, and in time replace the real ones. A restore keeps either the index or the revision.
 */
function refuseEmptySuccessor({ report }: DownloadedSnapshot, known: Backup, { location }: ObjectStore): void {
  const [index, revision] = [report.index ?? 0, report.state?.revision ?? 0];
  if (index >= known.lastIndex / 2 || revision > Math.max(1, (known.record.revision ?? 0) / 2)) return;
  throw new RefusedError(
    'other-cluster',
    `the cluster seems to have started again without its data: it is at entry ${index}, and ${location} reaches entry ${known.lastIndex}`,
    'Restore it from the repository. If its present data is what you want to back up, add --override other-cluster once',
  );
}
