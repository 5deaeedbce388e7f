// `npm run bed`: a test bed for trying things by hand.
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { ROOT } from '../../helpers/cli.ts';
import { Bed, type BedOptions, LAPTOP, type ProductName, startBed } from './bed.ts';
import { SYSTEM_PATH } from './processes.ts';
import { INSTALLERS } from './products/index.ts';

const USAGE = `Usage: npm run bed -- <command> [--name <bed>]

  up ${Object.keys(INSTALLERS).join('|')}
        [--hosts 3] [--spares 0] [--supervisor systemd|scripts] [--election-ms 1000]
        [--volumes memory|disk|none] [--hours 2]
  laptop [--bare] [script]   a shell on the laptop; --bare leaves out the certificates and the token
  root <n> [script]          a root shell at the console of host n
  off <n>…, on <n>…          pull the plug, or boot again
  wipe <n>…                  replace with a new machine, whose server has no data and is stopped
  cut <n>…, reconnect <n>…   take off the network, or put back
  put <key> <value>          write with the product's client
  read <n>                   read all keys
  reset                      make everything new
  down                       end the machines and remove their files`;

class Mistake extends Error {}

function readArguments() {
  const text = (fallback: string) => ({ type: 'string', default: fallback }) as const;
  const options = {
    name: text('default'),
    hosts: text('3'),
    spares: text('0'),
    supervisor: text('systemd'),
    'election-ms': text('1000'),
    volumes: text('memory'),
    hours: text('2'),
    bare: { type: 'boolean', default: false },
  } as const;
  try {
    return parseArgs({ options, allowPositionals: true });
  } catch {
    throw new Mistake(USAGE);
  }
}

function oneOf<T extends string>(word: string | undefined, choices: readonly T[]): T {
  if (!choices.includes(word as T))
    throw new Mistake(`Expected one of ${choices.join(', ')}, and got ${word ?? 'nothing'}.`);
  return word as T;
}

function whole(word: string | undefined, least: number, most: number): number {
  if (/^\d+$/.test(word ?? '') && Number(word) >= least && Number(word) <= most) return Number(word);
  throw new Mistake(`Expected a number from ${least} to ${most}, and got ${word ?? 'nothing'}.`);
}

function openShell(bed: Bed, n: number, script: readonly string[], credentials: object): void {
  const env = { TERM: process.env['TERM'], PS1: `${bed.name(n)}\\$ `, ...credentials };
  const shell = ['bash', '--norc', ...(script.length > 0 ? ['-c', script.join(' ')] : [])];
  const words = bed.nsenterArguments(n, n === LAPTOP ? 'user' : 'root', shell, { env });
  process.exitCode = spawnSync('nsenter', words, { stdio: 'inherit', env: { PATH: SYSTEM_PATH } }).status ?? 1;
}

async function main(): Promise<void> {
  const { values, positionals } = readArguments();
  const [verb = '', ...words] = positionals;
  const file = path.join(ROOT, 'build', `bed-${encodeURIComponent(values.name)}.json`);
  const saved = fs.existsSync(file)
    ? (JSON.parse(fs.readFileSync(file, 'utf8')) as { directory: string; options: BedOptions })
    : null;
  const isUp = saved !== null && fs.existsSync(saved.directory);

  if (verb === 'up') {
    if (isUp) throw new Mistake('A bed is up already. End it with down, or give this one another --name.');
    const options: BedOptions = {
      product: oneOf(words[0], Object.keys(INSTALLERS) as ProductName[]),
      hosts: whole(values.hosts, 1, 9),
      spares: whole(values.spares, 0, 9),
      supervisor: oneOf(values.supervisor, ['systemd', 'scripts']),
      electionMs: whole(values['election-ms'], 100, 10_000),
      volumes: oneOf(values.volumes, ['memory', 'disk', 'none']),
      lifeSeconds: whole(values.hours, 1, 48) * 3600,
      isDetached: true,
    };
    const bed = await startBed(options);
    fs.mkdirSync(path.dirname(file), { recursive: true });
    fs.writeFileSync(file, JSON.stringify({ directory: bed.directory, options }));
    for (const n of bed.hosts)
      console.log(`${bed.name(n)}  ${bed.endpoint(n)}${bed.members.includes(n) ? '' : '  spare'}`);
    return console.log(`The bed ends by itself in ${values.hours} h.`);
  }

  const host = (bed: Bed, word: string | undefined): number => whole(word, 1, bed.hosts.length);
  const each = (act: (bed: Bed, n: number) => Promise<void>) => (bed: Bed) =>
    Promise.all((words.length > 0 ? words : [undefined]).map((word) => host(bed, word)).map((n) => act(bed, n)));
  const verbs = new Map<string, (bed: Bed) => unknown>([
    ['laptop', (bed) => openShell(bed, LAPTOP, words, values.bare ? {} : bed.installer.credentials(bed))],
    ['root', (bed) => openShell(bed, host(bed, words[0]), words.slice(1), {})],
    ['off', each((bed, n) => bed.powerOff(n))],
    ['on', each((bed, n) => bed.powerOn(n))],
    ['wipe', each((bed, n) => bed.wipe(n))],
    ['cut', each((bed, n) => bed.cut(n))],
    ['reconnect', each((bed, n) => bed.reconnect(n))],
    ['read', async (bed) => console.log(await bed.readAll(host(bed, words[0])))],
    ['reset', (bed) => bed.reset()],
    ['down', (bed) => bed.stop()],
  ]);
  if (words.length === 2) verbs.set('put', (bed) => bed.put(words[0]!, words[1]!));
  const act = verbs.get(verb);
  if (act === undefined) throw new Mistake(USAGE);
  if (!isUp) throw new Mistake('No bed is up. Start one with: npm run bed -- up etcd');
  await act(new Bed(saved.directory, saved.options));
}

try {
  await main();
} catch (error) {
  console.error((error as Error).message);
  process.exitCode = error instanceof Mistake ? 2 : 1;
}
