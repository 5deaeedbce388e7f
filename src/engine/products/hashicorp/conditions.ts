// What the upgrade guides of Consul, Nomad, Vault and OpenBao ask for before each release line.
import type { Condition } from '../../live/upgrade-rules.ts';
import { splitItems } from '../../model/host-rules.ts';
import { counted, showList } from '../../model/measure-words.ts';
import { compareVersions } from '../../model/version.ts';
import { HAS_OLDER_JOIN } from './file-settings.ts';
import type { HashicorpKind } from './live/api.ts';

/** The settings that list the types of the seal blocks, and the names of the plugins for key services. */
export const SEALS = 'seal.types';
export const SEAL_PLUGINS = 'seal.plugins';
const PLUGIN_SEALS = ['alicloudkms', 'awskms', 'azurekeyvault', 'gcpckms', 'ocikms', 'pkcs11'];
const PLUGIN_MOUNTS = ['kerberos', 'ldap', 'openldap', 'radius'];

export function isEnterprise(version: string): boolean {
  return /\+ent\b/.test(version);
}

function raftProtocol(line: string, setting: string): Condition {
  return {
    name: 'raft protocol',
    line,
    effect: 'speaks only version 3 of the Raft protocol',
    advice: 'Move each server to raft_protocol = 3 first',
    isMetBy: (settings) => ['0', '3'].includes(settings.get(setting) ?? '3'),
  };
}

const consul: readonly Condition[] = [
  raftProtocol('1.9', 'raft-protocol'),
  { name: 'legacy ACLs', line: '1.11', effect: 'does not accept legacy ACL tokens', advice: 'Migrate them first' },
  {
    name: 'gRPC with TLS',
    line: '1.14',
    effect: 'serves TLS on ports.grpc_tls, and no longer on ports.grpc',
    advice: 'Move the port if proxies use TLS there',
  },
  {
    name: 'Enterprise',
    line: '2.0',
    effect: 'needs 1.21.7 or later, and a new licence, in the Enterprise edition',
    advice: 'Upgrade to that release, and install the licence first',
    async ask({ cluster, step: { from, to }, timeoutMs }) {
      const isNeeded = isEnterprise(to) || (await cluster.voteMigration?.().isEnterprise({ timeoutMs }));
      if (isNeeded === false) return true;
      return isNeeded === true && compareVersions(from, '1.21.7') < 0 ? `the servers run ${from}` : null;
    },
  },
  {
    name: 'transparent proxy',
    line: '2.1',
    effect: 'redirects the traffic of transparent proxies with nftables',
    advice: "Install nft where they run, and remove Consul's old iptables rules there",
  },
  {
    name: 'service mesh',
    line: '2.1',
    effect: 'makes proxies close their connections once, and offers post-quantum keys where TLS 1.3 is the minimum',
    advice: 'Check that your services reconnect, and that your proxies support X25519MLKEM768',
  },
  {
    name: 'API gateways',
    line: '2.1',
    effect: 'serves HTTPS on an API gateway that has TLS.Enabled and no certificate',
    advice: 'Remove TLS.Enabled there, or move its clients to HTTPS',
  },
];

const nomad: readonly Condition[] = [
  raftProtocol('1.4', 'server.raft-protocol'),
  {
    name: 'old clients',
    line: '1.9',
    effect: 'drops clients before 1.6, and moves their workloads',
    advice: 'Upgrade those clients first',
    async ask({ cluster, timeoutMs }) {
      const versions = (await cluster.clientVersions?.({ timeoutMs })) ?? null;
      const old = versions?.filter((version) => compareVersions(version, '1.6.0-alpha') < 0) ?? [];
      return versions && (old.length === 0 || `the cluster has ${counted(old.length, 'client')} before 1.6`);
    },
  },
  {
    name: 'workload identity',
    line: '1.10',
    effect: 'no longer lets jobs log in to Vault and Consul with tokens',
    advice: 'Move all jobs to workload identities first. nomad setup vault -check lists those that are left',
  },
  {
    name: 'join settings',
    line: '2.1',
    effect: 'takes retry_join, start_join, retry_max and retry_interval only in server_join',
    advice: 'Move them from the block server into a block server_join inside it',
    isMetBy: (settings) => !settings.has(HAS_OLDER_JOIN),
  },
  {
    name: 'join tokens',
    line: '2.1',
    effect: 'asks for a token with agent:write for nomad server join',
    advice: 'If your scripts use that command with ACLs, give them a token and run it against the leader',
  },
];

