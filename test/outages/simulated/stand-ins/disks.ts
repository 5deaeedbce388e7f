// Stand-ins for the scripts that list, read and swap the data on a host. `sites/data.ts` decides what to swap.
import { ClusterAnswers } from '../../../../src/engine/cluster/answers.ts';
import { DiskReader } from '../../../../src/engine/cluster/disks/reader.ts';
import type * as reading from '../../../../src/engine/operations/install/read-disk.ts';
import { costlyProbes, type SeenHost } from '../../../../src/engine/operations/observe/probes.ts';
import * as sitesData from '../../../../src/engine/sites/data.ts';
import * as swaps from '../../../../src/engine/sites/data/change.ts';
import type * as copies from '../../../../src/engine/sites/data/keep-copy.ts';
import type { HostEntry, Listing } from '../../../../src/engine/sites/data/listing.ts';
import type { HostData } from '../../../../src/engine/sites/data/shape.ts';
import { START_BLOCKER } from '../../../../src/engine/system/start-blocker.ts';
import { readDisk } from '../present.ts';
import { stage } from '../current.ts';
import { copyDisk, type Disk, type Machine, type Swap } from '../world.ts';
import fs from './fs.ts';
import { lookAt, stepOn } from './hosts.ts';

export const DATA_DIRECTORY = '/data';
const READ_MS = 1000;
const PLAIN_FILE = {
  owner: '0:0',
  mode: '600',
  allocatedBytes: 4096,
  modifiedMs: 0,
  inode: '',
  stamp: '',
  version: null,
};

/** A disk is one file. The directory of a swap holds what that has set aside. */
function list(machine: Machine, data: HostData): Listing {
  const place = data.dataDir.slice(DATA_DIRECTORY.length + 1);
  const isLive = place === '';
  const disk = isLive ? machine.disk : machine.swaps.find(({ kept }) => kept === place)!.before;
  const bytes = isLive && isHalfSwapped(machine) ? START_BLOCKER.length : 4096;
  const file: HostEntry = { ...PLAIN_FILE, path: 'member/snap/db', source: place, bytes };
  return {
    data,
    files: disk === null ? [] : [file],
    directories: [],
    journals: isLive ? machine.swaps.map((swap) => ({ ...swap, only: null, walDir: null })) : [],
    user: isLive && machine.isRunning ? { pid: '1', program: 'server', file: file.path } : null,
    freeBytes: 1024 ** 3,
  } as unknown as Listing;
}

function isHalfSwapped({ swaps: all }: Machine): boolean {
  return all.at(-1)?.state === 'begun';
}

export function listData(data: HostData): Promise<Listing> {
  return lookAt(data.host, (machine) => list(machine, data));
}

/** Takes two steps. Between them the data cannot be read, and no server starts on it. */
export async function swapDisk(
  listing: Listing,
  { journal: name, plan }: Pick<swaps.Change, 'journal' | 'plan'>,
  build: (machine: Machine) => Disk | null,
): Promise<void> {
  await stepOn(listing.data.host, `begin ${name.split('-')[0]} of the data on`, (machine) => {
    swaps.checkMayChange(list(machine, listing.data), name);
    const [before, after] = [machine.disk, build(machine)];
    const note = {
      name,
      plan,
      at: swaps.timeOfNextChange({ journals: machine.swaps }),
      kept: before && keptPlace(name),
    };
    machine.swaps.push({ ...note, state: 'begun', leavesNoFiles: after === null, before, after });
    if (before !== null) machine.kept.push(before);
    machine.disk = { ...stage().world.emptyDisk(''), damage: 'both' };
  });
  await continueSwap(listing, name);
}

function keptPlace(name: string): string {
  return `.raft-inspector/${name}/data`;
}

export const continueSwap: typeof swaps.continueSwap = ({ data }, name, mode) =>
  stepOn(data.host, mode === 'clear' ? 'abandon the swap on' : 'end the swap on', (machine) => {
    const swap = machine.swaps.find((each) => each.name === name) as Swap;
    if (swap.state !== 'begun') return;
    swap.state = mode === 'clear' ? 'abandoned' : 'done';
    machine.disk = mode === 'clear' ? null : swap.after;
    machine.isWritten = false;
  });

export const stageChange: typeof swaps.stageChange = async (listing, change) => {
  swaps.checkMayChange(listing, change.journal);
  const [file] = change.files as readonly Partial<HostEntry>[];
  const build = ({ swaps: all }: Machine): Disk | null =>
    file === undefined ? null : copyDisk(all.find(({ kept }) => kept === file.source)!.before!);
  const note = { kept: listing.files.length === 0 ? null : keptPlace(change.journal) };
  return { note, swap: () => swapDisk(listing, change, build) } as swaps.StagedChange;
};

export const isWrittenSince: typeof sitesData.isWrittenSince = ({ data }, changeId) =>
  lookAt(data.host, ({ swaps: all, disk, isWritten }) => {
    const swap = all.find(({ name }) => name === `change-${changeId}`);
    return swap?.state === 'done' && disk !== null && (isWritten || swap !== all.at(-1));
  });

export const installData: typeof sitesData.installData = async (data, changeId, directory) => {
  const listing = await listData(data);
  if ((await sitesData.finishChange(listing, changeId)) === null) {
    const disk = JSON.parse(fs.readFileSync(`${directory}/disk`, 'utf8') as string) as Disk;
    await swapDisk(listing, { journal: `change-${changeId}`, plan: null }, (machine) => {
      stage().referee.noteRebuild(machine, disk);
      return disk;
    });
  }
  return { keptIn: data.dataDir };
};

export const keepCopy: typeof copies.keepCopy = ({ data }, copyId) =>
  stepOn(data.host, 'copy the data of', ({ disk, kept }) => {
    kept.push(copyDisk(disk!));
    return { directory: `${DATA_DIRECTORY}/${keptPlace(copyId)}`, isVerified: true };
  });

export async function readHostDisk<Host extends SeenHost>(host: Host) {
  const { world } = stage();
  const copy = (machine: Machine) => ({ disk: machine.disk && copyDisk(machine.disk), isHalf: isHalfSwapped(machine) });
  const { disk, isHalf } = await lookAt(host, copy, READ_MS);
  return { ...(await readDisk(world, host.name, disk)), host, isHalfSwapped: isHalf };
}

export const answersWithoutCase: typeof reading.answersWithoutCase = (hosts, product, access) =>
  new ClusterAnswers(hosts, product, costlyProbes(access, new DiskReader<SeenHost>(readHostDisk)));
