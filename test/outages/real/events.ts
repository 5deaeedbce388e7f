// The events of a story, carried out on real servers.
import fs from 'node:fs';
import path from 'node:path';
import { waitFor } from '../../hosts/bed/bed.ts';
import { readOrEmpty } from '../../hosts/bed/processes.ts';
import type { EventKind, Story, StoryEvent } from '../story.ts';
import { addEtcdMember, formatPeer, removeMember, writeKey } from './clients.ts';
import { damageDatabase, FILES, locate } from './disks.ts';
import { cutFromPeers } from './network.ts';
import { observeUntil, renderObservation } from './observe.ts';
import { killServer, startServer, waitForService } from './servers.ts';
import { listReachable, type Stage } from './stage.ts';

const OLD_COPY = '/root/old.tar';
const CLONE = '/root/clone.tar';
/** With etcd, this is on the laptop. */
export const OLD_SNAPSHOT = '/tmp/old.snap';

function runInData({ bed }: Stage, n: number, script: string, ...args: string[]): Promise<string> {
  return bed.root(n, `cd "$1"; shift; ${script}`, bed.installer.dataDir, ...args);
}

async function write(stage: Stage, keysPerHost = 2): Promise<void> {
  const writeThrough = async (n: number): Promise<boolean> => {
    for (let count = 0; count < keysPerHost; count++) if (!(await writeKey(stage, n))) return false;
    return true;
  };
  // A leader that has just lost its peers can still answer a read, and then fail the writes.
  for (let attempt = 0; attempt < 2; attempt++) {
    const results = await Promise.all((await waitForService(stage)).map(writeThrough));
    if (results.length === 0 || results.includes(true)) return;
  }
}

/** The server is paused meanwhile, as for a snapshot of its volume. */
async function copyData(stage: Stage, n: number, archive: string): Promise<void> {
  // tar exits with 1 if a server that keeps restarting has touched a file.
  const copy = 'tar -cSf "$2" --exclude="*.tmp" . || [ $? = 1 ]';
  const script = `systemctl kill -s STOP "$1" || :; ${copy}; systemctl kill -s CONT "$1" || :`;
  await runInData(stage, n, script, stage.product, archive);
}

async function wipe(stage: Stage, n: number): Promise<void> {
  await killServer(stage, n);
  await runInData(stage, n, 'find . -mindepth 1 ! -name lost+found -delete');
  stage.forced.delete(n);
}

async function replaceData(stage: Stage, n: number, archive: string): Promise<void> {
  await wipe(stage, n);
  await runInData(stage, n, 'tar -xf "$1"', archive);
}

/** etcd refuses a change until its members have been connected for five seconds. */
function changeMember(stage: Stage, n: number, change: typeof removeMember): Promise<void> {
  const others = listReachable(stage).filter((each) => each !== n);
  let attempts = 0;
  return waitFor(`a change of member ${n}`, () => change(stage, others[attempts++ % others.length]!, n), 30_000, 300);
}

async function writePeersFile(stage: Stage, n: number): Promise<void> {
  const { bed, product } = stage;
  const raft = path.dirname(FILES[product].log);
  const id = product === 'vault' ? bed.name(n) : readOrEmpty(locate(stage, n, `${raft}/../node-id`)).trim();
  // An empty data directory has no id to put into the file.
  if (id === '') return;
  const peers = JSON.stringify([{ id, address: formatPeer(stage, n), non_voter: false }]);
  await runInData(stage, n, 'mkdir -p "$1"; echo "$2" >"$1/peers.json"; chown -R "$3:" "$1"', raft, peers, product);
}

async function force(stage: Stage, n: number): Promise<void> {
  const { bed, product } = stage;
  await killServer(stage, n);
  if (fs.existsSync(locate(stage, n, FILES[product].log))) stage.forced.add(n);
  if (product === 'etcd') await bed.root(n, 'echo ETCD_FORCE_NEW_CLUSTER=true >>"$1"', bed.installer.settings);
  else await writePeersFile(stage, n);
  await startServer(stage, n);
  if (product === 'etcd') await bed.root(n, 'sed -i /^ETCD_FORCE_NEW_CLUSTER/d "$1"', bed.installer.settings);
}

