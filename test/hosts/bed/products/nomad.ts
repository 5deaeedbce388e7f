import { randomBytes } from 'node:crypto';
import type { Bed } from '../bed.ts';
import type { Installer } from '../installer.ts';
import { waitFor } from '../processes.ts';
import { callApi, checkAutopilot, commonParts, installProgram, raftMultiplier, timer } from './hashicorp.ts';

const COMMAND = '/usr/bin/nomad agent -config /etc/nomad.d';

const UNIT = `[Unit]
Description=Nomad
Wants=network-online.target
After=network-online.target

[Service]
User=nomad
Group=nomad
Type=notify
EnvironmentFile=-/etc/nomad.d/nomad.env
ExecReload=/bin/kill -HUP $MAINPID
ExecStart=${COMMAND}
KillMode=process
KillSignal=SIGINT
LimitNOFILE=65536
Restart=on-failure
RestartSec=2

[Install]
WantedBy=multi-user.target
`;

function settingsOf(bed: Bed, n: number): Record<string, string> {
  const gossipKey = bed.secret('gossip') || bed.keepSecret('gossip', randomBytes(32).toString('base64'));
  const address = bed.address(n);
  return {
    'nomad.hcl': `datacenter = "dc1"
data_dir = "/opt/nomad/data"
bind_addr = "0.0.0.0"
disable_update_check = true

advertise {
  http = "${address}"
  rpc = "${address}"
  serf = "${address}"
}

tls {
  http = true
  rpc = true
  ca_file = "/etc/nomad.d/certs/ca.crt"
  cert_file = "/etc/nomad.d/certs/server.crt"
  key_file = "/etc/nomad.d/certs/server.key"
  verify_server_hostname = true
  verify_https_client = true
}

acl {
  enabled = true
}

consul {
  auto_advertise = false
  server_auto_join = false
}
`,
    'server.hcl': `server {
  enabled = true
  bootstrap_expect = ${bed.members.length}
  encrypt = "${gossipKey}"
  ${timer(bed, `raft_multiplier = ${raftMultiplier(bed)}`)}

  server_join {
    retry_join = ${JSON.stringify(bed.members.map((each) => bed.address(each)))}
    retry_interval = "1s"
  }
}

autopilot {
  ${timer(bed, 'server_stabilization_time = "2s"')}
}
`,
  };
}

/**
 * Nomad's servers with certificates, gossip encryption and ACLs. `bed.secret('token')` is the management token. A key
 * is the path of a variable.
 */
export const nomadInstaller: Installer = {
  ...commonParts('nomad', 4646),

  async installHost(bed, disk, n, isEnabled) {
    installProgram(disk, 'nomad');
    disk.addUser('nomad', 4646, this.settings);
    disk.addVolume(this.dataDir, 'nomad');
    const place = { directory: `${this.settings}/certs`, file: 'server', owner: 'nomad' };
    await bed.installCertificate(disk, n, { ...place, names: ['server.global.nomad'] });
    for (const [name, text] of Object.entries(settingsOf(bed, n)))
      disk.write(`${this.settings}/${name}`, text, { mode: 0o640, owner: 'nomad' });
    disk.addService({ name: 'nomad', unit: UNIT, user: 'nomad', command: COMMAND, isEnabled });
  },

  async initialize(bed) {
    bed.keepSecret('token', '');
    const bootstrap = (): Promise<{ SecretID: string }> => callApi(bed, 1, 'acl/bootstrap', {});
    bed.keepSecret('token', (await waitFor('the first token', bootstrap, undefined, 300)).SecretID);
  },

  async put(bed, n, key, value) {
    await callApi(bed, n, `var/${key}`, { Items: { value } });
  },
  async readAll(bed, n) {
    const read = <T>(route: string): Promise<T> =>
      callApi<T>(bed, n, route).catch(() => callApi(bed, n, `${route}?stale`));
    const all: Record<string, string> = {};
    for (const { Path } of await read<{ Path: string }[]>('vars'))
      all[Path] = (await read<{ Items: { value: string } }>(`var/${Path}`)).Items.value;
    return all;
  },
  checkHealth: checkAutopilot,
};
