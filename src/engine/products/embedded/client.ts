import type { ClientConventions } from '../../live/client-conventions.ts';

export const client: ClientConventions = {
  localEndpoint: null,
  variables: {},
  endpointForms: [],
  usesPeerAddress: true,
  needsMutualTls: true,
  token: 'renewable',
  // This kind is assumed when no other is detected.
  detect: () => Promise.resolve(null),
  loadAskVoters: async () => (await import('./live/others.ts')).askNativeVoters,
};
