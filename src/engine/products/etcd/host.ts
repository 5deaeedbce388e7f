import {
  type Bootstrap,
  firstSetting,
  type HostRules,
  type ServerProfile,
  type ServerProgram,
  serverProgram,
  typedValue,
  NO_DIRECTORY,
} from '../../model/host-rules.ts';
import { BITNAMI_IMAGE, findBitnamiHazard, findBitnamiOnDelete } from './bitnami.ts';
import { INSTALLERS } from './installers/index.ts';

const QUOTA = 'quota-backend-bytes';
/** Settings that show a configuration file to be etcd's. */
const OWN_SETTINGS = ['initial-cluster', 'initial-advertise-peer-urls', 'listen-peer-urls', 'listen-client-urls'];

const program = serverProgram('etcd', {
  otherCommands: ['gateway', 'grpc-proxy'],
  variablePrefix: 'ETCD_',
  configFiles: 'exclusive', // server/etcdmain/config.go
  hasPriorityInPod: true,
  addImpliedSettings(settings, { hasWorkingDirectory }) {
    if (hasWorkingDirectory && firstSetting(settings, 'data-dir') === null)
      settings.set('data-dir', `${firstSetting(settings, 'name') ?? 'default'}.etcd`);
  },
});

/** k3s and RKE2 run etcd below their own data directory, and pass flags to it with `--etcd-arg`. */
function rancherProgram(name: string): ServerProgram {
  return serverProgram(name, {
    subcommand: 'server',
    addImpliedSettings(settings, { flags }) {
      settings.set('data-dir', `${firstSetting(settings, 'data-dir') ?? `/var/lib/rancher/${name}`}/server/db/etcd`);
      for (const flag of flags)
        if (flag.name === 'etcd-arg' && flag.value.startsWith(`${QUOTA}=`))
          settings.set(QUOTA, flag.value.slice(QUOTA.length + 1));
    },
  });
}

