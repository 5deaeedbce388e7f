import type { Bed } from './bed/bed.ts';

/** Lets several operators type commands on the laptop, each in a directory of their own. */
export function operatorsOn(bed: () => Bed) {
  const begin = (who: string, line: string) =>
    bed().spawnOnLaptop(['sh', '-c', `mkdir -p ${who} && cd ${who} && exec ${line} --json`]);

  // oxlint-disable-next-line typescript/no-explicit-any -- the answers of many commands
  type Answer = { data: any; next: string[]; findings: { message: string }[]; error?: { message: string } };

  async function type(who: string, line: string): Promise<Answer & { code: number | null; said: string }> {
    const { code, stdout, stderr } = await begin(who, line).ended;
    return { ...(JSON.parse(stdout || '{}') as Answer), code, said: `${line}\n${stderr}\n${stdout}` };
  }

  const onHosts = (words: string, program = 'raft-inspector'): string =>
    `${program} ${words} ${bed().hostFlags().join(' ')}`;
  return { begin, type, onHosts };
}
