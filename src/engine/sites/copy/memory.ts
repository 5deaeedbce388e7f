// Whether a machine has the memory for a copy, whose files are in memory too.
import { showSize } from '../../model/measure-words.ts';
import type { CopyNeeds, NoCopyPlace } from './place.ts';

const KIB = 1024;
const LEAST_RESERVE_BYTES = 256 * KIB ** 2;

export interface MachineMemory {
  readonly name: string;
  readonly totalKib: number;
  readonly availableKib: number;
}

/**
 * A copy has to leave a tenth of the memory to the real server.
 * @returns Half of that. The copy is ended when less is available.
 */
export function planMemory(machine: MachineMemory, needs: CopyNeeds): { readonly floorKib: number } | NoCopyPlace {
  const reserveBytes = Math.max(LEAST_RESERVE_BYTES, (machine.totalKib * KIB) / 10);
  const [availableBytes, copyBytes] = [machine.availableKib * KIB, needs.fileBytes + needs.memoryBytes];
  if (availableBytes >= copyBytes + reserveBytes) return { floorKib: Math.round(reserveBytes / 2 / KIB) };
  const needed = `the copy needs ${showSize(copyBytes)} and has to leave ${showSize(reserveBytes)}`;
  return { why: `${machine.name} has ${showSize(availableBytes)} of memory available, but ${needed}`, lacksRoom: true };
}
