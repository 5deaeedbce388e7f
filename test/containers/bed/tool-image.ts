// Builds deploy/Dockerfile with a real Docker. The bed has no registry, so the base is a stand-in: BusyBox with the Node,
// npm and kubectl of this machine, and a cache of the packages that the Dockerfile installs.
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { ROOT } from '../../helpers/cli.ts';
import { KUBERNETES_CACHE } from '../../helpers/kubernetes.ts';
import { IMAGES } from '../../kubernetes/bed/images.ts';
import { ContainerBed } from './bed.ts';

export const TOOL_IMAGE = 'images.invalid/raft-inspector:local';

function output(program: string, words: string[], cwd = ROOT): string {
  return execFileSync(program, words, { cwd, encoding: 'utf8' }).trim();
}

function writeBase(directory: string): void {
  const add = (source: string, target = source): void =>
    fs.cpSync(fs.realpathSync(source), path.join(directory, 'root', target), { recursive: true, dereference: true });
  const libraries = output('ldd', [process.execPath]).match(/\/\S+/g) ?? [];
  const libc = libraries.find((file) => file.includes('/libc.so'))!;
  for (const file of [...libraries, path.join(libc, '../librt.so.1')]) add(file);
  add(process.execPath, 'bin/node');
  add(path.join(KUBERNETES_CACHE, 'bin/kubectl'), 'bin/kubectl');
  add(path.join(fs.realpathSync(output('sh', ['-c', 'command -v npm'])), '../..'), 'npm');

  const { dependencies, overrides } = JSON.parse(fs.readFileSync(path.join(ROOT, 'package.json'), 'utf8'));
  fs.writeFileSync(path.join(directory, 'package.json'), JSON.stringify({ dependencies, overrides }));
  output(
    'npm',
    ['install', '--ignore-scripts', '--no-audit', '--cache', path.join(directory, 'root/cache')],
    directory,
  );
  const lines = [
    `FROM ${IMAGES.busybox}`,
    'COPY root /',
    `ENV LD_LIBRARY_PATH=${libraries.map((file) => path.dirname(file)).join(':')}`,
    'RUN mkdir -p /usr/bin && ln -s /bin/env /usr/bin/env && ln -s /npm/bin/npm-cli.js /bin/npm',
    `ENV npm_config_cache=/cache npm_config_offline=true npm_config_registry=${output('npm', ['config', 'get', 'registry'])}`,
  ];
  fs.writeFileSync(path.join(directory, 'Dockerfile'), lines.join('\n'));
}

/** Writes the image to a file, in the format of `docker save`. */
export async function buildToolImage(archive: string): Promise<void> {
  const bed = await ContainerBed.start('docker');
  try {
    const machine = bed.machines[0]!;
    writeBase(bed.file('base'));
    await machine.engine('build', '--tag=base', bed.file('base'));
    await machine.engine(
      'build',
      `--file=${ROOT}/deploy/Dockerfile`,
      '--build-arg=BASE=base',
      `--tag=${TOOL_IMAGE}`,
      ROOT,
    );
    await machine.engine('save', `--output=${archive}`, TOOL_IMAGE);
  } finally {
    await bed.stop();
  }
}
