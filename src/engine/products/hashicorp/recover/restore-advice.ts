import { isIP } from 'node:net';
import path from 'node:path';
import type { Recipe } from '../../../disk/restore-recipe.ts';
import { firstSetting } from '../../../model/host-rules.ts';
import { shellQuote } from '../../../model/shell-quote.ts';
import type { SnapshotFileReport } from '../../../model/snapshot-file.ts';
import { OPENBAO } from '../client.ts';
import type { RaftServer } from '../disk/configuration.ts';
import type { RaftLayout } from '../disk/layout.ts';
import type { HashicorpKind } from '../live/api.ts';
import { WAL_SETTING } from '../log-store-setting.ts';
import { COPY_CONDUCT } from '../copy-conduct.ts';

type StartAdvice = Pick<Recipe, 'start' | 'notes' | 'afterStart'>;

interface RestoredFiles {
  readonly into: string;
  /** The directory of the server's files, relative to `into`. */
  readonly below: string;
  /** Null if the server's settings are not known. The log is then in raft.db. */
  readonly store: RaftLayout['store'] | null;
}

interface RestoreAdvice {
  /** How to give `--id` and `--address`. */
  readonly identityHint: string;
  /** The setting that gives a server's Raft address, and its Raft port. */
  ownAddress(settings: ReadonlyMap<string, string>): { setting: string; port: string };
  start(server: RaftServer, snapshot: SnapshotFileReport, files: RestoredFiles): StartAdvice;
}

export const RESTORE_ADVICE: Readonly<Record<HashicorpKind, RestoreAdvice>> = {
  consul: {
    identityHint:
      'Give its node_id, or any UUID if it has none, and its Raft address: --id "$(uuidgen)" --address 10.0.0.11:8300',
    ownAddress: (settings) => ({
      setting: 'advertise_addr',
      port: firstSetting(settings, 'server-port', 'ports.server') ?? '8300',
    }),
    start: consulAdvice,
  },
  nomad: {
    identityHint: 'Give any UUID and the RPC address that it advertises: --id "$(uuidgen)" --address 10.0.0.11:4647',
    ownAddress: (settings) => ({
      setting: 'advertise.rpc',
      port: portOf(settings.get('advertise.rpc')) ?? settings.get('ports.rpc') ?? '4647',
    }),
    start: nomadAdvice,
  },
  vault: {
    identityHint: 'Give its node_id, and the host and port of its cluster_addr: --id vault-1 --address 10.0.0.11:8201',
    ownAddress: (settings) => ({ setting: 'cluster_addr', port: portOf(settings.get('cluster-addr')) ?? '8201' }),
    start: vaultAdvice,
  },
};

function portOf(address = ''): string | undefined {
  return /:(\d+)\/?$/.exec(address)?.[1];
}

/** `ip` is null for a host name, which a server can advertise but not always listen on. */
function splitAddress(address: string): { host: string; ip: string | null; port: number } {
  const colon = address.lastIndexOf(':');
  const host = address.slice(0, colon);
  const bare = host.replace(/^\[|\]$/g, '');
  return { host, ip: isIP(bare) === 0 ? null : bare, port: Number(address.slice(colon + 1)) };
}

/** Gives a server the settings for which it has no flag, without leaving a file behind. */
function withSettings(lines: readonly string[], command: string): string {
  return `printf '%s\\n' ${lines.map(shellQuote).join(' ')} | ${command} -config /dev/stdin`;
}

/** Consul has to listen at the address in its data, and does not start without `-bind` on a host with several. */
function consulAdvice(
  { address }: RaftServer,
  _snapshot: SnapshotFileReport,
  { into, store }: RestoredFiles,
): StartAdvice {
  const { host, ip, port } = splitAddress(address);
  const bind = ip === null ? '' : ` -bind ${shellQuote(host)}`;
  const wal = store === 'raft-wal' ? ` -hcl ${shellQuote(WAL_SETTING.consul)}` : '';
  return {
    start: `consul agent -server -data-dir ${shellQuote(into)}${bind}${port === 8300 ? '' : ` -server-port ${port}`}${wal}`,
    notes: [
      'Start it without -bootstrap-expect above 1; its other settings as before. Only the ACL tokens from the time of the snapshot are valid',
      ...COPY_CONDUCT.consul.effects,
      `${COPY_CONDUCT.consul.warning.message}. ${COPY_CONDUCT.consul.warning.fix}`,
    ],
  };
}

