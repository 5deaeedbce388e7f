// A copy in a container of its own, which has the image of a server and no network. A second container keeps it.
import { randomBytes } from 'node:crypto';
import { Writable } from 'node:stream';
import { shellScript } from '../../system/shell-script.ts';
import { ContainerHost } from '../containers/container-host.ts';
import { COPY_LABEL, reasonOf } from '../containers/engine.ts';
import type { HostRunOptions } from '../host.ts';
import { Keeper } from './keeper.ts';
import { planMemory } from './memory.ts';
import { type CopyEnd, type FindCopyPlace, programInImage } from './place.ts';

const END_MS = 15_000;
/** The engines exit with these if the container could not be started. */
const NOT_STARTED = [125, 126, 127];
/** Vault's program may demand the second. It needs the first for the directory of an audit log. */
const CAPABILITIES = ['--cap-drop=ALL', '--cap-add=DAC_OVERRIDE', '--cap-add=IPC_LOCK'];
const CONFINED = [
  `--label=${COPY_LABEL}=`,
  '--user=0',
  '--log-driver=none',
  '--no-healthcheck',
  '--security-opt=no-new-privileges',
  '--security-opt=label=disable',
  '--oom-score-adj=1000',
  ...CAPABILITIES,
];
const RUN = ['run', '--rm', ...CONFINED];

export const findPlaceInContainer: FindCopyPlace = async (server, needs) => {
  const { host } = server;
  if (!(host instanceof ContainerHost)) throw new Error(`${host.target} is not a container`);
  const [engine, { Id }] = await Promise.all([host.engine(), host.look()]);
  const { machine } = engine;
  const image = (await engine.demand(['container', 'inspect', '--format={{.Image}}', Id])).trim();
  const program = programInImage(server, needs);
  const inImage = [`--entrypoint=${program}`, '--', image];
  const inHelper = (script: string): string[] => ['--entrypoint=/bin/sh', '--', host.image, '-c', script, 'sh'];
  const [printed, amounts] = await Promise.all([
    engine.demand([...RUN, '--network=none', ...inImage, '--version']),
    engine.demand([...RUN, '--network=none', ...inHelper(shellScript('sites/copy/shell/check-container.sh'))]),
  ]);
  const [totalKib = 0, availableKib = 0] = amounts.split(' ').map(Number);
  const memory = planMemory({ name: machine.name, totalKib, availableKib }, needs);
  if ('why' in memory) return memory;

  const name = `raft-inspector-copy-${randomBytes(4).toString('hex')}`;
  const keeperName = `${name}-keeper`;
  // Podman would wait for a removal that it refuses as long as the server's container exists.
  const keeping = engine.name === 'podman' ? ['run', ...CONFINED] : RUN;
  const runKeeper = (words: readonly string[], options: HostRunOptions) =>
    machine.run(
      shellScript('sites/copy/shell/run-keeper.sh'),
      [name, keeperName, engine.program, ...keeping, ...words],
      {
        ...options,
        mayLeaveProcesses: true,
      },
    );
  const given = new AbortController();
  let keeper: Keeper | undefined;
  let running: Promise<CopyEnd> | undefined;
  return {
    name: `in the container ${name}${engine.isLocal ? '' : ` on ${machine.name}`}`,
    cut: 'which had no network and no volume of production',
    program: { binary: `${program} in the image of ${host.containerName}`, printed },
    async start(job) {
      const inMemory = ['type=tmpfs', 'device=tmpfs', `o=size=${needs.fileBytes}`].map((each) => `volume-opt=${each}`);
      // A field in quotes may hold a comma.
      const volume = ['type=volume', `"destination=${job.directory.replaceAll('"', '""')}"`, ...inMemory].join(',');
      const flags = [`--name=${keeperName}`, '--interactive', '--network=none', '--tmpfs=/keeper', `--mount=${volume}`];
      const script = [...inHelper(shellScript('sites/copy/shell/run-in-container.sh')), job.directory];
      const kept = (keeper = new Keeper(
        (options) => runKeeper([...flags, ...script, `${memory.floorKib}`], options),
        job,
      ));
      await kept.load();

      const shared = [
        `--network=container:${keeperName}`,
        `--pid=container:${keeperName}`,
        `--volumes-from=${keeperName}`,
      ];
      const words = [
        engine.program,
        ...RUN,
        `--name=${name}`,
        ...shared,
        '--env=GOMAXPROCS=2',
        `--workdir=${job.directory}`,
        ...inImage,
        ...job.args,
      ];
      let tail = '';
      const write = (chunk: Buffer, _encoding: unknown, done: () => void): void => {
        tail = (tail + chunk.toString()).slice(-4096);
        job.onLog(chunk);
        done();
      };
      const options = { output: new Writable({ write }), signal: given.signal, mayLeaveProcesses: true };
      running = machine.run('exec "$@" 2>&1', words, options).then(
        ({ code }) => (NOT_STARTED.includes(code) ? { loss: reasonOf({ stderr: tail }) } : { code }),
        (error: Error) => ({ loss: error.message }),
      );
      return kept.beside(running);
    },
    async clear() {
      await keeper?.close();
      const timer = setTimeout(() => given.abort(), END_MS);
      await running;
      clearTimeout(timer);
    },
  };
};
