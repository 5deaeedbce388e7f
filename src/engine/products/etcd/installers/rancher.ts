// Finds the etcd of k3s or RKE2 on a host. They hide their arguments from the list of processes, so the settings are
// taken from the unit and the files.
import path from 'node:path';
import { isLoopback, isWildcard } from '../../../live/client-listener.ts';
import type {
  InstallerFinding,
  InstallerHost,
  InstallerProcess,
  InstallerUnit,
} from '../../../model/cluster-installer.ts';
import { firstSetting, type Settings } from '../../../model/host-rules.ts';
import { joinAddress, hostOf } from '../../../system/route.ts';
import { type Flavour, type RancherServer, rancherSteps } from './rancher-steps.ts';

const DATABASE = '/server/db/etcd/member/snap/db';
const LONG_FLAGS: Readonly<Record<string, string>> = {
  c: 'config',
  d: 'data-dir',
  i: 'node-ip',
  s: 'server',
  t: 'token',
};
const VARIABLES: Readonly<Record<string, string>> = {
  CONFIG_FILE: 'config',
  DATA_DIR: 'data-dir',
  NODE_NAME: 'node-name',
  URL: 'server',
  TOKEN: 'token',
  TOKEN_FILE: 'token-file',
  CLUSTER_INIT: 'cluster-init',
  DATASTORE_ENDPOINT: 'datastore-endpoint',
};
/** The file of etcd shows how it was last started. The installer decides these again at each start. */
const OF_ONE_START = ['force-new-cluster', 'initial-cluster', 'initial-cluster-state'];

export async function examineRancher(flavour: Flavour, host: InstallerHost): Promise<InstallerFinding | null> {
  const { name } = flavour;
  const units = host.units.toSorted((a, b) => rank(b) - rank(a));
  const unit = units.find(({ command }) => command.words.includes('server'));
  const server = await readServer(flavour, host, unit);
  const dataDir = `${server.root}/server/db/etcd`;
  const hasData = host.list(dataDir).includes('member');
  const reason = whyNoMember(server, hasData, units);
  if (reason !== null)
    return { kind: 'no-member', reason, advice: `Name the servers of ${flavour.title} that run its embedded etcd` };
  if (unit === undefined && !hasData && !host.exists(`/etc/init.d/${name}`)) return null;

  const settings = await readEtcdSettings(host, server, dataDir);
  const peer = firstSetting(settings, 'initial-advertise-peer-urls');
  const address = peer === null ? host.target.replace(/^.*@/, '') : hostOf(peer);
  const port = firstSetting(server.settings, 'supervisor-port', ...(flavour.hasEtcdPod ? [] : ['https-listen-port']));
  const others = [server.configFile, `${dataDir}/config`, `${server.root}/agent/pod-manifests/etcd.yaml`];
  return {
    kind: 'member',
    member: {
      ...rancherSteps(server),
      places: [unit?.file ?? dataDir, ...others],
      unit: unit?.name ?? null,
      settings,
      memberFiles: ['member'],
      entrance: {
        target: host.target,
        url: `https://${joinAddress(address, Number(port ?? flavour.joinPort))}`,
        tokenFile: `${server.root}/server/token`,
      },
      snapshotDirectory: server.root,
      isProcess: (process) =>
        process.openFiles.includes(`${server.root}${DATABASE}`) ||
        (flavour.hasEtcdPod ? process.words.join(' ').includes(`${dataDir}/config`) : isServer(name, process)),
    },
  };
}

function rank({ isActive, isEnabled }: InstallerUnit): number {
  return 2 * Number(isActive) + Number(isEnabled);
}

/** The program replaces its arguments by a title, which is one word with a space in it. */
function isServer(name: string, { words }: InstallerProcess): boolean {
  return new RegExp(`^(?:\\S*/)?${name}(?:-server)? server\\b`).test(words.join(' '));
}