function nomadAdvice(
  { address }: RaftServer,
  { parts, needs = [] }: SnapshotFileReport,
  { into, below, store }: RestoredFiles,
): StartAdvice {
  const { host, ip, port } = splitAddress(address);
  const ofServer = [
    ...(below === '' ? [`data_dir = ${JSON.stringify(into)}`] : []),
    ...(store === 'raft-wal' ? [WAL_SETTING.nomad] : []),
  ];
  const settings = [
    `ports { http = ${port - 1} rpc = ${port} serf = ${port + 1} }`,
    ...(ofServer.length === 0 ? [] : [`server { ${ofServer.join(' ')} }`]),
    'addresses { http = "127.0.0.1" }',
    `advertise { http = "127.0.0.1" rpc = "${address}" serf = "${host}:${port + 1}" }`,
    'consul { auto_advertise = false server_auto_join = false }',
    // Without this setting, anybody could read what the tokens protect.
    ...(parts.some(({ type }) => type === 'ACLToken') ? ['acl { enabled = true }'] : []),
  ];
  const bind = ip === null ? '' : ` -bind ${shellQuote(ip)}`;
  const hasService = needs.some(({ kind }) => kind === 'key-service');
  const start = withSettings(settings, `nomad agent -server -data-dir ${shellQuote(into)}${bind}`);
  return {
    start: hasService ? `${start} -config keyring.hcl` : start,
    notes: [
      `Its usual configuration must advertise ${address} for RPC. Keep its region, TLS and ACL settings; the tokens ` +
        'from the time of the snapshot are valid',
      ...(needs.some(({ kind }) => kind === 'keystore')
        ? [`Before you start it, copy the keystore of an old server to ${path.posix.join(into, below, 'keystore')}`]
        : []),
      ...(store === null
        ? [
            `The log is in raft.db, on which Nomad does not start with ${WAL_SETTING.nomad}. For such a server, ` +
              'restore into its data directory with --into <host>:<path>, so that its settings are read',
          ]
        : []),
      ...COPY_CONDUCT.nomad.effects,
      `${COPY_CONDUCT.nomad.warning.message}. ${COPY_CONDUCT.nomad.warning.fix}`,
      `The start command below is for a first look: it uses no TLS, and serves the API at http://127.0.0.1:${port - 1}` +
        (hasService ? '. Put the original keyring block into keyring.hcl first' : ''),
    ],
  };
}

function vaultAdvice(
  { id, address }: RaftServer,
  { needs = [], fork }: SnapshotFileReport,
  { into, store }: RestoredFiles,
): StartAdvice {
  const program = fork === OPENBAO.name ? 'bao' : 'vault';
  const { ip, port } = splitAddress(address);
  // By default, Vault's cluster port is the one after its API port.
  const api = `127.0.0.1:${port - 1}`;
  const listenAt = ip === null ? `0.0.0.0:${port}` : address;
  const wal = store === 'raft-wal' ? ` ${WAL_SETTING.vault}` : '';
  const settings = [
    `storage "raft" { path = ${JSON.stringify(into)} node_id = ${JSON.stringify(id)}${wal} }`,
    `listener "tcp" { address = "${api}" cluster_address = "${listenAt}" tls_disable = true }`,
    `api_addr = "http://${api}" cluster_addr = "https://${address}" disable_mlock = true`,
  ];
  const start = withSettings(settings, `${program} server`);
  const isAutomatic = needs.some(({ kind }) => kind === 'auto-unseal');
  const { threshold, madeAtIndex } = needs.find(({ kind }) => kind === 'unseal-keys') ?? {};
  const age = madeAtIndex === undefined ? 'original' : 'new';
  const keys = threshold === 1 ? `the ${age} unseal key` : `${threshold ?? 'enough'} of the ${age} unseal keys`;
  // The data of an early OpenBao looks like that of Vault.
  const forOlder = fork === undefined ? '. For OpenBao, type bao instead of vault' : '';
  const unseal = {
    text: `Unseal it with ${keys}${threshold === 1 ? '' : ', one in each call'}. With its usual configuration, use its usual address${forOlder}:`,
    command: `${program} operator unseal -address=http://${api}`,
  };
  return {
    start: isAutomatic ? `${start} -config seal.hcl` : start,
    notes: [
      `Its usual configuration must have node_id = ${JSON.stringify(id)} or no node_id, and cluster_addr = ` +
        `"https://${address}". Do not run "${program} operator init": the tokens from the time of the snapshot are valid`,
      ...COPY_CONDUCT.vault.effects,
      `The start command below is for a first look: it serves the API at http://${api}, without TLS` +
        (isAutomatic ? '. Put the original seal block into seal.hcl first' : ''),
    ],
    afterStart: isAutomatic ? [] : [unseal],
  };
}
