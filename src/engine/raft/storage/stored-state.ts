import type { HardState } from '../core/entry.ts';
import { chainHex, EMPTY_CHAIN } from '../native/chain-hash.ts';
import { TAIL_COPY_KEY, TAIL_DATABASE } from '../native/layout.ts';
import type { Keyring } from '../native/keyring.ts';
import { decodeFormat, decodeIdentity, decodeSnapshotNames } from '../native/named-records.ts';
import { decodeHardState, decodeIncarnation, decodePosition, type ChainPosition } from '../native/position-records.ts';
import { StorageDamagedError } from '../ports/damage.ts';
import type { KvReader } from '../ports/kv-store.ts';
import type { NamedSnapshot, StoredState } from '../ports/storage.ts';
import type { LogExtent } from './log-edit.ts';
import { walkLog, type WalkedLog } from './log-walk.ts';
import { readMeta, readRecord, readRecoveries } from './meta.ts';

/** The contents of a verified store. */
interface CheckedStore extends StoredState {
  /** The stored value, from the previous start. */
  readonly incarnation: number;
  readonly extent: LogExtent & { readonly firsts: number[] };
}

/**
 * Reads and verifies a whole store without changing it. Without `keys`, encrypted entries are checked by their
 * checksums.
 * @throws {StorageDamagedError} At the first inconsistency.
 */
export function readStore(reader: KvReader, keys: Keyring | null = null): CheckedStore {
  if (reader.databases().length === 0)
    throw new StorageDamagedError('record-missing', 'raft', 'the store is empty: no member was ever set up here');
  readMeta(reader, 'format', decodeFormat);
  const identity = readMeta(reader, 'identity', decodeIdentity);
  const hardState = readMeta(reader, 'hardState', decodeHardState);
  const incarnation = readMeta(reader, 'incarnation', decodeIncarnation);
  const snapshots = readMeta(reader, 'snapshots', decodeSnapshotNames);
  readRecoveries(reader);
  const base = readMeta(reader, 'base', (bytes) => decodePosition('base', bytes));
  const tail = readTail(reader);
  if (base.index === 0 && (base.term !== 0 || Buffer.compare(base.chainHash, EMPTY_CHAIN) !== 0))
    throw new StorageDamagedError(
      'record-invalid',
      'raft/meta/base',
      'a log from the first entry on has a term or chain hash before it',
    );
  const walked = walkLog(reader, base, new Set(snapshots.map((snapshot) => snapshot.index)), keys);
  checkTail(tail, walked);
  checkSnapshots(snapshots, base, walked);
  checkHardState(hardState, walked, snapshots);
  const newest = snapshots[0]?.configuration;
  const configurations =
    newest === undefined
      ? walked.configurations
      : [newest, ...walked.configurations.filter((placed) => placed.index > newest.index)];
  return {
    identity,
    incarnation,
    hardState,
    snapshots,
    extent: { base, tail: walked.tail, firsts: walked.firsts },
    log: walked.outline,
    configurations,
  };
}

function readTail(reader: KvReader): ChainPosition {
  const decode = (bytes: Uint8Array): ReturnType<typeof decodePosition> => decodePosition('tail', bytes);
  const tail = readMeta(reader, 'tail', decode);
  const copy = readRecord(reader, TAIL_DATABASE, TAIL_COPY_KEY, decode);
  if (!isSamePosition(tail, copy))
    throw new StorageDamagedError(
      'tail-differs',
      'raft/meta/tail',
      `it says ${describe(tail)}, its copy ${describe(copy)}`,
    );
  return tail;
}

function checkTail(tail: ChainPosition, walked: WalkedLog): void {
  if (isSamePosition(tail, walked.tail)) return;
  const rule = tail.index > walked.tail.index ? 'tail-lost' : 'tail-differs';
  throw new StorageDamagedError(
    rule,
    'raft/meta/tail',
    `the log ends at ${describe(walked.tail)}, the tail descriptor says ${describe(tail)}`,
  );
}

function checkHardState(hardState: HardState, walked: WalkedLog, snapshots: readonly NamedSnapshot[]): void {
  const { tail } = walked;
  const damaged = (rule: string, problem: string): StorageDamagedError =>
    new StorageDamagedError(rule, 'raft/meta/hard-state', problem);
  if (hardState.commit > tail.index)
    throw damaged('commit-beyond-log', `commit index ${hardState.commit}, the log ends at ${tail.index}`);
  if (hardState.term < tail.term)
    throw damaged('term-below-log', `term ${hardState.term}, the last entry has term ${tail.term}`);
  const newest = snapshots[0];
  if (newest !== undefined && hardState.commit < newest.index)
    throw damaged('commit-below-snapshot', `commit index ${hardState.commit}, snapshot ${newest.id} covers more`);
}

function checkSnapshots(snapshots: readonly NamedSnapshot[], base: ChainPosition, walked: WalkedLog): void {
  const damaged = (rule: string, problem: string): Error =>
    new StorageDamagedError(rule, 'raft/meta/snapshots', problem);
  if (snapshots.length === 0 && base.index > 0)
    throw damaged('snapshot-missing', `the log begins at entry ${base.index + 1} and no snapshot is named`);
  for (const snapshot of snapshots) {
    if (snapshot.index < base.index)
      throw damaged('snapshot-gap', `snapshot ${snapshot.id} ends before the log begins, at entry ${base.index + 1}`);
    if (snapshot.index > walked.tail.index)
      throw damaged(
        'snapshot-beyond-log',
        `snapshot ${snapshot.id} covers more than the log, which ends at ${walked.tail.index}`,
      );
    const position = walked.positions.get(snapshot.index);
    if (position?.term !== snapshot.term || chainHex(position.chainHash) !== snapshot.chainHash) {
      throw damaged(
        'snapshot-differs',
        `snapshot ${snapshot.id} was taken from another log: term or chain hash at ${snapshot.index} differ`,
      );
    }
  }
}

function isSamePosition(a: ChainPosition, b: ChainPosition): boolean {
  return a.index === b.index && a.term === b.term && Buffer.compare(a.chainHash, b.chainHash) === 0;
}

function describe(position: ChainPosition): string {
  return `term ${position.term}, index ${position.index}, chain ${chainHex(position.chainHash)}`;
}
