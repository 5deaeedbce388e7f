import type { ClientConventions, ClientVariables } from '../../live/client-conventions.ts';
import { readListener } from './listener.ts';
import type { HashicorpKind } from './live/api.ts';

function conventions(kind: HashicorpKind, localEndpoint: string, variables: ClientVariables): ClientConventions {
  return {
    localEndpoint,
    variables: { ...variables, takesOneEndpoint: true },
    // These servers often have a host name of their own, behind the default port of the scheme.
    endpointForms: ['url-without-port'],
    usesPeerAddress: false,
    needsMutualTls: false,
    token: 'fixed',
    detect: async (connection, timeoutMs) =>
      (await import('./live/api.ts')).detectOverHttp(kind, connection, timeoutMs),
    readListener: readListener[kind],
    loadAskEndpoint: async () => (await import('./live/ask-endpoint.ts')).askHashicorpEndpoint.bind(null, kind),
    loadAskVoters: async () => (await import('./live/others.ts')).askHashicorpVoters.bind(null, kind),
    loadCredentialCheck: async () => (await import('./credentials.ts')).checkCredentials.bind(null, kind),
  };
}

export const client: Readonly<Record<HashicorpKind, ClientConventions>> = {
  consul: conventions('consul', 'http://127.0.0.1:8500', {
    endpoints: ['CONSUL_HTTP_ADDR'],
    detours: ['CONSUL_GRPC_ADDR'],
    cacert: 'CONSUL_CACERT',
    caDirectory: 'CONSUL_CAPATH',
    cert: 'CONSUL_CLIENT_CERT',
    key: 'CONSUL_CLIENT_KEY',
    token: 'CONSUL_HTTP_TOKEN',
    tokenFile: 'CONSUL_HTTP_TOKEN_FILE',
    user: 'CONSUL_HTTP_AUTH',
    serverName: 'CONSUL_TLS_SERVER_NAME',
    wantsTls: 'CONSUL_HTTP_SSL',
    namespace: 'CONSUL_NAMESPACE',
    partition: 'CONSUL_PARTITION',
    certificatesLeavePlain: true,
  }),
  nomad: conventions('nomad', 'http://127.0.0.1:4646', {
    endpoints: ['NOMAD_ADDR'],
    cacert: 'NOMAD_CACERT',
    caDirectory: 'NOMAD_CAPATH',
    cert: 'NOMAD_CLIENT_CERT',
    key: 'NOMAD_CLIENT_KEY',
    token: 'NOMAD_TOKEN',
    user: 'NOMAD_HTTP_AUTH',
    serverName: 'NOMAD_TLS_SERVER_NAME',
    region: 'NOMAD_REGION',
  }),
  vault: conventions('vault', 'https://127.0.0.1:8200', {
    // Vault's own client prefers the address of an agent.
    endpoints: ['VAULT_AGENT_ADDR', 'VAULT_ADDR'],
    detours: ['VAULT_PROXY_ADDR', 'VAULT_HTTP_PROXY', 'VAULT_SRV_LOOKUP'],
    noRedirects: 'VAULT_DISABLE_REDIRECTS',
    missingOnOwnServers: 'VAULT_NAMESPACE',
    cacert: 'VAULT_CACERT',
    caText: 'VAULT_CACERT_BYTES',
    caDirectory: 'VAULT_CAPATH',
    cert: 'VAULT_CLIENT_CERT',
    key: 'VAULT_CLIENT_KEY',
    token: 'VAULT_TOKEN',
    login: { file: '.vault-token', variable: 'BAO_TOKEN_PATH' },
    serverName: 'VAULT_TLS_SERVER_NAME',
    fork: { prefix: 'BAO_', replaces: 'VAULT_' },
  }),
};

export const OPENBAO = { name: 'openbao', title: 'OpenBao', programs: ['bao', 'openbao'] } as const;
