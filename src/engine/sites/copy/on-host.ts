// A copy in namespaces of its own on the host of a server. It uses none of the host's disks.
import { printable } from '../../model/control-characters.ts';
import { showSize } from '../../model/measure-words.ts';
import { shellScript } from '../../system/shell-script.ts';
import { Keeper } from './keeper.ts';
import type { CopyNeeds, FindCopyPlace } from './place.ts';

const KIB = 1024;
const LEAST_RESERVE_BYTES = 256 * KIB ** 2;

export interface HostMemory {
  readonly totalBytes: number;
  readonly availableBytes: number;
  /** The size of the program, if it has to be copied. */
  readonly programBytes: number;
}

/** The reserve is what stays available for the host's own server. A copy that leaves it only half of that is ended. */
export function planMemory({ totalBytes, availableBytes, programBytes }: HostMemory, needs: CopyNeeds) {
  const reserveBytes = Math.max(LEAST_RESERVE_BYTES, Math.round(totalBytes / 10));
  const fileBytes = needs.fileBytes + programBytes;
  const copyBytes = fileBytes + needs.memoryBytes;
  return { reserveBytes, fileBytes, copyBytes, fits: availableBytes >= copyBytes + reserveBytes };
}

export const findPlaceOnHost: FindCopyPlace = async (server, needs) => {
  const { host, program } = server;
  const installed = program?.length === 1 ? (program[0] ?? '') : '';
  const sought = [installed, ((await server.findPids?.()) ?? []).join(' '), needs.programs.join(' ')];
  const { stdout, stderr } = await host.run(shellScript('sites/copy/shell/check-host.sh'), sought);
  const [, total, available, programBytes, printed = ''] = /^(\d+) (\d+) (\d+)\n(.*)/s.exec(stdout) ?? [];
  if (total === undefined) return { why: `${host.name} ${printable(stdout.trim() || `says: ${stderr.trim()}`)}` };
  const availableBytes = Number(available) * KIB;
  const memory = { totalBytes: Number(total) * KIB, availableBytes, programBytes: Number(programBytes) };
  const { reserveBytes, fileBytes, copyBytes, fits } = planMemory(memory, needs);
  if (!fits) {
    const needed = `the copy needs ${showSize(copyBytes)} and has to leave ${showSize(reserveBytes)}`;
    return { why: `${host.name} has ${showSize(availableBytes)} of memory available, but ${needed}`, lacksRoom: true };
  }
  let keeper: Keeper | undefined;
  return {
    name: `on ${host.name}`,
    cut: 'in a network namespace without any way out, and saw no files of that host but its program and libraries',
    program: { binary: installed || `the program on ${host.name}`, printed },
    async start(job) {
      const limits = [fileBytes, Math.round(reserveBytes / 2 / KIB)].map(String);
      const args = [...sought, shellScript('sites/copy/shell/run-on-host.sh'), ...limits, job.directory, ...job.args];
      keeper = new Keeper((options) => host.run(shellScript('sites/copy/shell/enter-host.sh'), args, options), job);
      await keeper.load();
      return keeper;
    },
    clear: async () => keeper?.close(),
  };
};
