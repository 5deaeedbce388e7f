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

/** What a restored server does outside its cluster as soon as it serves. */
export const RESTORE_EFFECTS = {
  consul: [],
  nomad: ['Clients that reach it stop the allocations that were started after the snapshot'],
  vault: [
    'Once it is unsealed, it revokes the leases that have expired, in the real databases and clouds that it can reach',
  ],
} as const;

export const COPY_EFFECTS = {
  consul: [],
  nomad: ['Clients that reach the copy stop allocations that the other cluster still runs'],
  vault: ['The copy does not see renewals, so it revokes leases and credentials that the other cluster still uses'],
} as const;

const MERGES = 'the two clusters merge, and either leader can overwrite the data of the other';

/** The ways to the old cluster that lie in a server's settings or in encrypted values, and so remain in a copy. */
export const COPY_WARNINGS = {
  consul: {
    message: `If this server meets an agent of the old cluster while that still runs, ${MERGES}`,
    fix: 'Beside a running cluster, give it an address of its own, and no retry_join, retry_join_wan or start_join',
  },
  nomad: {
    message: `If this server meets a server of the old cluster while that still runs, ${MERGES}`,
    fix:
      'Beside a running cluster, give it an address of its own and no server_join, and turn off server_auto_join ' +
      'and auto_advertise in its consul block',
  },
  vault: {
    message: RESTORE_EFFECTS.vault[0],
    fix: 'Beside a running cluster, give it an address of its own, on a network without a route to those systems',
  },
} as const;
