import type { Fork, Product } from './product.ts';

/** The fork that one of these programs belongs to. @param programs Their names, paths or images. */
function findFork({ forks }: Product, programs: readonly string[]): Fork | undefined {
  const names = programs.map((program) => program.slice(program.lastIndexOf('/') + 1).replace(/[:@].*/, ''));
  return forks.find((fork) => fork.programs.some((name) => names.includes(name)));
}

/** The product of a server that one of these programs runs. If that is a fork, it has the title of the fork. */
export function nameAfterFork(product: Product, programs: readonly string[]): { product: Product; fork?: string } {
  const fork = findFork(product, programs);
  return fork === undefined ? { product } : { product: { ...product, title: fork.title }, fork: fork.name };
}
