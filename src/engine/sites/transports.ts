// The registry of the ways to reach a host. The scheme of a target chooses one, and a target without a scheme is for ssh.
import { UsageError } from '../errors.ts';
import { type Command, formatCommand, type ShellCommand, withSudo } from '../model/command.ts';
import { containersOver } from './containers/transport.ts';
import type { Host } from './host.ts';
import { KUBERNETES } from './kubernetes/transport.ts';
import { SSH } from './ssh/ssh.ts';
import type { Transport } from './transport.ts';

/** The compiler requires the other half of each in `sites/platforms.ts`. */
export const BUILT_IN_TRANSPORTS = {
  ssh: SSH,
  kubernetes: KUBERNETES,
  containers: containersOver(SSH),
} as const satisfies Record<string, Transport>;

const transports = new Set<Transport>(Object.values(BUILT_IN_TRANSPORTS));

const SCHEME = /^([a-z][a-z\d]*):\/\//;
/** Any other word before `://` is a host, so `node1://var/lib/etcd` is a path with one slash too many. */
const RESERVED_SCHEMES = ['kubernetes', 'docker', 'podman'];

/** For `registerPlatform`. Returns the function that removes the transport again. */
export function registerTransport(transport: Transport): () => void {
  if ([...transports].some(({ scheme }) => scheme === transport.scheme))
    throw new Error(`the scheme ${transport.scheme} is registered already`);
  transports.add(transport);
  return () => void transports.delete(transport);
}

function findTransport(word: string): Transport | undefined {
  const scheme = SCHEME.exec(word)?.[1] ?? null;
  const found = [...transports].find((transport) => transport.scheme === scheme);
  return found ?? (RESERVED_SCHEMES.includes(scheme ?? '') ? undefined : SSH);
}

/**
 * @param word A target, or a place on one.
 * @throws {UsageError} If its scheme is unknown.
 */
export function transportOf(word: string): Transport {
  const found = findTransport(word);
  if (found !== undefined) return found;
  const schemes = [...transports].flatMap(({ scheme }) => (scheme === null ? [] : `${scheme}://`));
  const others = schemes.length === 0 ? '' : `. The known schemes are ${schemes.join(', ')}`;
  throw new UsageError(
    `${SCHEME.exec(word)?.[0]} is not a scheme that this tool knows`,
    `Write [user@]name for a machine that ssh reaches, and [user@]name:/path for a path on it${others}`,
  );
}

/** @throws {UsageError} If the targets are not all reached in the same way. */
export function commonTransport(targets: readonly string[]): Transport {
  const [first = ''] = targets;
  const other = targets.find((target) => transportOf(target) !== transportOf(first));
  if (other === undefined) return transportOf(first);
  throw new UsageError(`${first} and ${other} are on different platforms`, 'Name the hosts of one platform');
}

/**
 * Returns the host that a target names. It connects when it is first used.
 * @throws {UsageError} If the target is malformed, or its scheme is unknown.
 */
export function openHost(target: string): Host {
  return transportOf(target).open(target);
}

/** Splits a place that begins with a known scheme into its target and its path. Null for any other word. */
export function splitSchemePlace(word: string): ReturnType<Transport['splitPlace']> {
  const transport = findTransport(word);
  if (transport?.scheme == null) return null;
  const [, host, path] = /^(\w+:\/\/[^:]+):(.*)$/s.exec(word) ?? [];
  if (host !== undefined && path !== undefined) return { host, path };
  return transport.splitPlace(word) ?? { host: word, path: '' };
}

/** The command that the operator types on this machine to run `command` on a target. The empty one is this machine. */
export function commandOn(target: string, command: Command, streams?: 'piped'): ShellCommand {
  const line = formatCommand(command);
  if (target === '') return { line: withSudo(line) };
  return { line: transportOf(target).formatCommand(target, line, streams) };
}
