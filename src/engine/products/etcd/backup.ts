import path from 'node:path';
import { RefusedError } from '../../errors.ts';
import { editBolt } from '../../formats/bbolt/write/edit.ts';
import { type BackupRules, UNUSED_ADDRESS } from '../../live/servers/rehearsal.ts';
import type { CheckLine } from '../../model/check-line.ts';
import { counted, showSize } from '../../model/measure-words.ts';
import { readImage } from './recover/restore.ts';
import { DEFAULT_QUOTA_BYTES } from './rehearsal.ts';

export const backupRules: BackupRules = {
  address: `http://${UNUSED_ADDRESS}`,

  async prepare({ directory, snapshot, user }) {
    const file = path.join(directory, 'member/snap/db');
    const { authEnabled, alarms, isKubernetes, bytes } = readImage(file);
    const limits: string[] = [];
    if (authEnabled && user == null) {
      editBolt(file, [{ bucket: 'auth', kind: 'set', items: [['authEnabled', Buffer.of(0)]] }]);
      limits.push(
        'Authentication is on in the snapshot, and was turned off in the copy. To test a login too, set ETCDCTL_USER',
      );
    }
    // The restore clears NOSPACE, and keeps all other alarms.
    if ((snapshot.parts.find(({ type }) => type === 'alarm')?.count ?? 0) > alarms.length)
      limits.push(
        'The snapshot was taken under the alarm NOSPACE, which a restore clears. With its old quota, etcd may raise it again',
      );
    if (bytes >= DEFAULT_QUOTA_BYTES)
      limits.push(`The database has ${showSize(bytes)}, so a restored etcd needs more than the default quota`);
    if (isKubernetes)
      limits.push('No API server read the data, and the revision was not bumped as it is in a real restore');
    return limits;
  },

  async checkState({ snapshot }, { cluster }, options) {
    const { revision = null, keys = null, hash = null } = snapshot.state ?? {};
    const contents = await cluster.contents?.(options);
    // Leases expire and their keys go as soon as the server leads, so the hash is taken at the snapshot's revision.
    const isUnchanged = contents?.revision === revision;
    const [found] = await (cluster.stateHashes?.(revision, options) ?? Promise.resolve([])).catch((error: unknown) => {
      // Older versions give no hash for the very revision that was compacted last.
      if (error instanceof RefusedError && error.rule === 'compacted') return [];
      throw error;
    });
    const checks: CheckLine[] = [];
    if (found !== undefined) {
      const ok = String(found.hash) === String(hash);
      const detail = `state hash ${found.hash} at revision ${revision}, ${ok ? 'as in the snapshot' : `the snapshot has ${hash}`}`;
      checks.push({ name: 'state', ok, detail });
    }
    const served = isUnchanged ? (contents?.keys ?? null) : null;
    if (served !== null) {
      const ok = served === keys;
      const detail = `${counted(served, 'key')}, ${ok ? 'as in the snapshot' : `the snapshot has ${keys}`}`;
      checks.push({ name: 'keys', ok, detail });
    }
    if (found !== undefined) return checks;
    const detail = `state hash: etcd gives none for revision ${revision}, which is compacted`;
    return [{ name: 'state', ok: null, detail, ...(served === null && { isUnread: true }) }, ...checks];
  },
};
