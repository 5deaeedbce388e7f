export function findUnloadedCommands(
  root: string,
  run: (words: readonly string[]) => { code: number | null; stderr: string },
): string[];
