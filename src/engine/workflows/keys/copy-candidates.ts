// Finds what is to be put back by asking a contained copy, for the products whose data only their server can read.
import { toKey } from '../../disk/keys.ts';
import { InspectorError } from '../../errors.ts';
import { unlessFailed } from '../../live/failures.ts';
import type { ObjectAccess, ObjectSelection, SearchNotes } from '../../live/objects.ts';
import type { StateAsOf } from '../../model/state-as-of.ts';
import {
  type ContainedCopy,
  type ContainedCopyOptions,
  withContainedCopy,
} from '../../operations/rehearse/contained-copy.ts';
import type { Candidate } from './candidates.ts';
import { checkProduct, type Origin, type Target } from './target.ts';
import { ValueStore } from '../../sites/paths/value-store.ts';

export interface CopyRequest extends ContainedCopyOptions {
  readonly selection: ObjectSelection;
  /** Replaces the token of the options. It is called once the copy is unsealed. */
  readonly readCopyToken?: (() => string | null) | undefined;
}

export interface CopyCandidates extends SearchNotes, Pick<ContainedCopy, 'asOf'> {
  readonly candidates: readonly Candidate[];
  readonly origin: Origin;
  /** Another spelling of a selection that matches nothing, under which the backup holds something. */
  readonly meant: ObjectSelection | null;
}

/** The copy has ended when this returns, so it never runs while the cluster is changed. */
export function findInCopy(request: CopyRequest, target: Target): Promise<CopyCandidates> {
  return withContainedCopy({ ...request, checkProduct: (product) => checkProduct(product, target) }, (copy) =>
    searchCopy(copy, request, target).catch((error: unknown) => {
      if (error instanceof InspectorError) error.message += ' (in the copy of the backup)';
      throw error;
    }),
  );
}

async function findMeant(objects: ObjectAccess, selection: ObjectSelection, asOf: StateAsOf) {
  for (const other of objects.respell(selection)) {
    const notes = await unlessFailed(objects.search(other, asOf, () => undefined));
    if (notes && notes.places.length + notes.deleted.length > 0) return other;
  }
  return null;
}

async function searchCopy(copy: ContainedCopy, request: CopyRequest, target: Target): Promise<CopyCandidates> {
  const { product, connection, snapshot, asOf } = copy;
  const { selection, readCopyToken, progress } = request;
  checkProduct(product, target);
  const cluster = await product.connect({ ...connection, ...(readCopyToken && { token: readCopyToken() }) });
  try {
    const objects = cluster.objects?.();
    if (objects == null) throw new RangeError(`${product.title} has no objects`);
    const values = new ValueStore();
    const candidates: Candidate[] = [];
    const notes = await objects.search(selection, asOf, ({ key, value, version, attachment, isLeased, isLast }) => {
      candidates.push({
        change: {
          key: toKey(key),
          content: { value: values.keep(value), lease: isLeased === true ? 'lock' : null },
          source: version === null ? 'the backup' : `version ${version} in the backup`,
          revision: version,
          index: null,
          position: asOf.index ?? 0,
          user: null,
          outcome: 'stored',
        },
        ...(attachment && { attachment: values.keep(attachment) }),
        isLast,
        object: null,
        createdAt: 0,
        isRecreated: false,
        doomedAt: null,
        deletedAt: null,
      });
      progress?.(0, 0, `${candidates.length} keys read from the copy`);
    });
    const meant = candidates.length + notes.deleted.length === 0 ? await findMeant(objects, selection, asOf) : null;
    // A name from the settings is that of the copy, and not of its original.
    const clusterId = product.data?.clusterIdFrom === 'data' ? (await objects.identify()).clusterId : null;
    const voters = (snapshot.confState?.voters ?? []).flatMap((id) => [id, ...(snapshot.peerAddresses?.[id] ?? [])]);
    return { ...notes, candidates, meant, asOf, origin: { path: request.file, clusterId, voters } };
  } finally {
    await cluster.close();
  }
}
