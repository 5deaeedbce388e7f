// The image of a release. It stays in the local engine and in a file, and is pushed nowhere.
import path from 'node:path';
import { attempt, run } from './programs.mjs';
import { tryVersionAndDiagnosis } from './smoke.mjs';

/** The first of Docker and Podman whose engine answers, or undefined. */
export function findEngine() {
  return ['docker', 'podman'].find((engine) => attempt(engine, ['info'], { timeout: 30_000 }).code === 0);
}

/** Builds the image from a built checkout, tries it, and saves it in `out`. `base` replaces the Dockerfile's own. */
export function buildImage({ engine, source, version, base, out }) {
  const tag = `raft-inspector:${version}`;
  const bases = base === undefined ? [] : ['--build-arg', `BASE=${base}`];
  run(engine, ['build', '--file', path.join(source, 'deploy/Dockerfile'), '--tag', tag, ...bases, source]);
  tryVersionAndDiagnosis(`The image ${tag}`, version, (words, input = '') =>
    attempt(engine, ['run', '--rm', '--interactive', '--network', 'none', tag, ...words], { input }),
  );
  const platform = run(engine, ['image', 'inspect', '--format', '{{.Os}}-{{.Architecture}}', tag]).trim();
  run(engine, ['save', '--output', path.join(out, `raft-inspector-${version}-image-${platform}.tar`), tag]);
}
