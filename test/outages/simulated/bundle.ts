// Bundles the shipped commands with the simulator, and puts stand-ins in the place of what they know about the outside.
import fs from 'node:fs';
import path from 'node:path';
import { build, type Plugin } from 'esbuild';
import { ROOT } from '../../helpers/cli.ts';
import type { PlantedFault } from './faults.ts';

const HERE = path.join(ROOT, 'test/outages/simulated');

/** For each file in `stand-ins`, the exports that it replaces, by their modules. Everything else is shipped code. */
const STAND_INS: Readonly<Record<string, Readonly<Record<string, readonly string[]>>>> = {
  'fs.ts': { 'node:fs': ['default'] },
  'outside.ts': {
    'node:net': ['net as default'],
    'node:child_process': ['spawn', 'spawnSync', 'execFile'],
    ...Object.fromEntries(['tls', 'http', 'https', 'dns'].map((name) => [`node:${name}`, ['nothing as default']])),
  },
  'laptop.ts': {
    'node:os': ['os as default'],
    'node:crypto': ['crypto as default', 'randomBytes', 'randomUUID'],
    'node:timers/promises': ['pause as setTimeout', 'nextTurn as setImmediate'],
    'system/remove-at-end.ts': ['watchForKill', 'removeAtEnd'],
    'system/this-host.ts': ['thisHost'],
    'operations/steps/run-lock.ts': ['lockRunDirectory'],
  },
  'hosts.ts': {
    'sites/named-hosts.ts': ['openNamedHosts'],
    'sites/lock.ts': ['lockHosts'],
    'sites/record-places.ts': ['placesBeside', 'sharedPlaceOf'],
    'sites/addresses.ts': ['readNetwork'],
    'sites/examine/ask-program.ts': ['askProgram'],
    'sites/block/host-block.ts': ['readBlock', 'writeBlock', 'findBlockGap', 'liftMachineRules'],
  },
  'servers.ts': {
    'sites/platforms.ts': ['findServer', 'changeSettings', 'undoSettingsChange', 'loadCut'],
    'operations/rejoin/forecast.ts': ['forecastServer'],
    'workflows/drill/staging/forecast-drill.ts': ['forecastRecovery'],
    'operations/observe/lost-files.ts': ['readLostFiles', 'refuseStops'],
  },
  'hooks.ts': {
    'operations/steps/command-once.ts': ['runOnce', 'readCommandState'],
    'operations/steps/check-command.ts': ['checkCommand'],
    'operations/restart/watch-presence.ts': ['watchPresence'],
  },
  'releases.ts': {
    'operations/rehearse/new-program.ts': ['trySettings', 'tryData'],
    'operations/rehearse/verify.ts': ['operatorCheck'],
    'live/probes.ts': ['probePort'],
    'operations/observe/client-addresses.ts': ['listClientAddresses', 'reachAsClient'],
    'workflows/upgrade/keep-snapshot.ts': ['fetchSnapshot', 'keepSnapshot'],
  },
  'cluster.ts': { 'sites/servers/access.ts': ['accessThroughHosts'] },
  'disks.ts': {
    'sites/data.ts': ['isWrittenSince', 'installData'],
    'sites/data/listing.ts': ['listData'],
    'sites/data/change.ts': ['stageChange', 'continueSwap'],
    'sites/data/keep-copy.ts': ['keepCopy'],
    'operations/install/read-disk.ts': ['readHostDisk', 'answersWithoutCase'],
  },
  'backups.ts': {
    'operations/restore/restore.ts': ['restoreSnapshot', 'verifyForRestore'],
    'operations/rehearse/rehearse-snapshot.ts': ['rehearseSnapshot'],
    'workflows/recover/run/backup.ts': ['chooseReplay'],
    'workflows/recover/run/logins.ts': ['checkAgainstBackup'],
  },
  'plans.ts': {
    'cluster/inquire.ts': ['decideWith'],
    'cluster/pick/salvage.ts': ['searchSalvage'],
    'workflows/recover/run/ranking.ts': ['planRecovery'],
    'workflows/recover/run/forecast-rebuild.ts': ['forecastRebuild'],
    'workflows/recover/run/rehearsal.ts': ['rehearseRecovery', 'servesOnCopy'],
    'workflows/recover/report/page.ts': ['writeRunReport'],
    'operations/install/case/keep-evidence.ts': ['keepEvidence'],
    'operations/install/plan/plan-file.ts': ['planText', 'parsePlan'],
    'operations/install/on-host.ts': ['applyOnHost'],
    'operations/install/plan/targets.ts': ['keepsVoters'],
    'operations/rehearse/verify-in-case.ts': ['verifyInCase'],
  },
};

