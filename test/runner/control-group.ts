// Puts a run of mocha into control groups of its own, where Linux allows that. They count the processor time of its
// servers and beds, and end the processes that it leaves behind.
import fs from 'node:fs';
import path from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { IS_LINUX } from '../helpers/linux-only.ts';

/**
 * The first is cgroup2. The second is the processor controller of version 1, which gives each run an equal share.
 * Without it, each of the dozens of sessions in a bed gets as much time as a whole run of other tests.
 */
const HIERARCHIES = [
  { mount: /^\S+ (\S+) cgroup2 rw/m, own: /^0::(.*)$/m },
  { mount: /^\S+ (\S+) cgroup rw\S*,cpu[, ]/m, own: /^\d+:cpu(?:,cpuacct)?:(.*)$/m },
];

function createGroup({ mount, own }: (typeof HIERARCHIES)[number]): string | null {
  if (!IS_LINUX) return null;
  try {
    const mountPoint = mount.exec(fs.readFileSync('/proc/mounts', 'utf8'))?.[1];
    const parent = own.exec(fs.readFileSync('/proc/self/cgroup', 'utf8'))?.[1];
    if (mountPoint === undefined || parent === undefined) return null;
    return fs.mkdtempSync(path.join(mountPoint, parent, 'raft-inspector-test-'));
  } catch {
    return null;
  }
}

function removeGroup(directory: string): void {
  for (const entry of fs.readdirSync(directory, { withFileTypes: true }))
    if (entry.isDirectory()) removeGroup(path.join(directory, entry.name));
  fs.rmdirSync(directory);
}

export class ControlGroup {
  private readonly groups = HIERARCHIES.map(createGroup);

  /** Call this before the process starts others. */
  add(pid: number): void {
    for (const group of this.groups) if (group) fs.writeFileSync(path.join(group, 'cgroup.procs'), String(pid));
  }

  /** Null if nothing counts them here. */
  readCpuSeconds(): number | null {
    const [unified] = this.groups;
    if (!unified) return null;
    return Number(/^usage_usec (\d+)/m.exec(fs.readFileSync(path.join(unified, 'cpu.stat'), 'utf8'))?.[1]) / 1e6;
  }

  /** Gives a bed a few seconds to clean up after itself, and then ends what is left. */
  async remove(): Promise<void> {
    const [unified] = this.groups;
    const read = (name: string): string => fs.readFileSync(path.join(unified ?? '', name), 'utf8');
    const waitUntilEmpty = async (): Promise<void> => {
      for (let tries = 0; tries < 50 && read('cgroup.events').includes('populated 1'); tries++) await pause(100);
    };
    try {
      if (unified) {
        await waitUntilEmpty();
        fs.writeFileSync(path.join(unified, 'cgroup.kill'), '1');
        await waitUntilEmpty();
      }
      for (const group of this.groups) if (group) removeGroup(group);
    } catch (error) {
      console.error(`A control group of the tests could not be removed: ${(error as Error).message}`);
    }
  }
}