const server: ServerProfile = {
  kind: 'etcd',
  programs: [program, rancherProgram('k3s'), rancherProgram('rke2')],
  isLibrary: false,
  account: 'etcd',
  usualDataDirs: [
    '/var/lib/etcd',
    '/var/lib/etcd/default',
    '/var/lib/etcd/default.etcd',
    '/var/lib/rancher/k3s/server/db/etcd',
    '/var/lib/rancher/rke2/server/db/etcd',
  ],
  usualPorts: [2379, 2380],
  logDirectory: 'member/wal',
  // CHANGELOG-3.4.md: 3.4.10 exits on any other mode, and 3.4.13 and newer only log a warning.
  wrongModeEffect: 'etcd 3.4.10 to 3.4.12 does not start on it',
  // etcd's defaults, and the sync time that its tuning guide and FAQ ask for.
  timing: { wantedSyncMs: 10, worstSyncMs: 100, heartbeatMs: 100, electionMs: 1000 },
  installation: {
    manifests: ['/etc/kubernetes/manifests/etcd.yaml'],
    installers: INSTALLERS,
    usualSettings: [
      '/etc/default/etcd',
      '/etc/sysconfig/etcd',
      '/etc/etcd.env',
      '/etc/etcd/etcd.env',
      '/etc/etcd/etcd.conf',
      '/etc/conf.d/etcd',
      '/etc/etcd/etcd.conf.yml',
      '/etc/etcd/etcd.conf.yaml',
      '/etc/etcd/etcd.yml',
      '/etc/etcd/etcd.yaml',
      '/etc/etcd/conf.yml',
    ],
    images: [BITNAMI_IMAGE],
    findContainerHazard: findBitnamiHazard,
    findOnDeleteValue: findBitnamiOnDelete,
    recognises: (settings) => firstSetting(settings, ...OWN_SETTINGS, 'advertise-client-urls') !== null,
    isMember: (settings) => (settings.get('proxy') ?? 'off') === 'off',
    memberFiles: () => null,
    databases: ['member/snap/db'],
    heldFiles: ['member/snap/db', 'member/wal/*.wal'],
    // Seen in 3.4.23 and 3.5.16, which send the old pages of the file at the path. 3.5.30, 3.6.14 and 3.7.1 do not.
    async *toSnapshot(database) {
      yield* (await import('./snapshot/stamp.ts')).withHash(database);
    },
    versionArguments: ['--version'],
    // etcd checks its flags before it looks at its data directory. A configuration file would outrank that directory.
    settingsTrial: {
      variables: /^ETCD_/,
      start({ flags, environment }, files, settings) {
        if (files.length > 0 || settings.has('config-file')) return null;
        // A setting stays where it is given, because etcd rejects one that is both a flag and a variable.
        const harmless = new Map([
          ['data-dir', NO_DIRECTORY],
          ['log-outputs', 'stderr'],
          ['enable-log-rotation', 'false'],
        ]);
        const args = flags.map(({ name, value, isSwitch }) =>
          isSwitch && !harmless.has(name) ? `--${name}` : `--${name}=${harmless.get(name) ?? value}`,
        );
        const variables = [...harmless]
          .map(([name, value]) => [`ETCD_${name.toUpperCase().replaceAll('-', '_')}`, value] as const)
          .filter(([name]) => (environment.get(name) ?? '') !== '');
        const hasDirectory = flags.some(({ name }) => name === 'data-dir') || environment.get('ETCD_DATA_DIR');
        return {
          args: hasDirectory ? args : [`--data-dir=${NO_DIRECTORY}`, ...args],
          environment: Object.fromEntries(variables),
        };
      },
      accepted: [`${NO_DIRECTORY}: not a directory`, 'error listing data dir'],
    },
    inFile(name, value) {
      const [, peer, security] =
        /^(peer-)?(cert-file|key-file|trusted-ca-file|client-cert-auth|auto-tls)$/.exec(name) ?? [];
      const path = security === undefined ? [name] : [`${peer ?? 'client-'}transport-security`, security];
      return {
        path,
        value: ['name', 'initial-cluster-token'].includes(name) ? value : typedValue(value),
        isMerged: false,
      };
    },
  },
};

function bootstrap(settings: ReadonlyMap<string, string>, programName: string | undefined): Bootstrap | null {
  if (settings.get('cluster-init') === 'true')
    return { isAlone: true, remedy: ', and remove cluster-init from its settings' };
  const applies =
    programName === undefined ? firstSetting(settings, ...OWN_SETTINGS) !== null : programName === program.name;
  if (!applies || settings.get('initial-cluster-state') === 'existing') return null;
  const names = (settings.get('initial-cluster') ?? '').split(',').map((entry) => entry.split('=')[0]);
  return {
    isAlone: new Set(names).size === 1 && firstSetting(settings, 'discovery', 'discovery-srv') === null,
    remedy:
      '. Add it with "member add", and give it the --initial-cluster and --initial-cluster-state=existing ' +
      'that this prints',
  };
}

export const host: HostRules = {
  servers: [server],
  settingNames: {
    name: ['name'],
    walDir: ['wal-dir'],
    clientAddresses: ['advertise-client-urls', 'listen-client-urls'],
    peerAddresses: ['initial-advertise-peer-urls', 'listen-peer-urls'],
    clientCa: ['trusted-ca-file'],
    ca: ['ca-file'],
    cert: ['cert-file'],
    key: ['key-file'],
    quotaBytes: [QUOTA],
    heartbeatMs: ['heartbeat-interval'],
    electionMs: ['election-timeout'],
  },
  lists: [],
  switches: ['cluster-init', 'force-new-cluster'],
  addNestedSettings(settings, document) {
    for (const [name, value] of document.readBlock('client-transport-security')) settings.set(name, value);
    for (const [name, value] of document.readBlock('peer-transport-security')) settings.set(`peer-${name}`, value);
  },
  completeSettings: () => {},
  bootstrap,
  identify: async () => server,
};
