import fs from 'node:fs';
import {
  type AskedProgram,
  ChildServer,
  findProgram,
  type FoundProgram,
  type Guard,
  type StartedServer,
  withoutVariables,
} from '../../live/servers/child-server.ts';
import { HttpClient } from '../../system/http.ts';
import { type AgentOptions, makeGossipKey } from './consul-server.ts';

const READY_MS = 60_000;
const STATUS_MS = 2000;

export interface NomadOptions extends Omit<AgentOptions, 'version'> {
  /** Additional lines of the `server` block. */
  readonly serverSettings?: readonly string[] | undefined;
}

/** Looks for `binary`, then for `NOMAD_BINARY`, then on PATH. */
export function findNomad(binary?: string | AskedProgram, env = process.env): Promise<FoundProgram | null> {
  return findProgram(binary ?? (env['NOMAD_BINARY'] || 'nomad'), ['version'], /Nomad v?(\d+\.\d+\.\d+\S*)/, env);
}

/**
 * Starts a Nomad server on loopback and without a client, so it runs no job.
 * @throws {UnreachableError} When it does not start. The message includes the end of its log.
 */
export async function startNomad(options: NomadOptions): Promise<StartedServer> {
  const { dataDir, ports, guard = null, launch = ChildServer.launch } = options;
  const configFile = `${dataDir}.hcl`;
  const url = `http://127.0.0.1:${ports.client}`;
  const lines = [
    `name = ${JSON.stringify(options.name)}`,
    `data_dir = ${JSON.stringify(dataDir)}`,
    'bind_addr = "127.0.0.1"',
    'log_level = "warn"',
    'disable_update_check = true',
    `ports { http = ${guard?.ports[0] ?? ports.client} rpc = ${ports.peer} serf = ${ports.gossip} }`,
    'advertise { http = "127.0.0.1" rpc = "127.0.0.1" serf = "127.0.0.1" }',
    // By default, Nomad registers with the Consul agent of this machine, and joins the servers that it finds there.
    'consul { address = "127.0.0.1:1" auto_advertise = false server_auto_join = false client_auto_join = false }',
    ...(guard === null ? [] : guardSettings(guard)),
    'server {',
    'enabled = true',
    ...(guard === null ? [] : [`encrypt = "${makeGossipKey()}"`]),
    ...(options.serverSettings ?? []),
    '}',
  ];
  fs.writeFileSync(configFile, `${lines.join('\n')}\n`, { mode: 0o600 });
  const child = await launch('nomad', options.binary, ['agent', `-config=${configFile}`, ...(options.extra ?? [])], {
    // An Enterprise server needs its licence.
    env: withoutVariables(/^(?:NOMAD_(?!LICENSE)|CONSUL_|VAULT_)/),
    ports: [ports.client],
  });
  // Without a leader, Nomad holds the request for the leader for seconds, but lists its regions at once.
  const [route, expected] = options.awaitLeader ? ['/v1/status/leader', /^".+"/] : ['/v1/regions', /^\[/];
  await child.ready(async () => {
    const answer = await new HttpClient().ask(`${url}${route}`, { timeoutMs: STATUS_MS }).catch(() => null);
    return answer?.status === 200 && expected.test(answer.body);
  }, options.readyMs ?? READY_MS);
  return Object.assign(child, { endpoints: [url] });
}

function guardSettings({ files }: Guard): string[] {
  const paths = Object.entries({ ca_file: files.ca, cert_file: files.certificate, key_file: files.key });
  const named = paths.map(([name, file]) => `${name} = ${JSON.stringify(file)}`);
  return ['tls {', 'http = true', 'rpc = true', 'verify_https_client = true', ...named, '}'];
}
