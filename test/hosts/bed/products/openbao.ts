import fs from 'node:fs';
import type { Disk } from '../disk.ts';
import type { Installer } from '../installer.ts';
import { callApi } from './hashicorp.ts';
import { settingsOf, vaultInstaller } from './vault.ts';

const CURRENT = 'RAFT_INSPECTOR_OPENBAO';
const COMMAND = '/usr/bin/bao server -config=/etc/openbao/openbao.hcl';

/** The settings of the package's unit that decide how the server starts, stops and sees its files. */
const UNIT = `[Unit]
Description=OpenBao
ConditionFileNotEmpty=/etc/openbao/openbao.hcl
StartLimitIntervalSec=60
StartLimitBurst=3

[Service]
Type=notify
User=openbao
Group=openbao
EnvironmentFile=/etc/openbao/openbao.env
ExecStart=${COMMAND}
KillMode=process
KillSignal=SIGINT
Restart=on-failure
RestartSec=5
ProtectSystem=full
PrivateTmp=yes
NoNewPrivileges=yes

[Install]
WantedBy=multi-user.target
`;

/** Shares the program that the variable names as `<directory>/bao`. */
export function shareOpenBao(disk: Disk, directory: string, variable = CURRENT): void {
  disk.share(fs.realpathSync(process.env[variable] ?? ''), `${directory}/bao`);
}

/** OpenBao with the unit name, user and paths of its own package. Its keys and secrets are as in `vaultInstaller`. */
function installerFor(variable: string): Installer {
  // An upgrade can replace a link, but not a shared file.
  const installProgram = (disk: Disk): void => {
    shareOpenBao(disk, '/opt/installed', variable);
    disk.link('/usr/bin/bao', '/opt/installed/bao');
  };
  return {
    ...vaultInstaller,
    name: 'openbao',
    service: 'openbao',
    dataDir: '/opt/openbao/data',
    settings: '/etc/openbao',
    missing: () =>
      fs.existsSync(process.env[variable] ?? '') ? null : `no package has OpenBao, and ${variable} names no program`,

    async installHost(bed, disk, n, isEnabled) {
      const owner = 'openbao';
      installProgram(disk);
      disk.addUser(owner, 8200, '/home/openbao');
      disk.addVolume(this.dataDir, owner);
      await bed.installCertificate(disk, n, { directory: '/opt/openbao/tls', file: 'tls', owner });
      disk.write(`${this.settings}/openbao.hcl`, settingsOf(bed, n, '/opt/openbao/tls/tls'), { owner });
      disk.write(`${this.settings}/openbao.env`, '', { owner });
      disk.addService({ name: this.service, unit: UNIT, user: owner, command: COMMAND, isEnabled });
    },
    installLaptop: (_bed, disk) => installProgram(disk),

    credentials: (bed) =>
      Object.fromEntries(
        Object.entries(vaultInstaller.credentials(bed)).map(([name, value]) => [name.replace('VAULT_', 'BAO_'), value]),
      ),
    put: (bed, n, key, value) => callApi(bed, n, `secret/${key}`, { value }),
  };
}

export const openbaoInstaller = installerFor(CURRENT);
/** The start of an upgrade. */
export const olderOpenbaoInstaller = installerFor('RAFT_INSPECTOR_OPENBAO_OLDER');
