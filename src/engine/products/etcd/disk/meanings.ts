import type { Meanings } from '../../../model/meanings/meaning.ts';

export const ETCD_MEANINGS: Meanings = {
  'wal-end-missing': { uncounted: 'its newest log segment is full, and the next one is missing' },
  'db-page-bad': { isStateLost: true },
  'db-unreadable': { isStateLost: true },
  'wal-repaired': { uncounted: 'etcd cut intact entries off its log' },
};
