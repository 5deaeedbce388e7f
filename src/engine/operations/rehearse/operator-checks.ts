// The one way in which drills and rehearsals run the operator's own checks. The shell that started this tool is often
// set up for production, so each variable that could lead a client there is replaced or removed.
import os from 'node:os';
import type { Connection } from '../../live/connection.ts';
import {
  type ClientTarget,
  pointClientAt,
  readClientVariable,
  STANDS_FOR,
  type VariableChanges,
} from '../../live/point-client.ts';
import { withScratch } from '../../live/servers/child-server.ts';
import type { CheckLine } from '../../model/check-line.ts';
import type { Product } from '../../products/product.ts';
import { askEndpoint } from '../../sites/endpoints/ask-endpoint.ts';
import { speaksTls } from '../../system/http.ts';
import { orElse } from '../../system/or-else.ts';
import { readPem } from '../../system/pem-file.ts';
import { type LoopbackPair, makeLoopbackPair } from '../../system/x509.ts';
import { CheckFiles } from './check-files.ts';
import { CheckRelay } from './check-relay.ts';
import { operatorCheck } from './verify.ts';

const ASK_MS = 3000;

export interface CheckTarget {
  readonly product: Product;
  readonly connection: Connection;
  /** More variables for the checks. */
  readonly variables?: Readonly<Record<string, string>>;
  /** Set if the cluster ran before the drill, so that a check may well name its addresses in flags. */
  readonly isOwnCluster?: boolean;
}

export type RunCheck = (command: string, options: { timeoutMs: number; signal?: AbortSignal }) => Promise<CheckLine>;

/**
 * Calls `work` with a function that runs a check against the target. The ports and files that a check needs exist only
 * while it runs.
 */
export function withOperatorChecks<T>(target: CheckTarget, work: (runCheck: RunCheck) => Promise<T>): Promise<T> {
  return work((command, options) =>
    withClientVariables(target, async (env, findProblem) => {
      const line = await operatorCheck(command, { ...options, env });
      const problem = line.ok === true ? null : findProblem();
      return problem === null ? line : { ...line, detail: `${line.detail}; ${problem}` };
    }),
  );
}

/** Calls `work` with the variables that lead a client to the target, and a way to ask why one did not get there. */
export function withClientVariables<T>(
  target: CheckTarget,
  work: (variables: VariableChanges, findProblem: () => string | null) => Promise<T>,
): Promise<T> {
  return withScratch(os.tmpdir(), 'check', async (directory) => {
    const setting = new CheckSetting(target, new CheckFiles(directory), process.env);
    try {
      return await work(await setting.open(), () => setting.relay?.problem ?? null);
    } finally {
      setting.close();
    }
  });
}

/** @param relayed The local ports that lead to the endpoints, if there are any. */
function nameEndpoints({ endpoints, onlyEndpoints }: Connection, relayed: readonly string[] | null): VariableChanges {
  return {
    RAFT_INSPECTOR_ENDPOINTS: (relayed ?? endpoints).join(','),
    [STANDS_FOR]: relayed !== null || onlyEndpoints === true ? endpoints.join(',') : undefined,
  };
}

/** What one check needs to reach the target. */
class CheckSetting {
  relay: CheckRelay | null = null;

  constructor(
    private readonly target: CheckTarget,
    private readonly files: CheckFiles,
    private readonly env: NodeJS.ProcessEnv,
  ) {}

  async open(): Promise<VariableChanges> {
    const { product, variables, isOwnCluster } = this.target;
    const { client } = product;
    const connection = await this.complete(this.target.connection);
    const pair = await this.createRelay(connection);
    const isRelayed = this.relay !== null;
    const endpoints = (await this.relay?.open()) ?? connection.endpoints;
    const reached: ClientTarget = {
      ...connection,
      endpoints,
      token: connection.currentToken?.() ?? connection.token ?? null,
      serverName: pair === null ? (connection.serverName ?? null) : null,
      files: this.writeCertificates(connection, pair),
    };
    return {
      ...pointClientAt(client.variables, { ...reached, followsRedirects: isRelayed }, this.env),
      ...(pair !== null && this.files.trust(pair.certificate, this.env)),
      ...(isOwnCluster === true && this.files.wrap(client.wrapper, this.env)),
      // A check of the operator's own cluster may bring its own authority, which does not know the relay's certificate.
      ...(isOwnCluster === true && pair !== null
        ? nameEndpoints(connection, null)
        : nameEndpoints(connection, isRelayed ? endpoints : null)),
      // The hosts of a profile take precedence over the endpoints.
      RAFT_INSPECTOR_PROFILE: '',
      RAFT_INSPECTOR_LAB: undefined,
      ...variables,
    };
  }

