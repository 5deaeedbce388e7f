import type { Meanings } from '../../../model/meanings/meaning.ts';

export const HASHICORP_MEANINGS: Meanings = {
  'log-missing': {
    isNotWhole: true,
    uncounted: 'its log is lost: what it acknowledged after its snapshot is not on it',
  },
  'bolt-commit-lost': { uncounted: 'its newest entries are lost with a page of its log' },
  'vault-state-missing': { isStateLost: true, namesWayOut: true },
  'vault-state-unreadable': { isStateLost: true, namesWayOut: true },
  'vault-state-damaged': { isStateLost: true, namesWayOut: true },
  'vault-state-differs': { isStateLost: true, namesWayOut: true },
  'vault-state-older': { isStateLost: true, namesWayOut: true },
  'node-id-missing': { isNotWhole: true },
};
