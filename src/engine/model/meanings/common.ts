import type { Meanings } from './meaning.ts';

export const COMMON_MEANINGS: Meanings = {
  'state-damaged': { isNotWhole: true },
  'term-behind-log': { uncounted: 'its term and vote are older than its log: its parts are from different moments' },
};
