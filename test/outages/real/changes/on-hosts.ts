// The bed of hosts as the site of a story.
import fs from 'node:fs';
import path from 'node:path';
import type { ChangeRecord } from '../../../../src/engine/model/change-record.ts';
import { quote, readOrEmpty } from '../../../hosts/bed/processes.ts';
import { UNSEAL_KEY_FILE } from '../../../hosts/bed/products/vault.ts';
import { ownFlags } from '../../../hosts/recover-product.ts';
import { formatPeer, listMembers, PEER_PORTS, writeKey } from '../clients.ts';
import { playEvent, writeToAll } from '../events.ts';
import { observe } from '../observe.ts';
import { chooseFlags } from '../robot.ts';
import { killServer } from '../servers.ts';
import type { Stage } from '../stage.ts';
import { COMMAND_LIMIT_MS, completeLine } from '../terminal.ts';
import type { Site } from './site.ts';
import { type ChangeStory, isRecovery } from './story.ts';

const RECORDS = '/var/lib/raft-inspector/changes';

/** Vault opens its peer port only once it is unsealed. */
function listensToPeers({ bed, product }: Stage, n: number): boolean {
  const port = PEER_PORTS[product].toString(16).toUpperCase().padStart(4, '0');
  const listening = new RegExp(`:${port} 0+:0000 0A`);
  return bed.isOn(n) && ['tcp', 'tcp6'].some((file) => listening.test(readOrEmpty(bed.path(n, `/proc/1/net/${file}`))));
}

function readRecordsOn({ bed }: Stage, n: number): ChangeRecord[] {
  try {
    const directory = bed.path(n, RECORDS);
    return fs
      .readdirSync(directory)
      .flatMap((cluster) => fs.readdirSync(path.join(directory, cluster)).map((file) => path.join(cluster, file)))
      .filter((file) => file.endsWith('.json'))
      .map((file) => JSON.parse(fs.readFileSync(path.join(directory, file), 'utf8')) as ChangeRecord);
  } catch {
    // The host is off, or has no record yet.
    return [];
  }
}

function makeRestartCommand({ product }: Stage): string {
  const restart = `host=\${RAFT_INSPECTOR_MEMBER%%.*}; ssh $host sudo systemctl restart ${product}`;
  const unseal = `vault operator unseal -address https://$host:8200 "$(cat ${UNSEAL_KEY_FILE})"`;
  return product === 'vault' ? `${restart} && until ${unseal}; do sleep 1; done` : restart;
}

async function prepare(stage: Stage, story: ChangeStory): Promise<void> {
  await writeToAll(stage);
  if (story.change === 'lossy' || story.change === 'rebuild')
    await playEvent(stage, { kind: 'lag', host: 3, other: 0 });
  if (!isRecovery(story)) return;
  await Promise.all([
    playEvent(stage, { kind: story.event === 'return' ? 'off' : 'wipe', host: 1, other: 0 }),
    playEvent(stage, { kind: 'wipe', host: 2, other: 0 }),
  ]);
}

export function siteOnHosts(stage: Stage, story: ChangeStory): Site {
  const { bed, product, ledger, note } = stage;
  const { hosts } = bed;
  const everywhere = { ...stage, hosts };
  const unseals = story.change === 'hook' ? /^raft-inspector drill run / : /^raft-inspector (drill|upgrade) run /;
  const needsUnsealing = (line: string): boolean => unseals.test(line) && !line.includes(' rival.yaml');
  const addUnsealing = (line: string): string =>
    [line.replace(/ --unseal-command '?<command>'?/, ''), ...ownFlags(bed).map(quote)].join(' ');
  return {
    hosts,
    flags: bed.hostFlags(hosts).join(' '),
    otherFlags: `--host ${hosts.map((n) => bed.address(n)).join()}`,
    commandLimitMs: 1.5 * COMMAND_LIMIT_MS,
    note,
    name: (n) => bed.name(n),
    memberName: (n) => (product === 'nomad' ? `${bed.name(n)}.global` : bed.name(n)),

    start(directory, line) {
      const whole = completeLine(stage, needsUnsealing(line) ? addUnsealing(line) : line);
      return bed.spawnOnLaptop(['sh', '-c', `mkdir -p ${directory} && cd ${directory} && ${whole}`]);
    },
    answer: (line, hint) => chooseFlags(everywhere, line, hint),
    async planFlags(hasHook) {
      const [version] = /\d+\.\d+\.\d+/.exec(await bed.root(1, '"$1" --version', product))!;
      return `--to ${version}${hasHook ? ` --hook-restart ${quote(makeRestartCommand(stage))}` : ''}`;
    },

    prepare: () => prepare(stage, story),
    kill: (n) => killServer(stage, n),
    restart: async (n) => void (await bed.root(n, 'systemctl restart --no-block "$1"', product)),
    powerOff: (n) => bed.powerOff(n),
    powerOn: (n) => bed.powerOn(n),
    revive: (n) => bed.startService(n),

    readRecords: async () => hosts.flatMap((n) => readRecordsOn(stage, n)),
    listUp: async () => hosts.filter((n) => listensToPeers(stage, n)),
    async listVoters(via) {
      const members = await listMembers(stage, via);
      return hosts.filter((n) => members.some(({ address, isVoter }) => isVoter && address === formatPeer(stage, n)));
    },
    listProcesses: () => Promise.all(hosts.map((n) => bed.root(n, 'systemctl show -p InvocationID "$1"', product))),
    async isWhole(wanted) {
      const seen = await observe({ ...stage, hosts: wanted });
      const isExact = seen.hosts.every(({ voters }) => voters.length === wanted.length);
      return seen.isWhole && seen.hosts.length === wanted.length && isExact;
    },

    write: (via) => writeKey(stage, via),
    listAcknowledged: () => ledger.acknowledged,
    async listMissing() {
      const acknowledged = [...ledger.acknowledged];
      const seen = await observe(everywhere);
      const holders = seen.hosts.filter(({ isServing }) => isServing || !seen.isServing);
      return acknowledged.filter((key) => !holders.some(({ keys }) => keys.includes(key)));
    },
  };
}
