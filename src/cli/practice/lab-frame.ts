import path from 'node:path';
import { Flags } from '@oclif/core';
import type { LabStatus, Order } from '../../engine/workflows/lab/orders.ts';
import type { Answer } from '../frame/base-command.ts';
import { writeError } from '../frame/output.ts';
import { renderLab } from '../render/lab.ts';
import type { Command } from '../../engine/model/command.ts';
import { showDuration } from '../../engine/model/measure-words.ts';

/** The directory of the practice cluster, which every `lab` command takes. */
export const labDirFlag = Flags.string({
  char: 'd',
  aliases: ['lab'],
  default: './lab',
  helpValue: '<dir>',
  summary: 'Directory of the practice cluster',
});

/** The default time after which a practice cluster stops by itself. */
export const LAB_LIFETIME_MS = 12 * 3_600_000;

/** The command that runs this tool, for the processes that it starts. */
export function toolProgram(root: string): [file: string, script: string] {
  return [process.execPath, path.join(root, 'bin', 'run.js')];
}

/** The script that a lab's supervisor runs. */
export function supervisorScript(root: string): string {
  return path.join(root, 'dist', 'cli', 'lab-supervisor.js');
}

/** Prints each part of a long piece of work as it begins, with the time since the start. */
export function phaseLines(isQuiet: boolean): (part: string) => void {
  const startedAt = performance.now();
  return (part) => {
    if (!isQuiet) writeError(`  ${showDuration(performance.now() - startedAt).padStart(7)}  ${part}\n`);
  };
}

/** The directory as a flag of a suggested `lab` command, unless it is the default. */
export function labFlags(dir: string) {
  return { dir: dir === './lab' ? undefined : dir };
}

/** Sends an order to the lab in `dir`. The status that it returns shows the directory as the operator typed it. */
export async function orderLab(dir: string, order: Order, timeoutMs?: number): Promise<LabStatus> {
  const { giveOrder } = await import('../../engine/workflows/lab/control.ts');
  return { ...(await giveOrder(path.resolve(dir), order, timeoutMs)), dir };
}

/** A lab as the answer of a command. */
export function labAnswer<T extends LabStatus>(data: T, next: Command[], headline?: string): Answer<T> {
  return {
    data,
    next,
    *screen(style) {
      if (headline !== undefined) yield headline;
      yield* renderLab(data, style);
    },
  };
}

/** Whether `lab heal` has anything to end. */
export function hasFaults({ links, members }: LabStatus): boolean {
  return (
    links.some(({ fault }) => fault !== null) ||
    members.some(({ faults, state }) => faults.length > 0 || state === 'paused')
  );
}