/** Flags override the files, and the files override variables. */
async function readServer(
  flavour: Flavour,
  host: InstallerHost,
  unit: InstallerUnit | undefined,
): Promise<RancherServer> {
  const { name } = flavour;
  const flags = (unit?.command.flags ?? []).map((flag) => ({ ...flag, name: LONG_FLAGS[flag.name] ?? flag.name }));
  const variables = Object.entries(VARIABLES).flatMap(([variable, setting]) => {
    const value = unit?.command.environment.get(`${name.toUpperCase()}_${variable}`) ?? '';
    return value === '' ? [] : [{ name: setting, value }];
  });
  const configFile =
    [...variables, ...flags].find((each) => each.name === 'config')?.value ?? `/etc/rancher/${name}/config.yaml`;
  const dropIns = host.list(`${configFile}.d`).filter((file) => /\.ya?ml$/i.test(file));
  const inFiles: Settings = new Map();
  for (const file of [configFile, ...dropIns.map((each) => `${configFile}.d/${each}`)])
    for (const [key, value] of await host.readSettings(file)) inFiles.set(key, value);
  const toSettings = (given: typeof flags) => given.map((each) => [each.name, each.value || 'true'] as const);
  const settings = new Map([...toSettings(variables), ...inFiles, ...toSettings(flags)]);

  const configured = path.posix.resolve('/', settings.get('data-dir') ?? `/var/lib/rancher/${name}`);
  // Without a unit, only the process shows a directory that was given as a flag.
  const open = host.processes.flatMap(({ openFiles }) => openFiles).find((file) => file.endsWith(DATABASE));
  const isElsewhere = open !== undefined && !host.list(`${configured}/server/db/etcd`).includes('member');
  const root = isElsewhere ? open.slice(0, -DATABASE.length) : configured;
  return {
    flavour,
    program: unit?.command.start.at(-1) ?? name,
    unit: unit?.name ?? null,
    hasInitScript: host.exists(`/etc/init.d/${name}`),
    root,
    configFile,
    settings,
    flags: [...variables.filter((each) => !inFiles.has(each.name)), ...flags],
    fixedUrl: flags.findLast((flag) => flag.name === 'server')?.value ?? null,
    serverFiles: host.list(`${root}/server`),
    databaseFiles: host.list(`${root}/server/db`),
  };
}

/** @param units The most likely one first. */
function whyNoMember(server: RancherServer, hasData: boolean, units: readonly InstallerUnit[]): string | null {
  const { flavour, settings, databaseFiles } = server;
  if (hasData) return null;
  const isAgent = ({ command }: InstallerUnit): boolean => command.words.includes('agent');
  const likely = units.filter((unit) => rank(unit) === rank(units[0] ?? unit));
  if (likely.length > 0 && likely.every(isAgent)) return `is an agent of ${flavour.title}, and agents have no etcd`;
  if (settings.get('disable-etcd') === 'true') return `runs ${flavour.title} with disable-etcd, so it has no etcd`;
  if (settings.has('datastore-endpoint')) return `runs ${flavour.title} with an external datastore`;
  const wantsEtcd = settings.get('cluster-init') === 'true' || settings.has('server');
  return databaseFiles.includes('state.db') && !wantsEtcd ? `runs ${flavour.title} with SQLite instead of etcd` : null;
}

/** The installer writes them into etcd's data directory, so they are lost with the data. */
async function readEtcdSettings(host: InstallerHost, server: RancherServer, dataDir: string): Promise<Settings> {
  const settings = await host.readSettings(`${dataDir}/config`);
  for (const name of OF_ONE_START) settings.delete(name);
  settings.set('data-dir', dataDir);
  if (!settings.has('name')) settings.set('name', server.settings.get('node-name') ?? host.hostName);
  if (!server.settings.has('server')) settings.set('cluster-init', 'true');

  // A member that has joined may only listen at its address, and during a reset it uses the loopback.
  const ip = server.settings.get('node-ip')?.split(',')[0];
  const peer = [settings.get('initial-advertise-peer-urls'), settings.get('listen-peer-urls')]
    .flatMap((list) => list?.split(',') ?? [])
    .concat(ip === undefined ? [] : `https://${joinAddress(ip, 2380)}`)
    .find((url) => url !== '' && !isLoopback(hostOf(url)) && !isWildcard(hostOf(url)));
  if (peer === undefined) settings.delete('initial-advertise-peer-urls');
  else settings.set('initial-advertise-peer-urls', peer);
  return settings;
}
