import type { ProductRecovery } from '../../../disk/recovery-description.ts';
import { GENERAL_HOST_ADVICE, type HostAdvice } from '../../../model/old-members.ts';

export const HOST_ADVICE: HostAdvice = {
  ...GENERAL_HOST_ADVICE,
  join:
    'give it a new id and "join: true" in place of initialMembers, and add it with "member add". ' +
    'With initialMembers, members without data found a new, empty cluster',
};

const REJECTED = { areIgnored: true, effect: 'The new cluster rejects the messages of its former generation.' };

export const RETURNING_VOTERS: ProductRecovery['returningVoters'] = { recover: REJECTED, restore: REJECTED };
