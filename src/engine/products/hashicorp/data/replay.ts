import { readAppendTime, type ReplayJob, type ReplayRules } from '../../../disk/replay.ts';
import { RefusedError } from '../../../errors.ts';
import { type Finding, finding } from '../../../model/finding.ts';
import type { EntryDecoder, ReplicatedEntry } from '../../../model/reading.ts';
import { decodeConsulEntry, decodeNomadEntry, decodeVaultEntry } from '../disk/commands.ts';
import { changesUnsealKeys, listKeyChanges } from '../disk/vault-key-changes.ts';
import type { HashicorpKind } from '../live/api.ts';
import { planAdvance } from '../recover/vault-advance.ts';
import { toRestoredCommand } from '../recover/vault-leader.ts';
import { readState } from '../snapshot/read-state.ts';
import { openRemoteTail, openTail } from './tail.ts';

const DECODERS: Readonly<Record<HashicorpKind, EntryDecoder>> = {
  consul: decodeConsulEntry,
  nomad: decodeNomadEntry,
  vault: decodeVaultEntry,
};

export function replayRules(kind: HashicorpKind): ReplayRules {
  return {
    // A write to a versioned secret, for example, stores the version and then its metadata.
    splitsCalls: kind === 'vault',
    skipsIndexAtRestore: true,
    toRestoredCommand: kind === 'vault' ? toRestoredCommand : null,
    readTime: readAppendTime,
    // A restore and a recovery with peers.json both leave a gap in the log, which already ends its history.
    needsSnapshot: (entry) => kind === 'vault' && changesUnsealKeys(entry),
    isUndecodable: (entry) => isUndecodable(kind, entry),
    listKeyChanges: kind === 'vault' ? listKeyChanges : null,
    compareWithLog: null,
    review: async (job) => (kind === 'vault' ? reviewVaultLog(job) : []),
    apply: null,
    openTail,
    openRemoteTail: (files, { dataDir }) => openRemoteTail(kind, files, dataDir),
  };
}

function isUndecodable(kind: HashicorpKind, entry: ReplicatedEntry): boolean {
  const place = { type: 'entry', file: '', byteOffset: 0, bytes: entry.data.length } as const;
  return DECODERS[kind]({ ...entry, ...place }).undecodable === true;
}

/** @throws {RefusedError} `unseal-keys-changed`, if no key would open the result. */
async function reviewVaultLog({ base, log }: Pick<ReplayJob, 'base' | 'log'>): Promise<Finding[]> {
  const changes = listKeyChanges(log.entries());
  const [first, last] = [changes[0], changes.at(-1)];
  const refuse = (reason: string, from: number): RefusedError =>
    new RefusedError(
      'unseal-keys-changed',
      reason,
      `Use a later snapshot, or stop before it with --until ${from - 1} and unseal with the former keys`,
    );
  if (last?.to === null)
    throw refuse(`the replay ends inside a change of the unseal keys, which begins at entry ${last.from}`, last.from);
  const advance =
    base &&
    (await planAdvance({
      after: base.report.index ?? 0,
      log,
      readState: (write) => readState(base.file, write, undefined),
    }));
  const findings: Finding[] = [];
  if (typeof advance === 'string') {
    if (first !== undefined)
      throw refuse(`the unseal keys were changed at entry ${first.from}, and ${advance}`, first.from);
    const message = `the server may apply a transaction that the cluster rejected, because one began before the snapshot, and ${advance}`;
    findings.push(finding('transaction-in-doubt', 'warn', message, { fix: 'Use another snapshot if there is one' }));
  }
  for (const entry of log.entries()) {
    if (!isUndecodable('vault', entry)) continue;
    const message = `entry ${entry.index} cannot be decoded, so it may have changed the unseal keys`;
    const fix = `If the server stays sealed, stop before it with --until ${entry.index - 1}`;
    return [...findings, finding('undecodable-entry', 'warn', message, { fix })];
  }
  return findings;
}
