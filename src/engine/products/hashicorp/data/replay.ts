import { readAppendTime, type ReplayedLog, type ReplayRules } from '../../../disk/replay.ts';
import { RefusedError } from '../../../errors.ts';
import { type Finding, finding } from '../../../model/finding.ts';
import type { ReplicatedEntry } from '../../../model/reading.ts';
import { chunkOf } from '../disk/raft-log.ts';
import { UNSEAL_KEYS } from '../disk/vault-file.ts';
import { decodeVaultCommand, listWrites, type VaultCommand } from '../disk/vault-operations.ts';
import type { HashicorpKind } from '../live/api.ts';
import { toRestoredCommand } from '../recover/vault-leader.ts';
import { openRemoteTail, openTail } from './tail.ts';

export function replayRules(kind: HashicorpKind): ReplayRules {
  return {
    // A write to a versioned secret, for example, stores the version and then its metadata.
    splitsCalls: kind === 'vault',
    skipsIndexAtRestore: true,
    toRestoredCommand: kind === 'vault' ? toRestoredCommand : null,
    readTime: readAppendTime,
    // A restore and a recovery with peers.json both leave a gap in the log, which already ends its history.
    needsSnapshot: (entry) => kind === 'vault' && changesUnsealKeys(decodeWholeCommand(entry)),
    compareWithLog: null,
    review: async ({ log }) => (kind === 'vault' ? reviewVaultLog(log) : []),
    apply: null,
    openTail,
    openRemoteTail: (files, { dataDir }) => openRemoteTail(kind, files, dataDir),
  };
}

/** Returns null for an entry that holds no command, or a part of one. The unseal keys are too small to be split. */
function decodeWholeCommand(entry: ReplicatedEntry): VaultCommand | string | null {
  return entry.kind === 'command' && (chunkOf(entry)?.parts ?? 1) === 1 ? decodeVaultCommand(entry.data) : null;
}

function changesUnsealKeys(command: VaultCommand | string | null): command is VaultCommand {
  return (
    command !== null && typeof command !== 'string' && listWrites(command).some(({ key }) => UNSEAL_KEYS.includes(key))
  );
}

/** @throws {RefusedError} `unseal-keys-changed`. For OpenBao that is a warning, because a single server does restore. */
function reviewVaultLog(log: ReplayedLog): Finding[] {
  let unknown: Finding | undefined;
  let rekey: Finding | undefined;
  for (const entry of log.entries()) {
    const command = decodeWholeCommand(entry);
    const stopBefore = `stop before it with --until ${entry.index - 1}`;
    if (typeof command === 'string') {
      const message = `entry ${entry.index} cannot be decoded (${command}), so it may have changed the unseal keys`;
      unknown ??= finding('undecodable-entry', 'warn', message, { fix: `If the server stays sealed, ${stopBefore}` });
    } else if (changesUnsealKeys(command)) {
      const change = `the unseal keys were changed at entry ${entry.index}`;
      const fix = `Use a later snapshot, or ${stopBefore} and unseal with the former keys`;
      if (!command.isOpenBao)
        throw new RefusedError('unseal-keys-changed', `${change}, and Vault needs them before it applies its log`, fix);
      const message = `${change}. The restored server needs the former keys once, and all servers then need the new ones`;
      rekey ??= finding('unseal-keys-changed', 'warn', message, { fix });
    }
  }
  return [rekey, unknown].filter((each) => each !== undefined);
}