  close(): void {
    this.relay?.close();
    this.files.close();
  }

  /** Sets `relay` if the client cannot connect by itself. Returns the relay's own certificate, if it has one. */
  private async createRelay(connection: Connection): Promise<LoopbackPair | null> {
    const { needsMutualTls, variables } = this.target.product.client;
    const isSecure = connection.tls !== null || connection.endpoints.some((endpoint) => /^https:/i.test(endpoint));
    // A product whose TLS is always mutual knows its servers by their identity, under any address.
    const checksNames = isSecure && !needsMutualTls;
    const lacksName = checksNames && connection.serverName != null && variables.serverName === undefined;
    if (connection.route === undefined && !lacksName) return null;
    const pair = checksNames ? await makeLoopbackPair() : null;
    const findLeader = variables.noRedirects === undefined ? null : () => this.findLeader(connection);
    this.relay = new CheckRelay({ connection, pair, findLeader });
    return pair;
  }

  /** Puts the leader first, and gives each endpoint a scheme if the client takes a URL. */
  private async complete(connection: Connection): Promise<Connection> {
    const leader = connection.endpoints.length > 1 ? await this.findLeader(connection) : null;
    const endpoints = [...new Set([leader ?? [], connection.endpoints].flat())];
    if (this.target.product.client.variables.takesOneEndpoint !== true) return { ...connection, endpoints };
    const toUrl = async (endpoint: string): Promise<string> => {
      if (endpoint.includes('://')) return endpoint;
      const ask = () => speaksTls(new URL(`http://${endpoint}`), AbortSignal.timeout(ASK_MS)).catch(() => false);
      const isSecure = connection.tls !== null || (connection.route === undefined && (await ask()));
      return `${isSecure ? 'https' : 'http'}://${endpoint}`;
    };
    return { ...connection, endpoints: await Promise.all(endpoints.map(toUrl)) };
  }

  private findLeader(connection: Connection): Promise<string | null> {
    const leaders = connection.endpoints.map(async (endpoint) => {
      const { state, isLeader } = await askEndpoint(this.target.product, connection, endpoint, ASK_MS);
      if (state !== 'serving' || !isLeader) throw new Error(`${endpoint} does not lead`);
      return endpoint;
    });
    return Promise.any(leaders).catch(() => null);
  }

  /** With a `pair`, the key of the connection stays in this process, because it may be that of a host. */
  private writeCertificates({ tls }: Connection, pair: LoopbackPair | null): NonNullable<ClientTarget['files']> {
    const { files } = this;
    const { variables: names } = this.target.product.client;
    const authorities = `${pair?.certificate ?? ''}${tls?.ca ?? ''}`;
    const ca = authorities === '' ? null : files.write('ca.crt', authorities);
    if (tls?.certificate == null || tls.key === null) return { ca, certificate: null, key: null };
    const [certificate = null, key = null] = [names.cert, names.key].map((name) =>
      readClientVariable(names, name, this.env),
    );
    const holds = (file: string | null, text: string | null) => orElse(() => readPem(file ?? '') === text, false);
    if (holds(certificate, tls.certificate) && holds(key, tls.key)) return { ca, certificate, key };
    const shown = pair ?? { certificate: tls.certificate, key: tls.key };
    const keyFile = pair === null ? files.writeKey(shown.key) : files.write('client.key', shown.key);
    return { ca, certificate: files.write('client.crt', shown.certificate), key: keyFile };
  }
}
