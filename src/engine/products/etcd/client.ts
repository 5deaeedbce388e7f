import type { ClientConventions } from '../../live/client-conventions.ts';

export const client: ClientConventions = {
  localEndpoint: '127.0.0.1:2379',
  variables: {
    endpoints: ['ETCDCTL_ENDPOINTS'],
    cacert: 'ETCDCTL_CACERT',
    cert: 'ETCDCTL_CERT',
    key: 'ETCDCTL_KEY',
    user: 'ETCDCTL_USER',
    password: 'ETCDCTL_PASSWORD',
    discovery: 'ETCDCTL_DISCOVERY_SRV',
  },
  endpointForms: ['unix-socket'],
  usesPeerAddress: false,
  needsMutualTls: false,
  token: 'none',
  detect: async (connection) => (await import('./live/detect.ts')).detectOverGrpc(connection),
  loadAskVoters: async () => (await import('./live/others.ts')).askEtcdVoters,
};
