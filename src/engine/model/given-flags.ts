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

/** Returns the flags of a command, with `--profile` in place of the values that it takes from there. */
export type Shortening = (suggested: Suggested) => Flags;

/** What the operator has typed. */
export interface Given extends Suggested {
  /** Whether a command has a flag of this name and form. */
  readonly takes: (id: string, flag: string) => boolean;
  /** Set if a profile is in use. */
  readonly shorten?: Shortening | undefined;
}

/** A sentence may merely mention a command, or a file may store it. One after `Next` is typed as it stands. */
export type Place = 'text' | 'next';

const HOSTS = ['host', 'container', 'statefulset'];
const CLUSTER = [...HOSTS, 'endpoint', 'lab', 'profile'];
const CREDENTIALS = ['cacert', 'cert', 'key', 'tls-server-name', 'token-file'];
/** Each of these says what to read or write, in place of a repository. */
const OTHER_SOURCES = ['snapshot', 'source', 'replay', 'log', 'o', 'output', 'case', 'undo'];
const POINT = ['before', 'until', 'timeline'];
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
/** Such a command holds none if it is only the path of a script. */
const SCRIPT = /^(?:\.{1,2}\/[\w./-]+|\/[\w./-]+\.\w+)$/;
const SHELL_COMMANDS = /^(?:check$|hook-|service-)/;
/** What `<(…)` turns into. It is gone when this command has ended. */
const PIPE = /^\/(?:dev|proc\/self)\/fd\/\d+$/;

/** These run their checks on a copy. Those of other commands get a running cluster. */
const CHECKS_COPY = /^(?:snapshot (?:follow|rehearse)|drill run)$/;
/** These connect to a server even if no flag names one. */
const REACHES_SERVER = /^(?:upgrade |recover (?:apply|bootstrap|verify|rehearse)|snapshot rehearse)/;
/** These read the cluster from the plan that is their argument, or from their case. */
const WITH_STORED_CLUSTER = /^(?:upgrade|runbook|recover (?!run|verify))/;

/** With hosts or a profile, these look for the record of `recover run`, which other recoveries do not have. */
const ABOUT_RUN = /^recover (?:run|status|undo|report)$/;

/** Returns the flags of the command, followed by those that it keeps of the given ones. */
export function keepGiven(suggested: Suggested, given: Given, place: Place): Flags {
  const flags = addGiven(suggested, given, place);
  const isShortened = given.shorten !== undefined && given.takes(suggested.id, 'profile');
  return withoutSecrets(isShortened ? given.shorten({ ...suggested, flags }) : flags, given);
}

function addGiven(suggested: Suggested, given: Given, place: Place): Flags {
  const draft = new Draft(suggested, given);
  const { id, flags } = draft;
  // A StatefulSet is all of the cluster, whereas the hosts that were named may be only a part.
  if (
    id === 'recover run' &&
    isPlaceholder(flags['host']) &&
    isSet(given.flags['statefulset']) &&
    !draft.has('replace')
  )
    Object.assign(flags, { host: undefined, statefulset: given.flags['statefulset'] });
  const isComplete = place === 'next' || draft.has(...CLUSTER, 'repo');
  // A drill breaks or overwrites what it is pointed at, so it gets nothing that was meant for another command.
  if (!isComplete || draft.has('help', 'log') || (id === 'drill run' && given.id !== id)) return flags;
  if (place === 'next') keepCluster(draft);
  keepAccess(draft, place);
  keepBackup(draft);
  if (place === 'next') {
    draft.keep(...OF_THIS_MACHINE);
    if (draft.hasArgs && suggested.args.every((arg) => given.args.includes(arg))) draft.keep('wal-dir');
  }
  return flags;
}

class Draft {
  readonly id: string;
  readonly hasArgs: boolean;
  readonly flags: Record<string, unknown>;

  constructor(
    { id, args, flags }: Suggested,
    readonly given: Given,
  ) {
    this.id = id;
    this.hasArgs = args.some(isSet);
    this.flags = { ...flags };
  }

  has(...names: readonly string[]): boolean {
    return names.some((name) => isSet(this.flags[name]));
  }

  keep(...names: readonly string[]): void {
    const { id, flags, given } = this;
    for (const name of names)
      if (!(name in flags) && isSet(given.flags[name]) && given.takes(id, name)) flags[name] = given.flags[name];
  }
}

/** Names the cluster, unless the command has its own. The hosts of a drill may be spares, which hold none. */
function keepCluster(draft: Draft): void {
  const { id, given } = draft;
  const isStored = WITH_STORED_CLUSTER.test(id) && (draft.hasArgs || draft.has('case', 'data'));
  const isLocal = id === 'doctor host' && draft.hasArgs;
  if (draft.has(...CLUSTER, 'from') || isStored || isLocal || given.id === 'drill run') return;
  const isOfOtherRecovery = id !== 'recover run' && ABOUT_RUN.test(id) && !ABOUT_RUN.test(given.id);
  if (id !== 'recover report' || !isOfOtherRecovery) draft.keep(...HOSTS, 'lab');
  // A command that reaches no cluster has no use for a profile once it has a file.
  if (!isOfOtherRecovery && (given.takes(id, 'host') || !draft.hasArgs)) draft.keep('profile');
  if (id !== 'recover run' || !draft.has(...HOSTS)) draft.keep('endpoint');
  if (!namesHosts(given.flags) && given.takes(given.id, 'lab') && given.takes(id, 'lab')) draft.keep('from');
}

function keepAccess(draft: Draft, place: Place): void {
  const { id, flags, given } = draft;
  if (draft.has('lab') || isSet(given.flags['lab'])) return;
  // In a command without certificates, --key is the name of a key.
  const credentials = given.takes(given.id, 'cert') ? CREDENTIALS : ['token-file'];
  if (draft.has(...CLUSTER)) {
    draft.keep('profile', 'cluster-kind', 'region', ...credentials, ...listHostOptions(flags, given.flags), 'ca-key');
    if (place === 'next' && draft.has(...HOSTS, 'profile')) draft.keep('unseal-command', 'ask-sudo-password');
  } else if (place === 'next' && REACHES_SERVER.test(id)) {
    draft.keep(...credentials);
    if (id.endsWith(' rehearse')) draft.keep('unseal-command');
  }
}

function keepBackup(draft: Draft): void {
  const { id, flags, given } = draft;
  if (!draft.hasArgs && !draft.has(...OTHER_SOURCES)) draft.keep('repo');
  if (!draft.has('repo', 'snapshot')) draft.keep('no-repo');
  if (draft.has('repo') && flags['repo'] === given.flags['repo']) {
    draft.keep('identity');
    // The recipient of a journal is not that of a repository.
    if ((id === 'kv restore') === (given.id === 'kv restore')) draft.keep('recipient');
    // A point that was chosen for a look at old data must not turn a recovery into a rewind.
    if ((id !== 'recover run' || given.id === id) && !draft.has(...POINT)) draft.keep(...POINT);
  }
  if (id === 'recover run' && given.id === id && !draft.has('repo', 'case')) draft.keep('snapshot');
  if (id.startsWith('snapshot') && CHECKS_COPY.test(id) && CHECKS_COPY.test(given.id)) draft.keep('check');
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
    const holdsSecret =
      (MAY_HOLD_KEYS.includes(name) && !SCRIPT.test(value)) ||
      (SHELL_COMMANDS.test(name) && hideSecrets(value) !== value);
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
