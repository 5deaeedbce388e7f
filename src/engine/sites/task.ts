import { PartialError } from '../errors.ts';
import { wholeError } from '../model/whole-error.ts';
import type { Host, HostRunOptions } from './host.ts';

/**
 * Runs a script that has to succeed, and returns its output.
 * @param task Continues the sentence "cannot …".
 * @throws {PartialError}
 */
export async function runTask(
  host: Pick<Host, 'name' | 'run'>,
  task: string,
  script: string,
  args: readonly string[] = [],
  options: HostRunOptions = {},
): Promise<string> {
  const { code, stdout, stderr } = await host.run(script, args, options);
  if (code === 0) return stdout;
  const reason = wholeError(stderr) || `exit ${code}`;
  throw new PartialError(
    `cannot ${task} on ${host.name}: ${reason}`,
    `Fix this on ${host.name}, then run the same command again`,
  );
}

/** Splits output in which a zero byte ends each field into records of `size` fields. */
export function splitRecords(output: string, size: number): string[][] {
  const fields = output.split('\0').slice(0, -1);
  return Array.from({ length: Math.floor(fields.length / size) }, (_, at) => fields.slice(at * size, (at + 1) * size));
}
