import { InspectorError } from '../../engine/errors.ts';
import {
  type CommandId,
  type ConnectionFlags,
  formatArguments,
  formatCommand,
  placeholder,
  PROGRAM,
  withGivenFlags,
} from '../../engine/model/command.ts';

// The code that writes a hint knows a connection, and not the flags that opened it. Without them, the command in the
// hint would ask the server on this host, or no cluster at all.

/** These may stand inside a sentence. */
const WITHOUT_ARGUMENTS: readonly CommandId[] = ['doctor', 'member list', 'leader show', 'upgrade enable'];
/** These end their sentence. */
const WITH_ARGUMENTS: readonly CommandId[] = [
  'kv delete',
  'kv get',
  'member add',
  'member promote',
  'member remove',
  'member replace',
  'member update',
  'member wait',
  'snapshot save',
  'upgrade plan',
  'upgrade run',
];

const COMMANDS = new RegExp(
  `${PROGRAM} (?:(?:${WITHOUT_ARGUMENTS.join('|')})(?! host| join| -)|(?:${WITH_ARGUMENTS.join('|')}) .+?(?=\\. |$))`,
  'gm',
);
const ON_UNKNOWN_HOSTS = new RegExp(`${PROGRAM} recover run --host <hosts>(?! -)`, 'g');
const IS_COMPLETE = / --(?:help|endpoint|host|container|statefulset|lab|profile|from)\b/;

/** Adds the flags that name the cluster to the commands in a hint or a fix that lack them. */
export function nameCluster(text: string, connection: ConnectionFlags): string {
  if (formatArguments({ id: '', args: [], flags: connection }) === '') return text;
  // Hosts that were named may be only a part of the cluster, but a StatefulSet is all of it.
  const hosts = connection.statefulset === undefined ? { host: placeholder('hosts') } : connection;
  const named = text.replace(ON_UNKNOWN_HOSTS, () => formatCommand({ id: 'recover run', args: [], flags: hosts }));
  return named.replace(COMMANDS, (found) => (IS_COMPLETE.test(found) ? found : complete(found, connection)));
}

function complete(found: string, connection: ConnectionFlags): string {
  const id = [...WITHOUT_ARGUMENTS, ...WITH_ARGUMENTS].find((each) => found.startsWith(`${PROGRAM} ${each}`)) ?? '';
  const args = found === `${PROGRAM} ${id}` ? [] : [found];
  const all = Object.entries(withGivenFlags({ id, args, flags: connection }, 'text').flags);
  const flags = Object.fromEntries(all.filter(([name]) => !found.includes(` --${name} `)));
  return `${found} ${formatArguments({ id: '', args: [], flags })}`;
}

/** The same for the hint of an error. */
export function withClusterNamed(error: unknown, connection: ConnectionFlags): unknown {
  return error instanceof InspectorError ? Object.assign(error, { hint: nameCluster(error.hint, connection) }) : error;
}