const vault: readonly Condition[] = [
  {
    name: 'mlock',
    line: '1.20',
    effect: 'does not start on Raft storage unless disable_mlock is set',
    advice: 'Set disable_mlock to true or false on each node',
    isMetBy: (settings) => settings.has('disable-mlock') || settings.get('storage') !== 'raft',
  },
  {
    name: 'root tokens',
    line: '2.0',
    effect: 'asks for a token for generate-root and rekey',
    advice: 'If your emergency procedure has no token, set enable_unauthenticated_access',
  },
  {
    name: 'repeated attributes',
    line: '2.1',
    effect: 'rejects settings and policies that repeat an attribute',
    advice: 'Remove the repetitions first',
  },
  {
    name: 'audit format',
    fork: 'openbao',
    line: '2.5',
    effect: 'cannot load an audit device in the format jsonx',
    advice: 'Replace such a device with one in the format json first. bao audit list -detailed shows the formats',
    async ask({ cluster, timeoutMs }) {
      const formats = (await cluster.listInUse?.('audit formats', { timeoutMs })) ?? null;
      return formats && (!formats.includes('jsonx') || 'the cluster has such a device');
    },
  },
  {
    name: 'aead seal',
    fork: 'openbao',
    line: '2.5',
    effect: 'does not have the seal aead',
    advice: 'Migrate to the seal static first',
    isMetBy: (settings) => !splitItems(settings.get(SEALS)).includes('aead'),
  },
  {
    name: 'rekey',
    fork: 'openbao',
    line: '2.5',
    effect: 'turns off the calls for rekey that need no token',
    advice: 'If your procedure uses them, set disable_unauthed_rekey_endpoints = false',
  },
  {
    name: 'root tokens',
    fork: 'openbao',
    line: '2.5.3',
    effect: 'asks for a token for generate-root',
    advice: 'If your emergency procedure has no token, set disable_unauthed_generate_root_endpoints = false',
  },
  {
    name: 'seal',
    fork: 'openbao',
    line: '2.7',
    effect: 'needs a plugin for the seal of a cloud or of PKCS#11',
    advice: 'Install that plugin on each node, and declare it in a block plugin "kms"',
    isMetBy: (settings) =>
      splitItems(settings.get(SEALS)).every(
        (seal) => !PLUGIN_SEALS.includes(seal) || splitItems(settings.get(SEAL_PLUGINS)).includes(seal),
      ),
  },
  {
    name: 'plugins',
    fork: 'openbao',
    line: '2.7',
    effect: 'needs plugins for LDAP, Kerberos and RADIUS',
    advice: 'Move their logins and secrets engines in every namespace to those of openbao-plugins first',
    async ask({ cluster, timeoutMs }) {
      const tables = ['built-in logins', 'built-in engines'] as const;
      const types = await Promise.all(tables.map(async (table) => cluster.listInUse?.(table, { timeoutMs })));
      const leaving = PLUGIN_MOUNTS.filter((type) => types.flat().includes(type));
      // The answers cover only one namespace, so they cannot show that the condition holds.
      return leaving.length === 0 ? null : `the cluster uses the built-in ${showList(leaving)}`;
    },
  },
];

export const CONDITIONS: Readonly<Record<HashicorpKind, readonly Condition[]>> = { consul, nomad, vault };
