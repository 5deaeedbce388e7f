// `npm run bed:kubernetes`: a Kubernetes cluster for trying things by hand.
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { ROOT } from '../../helpers/cli.ts';
import { quote, readOrEmpty, SYSTEM_PATH } from '../../hosts/bed/processes.ts';
import { PRODUCTS, type ProductName } from '../workloads/index.ts';
import { BED_VARIABLE, KubernetesBed, startKubernetes } from './bed.ts';

const USAGE = `Usage: npm run bed:kubernetes -- <command>

  up [minutes] [nodes=3]      start a cluster, which ends by itself (default: after 120 minutes)
  deploy ${Object.keys(PRODUCTS).join('|')} [option[=value]]…
                              install three pods with 100 keys, and print the tool's flags for them;
                              the options are in test/kubernetes/workloads/product.ts, as in: tls namespace=one
  empty <namespace> <n>,<n>   lose the disks of these pods
  write <namespace> <count> [<n>]
                              add keys; with n, to pod n from inside node n
  check <namespace>           unseal, and wait for three voters with all keys
  remove <namespace>          remove a workload and its volumes
  laptop [command]…           run a command, or a shell, on the laptop; a single word is run as a script
  down                        end the cluster and remove its files

With three nodes, which are numbered from 0:

  stop-kubelet <n>, start-kubelet <n>
                              the node's containers keep running
  power-off <n>, power-on <n> its processes die, and its files stay
  cut <n>[,<n>], reconnect <n>[,<n>]
                              nodes that are cut off together still reach each other
  wait-node <n> Ready|Unknown wait until Kubernetes says so
  on-node <n> [command]…      run a command, or a shell, as root on a node; a single word is run as a script
  reset-nodes                 end every fault, and reboot the nodes

${BED_VARIABLE} names the directory of a cluster that another checkout has started.`;

const SAVED = path.join(ROOT, 'build/bed-kubernetes');

class Mistake extends Error {}

function whole(word: string | undefined, least: number, most: number): number {
  if (/^\d+$/.test(word ?? '') && Number(word) >= least && Number(word) <= most) return Number(word);
  throw new Mistake(`Expected a number from ${least} to ${most}, and got ${word ?? 'nothing'}.`);
}

function parseNumbers(word = ''): number[] {
  return word.split(',').map((each) => whole(each, 0, 2));
}

function parseOption(word: string): [string, unknown] {
  const [name = '', value = 'true'] = word.split('=');
  if (name === 'onNodes') return [name, parseNumbers(value)];
  if (name === 'tolerationSeconds' || name === 'spareVolumes') return [name, whole(value, 0, 3600)];
  return [name, value === 'true' || (value !== 'false' && value)];
}

function parseNodeCount(word = 'nodes=1'): 1 | 3 {
  if (word !== 'nodes=1' && word !== 'nodes=3') throw new Mistake(`Expected nodes=1 or nodes=3, and got ${word}.`);
  return word === 'nodes=1' ? 1 : 3;
}

function parseState(word: string | undefined): 'Ready' | 'Unknown' {
  if (word === 'Ready' || word === 'Unknown') return word;
  throw new Mistake(`Expected Ready or Unknown, and got ${word ?? 'nothing'}.`);
}

async function deploy(bed: KubernetesBed, [product = '', ...options]: readonly string[]): Promise<void> {
  if (!Object.hasOwn(PRODUCTS, product)) throw new Mistake(USAGE);
  const workload = await bed.deploy(product as ProductName, Object.fromEntries(options.map(parseOption)));
  await workload.write(100);
  const words = workload.flags().map((word) => (/^[\w/.-]+$/.test(word) ? word : quote(word)));
  console.log(words.join(' '));
}

function write(bed: KubernetesBed, [namespace = '', count, node]: readonly string[]): Promise<void> {
  const keys = whole(count, 1, 1_000_000);
  if (node === undefined) return bed.workload(namespace).write(keys);
  const pod = whole(node, 0, 2);
  return bed.workload(namespace).from(pod).write(keys, { pod });
}

function commandOf(words: readonly string[]): readonly string[] {
  return words.length > 1 ? words : ['bash', '--norc', ...words.flatMap((script) => ['-c', script])];
}

function runInside(enter: readonly string[]): void {
  process.exitCode = spawnSync('nsenter', enter, { stdio: 'inherit', env: { PATH: SYSTEM_PATH } }).status ?? 1;
}

async function main([verb = '', ...words]: readonly string[]): Promise<void> {
  const directory = process.env[BED_VARIABLE] || readOrEmpty(SAVED);
  const bed = new KubernetesBed(directory);
  const isUp = directory !== '' && bed.isRunning;
  if (verb === 'up') {
    if (isUp) throw new Mistake(`A cluster is up already, in ${directory}. End it with down.`);
    const minutes = whole(words.find((word) => !word.includes('=')) ?? '120', 1, 2880);
    const nodes = parseNodeCount(words.find((word) => word.includes('=')));
    const started = await startKubernetes({ nodes, lifeSeconds: minutes * 60, isDetached: true });
    fs.mkdirSync(path.dirname(SAVED), { recursive: true });
    fs.writeFileSync(SAVED, started.directory);
    console.log(`The cluster has pid ${started.pid}, and ends by itself in ${minutes} minutes. For tests to use it:`);
    return console.log(`export ${BED_VARIABLE}=${started.directory}`);
  }

  const workload = () => bed.workload(words[0] ?? '');
  const node = () => whole(words[0], 0, 2);
  const env = { TERM: process.env['TERM'], PS1: 'laptop$ ' };
  const act = new Map<string, () => unknown>([
    ['deploy', () => deploy(bed, words)],
    ['empty', () => workload().emptyClaims(parseNumbers(words[1]))],
    ['write', () => write(bed, words)],
    ['check', () => workload().waitHealthy()],
    ['remove', () => workload().remove()],
    ['laptop', () => runInside(bed.laptopArguments(commandOf(words), { env }))],
    ['stop-kubelet', () => bed.stopKubelet(node())],
    ['start-kubelet', () => bed.startKubelet(node())],
    ['power-off', () => bed.powerOff(node())],
    ['power-on', () => bed.powerOn(node())],
    ['cut', () => bed.cut(...parseNumbers(words[0]))],
    ['reconnect', () => bed.reconnect(...parseNumbers(words[0]))],
    ['wait-node', () => bed.waitNode(node(), parseState(words[1]))],
    ['on-node', () => runInside(bed.worker(node()).enterArguments(commandOf(words.slice(1))))],
    ['reset-nodes', () => bed.resetNodes()],
    ['down', () => bed.stop()],
  ]).get(verb);
  if (act === undefined) throw new Mistake(USAGE);
  if (!isUp) throw new Mistake('No cluster is up. Start one with: npm run bed:kubernetes -- up');
  await act();
}

try {
  await main(process.argv.slice(2));
} catch (error) {
  console.error((error as Error).message);
  process.exitCode = error instanceof Mistake ? 2 : 1;
}
