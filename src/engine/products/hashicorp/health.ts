import type { HealthRules } from '../../live/health-rules.ts';
import type { HashicorpKind } from './live/api.ts';

const FORKS: Readonly<Record<string, string>> = { Vault: 'OpenBao' };
const CLUSTER_SETTINGS = {
  consul: { name: 'datacenter', usual: 'dc1' },
  nomad: { name: 'region', usual: 'global' },
  vault: null,
};
const GOSSIP_PORTS: Readonly<Record<HashicorpKind, HealthRules['gossipPort']>> = {
  consul: (settings) => Number(settings.get('serf-lan-port') ?? settings.get('ports.serf_lan') ?? 8301),
  nomad: (settings) => Number(settings.get('ports.serf') ?? 4648),
  vault: null,
};

/** @param title The name that the binary prints before its version. */
export function healthRules(kind: HashicorpKind, title: string): HealthRules {
  const names = [title, FORKS[title] ?? []].flat().join('|');
  return {
    loadHostChecks: async () => (await import('./host-checks.ts')).hostChecks(kind),
    loadLogRules: async () => (await import('./log-messages.ts')).logRules[kind],
    clusterSetting: CLUSTER_SETTINGS[kind],
    gossipPort: GOSSIP_PORTS[kind],
    hidesClosedPorts: true,
    disarmCommand: null,
    compactionAdvice: null,
    movesAllVoters: true,
    waitsForEveryEndpoint: false,
    parseVitals: null,
    privilegedUser: null,
    versionQuery: { argument: 'version', pattern: new RegExp(String.raw`(?:${names}) v(\d+\.\d+\.\d+[^\s,]*)`) },
    certificateNamesHost: true,
    ...(kind === 'vault' && { issuesPeerCertificates: true }),
    addsMemberWhileOneIsDown: true,
    joinsNewerCluster: true,
    singleLearner: null,
  };
}
