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

/** hashicorp/raft has no cluster id, and a server obeys any leader with a term that is not lower than its own. */
export function returningVotersFor(_program: string): ProductRecovery['returningVoters'] {
  const effect =
    'The new cluster cannot tell old voters from its own members. A leader that they elect can depose its leader ' +
    'and overwrite its writes, without any client being involved.';
  return { recover: { areIgnored: false, effect }, restore: { areIgnored: false, effect } };
}