const REPLACED = new Map(
  Object.entries(STAND_INS).flatMap(([file, modules]) =>
    Object.entries(modules).map(([name, exports]) => {
      const original = name.startsWith('node:') ? name : path.join(ROOT, 'src/engine', name);
      const standIn = JSON.stringify(path.join(HERE, 'stand-ins', file));
      return [original, `export * from ${JSON.stringify(original)}; export { ${exports.join()} } from ${standIn};`];
    }),
  ),
);

/** Only imports from `src` are redirected, so a stand-in can use the original. */
const standIns: Plugin = {
  name: 'stand-ins',
  setup(plugin) {
    const names = [...REPLACED.keys()].map((name) => path.basename(name));
    plugin.onResolve({ filter: new RegExp(`(?:${names.join('|')})$`), namespace: 'file' }, (request) => {
      const name = request.path.startsWith('.') ? path.join(request.resolveDir, request.path) : request.path;
      const isReplaced = REPLACED.has(name) && request.importer.startsWith(path.join(ROOT, 'src'));
      return isReplaced ? { path: name, namespace: 'stand-in' } : null;
    });
    plugin.onLoad({ filter: /^/, namespace: 'stand-in' }, ({ path: name }) => ({
      contents: REPLACED.get(name) ?? '',
      resolveDir: ROOT,
    }));
  },
};

/** Each fault is active only in a simulation that names it, so one bundle serves for all. */
function planting(faults: readonly PlantedFault[]): Plugin {
  const sources = new Map<string, string>();
  for (const { id, edits } of faults)
    for (const [name, right, wrong] of edits) {
      const file = path.join(ROOT, 'src', name);
      const prelude = `import { isPlanted } from ${JSON.stringify(path.join(HERE, 'current.ts'))};`;
      const source = sources.get(file) ?? prelude + fs.readFileSync(file, 'utf8');
      if (source.split(right).length !== 2) throw new Error(`${name} has to contain "${right}" once`);
      sources.set(file, source.replace(right, wrong.replaceAll('PLANTED', `isPlanted('${id}')`)));
    }
  return {
    name: 'plant',
    setup(plugin) {
      for (const [file, contents] of sources)
        plugin.onLoad({ filter: new RegExp(`^${file}$`), namespace: 'file' }, () => ({ contents, loader: 'ts' }));
    },
  };
}

export type Simulator = typeof import('./simulate.ts');

let bundles = 0;

export async function loadSimulator(faults: readonly PlantedFault[] = []): Promise<Simulator> {
  const outfile = path.join(ROOT, 'node_modules/.cache', `outages-${process.pid}-${(bundles += 1)}.mjs`);
  await build({
    entryPoints: [path.join(HERE, 'simulate.ts')],
    outfile,
    bundle: true,
    packages: 'external',
    format: 'esm',
    platform: 'node',
    target: 'node20.19',
    logLevel: 'error',
    inject: [path.join(HERE, 'stand-ins/globals.ts')],
    // A package that is loaded on demand would arrive in real time.
    alias: { 'js-yaml': new URL(import.meta.resolve('js-yaml')).pathname },
    plugins: [standIns, planting(faults)],
  });
  return import(outfile).finally(() => fs.rmSync(outfile));
}
