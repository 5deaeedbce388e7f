// Decides which of the operator's flags a suggested command repeats. The code that suggests a command only says what is
// particular to it. A flag that it mentions, even without a value, is left as it is.
import { isRecord } from './is-record.ts';
import { hideSecrets } from './secrets.ts';

type Flags = Readonly<Record<string, unknown>>;

interface Suggested {
  readonly id: string;
  readonly args: readonly unknown[];
  readonly flags: Flags;
}

/** What the operator has typed. */
export interface Given extends Suggested {
  /** Whether a command has a flag of this name and form. */
  readonly takes: (id: string, flag: string) => boolean;
}

/** A sentence may merely mention a command, or a file may store it. One after `Next` is typed as it stands. */
export type Place = 'text' | 'next';

const HOSTS = ['host', 'container', 'statefulset'];
const CLUSTER = [...HOSTS, 'endpoint', 'lab', 'profile'];
const CREDENTIALS = ['profile', 'cluster-kind', 'region', 'cacert', 'cert', 'key', 'tls-server-name', 'token-file'];
/** Each of these says what to read or write, in place of a repository. */
const OTHER_SOURCES = ['snapshot', 'source', 'replay', 'log', 'o', 'output', 'case'];
const POINT = ['before', 'until'];
const OF_THIS_MACHINE = [
  'encryption-key-file',
  'encryption-key-command',
  'machine-module',
  'binary',
  'scratch',
  'history',
];
/** The operator's commands that may hold keys. */
const MAY_HOLD_KEYS = ['unseal-command', 'encryption-key-command'];
const SHELL_COMMANDS = /^(?:check$|hook-|service-)/;
/** What `<(…)` turns into. It is gone when this command has ended. */
const PIPE = /^\/(?:dev|proc\/self)\/fd\/\d+$/;

/** These run their checks on a copy. Those of other commands get a running cluster. */
const CHECKS_COPY = /^(?:snapshot (?:follow|rehearse)|drill run)$/;
/** These read the cluster from the plan that is their argument, or from their case. */
const WITH_STORED_CLUSTER = /^(?:upgrade|runbook|recover (?!run|verify))/;

/** Returns the flags of the command, followed by those that it keeps of the given ones. */
export function keepGiven(suggested: Suggested, given: Given, place: Place): Flags {
  const { id } = suggested;
  const flags: Record<string, unknown> = { ...suggested.flags };
  // A StatefulSet is all of the cluster, whereas the hosts that were named may be only a part.
  if (
    isPlaceholder(flags['host']) &&
    isSet(given.flags['statefulset']) &&
    id === 'recover run' &&
    !isSet(flags['replace'])
  )
    Object.assign(flags, { host: undefined, statefulset: given.flags['statefulset'] });
  const has = (...names: readonly string[]): boolean => names.some((name) => isSet(flags[name]));
  const keep = (...names: readonly string[]): void => {
    for (const name of names)
      if (!(name in flags) && isSet(given.flags[name]) && given.takes(id, name)) flags[name] = given.flags[name];
  };
  const hasArgs = suggested.args.some(isSet);
  const isComplete = place === 'next' || has(...CLUSTER, 'repo');
  // A drill breaks or overwrites what it is pointed at, so it gets nothing that was meant for another command.
  if (!isComplete || has('help', 'log') || (id === 'drill run' && given.id !== id)) return withoutSecrets(flags, given);

  const isStored = WITH_STORED_CLUSTER.test(id) && (hasArgs || has('case', 'data'));
  if (
    place === 'next' &&
    !has(...CLUSTER, 'from', 'engine') &&
    !isStored &&
    id !== 'drill run' &&
    !(id === 'doctor host' && hasArgs)
  ) {
    keep(...HOSTS, 'lab', 'profile');
    if (id !== 'recover run' || !has(...HOSTS)) keep('endpoint');
    if (!namesHosts(given.flags) && given.takes(given.id, 'endpoint') && given.takes(id, 'endpoint')) keep('from');
  }
  if (has(...CLUSTER) && !has('lab') && !isSet(given.flags['lab'])) {
    if (given.takes(given.id, 'cert')) keep(...CREDENTIALS);
    keep(...listHostOptions(flags, given.flags), 'ca-key');
    if (place === 'next' && has(...HOSTS, 'profile')) keep('unseal-command', 'ask-sudo-password');
  } else if (/^(?:snapshot|recover) rehearse$/.test(id) && place === 'next') keep('token-file', 'unseal-command');

  if (!hasArgs && !has(...OTHER_SOURCES)) keep('repo');
  if (has('repo') && flags['repo'] === given.flags['repo']) {
    keep('identity', 'recipient');
    // A point that was chosen for a look at old data must not turn a recovery into a rewind.
    if ((id !== 'recover run' || given.id === id) && !has(...POINT, 'timeline')) keep(...POINT, 'timeline');
  }
  if (id === 'recover run' && given.id === id && !has('repo', 'case')) keep('snapshot');
  if (CHECKS_COPY.test(id) && CHECKS_COPY.test(given.id) && id !== 'drill run') keep('check');
  if (place === 'next') {
    keep(...OF_THIS_MACHINE);
    if (hasArgs && suggested.args.every((arg) => given.args.includes(arg))) keep('wal-dir');
  }
  return withoutSecrets(flags, given);
}

/** The options that fit the way in which the command names its hosts. */
function listHostOptions(flags: Flags, given: Flags): string[] {
  const isBy = (name: string): boolean => isSet(flags[name]) || (!namesHosts(flags) && isSet(flags['profile']));
  return [
    ...(isBy('statefulset') ? ['context', 'kubeconfig'] : []),
    ...(isBy('statefulset') || isBy('container') ? ['helper-image'] : []),
    ...(isBy('host') && !isSet(flags['container']) ? ['service-stop', 'service-start'] : []),
    // With hosts it is a path on each of them, and otherwise one on this machine.
    ...(namesHosts(flags) && namesHosts(given) ? ['from'] : []),
  ];
}

function withoutSecrets(flags: Flags, given: Given): Flags {
  const hide = (name: string, value: unknown): unknown => {
    if (typeof value !== 'string' || ![given.flags[name]].flat().includes(value)) return value;
    const holdsSecret = MAY_HOLD_KEYS.includes(name) || (SHELL_COMMANDS.test(name) && hideSecrets(value) !== value);
    // A runbook is asked to store the operator's commands.
    if (holdsSecret && given.id !== 'runbook render') return { unquoted: '<command>' };
    return PIPE.test(value) ? { unquoted: '<file>' } : value;
  };
  const shown = Object.entries(flags).map(([name, value]) => [
    name,
    Array.isArray(value) ? value.map((each) => hide(name, each)) : hide(name, value),
  ]);
  return Object.fromEntries(shown) as Flags;
}

function isPlaceholder(value: unknown): boolean {
  return isRecord(value) && value['unquoted'] === '<hosts>';
}

function namesHosts(flags: Flags): boolean {
  return HOSTS.some((name) => isSet(flags[name]));
}

function isSet(value: unknown): boolean {
  return value !== undefined && value !== null && value !== false && !(Array.isArray(value) && value.length === 0);
}