async function restoreEtcd(stage: Stage, n: number): Promise<void> {
  const { bed } = stage;
  await wipe(stage, n);
  fs.copyFileSync(bed.laptopPath(OLD_SNAPSHOT), bed.path(n, OLD_SNAPSHOT));
  const member = '--name "$2" --initial-cluster "$2=$3" --initial-advertise-peer-urls "$3"';
  const move = 'mv new/member .; rmdir new; chown -R etcd: member';
  const script = `etcdutl snapshot restore "$1" --data-dir new ${member}; ${move}`;
  await runInData(stage, n, script, OLD_SNAPSHOT, bed.name(n), formatPeer(stage, n));
  stage.forced.add(n);
  await startServer(stage, n);
}

const PLAYERS: Record<EventKind, (stage: Stage, n: number, other: number) => Promise<void> | void> = {
  async lag(stage, n) {
    await killServer(stage, n);
    await write(stage);
  },
  async crash(stage, n) {
    const writeUntilFailure = async (): Promise<void> => {
      for (let count = 0; count < 20; count++) if (!(await writeKey(stage, n))) return;
    };
    // The kill follows the answer to one client, so that it meets the other one at work.
    await Promise.all([writeUntilFailure(), writeKey(stage, n).then(() => killServer(stage, n))]);
  },
  async cut(stage, n) {
    await cutFromPeers(stage, n);
    await write(stage);
  },
  off: ({ bed }, n) => bed.powerOff(n),
  wipe,
  async baddb(stage, n) {
    await killServer(stage, n);
    damageDatabase(stage, n);
  },
  rollback: (stage, n) => replaceData(stage, n, OLD_COPY),
  slow(stage, n) {
    stage.slow.add(n);
  },
  async rename(stage, n, other) {
    const { bed, product } = stage;
    if (product !== 'etcd') return;
    await bed.stopService(n);
    await bed.root(n, 'sed -i "s/^ETCD_NAME=.*/ETCD_NAME=$2/" "$1"', bed.installer.settings, bed.name(other));
    await startServer(stage, n);
  },
  remove: (stage, n) => changeMember(stage, n, removeMember),
  async halfadd(stage, n) {
    await killServer(stage, n);
    await changeMember(stage, n, removeMember);
    if (stage.product === 'etcd') await changeMember(stage, n, addEtcdMember);
  },
  start: startServer,
  force,
  async nolog(stage, n) {
    await killServer(stage, n);
    await runInData(stage, n, 'rm -rf "$1"', FILES[stage.product].log);
    stage.forced.delete(n);
  },
  async clone(stage, n, other) {
    await killServer(stage, n);
    await copyData(stage, other, CLONE);
    await fs.promises.copyFile(stage.bed.path(other, CLONE), stage.bed.path(n, CLONE));
    await replaceData(stage, n, CLONE);
  },
  async restore(stage, n) {
    if (stage.product === 'etcd') return restoreEtcd(stage, n);
    await replaceData(stage, n, OLD_COPY);
    await force(stage, n);
  },
  write: (stage) => write(stage),
  busy: (stage) => write(stage, 20),
};

export async function playEvent(stage: Stage, { kind, host, other }: StoryEvent): Promise<void> {
  await PLAYERS[kind](stage, host, other);
  stage.note(`${[kind, host, other].filter(Boolean).join(':')}: ${stage.ledger.acknowledged.length} keys acknowledged`);
}

export async function writeToAll(stage: Stage): Promise<void> {
  const countBefore = stage.ledger.acknowledged.length;
  await write(stage);
  const seen = await observeUntil(stage, 20_000, ({ isWhole }) => isWhole);
  if (!seen.isWhole || stage.ledger.acknowledged.length === countBefore)
    throw new Error(`The cluster did not work before the first event: ${renderObservation(seen)}`);
}

/** Plays a story on a healthy bed, with the writes and copies that come before its first event. */
export async function breakByStory(stage: Stage, { events }: Story): Promise<void> {
  const { bed, product } = stage;
  await writeToAll(stage);
  for (const n of bed.members) await copyData(stage, n, OLD_COPY);
  if (product === 'etcd')
    await bed.client(['etcdctl', '--endpoints', bed.endpoint(1), 'snapshot', 'save', OLD_SNAPSHOT]);
  await writeToAll(stage);
  stage.note('the story begins');
  for (const event of events) await playEvent(stage, event);
  await waitForService(stage);
}
