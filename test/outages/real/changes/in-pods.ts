// A StatefulSet as the site of a story.
import zlib from 'node:zlib';
import type { ChangeRecord } from '../../../../src/engine/model/change-record.ts';
import { quote } from '../../../hosts/bed/processes.ts';
import type { Pod } from '../../../kubernetes/bed/workload.ts';
import type { Operator } from '../../../kubernetes/operator.ts';
import { type Stage, succeeds } from '../stage.ts';
import { COMMAND_LIMIT_MS } from '../terminal.ts';
import type { Site } from './site.ts';
import { isRecovery } from './story.ts';

const HOSTS = [1, 2, 3];

/** The tool stops a pod by giving it an image that does not exist. */
function isRunning({ metadata, spec, status }: Pod): boolean {
  const [container] = (status.containerStatuses ?? []) as { state?: { running?: object } }[];
  const { containers } = spec as { containers: { image: string }[] };
  const isStopped = metadata.deletionTimestamp !== undefined || containers[0]!.image.includes('raft-inspector');
  return !isStopped && container?.state?.running !== undefined;
}

function completeLine({ workload }: Operator, line: string): string {
  if (!line.startsWith('raft-inspector ')) return line;
  const bare = line.replaceAll(/ --json| --unseal-command '?<command>'?/g, '');
  const startsServers = /^raft-inspector (recover|upgrade) run /.test(line);
  const flags = startsServers ? (workload.product.unsealFlags?.(workload) ?? []) : [];
  return [bare, ...flags.map(quote), '--json'].join(' ');
}

export function siteInPods(operator: Operator, note: Stage['note']): Site {
  const { bed, workload, directory: cwd } = operator;
  const name = (n: number): string => workload.podName(n - 1);
  const crash = (n: number): Promise<void> => workload.crash([n - 1], () => undefined);
  const refusePower = (): Promise<void> => Promise.reject(new Error('These pods have no node of their own.'));
  const listAcknowledged = (): string[] => Array.from({ length: workload.keys }, (_, at) => `key-${at}`);
  const write = (via: number): Promise<boolean> => succeeds(workload.write(1, { pod: via - 1, withinMs: 0 }));
  const flags = workload.flags({ unseal: false }).map(quote).join(' ');
  let isLost = false;
  const site: Site = {
    hosts: HOSTS,
    flags,
    otherFlags: flags,
    commandLimitMs: 2.5 * COMMAND_LIMIT_MS,
    note,
    name,
    memberName: name,

    start: (directory, line) =>
      bed.spawnOnLaptop(['sh', '-c', `mkdir -p ${directory} && cd ${directory} && ${completeLine(operator, line)}`], {
        cwd,
      }),
    answer: async () => null,
    async planFlags() {
      const said = await workload.kubectl('exec', name(1), '--', workload.name.replace(/-server$/, ''), '--version');
      return `--to ${/\d+\.\d+\.\d+/.exec(said)![0]}`;
    },

    prepare: async (story) => ((isLost = isRecovery(story)) ? operator.loseMajority() : undefined),
    kill: crash,
    restart: crash,
    powerOff: refusePower,
    powerOn: refusePower,
    revive: async (n) => workload.product.unseal?.(workload, n - 1),

    async readRecords() {
      const route = `/api/v1/namespaces/${workload.namespace}/configmaps`;
      const { items } = await bed.get<{ items: { metadata: { name: string }; binaryData?: object }[] }>(route);
      const files = items.find(({ metadata }) => metadata.name === `raft-inspector-${workload.name}`)?.binaryData ?? {};
      const unpack = (packed: string): string => zlib.gunzipSync(Buffer.from(packed, 'base64')).toString();
      return Object.values(files).map((packed: string) => JSON.parse(unpack(packed)) as ChangeRecord);
    },
    async listUp() {
      const running = (await workload.pods()).filter(isRunning);
      return HOSTS.filter((n) => running.some(({ metadata }) => metadata.name === name(n)));
    },
    async listVoters(via) {
      const members = await workload.product.members(workload, via - 1);
      return HOSTS.filter((n) => members.some(({ pod, isVoter }) => isVoter && pod === name(n)));
    },
    listProcesses: () =>
      Promise.all(HOSTS.map(async (n) => (await workload.pod(n - 1)).status.containerStatuses?.[0]?.containerID ?? '')),
    // A write that has failed may have been applied. The next one has the same key, and so makes the count exact.
    isWhole: async () => (await write(1)) && succeeds(workload.waitHealthy({ unseal: false, withinMs: 2000 })),

    // Emptied pods may found a cluster of their own. A write to that would be a second history, and another story.
    async write(via) {
      isLost &&= !(await site.readRecords()).some(({ steps = [] }) => steps.some((step) => step.startsWith('start ')));
      return !isLost && write(via);
    },
    listAcknowledged,
    async listMissing() {
      const acknowledged = workload.keys;
      const counts = await Promise.allSettled(HOSTS.map(async (n) => workload.product.count(workload, n - 1)));
      const known = counts.flatMap((each) => (each.status === 'fulfilled' ? [each.value] : []));
      // Only the number is known, so no announcement covers these.
      return Array.from({ length: known.length === 0 ? 0 : acknowledged - Math.max(...known) }, () => 'a key');
    },
  };
  return site;
}
