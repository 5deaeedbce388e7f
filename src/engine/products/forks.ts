import type { Fork, Product } from './product.ts';

/** The fork that one of these programs belongs to. @param programs Their names or paths. */
export function findFork({ forks }: Product, programs: readonly string[]): Fork | undefined {
  const names = programs.map((program) => program.slice(program.lastIndexOf('/') + 1));
  return forks.find((fork) => fork.programs.some((name) => names.includes(name)));
}
