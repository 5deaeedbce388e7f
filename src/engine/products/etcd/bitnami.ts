// What the tool knows about Bitnami's image and chart.
import path from 'node:path';
import type { ContainerHazard, StopHook } from '../../model/host-rules.ts';
import { bitnamiStarter, NOTHING_ADDED, type ServerImage, valueInScript } from '../../model/server-image.ts';

const HOOK = /[\w./-]*\/bitnami\/scripts\/etcd\/prestop\.sh(?![\w.-])/;
const DATA_DIRECTORY = '/bitnami/etcd/data';
const VARIABLES_SCRIPT = '/opt/bitnami/scripts/etcd-env.sh';
const CONFIGURATION = '/opt/bitnami/etcd/conf/etcd.yaml';
/** A single command with its output in the record beside the data directory. A `$(…)` around it would run first. */
const TO_RECORD = /^[\w\s./=-]*member +remove[^|;&#]*> *"\$\(dirname "\$ETCD_DATA_DIR"\)\/member_removal\.log"\s*$/;
/** The lines that a script can have and still do nothing: comments, options of the shell, and Bitnami's libraries. */
const IDLE_LINE =
  /^\s*(?:set [-+][\w -]+|(?:\.|source) \/opt\/bitnami\/scripts\/[\w-]+\.sh|(?:exit|return)(?: 0)?|true|:)?\s*(?:#.*)?$/;

const isYes = (value: string | undefined): boolean => /^(?:yes|true|1)$/i.test(value ?? '');

export const BITNAMI_IMAGE: ServerImage = {
  programs: ['etcd'],
  starter: bitnamiStarter('etcd'),
  // The entry point does so if it finds that its member was removed.
  deletesData: { variable: 'ETCD_ON_K8S' },
  describeStart(entry) {
    const { environment } = entry;
    const given = (name: string, usual: string): string => environment.get(name) || usual;
    const variables = {
      ETCD_DATA_DIR:
        valueInScript(entry, 'ETCD_DATA_DIR', DATA_DIRECTORY, VARIABLES_SCRIPT) ??
        given('ETCD_DATA_DIR', DATA_DIRECTORY),
      ETCD_LISTEN_CLIENT_URLS: given('ETCD_LISTEN_CLIENT_URLS', 'http://0.0.0.0:2379'),
      ETCD_ADVERTISE_CLIENT_URLS: given('ETCD_ADVERTISE_CLIENT_URLS', 'http://127.0.0.1:2379'),
    };
    const start = { ...NOTHING_ADDED, variables, user: 'etcd' };
    // The chart names its configuration with a variable.
    if (!entry.buildsCommand || environment.has('ETCD_ON_K8S')) return start;
    if (entry.readFile(CONFIGURATION) !== null)
      return { ...start, flags: [{ name: 'config-file', value: CONFIGURATION }] };
    // The first start writes these into that file, and etcd then ignores all other variables.
    const writesFile = [...environment.keys()].some((name) => name.startsWith('ETCD_CFG_'));
    return writesFile ? { ...start, variables: { ...variables, ETCD_DATA_DIR: null } } : start;
  },
};

/** Two features of the chart end with its entry point deleting the data directory, and what was set aside in it. */
export async function findBitnamiHazard(
  settings: ReadonlyMap<string, string>,
  hook?: StopHook,
): Promise<ContainerHazard | null> {
  if (isYes(settings.get('disaster-recovery')))
    return {
      reason: "would replace its data by the chart's last snapshot if it started without a majority",
      hint:
        'Set disasterRecovery.enabled=false in the chart, and delete the pods so that they get that setting. ' +
        'Then run the same command again',
    };
  const [file] = (hook?.words ?? []).flatMap((word) => HOOK.exec(word) ?? []);
  if (hook === undefined || file === undefined) return null;
  const script = await hook.readScript(file);
  if (script?.split('\n').every((line) => IDLE_LINE.test(line)) === true) return null;
  if (isYes(settings.get('disable-prestop')) && script?.includes('ETCD_DISABLE_PRESTOP') === true) return null;
  const reason = 'removes its member whenever it is stopped, and then deletes its data at the next start';
  if (script === null || recordsEachRemoval(script))
    return {
      reason,
      hint: 'To make other restarts safe too, set removeMemberOnContainerTermination=false in the chart',
      hookRecord: path.posix.join(settings.get('data-dir') ?? DATA_DIRECTORY, '../member_removal.log'),
      isUnread: script === null,
    };
  return {
    reason,
    hint:
      'If a majority serves without this pod, replace its member with --replace. Otherwise set ' +
      'removeMemberOnContainerTermination=false and updateStrategy.type=OnDelete in the chart, and delete the pods. ' +
      'That runs the hook once more, which removes nothing while no majority serves. While one does, take a snapshot, ' +
      'and delete one pod at a time, each only when all are ready. Then run the same command again',
    ifReplaced: 'It is replaced anyway, but copy its old data out first if you need it',
  };
}

/** The chart always sets ETCD_START_FROM_SNAPSHOT, which etcd itself does not know. */
export function findBitnamiOnDelete(settings: ReadonlyMap<string, string>): string | null {
  return settings.has('start-from-snapshot') ? 'updateStrategy.type=OnDelete' : null;
}

function recordsEachRemoval(script: string): boolean {
  const removals = script.split('\n').filter((line) => /^[^#]*member +remove/.test(line));
  return removals.length > 0 && removals.every((line) => TO_RECORD.test(line));
}
