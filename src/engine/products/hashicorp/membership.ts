import type { MemberList } from '../../live/member-list.ts';
import { continueLines, type MembershipRules, type Reached } from '../../live/membership-rules.ts';
import { shellQuote } from '../../model/shell-quote.ts';
import type { HashicorpKind } from './live/api.ts';

const AUTOPILOT = {
  assignsIds: true,
  joinsByItself: true,
  startsBeforeAdd: false,
  rejoinsWithOldId: false,
  hasPeerUrls: false,
  rejoinMs: 12_000,
};
const LOOPBACK_HOST = /^(?:localhost|\[::1\]|127(?:\.\d{1,3}){3})$/;

export const membership: Readonly<Record<HashicorpKind, MembershipRules>> = {
  consul: gossipRules('consul', 'Run consul leave on it; that removes it as well'),
  nomad: gossipRules('nomad', 'Stop its agent first'),
  vault: {
    ...AUTOPILOT,
    // Vault takes its id from its configuration, and only a node without data can join.
    rejoinsWithOldId: true,
    beforeRemoval: null,
    joinSettings: (list, { address }, reached) => [
      vaultJoinCommand(otherHosts(list, address)[0] ?? 'localhost', reached),
      'vault operator unseal',
    ],
    startCommand: (settings, id) => [`vault server -config ${shellQuote(`${id}.hcl`)}`, ...settings],
  },
};

/** Consul and Nomad servers find each other by gossip, which also brings back a removed server that still runs. */
function gossipRules(program: string, beforeRemoval: string): MembershipRules {
  return {
    ...AUTOPILOT,
    beforeRemoval,
    joinSettings: (list, { name, address }) => [
      `-node ${shellQuote(name)}`,
      `-data-dir ${shellQuote(`${name}.data`)}`,
      `-bind ${shellQuote(address.replace(/:\d+$/, ''))}`,
      ...otherHosts(list, address).map((host) => `-retry-join ${shellQuote(host)}`),
    ],
    startCommand: (settings) => continueLines([`${program} agent -server`, ...settings.map((flag) => `  ${flag}`)]),
  };
}

/** The hosts of the healthy members, except the one at `address`. */
function otherHosts({ members }: MemberList, address: string): string[] {
  const others = members.filter((member) => member.healthy && !member.addresses.includes(address));
  return [...new Set(others.flatMap((other) => other.addresses.map((known) => known.replace(/:\d+$/, ''))))];
}

/** Joins through the endpoint that this tool used, unless that is a loopback address and the members are elsewhere. */
function vaultJoinCommand(memberHost: string, reached: Reached | undefined): string {
  const [endpoint = `https://${memberHost}:8200`] = reached?.endpoints ?? [];
  const url = new URL(
    endpoint.includes('://') ? endpoint : `${reached?.tls === null ? 'http' : 'https'}://${endpoint}`,
  );
  if (LOOPBACK_HOST.test(url.hostname) && !LOOPBACK_HOST.test(memberHost)) url.hostname = memberHost;
  const authority = url.protocol === 'https:' && reached?.tls?.ca != null ? '-leader-ca-cert=@ca.crt ' : '';
  return `vault operator raft join ${authority}${shellQuote(url.origin)}`;
}
