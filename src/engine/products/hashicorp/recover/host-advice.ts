import type { ProductRecovery } from '../../../disk/recovery-description.ts';
import { GENERAL_HOST_ADVICE, type HostAdvice } from '../../../model/old-members.ts';

const GOSSIP_JOIN =
  'remove bootstrap and bootstrap_expect from its configuration, and point retry_join at the running cluster. ' +
  'With those two settings, servers without data found a new, empty cluster';

/** The advice for a program that is built on hashicorp/raft. */
export function hostAdviceFor(program: string): HostAdvice {
  switch (program) {
    case 'consul':
      return {
        ...GENERAL_HOST_ADVICE,
        usualDirectory: '/opt/consul',
        parts: ['raft', 'serf', 'node-id'],
        join: GOSSIP_JOIN,
      };
    case 'nomad':
      return { ...GENERAL_HOST_ADVICE, usualDirectory: '/opt/nomad/data', parts: ['server'], join: GOSSIP_JOIN };
    case 'vault':
      return {
        ...GENERAL_HOST_ADVICE,
        usualDirectory: '/opt/vault/data',
        parts: ['raft', 'vault.db'],
        join:
          'point retry_join at the running cluster, and make sure that nothing runs "vault operator init" there, ' +
          'which founds a new, empty cluster',
      };
    default:
      return GENERAL_HOST_ADVICE;
  }
}

const OBEYS_OLD_LEADER =
  'The new cluster cannot tell old voters from its own members. A leader that they elect can depose its leader ' +
  'and overwrite its writes, without any client being involved.';
const REJOINS_BY_GOSSIP = 'Even a single one joins again by gossip, and becomes a voter with its old data.';

/**
 * hashicorp/raft has no cluster id, and a server obeys any leader whose term is not lower than its own. A higher term
 * does not help, because the old voters adopt it from the first answer.
 */
export function returningVotersFor(program: string): ProductRecovery['returningVoters'] {
  const effect = program === 'vault' ? OBEYS_OLD_LEADER : `${OBEYS_OLD_LEADER} ${REJOINS_BY_GOSSIP}`;
  return { recover: { areIgnored: false, effect }, restore: { areIgnored: false, effect } };
}
