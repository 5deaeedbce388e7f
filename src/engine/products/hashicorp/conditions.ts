// What the upgrade guides of Consul, Nomad, Vault and OpenBao ask for before each release line.
import type { Condition } from '../../live/upgrade-rules.ts';
import { splitItems } from '../../model/host-rules.ts';
import { counted } from '../../model/measure-words.ts';
import { compareVersions } from '../../model/version.ts';
import type { HashicorpKind } from './live/api.ts';

/** The settings that list the types of the seal blocks, and the names of the plugins for key services. */
export const SEALS = 'seal.types';
export const SEAL_PLUGINS = 'seal.plugins';
const PLUGIN_SEALS = ['alicloudkms', 'awskms', 'azurekeyvault', 'gcpckms', 'ocikms', 'pkcs11'];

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
    name: 'root tokens',
    fork: 'openbao',
    line: '2.6',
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
];

export const CONDITIONS: Readonly<Record<HashicorpKind, readonly Condition[]>> = { consul, nomad, vault };
