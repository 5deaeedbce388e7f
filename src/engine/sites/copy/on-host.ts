// A copy in namespaces of its own on the host of a server. It uses none of the host's disks.
import { printable } from '../../model/control-characters.ts';
import { shellScript } from '../../system/shell-script.ts';
import { Keeper } from './keeper.ts';
import { planMemory } from './memory.ts';
import type { FindCopyPlace } from './place.ts';

export const findPlaceOnHost: FindCopyPlace = async (server, needs) => {
  const { host, program } = server;
  const installed = program?.length === 1 ? (program[0] ?? '') : '';
  const sought = [installed, ((await server.findPids?.()) ?? []).join(' '), needs.programs.join(' ')];
  const { stdout, stderr } = await host.run(shellScript('sites/copy/shell/check-host.sh'), sought);
  const [, total, available, programBytes, printed = ''] = /^(\d+) (\d+) (\d+)\n(.*)/s.exec(stdout) ?? [];
  if (total === undefined) return { why: `${host.name} ${printable(stdout.trim() || `says: ${stderr.trim()}`)}` };
  const fileBytes = needs.fileBytes + Number(programBytes);
  const machine = { name: host.name, totalKib: Number(total), availableKib: Number(available) };
  const memory = planMemory(machine, { ...needs, fileBytes });
  if ('why' in memory) return memory;
  let keeper: Keeper | undefined;
  return {
    name: `on ${host.name}`,
    cut: 'in a network namespace without any way out, and saw no files of that host but its program and libraries',
    program: { binary: installed || `the program on ${host.name}`, printed },
    async start(job) {
      const limits = [fileBytes, memory.floorKib].map(String);
      const args = [...sought, shellScript('sites/copy/shell/run-on-host.sh'), ...limits, job.directory, ...job.args];
      keeper = new Keeper((options) => host.run(shellScript('sites/copy/shell/enter-host.sh'), args, options), job);
      await keeper.load();
      return keeper;
    },
    clear: async () => keeper?.close(),
  };
};
