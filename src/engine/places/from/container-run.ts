import path from 'node:path';
import { UsageError } from '../../errors.ts';
import { NAME_IT } from './settings.ts';

/** What `docker run` or `podman run` changes: the server sees other paths, and more variables. */
export interface ContainerRun {
  readonly environment: ReadonlyMap<string, string>;
  /** @throws {UsageError} When the path is not a directory of the host. */
  onHost(inside: string, file: string): string;
}

/** Null for a server that runs on the host itself. */
export function containerMounts(words: readonly string[]): ContainerRun | null {
  const at = words.findIndex((word) => /(?:^|\/)(?:docker|podman|nerdctl)$/.test(word));
  if (at === -1 || !words.includes('run', at)) return null;
  const environment = new Map<string, string>();
  const mounts: { inside: string; outside: string }[] = [];
  words.forEach((word, index) => {
    const match = /^(-v|--volume|--mount|-e|--env)(?:=(.*))?$/s.exec(word);
    const value = match?.[2] ?? words[index + 1] ?? '';
    if (match?.[1] === '-e' || match?.[1] === '--env') {
      const equals = value.indexOf('=');
      if (equals > 0) environment.set(value.slice(0, equals), value.slice(equals + 1));
    } else if (match?.[1] === '--mount') {
      const part = (...names: string[]): string =>
        value
          .split(',')
          .find((text) => names.includes(text.split('=')[0] ?? ''))
          ?.replace(/^[^=]*=/, '') ?? '';
      mounts.push({ outside: part('source', 'src'), inside: part('target', 'destination', 'dst') });
    } else if (match !== null) {
      const [outside = '', inside = ''] = value.split(':');
      mounts.push({ outside, inside });
    }
  });
  return {
    environment,
    onHost(inside, file) {
      const [mount] = mounts
        .filter((mount) => inside === mount.inside || inside.startsWith(`${mount.inside.replace(/\/$/, '')}/`))
        .sort((a, b) => b.inside.length - a.inside.length);
      if (mount !== undefined && path.isAbsolute(mount.outside))
        return path.join(mount.outside, path.relative(mount.inside, inside));
      throw new UsageError(
        `${file}: ${inside} lies in the ` +
          `container${mount === undefined ? '' : `, in the volume ${mount.outside}`}, not in a directory that the file names`,
        mount === undefined ? NAME_IT : `Find it with: docker volume inspect ${mount.outside}`,
      );
    },
  };
}
