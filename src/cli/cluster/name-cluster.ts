import { InspectorError } from '../../engine/errors.ts';
import {
  type CommandId,
  type ConnectionFlags,
  formatArguments,
  placeholder,
  PROGRAM,
  withSudoPasswordFile,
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
const UNKNOWN_HOSTS = formatArguments({ id: '', args: [], flags: { host: placeholder('hosts') } });
const IS_COMPLETE = / --(?:help|endpoint|host|container|statefulset|lab|profile|from)\b/;

/** Adds the flags that name the cluster to the commands in a hint or a fix that lack them. */
export function nameCluster(text: string, connection: ConnectionFlags): string {
  const flags = formatArguments({ id: '', args: [], flags: connection });
  if (flags === '') return text;
  // Hosts that were named may be only a part of the cluster, but a StatefulSet is all of it.
  const named = connection.statefulset === undefined ? text : text.replaceAll(UNKNOWN_HOSTS, () => flags);
  const all = formatArguments(withSudoPasswordFile({ id: '', args: [], flags: connection }));
  const complete = (found: string): string => `${found} ${found.includes(' --sudo-password-file ') ? flags : all}`;
  return named.replace(COMMANDS, (found) => (IS_COMPLETE.test(found) ? found : complete(found)));
}

/** The same for the hint of an error. */
export function withClusterNamed(error: unknown, connection: ConnectionFlags): unknown {
  return error instanceof InspectorError ? Object.assign(error, { hint: nameCluster(error.hint, connection) }) : error;
}
