import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import type { Bed } from '../bed.ts';
import type { Installer } from '../installer.ts';
import { waitFor } from '../processes.ts';
import { assertVoters, callApi, commonParts, installProgram, raftMultiplier, timer } from './hashicorp.ts';

const COMMAND = '/usr/bin/vault server -config=/etc/vault.d/vault.hcl';

const UNIT = `[Unit]
Description="HashiCorp Vault - A tool for managing secrets"
Requires=network-online.target
After=network-online.target
ConditionFileNotEmpty=/etc/vault.d/vault.hcl
StartLimitIntervalSec=60
StartLimitBurst=3

[Service]
Type=notify
EnvironmentFile=/etc/vault.d/vault.env
User=vault
Group=vault
ProtectSystem=full
ProtectHome=read-only
PrivateTmp=yes
PrivateDevices=yes
NoNewPrivileges=yes
ExecStart=${COMMAND}
ExecReload=/bin/kill --signal HUP $MAINPID
KillMode=process
KillSignal=SIGINT
Restart=on-failure
RestartSec=5
TimeoutStopSec=30
LimitNOFILE=65536

[Install]
WantedBy=multi-user.target
`;

/** @param tls The certificate and its key, without `.crt` and `.key`. `ca.crt` lies beside them. */
export function settingsOf(bed: Bed, n: number, tls: string): string {
  const authority = `${path.dirname(tls)}/ca.crt`;
  const joins = bed.members
    .filter((other) => other !== n)
    .map(
      (other) => `
  retry_join {
    leader_api_addr = "${bed.endpoint(other)}"
    leader_ca_cert_file = "${authority}"
    leader_client_cert_file = "${tls}.crt"
    leader_client_key_file = "${tls}.key"
  }
`,
    );
  return `api_addr = "${bed.endpoint(n)}"
cluster_addr = "https://${bed.address(n)}:8201"

listener "tcp" {
  address = "0.0.0.0:8200"
  tls_cert_file = "${tls}.crt"
  tls_key_file = "${tls}.key"
  tls_client_ca_file = "${authority}"
}

storage "raft" {
  path = "${bed.installer.dataDir}"
  node_id = "${bed.name(n)}"
  ${timer(bed, `performance_multiplier = ${raftMultiplier(bed)}`)}
  ${timer(bed, 'autopilot_reconcile_interval = "1s"')}
  ${timer(bed, 'autopilot_update_interval = "1s"')}
${joins.join('')}}
`;
}

/** The file on the laptop that holds the unseal key. */
export const UNSEAL_KEY_FILE = '/home/sre/unseal.key';

async function unseal(bed: Bed, n: number): Promise<void> {
  const isOpen = async (): Promise<boolean> => {
    const status = await callApi<{ sealed: boolean }>(bed, n, 'sys/seal-status');
    const body = { key: bed.secret('unseal-key') };
    return !status.sealed || !(await callApi<{ sealed: boolean }>(bed, n, 'sys/unseal', body)).sealed;
  };
  await waitFor(`${bed.name(n)} to be unsealed`, isOpen, undefined, 500);
}

async function readUnder(bed: Bed, n: number, prefix: string): Promise<[string, string][]> {
  const list = await callApi<{ data: { keys: string[] } }>(bed, n, `secret/${prefix}?list=true`).catch(
    (error: Error) => {
      // This is how Vault says that there are no keys.
      if (error.message.includes('{"errors":[]}')) return { data: { keys: [] } };
      throw error;
    },
  );
  const pairs: [string, string][] = [];
  for (const key of list.data.keys.map((name) => prefix + name)) {
    if (key.endsWith('/')) pairs.push(...(await readUnder(bed, n, key)));
    else pairs.push([key, (await callApi<{ data: { value: string } }>(bed, n, `secret/${key}`)).data.value]);
  }
  return pairs;
}

/**
 * Vault with integrated storage and one unseal key. `bed.secret` has the `unseal-key` and the root `token`.
 * Keys are secrets under `secret/`, and a standby passes reads on to the leader. After `powerOn` a server is sealed.
 */
export const vaultInstaller: Installer = {
  ...commonParts('vault', 8200),

  async installHost(bed, disk, n, isEnabled) {
    installProgram(disk, 'vault');
    disk.addUser('vault', 8200, this.settings);
    disk.addVolume(this.dataDir, 'vault');
    await bed.installCertificate(disk, n, { directory: '/opt/vault/tls', file: 'server', owner: 'vault' });
    const settings = `disable_mlock = true\n${settingsOf(bed, n, '/opt/vault/tls/server')}`;
    disk.write(`${this.settings}/vault.hcl`, settings, { mode: 0o640, owner: 'vault' });
    disk.write(`${this.settings}/vault.env`, '');
    disk.addService({ name: 'vault', unit: UNIT, user: 'vault', command: COMMAND, isEnabled });
  },

  async initialize(bed) {
    await waitFor('Vault to listen', () => callApi(bed, 1, 'sys/seal-status'), undefined, 300);
    const shares = { secret_shares: 1, secret_threshold: 1 };
    const made = await callApi<{ keys: string[]; root_token: string }>(bed, 1, 'sys/init', shares);
    bed.keepSecret('token', made.root_token);
    fs.writeFileSync(bed.laptopPath(UNSEAL_KEY_FILE), bed.keepSecret('unseal-key', made.keys[0]!));
    await unseal(bed, 1);
    const autopilot = { server_stabilization_time: bed.hasDefaultTimers ? '10s' : '2s' };
    await waitFor(
      'a leader',
      () => callApi(bed, 1, 'sys/storage/raft/autopilot/configuration', autopilot),
      undefined,
      300,
    );
    await callApi(bed, 1, 'sys/mounts/secret', { type: 'kv' });
    await Promise.all(bed.members.map((n) => unseal(bed, n)));
  },
  afterStart: unseal,

  async put(bed, n, key, value) {
    await callApi(bed, n, `secret/${encodeURI(key)}`, { value });
  },
  readAll: async (bed, n) => Object.fromEntries(await readUnder(bed, n, '')),
  async checkHealth(bed, hosts) {
    interface State {
      data: { servers: Record<string, { address: string; healthy: boolean; status: string }> };
    }
    const { data } = await callApi<State>(bed, hosts[0]!, 'sys/storage/raft/autopilot/state');
    const servers = Object.values(data.servers).map(({ address, healthy, status }) => ({
      address,
      isHealthyVoter: healthy && status !== 'non-voter',
    }));
    assertVoters(bed, hosts, servers);
    for (const n of hosts) assert.ok((await callApi<{ leader_address: string }>(bed, n, 'sys/leader')).leader_address);
  },
};
