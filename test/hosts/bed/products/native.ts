import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import type { Answered } from '../../../../src/engine/raft/client/address-book.ts';
import { ROOT } from '../../../helpers/cli.ts';
import type { Bed } from '../bed.ts';
import type { Installer } from '../installer.ts';
import { CLIENT_TLS, installTool, LAPTOP_USER } from '../system.ts';

const SETTINGS = '/etc/raft-member/member.yaml';
const STATE_DIR = '/var/lib/raft-member';
const DATA_DIR = `${STATE_DIR}/data`;

/** The laptop's user names the certificates in this profile. */
const PROFILE = 'staging';

function settingsOf(bed: Bed, n: number): string {
  const members = bed.members.map((each) => `  - {id: ${bed.name(each)}, address: ${bed.endpoint(each)}}\n`);
  const tens = (ms: number): number => Math.ceil(ms / 10) * 10;
  const electionMs = tens(bed.electionMs);
  return `clusterId: staging
member: {id: ${bed.name(n)}}
dataDir: ${DATA_DIR}
listen: ${bed.endpoint(n)}
${bed.members.includes(n) ? `initialMembers:\n${members.join('')}` : 'join: true\n'}\
tls: {ca: ca.crt, cert: member.crt, key: member.key}
timing: {heartbeatMs: ${tens(electionMs / 10)}, electionMinMs: ${electionMs}, electionMaxMs: ${2 * electionMs}}
machine: kv
ballastBytes: 0
`;
}

async function call<T>(bed: Bed, hosts: readonly number[], words: readonly string[], input = ''): Promise<T> {
  const client = path.join(import.meta.dirname, 'native-client.mjs');
  const endpoints = hosts.map((n) => bed.endpoint(n)).join(',');
  return JSON.parse(await bed.client(['node', client, endpoints, ...words], { input })) as T;
}

/**
 * The embedded engine under the unit in `deploy/systemd`. Its hosts have Node and `raft-inspector`. Its client chooses
 * the member that answers a read.
 */
export const nativeInstaller: Installer = {
  name: 'native',
  service: 'raft-member',
  dataDir: DATA_DIR,
  settings: SETTINGS,
  missing: () => null,

  async installHost(bed, disk, n, isEnabled) {
    installTool(disk, '/opt/raft-inspector');
    disk.addUser('raft', 7000, STATE_DIR);
    disk.mkdir(STATE_DIR, { mode: 0o700, owner: 'raft' });
    disk.addVolume(DATA_DIR, 'raft');
    await bed.installCertificate(disk, n, { directory: path.dirname(SETTINGS), file: 'member', owner: 'raft' });
    disk.write(SETTINGS, settingsOf(bed, n));
    const unit = fs.readFileSync(path.join(ROOT, 'deploy/systemd/raft-member.service'), 'utf8');
    const command = `raft-inspector node start --config ${SETTINGS}`;
    disk.addService({ name: this.service, unit, user: 'raft', command, isEnabled });
  },
  installLaptop(_bed, disk) {
    const { home, name: owner } = LAPTOP_USER;
    const { ca, certificate, key } = CLIENT_TLS;
    for (const name of ['.config', '.config/raft-inspector']) disk.mkdir(`${home}/${name}`, { owner });
    const profile = `profiles:\n  ${PROFILE}:\n    cacert: ${ca}\n    cert: ${certificate}\n    key: ${key}\n`;
    disk.write(`${home}/.config/raft-inspector/config.yaml`, profile, { owner });
  },

  needsInitializeToStart: true,
  async initialize(bed) {
    const init = 'setpriv --reuid raft --regid raft --init-groups raft-inspector node init --config "$1"';
    await Promise.all(bed.members.map((n) => bed.root(n, init, SETTINGS).then(() => bed.startService(n))));
  },

  endpoint: (bed, n) => `${bed.address(n)}:7000`,
  credentials: () => ({ RAFT_INSPECTOR_PROFILE: PROFILE }),

  async put(bed, n, key, value) {
    await call(bed, [n], ['put', key], value);
  },
  readAll: (bed, n) => call(bed, [n], ['read']),
  async checkHealth(bed, hosts) {
    const answers = await call<Answered[]>(bed, hosts, ['statuses']);
    const wanted = hosts.map((n) => bed.endpoint(n)).toSorted();
    for (const endpoint of wanted) {
      const status = answers.find(({ address }) => address === endpoint)?.status;
      assert.ok(status?.leader && !status.isBehind && !status.isChangePending, `${endpoint} does not serve`);
      const voters = status.members.map(({ address, role }) => (role === 'voter' ? address : role));
      assert.deepEqual(voters.toSorted(), wanted);
    }
  },
};
