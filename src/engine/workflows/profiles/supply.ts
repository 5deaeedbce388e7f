// Decides which values of a profile a command gets, apart from those that say how to reach the cluster. A key reaches
// only the commands in which it has the meaning that it has in the profile.
import fs from 'node:fs';
import path from 'node:path';
import { RESTORE_DRILL } from '../../model/drill-names.ts';
import type { CommandId } from '../../model/command.ts';
import { findObjectStoreScheme } from '../../model/repository-location.ts';
import { orElse } from '../../system/or-else.ts';
import type { Profile } from './profile.ts';

/** A command as it was typed, or as it is going to be suggested. */
export interface CommandLine {
  readonly id: string;
  readonly args: readonly unknown[];
  readonly flags: Readonly<Record<string, unknown>>;
}

/** Values of flags, spelled as they would be typed. */
export type Supplied = Readonly<Record<string, string | number | true | readonly string[]>>;

interface Call {
  readonly profile: Profile;
  readonly arg: unknown;
  readonly has: (...flags: string[]) => boolean;
  readonly take: (...keys: (keyof Profile)[]) => Draft;
  /** False if --repo may name another repository than that of the profile. That one is neither pruned nor left unencrypted. */
  readonly isOwnRepo: boolean;
}

type Draft = Readonly<Record<string, unknown>>;

const HOSTS = ['host', 'container', 'statefulset'] as const;
const RETENTION = ['keep', 'keep-within', 'keep-daily', 'keep-weekly', 'keep-monthly', 'keep-yearly'] as const;
const SCHEDULE = [
  'interval',
  'snapshot-every',
  'snapshots-only-every',
  'rehearse-every',
  'metrics',
  'standby',
] as const;
const LOGIN = ['login-role', 'login-path', 'login-token-file'] as const;

const unseal = ({ has, take }: Call): Draft => (has('unseal-by-hand') ? {} : take('unseal-command'));
const readRepo = ({ arg, take }: Call): Draft => (arg === undefined ? take('repo', 'identity') : {});
const retention = ({ take, isOwnRepo }: Call): Draft => (isOwnRepo ? take(...RETENTION) : {});

function writeRepo({ has, take, isOwnRepo }: Call): Draft {
  if (has('recipient', 'no-encryption')) return take('repo');
  return isOwnRepo ? take('repo', 'recipient', 'no-encryption') : take('recipient');
}

function openCopy(call: Call): Draft {
  return { ...unseal(call), 'token-file': call.profile['rehearse-token-file'] ?? call.profile['token-file'] };
}

function runDrill(call: Call): Draft {
  const { profile, arg, has, take } = call;
  if (arg !== RESTORE_DRILL && !has('repo', 'snapshot')) {
    const hasHosts = has(...HOSTS) || HOSTS.some((key) => profile[key] !== undefined);
    return has('profile') && hasHosts && !has('endpoint', 'hook-stop', 'hook-start') ? unseal(call) : {};
  }
  return {
    ...(!has('snapshot') && take('repo', 'identity')),
    ...((has(...HOSTS) || profile.spares !== undefined) && take('allow-address', 'allow-server-address')),
    ...take('check', 'rto', 'rpo'),
    ...openCopy(call),
  };
}

/** `upgrade` is missing, because only its plan shows whether it restarts services, and whose they are. */
const RULES: Partial<Record<CommandId, (call: Call) => Draft>> = {
  doctor: ({ has, take, profile, isOwnRepo }) =>
    has('log') ? {} : { ...take('repo'), 'max-age': isOwnRepo && profile.repo !== undefined ? profile.rpo : undefined },
  'drill history': ({ take }) => take('repo'),
  // A file is named with a dot or a slash, but a directory may look like the id of a run.
  'drill report': ({ arg, has, take }) => (has('profile') && !/[./]/.test(String(arg)) ? take('repo') : {}),
  'drill run': runDrill,
  'inspect history': readRepo,
  'inspect keys': readRepo,
  'kv restore': (call) => ({
    ...call.take('identity'),
    ...(!call.has('source', 'undo') && call.take('repo')),
    ...(!call.has('undo') && unseal(call)),
    // The journal must not be encrypted to a key that the undo does not have.
    ...(!call.has('undo', 'identity') && call.profile.identity !== undefined && call.take('recipient')),
  }),
  'member add': unseal,
  'member replace': unseal,
  'recover rehearse': (call) => (call.has('profile') ? openCopy(call) : {}),
  'recover run': (call) => ({ ...unseal(call), ...(!call.has('snapshot', 'no-repo') && readRepo(call)) }),
  'snapshot follow': (call) => ({
    ...writeRepo(call),
    ...retention(call),
    ...call.take(...SCHEDULE),
    ...(!call.has('token-file') && (call.has('login-role') || call.profile['login-role'] !== undefined)
      ? call.take(...LOGIN)
      : {}),
    ...((call.has('rehearse-every') || call.profile['rehearse-every'] !== undefined) &&
      call.take('identity', 'unseal-command', 'check', 'rehearse-token-file')),
  }),
  'snapshot list': ({ arg, take }) => (arg === undefined ? take('repo') : {}),
  'snapshot prune': (call) => ({ ...call.take('repo'), ...retention(call) }),
  'snapshot rehearse': (call) => ({
    ...readRepo(call),
    ...openCopy(call),
    ...(!call.has('shell') && call.take('check')),
  }),
  'snapshot restore': readRepo,
  'snapshot save': (call) => (call.has('output', 'o') ? {} : writeRepo(call)),
  'snapshot verify': readRepo,
};

/** Whether a command asks for any key. If not, a mistake in the profile does not concern it. */
export function takesValues(line: CommandLine): boolean {
  let asks = false;
  RULES[line.id as CommandId]?.({ ...describeCall(line, {}), take: () => ((asks = true), {}) });
  return asks;
}

/**
 * Whether the profile describes what a command works on. One that only the environment names does not, if the flags
 * name a cluster: that may be another one, which must get neither its backups nor its keys.
 */
export function isMeant({ flags }: Pick<CommandLine, 'flags'>): boolean {
  if (isSet(flags['lab'])) return false;
  return isSet(flags['profile']) || ![...HOSTS, 'endpoint', 'from'].some((name) => isSet(flags[name]));
}

/** The flags that the profile adds to a command. It replaces none. */
export function supply(line: CommandLine, profile: Profile): Supplied {
  const draft = isMeant(line) ? RULES[line.id as CommandId]?.(describeCall(line, profile)) : undefined;
  const added = Object.entries(draft ?? {}).filter(([name, value]) => isSet(value) && !isSet(line.flags[name]));
  return Object.fromEntries(added) as Supplied;
}

function describeCall({ args, flags }: CommandLine, profile: Profile): Call {
  return {
    profile,
    arg: args.find(isSet),
    has: (...names) => names.some((name) => isSet(flags[name])),
    take: (...keys) => Object.fromEntries(keys.map((key) => [key, profile[key]])),
    isOwnRepo:
      !isSet(flags['repo']) ||
      (profile.repo === undefined
        ? isSet(flags['profile'])
        : spellOneWay(String(flags['repo'])) === spellOneWay(profile.repo)),
  };
}

/** A final slash or a relative path must not make a prune forget what the profile keeps. */
function spellOneWay(repo: string): string {
  if (findObjectStoreScheme(repo) !== null) return repo.split('/').filter(Boolean).join('/');
  return orElse(() => fs.realpathSync(repo), path.resolve(repo));
}

function isSet(value: unknown): boolean {
  return value !== undefined && value !== null && value !== false && !(Array.isArray(value) && value.length === 0);
}
