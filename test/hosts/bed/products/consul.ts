import { randomBytes, randomUUID } from 'node:crypto';
import type { Bed } from '../bed.ts';
import type { Installer } from '../installer.ts';
import { callApi, checkAutopilot, commonParts, installProgram, raftMultiplier, timer } from './hashicorp.ts';

const COMMAND = '/usr/bin/consul agent -config-dir=/etc/consul.d/';

const UNIT = `[Unit]
Description="HashiCorp Consul - A service mesh solution"
Requires=network-online.target
After=network-online.target
ConditionFileNotEmpty=/etc/consul.d/consul.hcl

[Service]
EnvironmentFile=-/etc/consul.d/consul.env
User=consul
Group=consul
ExecStart=${COMMAND}
ExecReload=/bin/kill --signal HUP $MAINPID
KillMode=process
KillSignal=SIGTERM
Restart=on-failure
LimitNOFILE=65536

[Install]
WantedBy=multi-user.target
`;

function settingsOf(bed: Bed, n: number): Record<string, string> {
  const token = bed.secret('token') || bed.keepSecret('token', randomUUID());
  const gossipKey = bed.secret('gossip') || bed.keepSecret('gossip', randomBytes(32).toString('base64'));
  return {
    'consul.hcl': `datacenter = "dc1"
data_dir = "/opt/consul/data"
encrypt = "${gossipKey}"
ca_file = "/etc/consul.d/certs/ca.crt"
cert_file = "/etc/consul.d/certs/server.crt"
key_file = "/etc/consul.d/certs/server.key"
verify_incoming = true
verify_outgoing = true
verify_server_hostname = true
disable_update_check = true
retry_join = ${JSON.stringify(bed.members.map((each) => bed.address(each)))}
retry_interval = "1s"

acl {
  enabled = true
  default_policy = "deny"
  enable_token_persistence = true
  tokens {
    master = "${token}"
    agent = "${token}"
  }
}

performance {
  ${timer(bed, `raft_multiplier = ${raftMultiplier(bed)}`)}
}
`,
    'server.hcl': `server = true
bootstrap_expect = ${bed.members.length}
bind_addr = "${bed.address(n)}"
client_addr = "0.0.0.0"

ports {
  http = -1
  https = 8501
}

autopilot {
  ${timer(bed, 'server_stabilization_time = "2s"')}
}
`,
  };
}

/** Consul with certificates, gossip encryption and ACLs. `bed.secret('token')` is the management token. */
export const consulInstaller: Installer = {
  ...commonParts('consul', 8501),

  async installHost(bed, disk, n, isEnabled) {
    installProgram(disk, 'consul');
    disk.addUser('consul', 8500, this.settings);
    disk.addVolume(this.dataDir, 'consul');
    const place = { directory: `${this.settings}/certs`, file: 'server', owner: 'consul' };
    await bed.installCertificate(disk, n, { ...place, names: ['server.dc1.consul'] });
    for (const [name, text] of Object.entries(settingsOf(bed, n)))
      disk.write(`${this.settings}/${name}`, text, { mode: 0o640, owner: 'consul' });
    disk.addService({ name: 'consul', unit: UNIT, user: 'consul', command: COMMAND, isEnabled });
  },

  async put(bed, n, key, value) {
    await callApi(bed, n, `kv/${encodeURI(key)}`, value);
  },
  async readAll(bed, n) {
    const read = (mode: string) =>
      callApi<{ Key: string; Value: string | null }[]>(bed, n, `kv/?recurse${mode}`).catch((error: Error) => {
        // This is how Consul says that there are no keys.
        if (error.message.includes('error: 404')) return [];
        throw error;
      });
    const pairs = await read('').catch(() => read('&stale'));
    return Object.fromEntries(pairs.map(({ Key, Value }) => [Key, Buffer.from(Value ?? '', 'base64').toString()]));
  },
  checkHealth: checkAutopilot,
};
