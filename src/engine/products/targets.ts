import { RefusedError } from '../errors.ts';
import type { TargetKind } from '../model/plan.ts';
import { etcdAppendTarget } from './etcd/recover/append.ts';
import { etcdRebuildTarget } from './etcd/recover/rebuild.ts';
import { peersJsonTarget } from './hashicorp/recover/peers-json.ts';
import { raftAddressesTarget } from './hashicorp/recover/raft-addresses.ts';
import { raftAppendTarget } from './hashicorp/recover/raft-append.ts';
import { raftSnapshotTarget } from './hashicorp/recover/raft-snapshot.ts';
import { nativeTarget } from './embedded/recover/target.ts';
import type { RecoveryTarget, SourceDirectory } from '../disk/recovery-target.ts';

/** Every store that can be made a cluster of one, in the order they are asked. */
export const TARGETS: readonly RecoveryTarget[] = [
  etcdAppendTarget,
  etcdRebuildTarget,
  peersJsonTarget,
  raftSnapshotTarget,
  raftAppendTarget,
  raftAddressesTarget,
  nativeTarget,
];

/** @throws {RefusedError} `no-target` when nothing can rebuild this store. */
export function targetFor(source: SourceDirectory): RecoveryTarget {
  const found = TARGETS.find((target) => target.serves(source));
  if (found !== undefined) return found;
  throw new RefusedError(
    'no-target',
    `a ${source.reading.report.store} store of this layout cannot be rebuilt`,
    'inspect stores lists what can be read; its own tools may be able to',
  );
}

export function targetOfKind(kind: TargetKind): RecoveryTarget {
  const found = TARGETS.find((target) => target.kinds.includes(kind));
  if (found !== undefined) return found;
  throw new RefusedError(
    'no-target',
    `this version does not know plans of kind ${kind}`,
    'Use the version that made the plan',
  );
}
