import { UnknownStoreError } from '../../engine/errors.ts';
import { command, type Command, placeholder } from '../../engine/model/command.ts';
import type { RankedBackup } from '../../engine/model/pick-report.ts';
import type { OpenedMember } from '../../engine/places/open.ts';
import { scratchRoom } from '../../engine/places/unpack-room.ts';
import { STORES } from '../../engine/products/index.ts';
import type { VerifyOptions } from '../../engine/disk/snapshots/reader.ts';
import type { Backup } from '../../engine/workflows/recover/pick/backups.ts';
import { UNVERIFIED } from '../../engine/workflows/recover/restore/restore.ts';
import { isBackupFile } from '../../engine/workflows/snapshot/backups.ts';
import { verifySnapshotPath } from '../../engine/workflows/snapshot/index.ts';
import type { EncryptionFlagValues } from '../flags/encryption.ts';

/** Verifies the places that are snapshot files, and returns them apart from the others. */
export async function separateBackups(
  opened: readonly OpenedMember[],
  options: VerifyOptions,
): Promise<{ members: OpenedMember[]; backups: Backup[] }> {
  const members: OpenedMember[] = [];
  const backups: Backup[] = [];
  for (const place of opened) {
    const isBackup =
      place.kind === 'unreadable' && place.error instanceof UnknownStoreError && (await isBackupFile(place.path));
    const { reports = [] } = isBackup
      ? await verifySnapshotPath(place.path, { ...options, makeRoom: scratchRoom })
      : {};
    const [report] = reports;
    if (report === undefined || reports.length > 1) members.push(place);
    else backups.push({ label: place.label, report });
  }
  return { members, backups };
}

/** The command that previews the restore of a backup. */
export function restoreBackup({ path, format, verdict }: RankedBackup, keys: EncryptionFlagValues): Command {
  const needsIdentity = STORES.some(({ snapshots }) => snapshots?.formats[format] && snapshots.restoreNeedsIdentity);
  return command('snapshot restore', [path], {
    into: 'restored',
    ...(needsIdentity && { id: placeholder('server id'), address: [placeholder('host:port')] }),
    ...keys,
    ...(verdict === 'unverifiable' && { override: UNVERIFIED }),
  });
}
