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
