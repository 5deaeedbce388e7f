import path from 'node:path';
import { UsageError } from '../../errors.ts';
import { isRecord } from '../../model/is-record.ts';
import { type Launch, NAME_IT, readCommand, refuseUnresolved, substitute, unresolved } from './settings.ts';
import { withoutShell } from './words.ts';

const MAX_ITEMS = 1000;

/**
 * A directory inside a container and what lies behind it. `outside` null: nothing on the host's disk that could be
 * named.
 */
interface Mount {
  readonly inside: string;
  readonly outside: string | null;
  readonly name: string;
}

/**
 * How the server in a static pod is started. Its paths are those of the container: volume mounts tell where they lie on
 * the host.
 * @param toHost Where an absolute path of the host lies for this tool.
 */
export function launchInPod(
  pod: Record<string, unknown>,
  file: string,
  toHost: (path: string) => string,
): Launch | null {
  const outer = isRecord(pod['spec']) ? pod['spec'] : {};
  const template =
    isRecord(outer['template']) && isRecord(outer['template']['spec']) ? outer['template']['spec'] : outer;
  const volumes = new Map(
    records(template['volumes']).map((volume) => [
      String(volume['name']),
      isRecord(volume['hostPath']) ? textOf(volume['hostPath']['path']) : null,
    ]),
  );
  const launches = records(template['containers']).map((container): Launch => {
    const environment = variablesOf(container);
    const words = [container['command'], container['args']]
      .flatMap((list) => (Array.isArray(list) ? list.slice(0, MAX_ITEMS) : []))
      .flatMap((word) => textOf(word) ?? [])
      .map((word) => expand(word, environment));
    const mounts = records(container['volumeMounts']).map((mount): Mount => {
      const name = String(mount['name']);
      const below = textOf(mount['subPath']) ?? '';
      const outside = mount['subPathExpr'] === undefined ? (volumes.get(name) ?? null) : null;
      return {
        inside: textOf(mount['mountPath']) ?? '/',
        outside: outside === null ? null : path.join(outside, below),
        name,
      };
    });
    const from = textOf(container['workingDir']) ?? '/';
    const command = readCommand([textOf(container['image']) ?? '', ...withoutShell(words, environment)]);
    return {
      file,
      ...command,
      environment: new Map([...environment, ...command.assigned]),
      missing: [],
      hasWorkingDirectory: false,
      locate: (name) => toHost(onHost(path.posix.resolve(from, name), mounts, file)),
    };
  });
  return (
    launches.find((launch) => launch.program === 'etcd') ??
    launches.find((launch) => launch.program !== null || launch.flags.some(({ name }) => name === 'data-dir')) ??
    null
  );
}

/** @throws {UsageError} When it is not on the host's disk: the same path there is something else. */
function onHost(inside: string, mounts: readonly Mount[], file: string): string {
  refuseUnresolved(file, inside);
  const [mount] = mounts
    .filter((mount) => inside === mount.inside || inside.startsWith(`${mount.inside.replace(/\/$/, '')}/`))
    .sort((a, b) => b.inside.length - a.inside.length);
  if (mount === undefined)
    throw new UsageError(
      `${file}: ${inside} is inside the container, and no volume of the host is mounted there`,
      NAME_IT,
    );
  if (mount.outside === null)
    throw new UsageError(
      `${file}: ${inside} lies in the volume ${mount.name}, and the file does not say where that is on the host`,
      'Find where the volume is mounted (kubectl get pv; findmnt) and name that directory',
    );
  return path.join(mount.outside, path.relative(mount.inside, inside));
}

function variablesOf(container: Record<string, unknown>): Map<string, string> {
  const environment = new Map<string, string>();
  for (const record of records(container['env'])) {
    const name = textOf(record['name']);
    if (name === null) continue;
    const given = textOf(record['value']);
    const isElsewhere = given === null && isRecord(record['valueFrom']);
    environment.set(name, isElsewhere ? unresolved(`$(${name})`) : expand(given ?? '', environment));
  }
  return environment;
}

/** `$(NAME)` is put in place by the kubelet where it knows it, `$$` is a dollar sign. */
function expand(text: string, environment: ReadonlyMap<string, string>): string {
  return substitute(text, /\$\$|\$\(([\w.-]+)\)/g, (all, name) =>
    name === undefined ? '$' : (environment.get(name) ?? all),
  );
}

function records(value: unknown): Record<string, unknown>[] {
  return Array.isArray(value) ? value.slice(0, MAX_ITEMS).filter(isRecord) : [];
}

/** Only what is a text or a number: lists within lists, by aliases, could be written out without an end. */
function textOf(value: unknown): string | null {
  return typeof value === 'string' || typeof value === 'number' ? String(value) : null;
}
