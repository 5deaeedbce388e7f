// What people type from habit, and what does that job here. Nothing in this table is ever run: it is only suggested.
import {
  command,
  type CommandId,
  helpCommand,
  placeholder,
  type ToolCommand,
  unquoted,
} from '../../engine/model/command.ts';

/** Words that are not a command, and the commands that do what they mean. */
export interface Meaning {
  readonly phrases: readonly string[];
  /** The most likely first. The operator's own arguments and flags are added to them. */
  readonly ways: readonly ToolCommand[];
  readonly note?: string;
  /** Set if the ways do another job than the one that was asked for, so the rest of the line does not apply to them. */
  readonly dropsRest?: true;
}

const list = (text: string): string[] => text.split(/,\s*/);

/** Each noun with each verb, in both orders. */
function pairs(nouns: string, verbs: string): string[] {
  return list(nouns).flatMap((noun) => list(verbs).flatMap((verb) => [`${noun} ${verb}`, `${verb} ${noun}`]));
}

function means(phrases: string | (string | string[])[], ways: ToolCommand[], note?: string): Meaning {
  return { phrases: [phrases].flat(2).flatMap(list), ways, ...(note !== undefined && { note }) };
}

function elsewhere(phrases: string, ways: ToolCommand[], note: string): Meaning {
  return { ...means(phrases, ways, note), dropsRest: true };
}

/** Words that may stand before a command without changing its meaning. */
export const LEADING_WORDS = list(`raft-inspector, sudo, etcdctl, etcdutl, etcd, vault, bao, openbao, consul, nomad,
  kubectl, docker, compose, podman, systemctl, operator, raft, cluster`);

/** Words that are passed over if the next one has a meaning, as in `show status` and `take a backup`. */
export const WEAK_WORDS = list(`show, list, ls, get, check, view, describe, print, display, take, create, make, start,
  run, do, perform, a, my, the, all, who, what, is`);

const MEMBER = 'member, members, peer, peers, node, nodes, server, servers, voter, learner';
const BACKUP = 'snapshot, snapshots, backup, backups, snap';
const KEY = 'kv, key, keys';
const LIST = 'list, ls';
const REMOVE = 'remove, rm, delete, del, drop';

const [file, repo, place] = [placeholder('file'), placeholder('repository'), placeholder('data directory')];
const statefulset = unquoted('<namespace>/<name>');
const newMember = command('member add', [placeholder('id')]);
const doctor = command('doctor');
const members = command('member list');
const recover = command('recover run');
const save = command('snapshot save', [], { output: file });
const follow = command('snapshot follow', [], { repo });
const keys = command('inspect keys', [placeholder('snapshot or data directory')]);
const upgrade = command('upgrade run', [], { to: placeholder('version') });

export const MEANINGS: readonly Meaning[] = [
  means(
    [
      `status, health, healthy, healthcheck, health-check, healthz, check, info, state, stats, summary, overview, ping,
      diagnose, diagnosis, diag, debug, troubleshoot, analyze, analyse, examine, investigate, why, describe, show, scan,
      discover, detect, cluster-health, cluster-info, cluster-status, quorum, endpoint, endpoint health, endpoint hashkv,
      hashkv, check perf, autopilot, autopilot state, autopilot health, agent-info, dr, doc, crash, crashloop,
      split-brain, no-leader, broken, get all`,
      pairs('doctor', 'run, check, status, cluster, all, health'),
    ],
    [doctor, members],
    'doctor says what is wrong with a cluster, and member list shows its members',
  ),
  means(
    [
      `members, peers, nodes, servers, voters, list, ls, ps, list-peers, list-members, endpoint status, topology,
      server members, catalog nodes, ha-status, lag`,
      pairs(MEMBER, `${LIST}, status, show, info, get, health`),
    ],
    [members, doctor],
  ),
  means('pods, pod, po, sts, statefulset, statefulsets', [
    command('member list', [], { statefulset }),
    command('doctor', [], { statefulset }),
  ]),
  means(
    'delete pod, delete pods',
    [command('doctor', [], { statefulset }), command('recover run', [], { statefulset })],
    'doctor says whether a restart would help, and recover run repairs the pods',
  ),
  means('top, monitor, dashboard, ui', [command('member list', [], { watch: true })]),
  means('metrics, prometheus, exporter', [command('member list', [], { format: 'prom' })]),
  means(
    ['leader, master, primary, whois', pairs('leader', `${LIST}, status, get, info, find, who`)],
    [command('leader show')],
  ),
  means(
    [
      'step-down, move-leader, transfer-leader, transfer-leadership, failover, switchover, elect, election',
      pairs('leader, leadership', 'step-down, transfer, move, change, elect, set, switch, resign'),
    ],
    [command('leader stepdown')],
  ),
  means(['add, add-peer', pairs(MEMBER, 'add, join, create, new')], [command('member add')]),
  means(
    ['remove, remove-peer, force-leave, leave, evict, kick, decommission', pairs(MEMBER, `${REMOVE}, evict, leave`)],
    [command('member remove')],
  ),
  means(
    ['replace, rejoin, rebuild, resync, reseed', pairs(MEMBER, 'replace, rejoin, rebuild, reset, repair, swap')],
    [command('member replace')],
    'To rebuild a member on its own host, give its name twice',
  ),
  elsewhere('join, grow', [newMember], 'member add makes the server on a host join the cluster'),
  elsewhere(
    'scale, resize, shrink',
    [newMember, command('member remove', [placeholder('id')])],
    'Members are added and removed one at a time',
  ),
  means('start, up', [recover, command('lab up')], 'recover run starts stopped members, and lab up a practice cluster'),
  means('run', [recover, upgrade, command('drill run', [placeholder('drill')])]),
  means(['promote', pairs(MEMBER, 'promote')], [command('member promote')]),
  means(
    ['stop, shutdown, drain, cordon, ok-to-stop, safe-to-stop', pairs(MEMBER, 'stop, drain')],
    [command('member wait', [], { 'safe-to-stop': true })],
    'member wait --safe-to-stop ends once the majority can do without a member',
  ),
  means(
    [
      `recover, recovery, repair, fix, heal, rescue, revive, reset, force-new-cluster, peers.json, disaster-recovery,
      unsafe-recover`,
      pairs('recover, recovery', 'start, cluster, quorum, auto, all, fix, repair'),
      pairs('quorum', 'fix, repair, restore, lost'),
    ],
    [recover, doctor],
    'recover run repairs a cluster that lost members or the majority. It shows a preview first',
  ),
  means(
    'salvage, recover salvage, corrupt, corrupted, corruption',
    [command('recover run', [], { salvage: true }), doctor],
    'With --salvage, recover run saves what it can of a damaged last copy',
  ),
  means(
    [
      'restore, import, load, recover restore, recover snapshot, snapshot load, snapshot import',
      pairs(BACKUP, 'restore'),
    ],
    [
      command('recover run', [], { snapshot: file }),
      command('snapshot restore', [file]),
      command('kv restore', [], { source: file, prefix: placeholder('prefix') }),
    ],
    'recover run restores a whole cluster, snapshot restore one data directory, and kv restore single keys, secrets or jobs',
  ),
  means('rewind, pitr, point-in-time', [command('recover run', [], { repo, before: placeholder('time') })]),
  means(
    'undo, rollback, roll-back, revert, recover rollback, recover revert, recover abort, recover cancel',
    [command('recover undo'), command('upgrade abort', [], { 'roll-back': true })],
    'recover undo takes back a recovery, and upgrade abort an unfinished upgrade',
  ),
  means(
    ['backup, back-up, snapshot, snap, save, dump, export', pairs(BACKUP, 'save, create, take, make, now, new, run')],
    [save, follow],
    'snapshot save takes one backup, and snapshot follow backs up continuously',
  ),
  means(
    [
      'protect, ship, replicate, schedule, make-mirror',
      pairs(BACKUP, 'follow, agent, schedule, auto, continuous, start'),
    ],
    [follow],
  ),
  means(
    [pairs(BACKUP, 'status, info, show, describe, inspect')],
    [command('snapshot inspect', [file]), command('doctor', [], { repo })],
    'snapshot inspect shows one snapshot, and doctor --repo judges the backups in a repository',
  ),
  means(['backups, snapshots', pairs(BACKUP, LIST)], [command('snapshot list')]),
  means(
    ['verify, validate', pairs(BACKUP, 'verify, check, validate, test')],
    [command('snapshot verify', [file]), command('snapshot rehearse', [file])],
    'snapshot verify checks a backup, and snapshot rehearse starts a real server on a copy of it',
  ),
  means(
    ['prune, forget, retention, gc', pairs(BACKUP, `${REMOVE}, prune, clean, cleanup, expire`)],
    [command('snapshot prune', [], { repo })],
  ),
  means(
    'log, logs, journal, journalctl, explain, events, doctor log, doctor logs, inspect logs',
    [command('doctor', [], { log: file }), doctor],
    "doctor explains a server's log, from a file or from the hosts. inspect log shows the entries of the Raft log",
  ),
  means('wal, entries, dump-logs, inspect wal, inspect entries', [command('inspect log', [place])]),
  means('inspect, inspect data, inspect disk, inspect db, inspect members', [command('inspect member', [place])]),
  means(['get, read, cat', pairs(KEY, 'get, read, show')], [command('kv get')]),
  means(['put, set, write', pairs(KEY, 'put, set, write, add, create')], [command('kv put')]),
  means(['del', pairs(KEY, REMOVE)], [command('kv delete')]),
  means('delete, rm', [command('kv delete'), command('member remove')]),
  means(
    'watch, tail',
    [command('member list', [], { watch: true }), command('kv watch')],
    'member list --watch follows the members, and kv watch the keys of the embedded engine',
  ),
  elsewhere(
    ['keys, du, size, usage, search, grep, find, kv export, kv dump', ...pairs(KEY, LIST)].join(', '),
    [keys, save],
    'inspect keys lists the keys in a snapshot or a data directory, and what fills the database',
  ),
  means(
    [
      'undelete, recover key, recover keys, kv undelete, kv import',
      pairs('key, keys, secret, secrets, job, var, variable', 'restore'),
    ],
    [command('kv restore', [], { source: file, prefix: placeholder('prefix') })],
  ),
  means(
    'defrag, defragment, compact, compaction, alarm, alarms, alarm list, alarm disarm, disarm, vacuum, nospace',
    [doctor],
    'doctor shows the alarms. If the database is nearly full, doctor --execute compacts, defragments and clears them',
  ),
  means(
    'upgrade, update, migrate, rollout, rolling-upgrade, upgrade start, upgrade apply, upgrade cluster',
    [upgrade],
    'upgrade run takes one member at a time to a version. It shows a preview first',
  ),
  means('upgrade check, upgrade preview', [command('upgrade plan')]),
  means('rollout status, upgrade progress', [command('upgrade status')]),
  means(
    'downgrade, rollout undo, upgrade rollback, upgrade roll-back, upgrade undo, upgrade revert',
    [command('upgrade abort', [], { 'roll-back': true })],
    'Only an unfinished upgrade can be rolled back',
  ),
  means('upgrade cancel, upgrade stop', [command('upgrade abort')]),
  means(
    ['restart, reboot, rolling-restart, rollout restart, upgrade restart', pairs(MEMBER, 'restart')],
    [command('upgrade plan', [], { to: placeholder('running version') })],
    'A plan for the version that already runs is a rolling restart',
  ),
  means(
    'drill, drills, test, chaos, gameday, game-day, simulate, exercise, drill list, drill ls, drill start',
    [command('drill init'), command('drill run', [placeholder('drill')])],
    'drill init lists the drills, and drill run runs one',
  ),
  means('drill restore, test restore, restore test, test-restore, restore-test, restore drill', [
    command('drill run', ['restore'], { repo }),
  ]),
  means('report, postmortem, post-mortem', [command('recover report'), command('drill report')]),
  means('demo, sandbox, playground, practice, practise, try, dev, tutorial, lab create, lab init', [command('lab up')]),
  means('lab destroy, lab rm, lab delete, lab clean, lab stop', [command('lab down')]),
  means('lab list, lab ls, lab ps', [command('lab status')]),
  means('benchmark, perf, load-test', [command('bench write')]),
  means('completion, completions, complete', [command('autocomplete', [placeholder('shell')])]),
  means('certs, certificates, cert, tls, preflight, host, hosts', [command('doctor host')]),
  elsewhere(
    `config, configure, init, setup, profile, profiles, context, contexts, use, connect, login, auth`,
    [doctor, { id: '', args: ['help', 'connection'], flags: {} }],
    'Nothing has to be set up. doctor alone lists the servers on this machine and your profiles',
  ),
  elsewhere(
    'unseal, seal, generate-root',
    [doctor],
    "Use Vault's own client for that. Commands that restart Vault take --unseal-command",
  ),
  elsewhere(
    `user, role, acl, policy, token, lease, lock, txn, secrets, job, services, service, intention, exec, agent, server,
    autopilot get-config, autopilot set-config`,
    [doctor, helpCommand()],
    "Use the product's own program for that. This tool diagnoses, repairs and backs up the cluster",
  ),
  elsewhere('man, manual, docs, commands, ?', [helpCommand()], 'See the list of commands'),
];

/** A flag that a command does not have, and what to do in its place. The first entry that applies is used. */
export interface FlagHabit {
  /** Without dashes. */
  readonly names: readonly string[];
  readonly isSwitch?: true;
  /** Restricts it to these commands, or to these values. */
  readonly on?: readonly CommandId[];
  readonly value?: RegExp;
  /** It applies only to a command that has one of these flags, and becomes the first of them. */
  readonly to?: readonly string[];
  /**
   * - `argument`: its value is an argument here.
   * - `drop`: the command does the same without it.
   * - `preview`: it asks for a preview, so `--execute` is left out too.
   * - `namespace`: its value belongs in front of the name of the StatefulSet.
   * - `secret`: its value is replaced by the name of a file.
   * - `stop`: there is no such thing, so no corrected command is shown.
   */
  readonly action?: 'argument' | 'drop' | 'preview' | 'namespace' | 'secret' | 'stop';
  readonly note?: string;
  readonly see?: ToolCommand;
}

type Details = Omit<FlagHabit, 'names'>;
const option = (names: string, details: Details): FlagHabit => ({ names: list(names), ...details });
const toggle = (names: string, details: Details): FlagHabit => option(names, { ...details, isSwitch: true });
const renamed = (names: string, to: string): FlagHabit => option(names, { to: list(to) });

const OF_MEMBER: CommandId[] = ['member add', 'member remove', 'member promote', 'member update', 'member wait'];
const OF_PLACE: CommandId[] = ['inspect member', 'inspect log', 'inspect keys', 'inspect fsck', 'recover pick'];
const OF_SNAPSHOT: CommandId[] = ['snapshot restore', 'snapshot inspect', 'snapshot verify', 'snapshot rehearse'];
const OUTPUT = 'o, w, output, write-out';
const DATA_DIR = 'data-dir, datadir, data, dir, directory, path, d';
const HOSTS = 'hosts, hostname, H, ssh, node, nodes, server, servers, member, members, machine, machines, target';
const PREVIEW = 'dry-run, dryrun, dry, preview, check, plan, noop, no-op, what-if, simulate';

export const FLAG_HABITS: readonly FlagHabit[] = [
  // The cluster.
  option('address, peer-address', {
    on: ['member remove'],
    value: /^[^/]*$/,
    action: 'drop',
    note: 'Name the member by its name or id, which member list shows',
  }),
  option('id, peer-id, member-id, node-id, name, member, node', { on: OF_MEMBER, action: 'argument' }),
  option('peer-urls, peer-url, peer-address', { on: OF_MEMBER, action: 'argument' }),
  option('id, peer-id, member, node, target', { on: ['leader stepdown'], to: ['to'] }),
  renamed('endpoints, address, addr, http-addr, url, urls, api, e', 'endpoint'),
  option(`${HOSTS}, s`, { value: /:\d+\/?$|:\/\//, to: ['endpoint'] }),
  renamed(HOSTS, 'host'),
  option(`host, ${HOSTS}`, {
    on: OF_PLACE,
    action: 'stop',
    note: 'Name the data on a host as an argument, such as etcd-1:/var/lib/etcd',
  }),
  renamed('containers, docker, podman, c', 'container'),
  option('compose, compose-file, service, project', {
    to: ['container'],
    action: 'stop',
    note: 'Name the containers with --container. doctor alone lists them',
    see: doctor,
  }),
  renamed('sts, statefulsets, stateful-set', 'statefulset'),
  option('n', { value: /^\d+$/, to: ['tail', 'limit', 'members', 'count'] }),
  renamed('n, ns', 'namespace'),
  option('n, ns, namespace', {
    to: ['statefulset'],
    action: 'namespace',
    note: "Kubernetes' namespace is a part of --statefulset <namespace>/<name>",
  }),
  option('pod, pods, l, selector, deployment, kubernetes, k8s, kube', {
    to: ['statefulset'],
    action: 'stop',
    note: 'Name the pods by their StatefulSet: --statefulset <namespace>/<name>',
  }),
  renamed('kube-context', 'context'),
  renamed('kind, type, engine, backend, product, cluster-kind', 'cluster-kind, engine, against'),
  renamed('config, config-file, unit, manifest', 'from'),
  toggle('cluster, all, A, all-namespaces, stale, learner, non-voter, mark-compacted', { action: 'drop' }),
  option('port, p', { to: ['endpoint'], action: 'stop', note: 'Write the port into --endpoint <host:port>' }),
  // Credentials.
  renamed('ca-cert, ca-file, ca-path, capath, ca, cafile, trusted-ca-file, certificate-authority', 'cacert'),
  renamed('client-cert, cert-file, client-certificate, tls-cert', 'cert'),
  renamed('client-key, key-file, tls-key', 'key'),
  option('token, t', {
    to: ['token-file'],
    action: 'secret',
    note: "Others can read a command line. Put the token into a file, or set your client's variable, such as VAULT_TOKEN",
  }),
  option('user, u, username, password, ssh-user', {
    action: 'drop',
    note: "For etcd's login, set ETCDCTL_USER=name:password. For ssh, write --host user@name",
  }),
  option('i, identity-file, ssh-key, private-key', {
    to: ['host'],
    action: 'drop',
    note: 'Keys and other settings of ssh come from your agent and from ~/.ssh/config',
  }),
  toggle('insecure, k, insecure-skip-tls-verify, insecure-skip-verify, tls-skip-verify, skip-verify', {
    action: 'drop',
    note: 'Certificates are always verified. Give --cacert, and --tls-server-name if they have another name',
  }),
  toggle('K, ask-become-pass, ask-become-password, ask-sudo-pass', { to: ['ask-sudo-password'] }),
  renamed('become-password-file, become-pass-file, sudo-pass-file', 'sudo-password-file'),
  option('sudo-password, sudo-pass, become-password, become-pass', {
    to: ['sudo-password-file'],
    action: 'secret',
    note: 'Other users can see your command line. Put the password in a file, or omit the flag and type it at the prompt',
  }),
  toggle('sudo, become', { to: ['host'], action: 'drop', note: 'On hosts, sudo is used without a flag' }),
  // Output.
  option(OUTPUT, { value: /^(?:json|yaml|table)$/, to: ['format'] }),
  option(OUTPUT, { value: /^(?:wide|simple|fields|pretty|text)$/, action: 'drop' }),
  toggle('f, follow, w', { to: ['watch'] }),
  option('f, file, logfile, logs', { value: /[./]|^-$/, to: ['log'] }),
  toggle('f, follow, previous', { on: ['doctor'], action: 'drop' }),
  toggle('v, vv, debug, detailed, details, wide, long', { to: ['verbose'] }),
  toggle('q, silent', { to: ['quiet'] }),
  toggle('j', { to: ['json'] }),
  toggle('no-colour, nocolor', { to: ['no-color'] }),
  renamed('command-timeout, dial-timeout, request-timeout, connect-timeout', 'timeout'),
  // Consent.
  toggle(PREVIEW, {
    on: ['drill run'],
    action: 'stop',
    note: 'With hosts, a preview is the default. Without them, a drill starts at once',
  }),
  toggle(PREVIEW, {
    to: ['execute'],
    action: 'preview',
    note: 'A preview is the default: nothing changes until you add --execute',
  }),
  toggle(PREVIEW, { action: 'stop', note: 'This command has no preview. It does its work at once' }),
  toggle('force, f, y, yes, apply, fix, repair, commit, run, auto-approve, assume-yes, no-dry-run', {
    to: ['execute'],
    action: 'drop',
    note: 'Look at the preview first. It prints the command with --execute, and a refusal says how to override it',
  }),
  toggle('force-new-cluster', { on: ['recover run'], action: 'drop' }),
  toggle('force-new-cluster', { action: 'stop', note: 'recover run does that safely', see: recover }),
  // Data and backups.
  option(`${DATA_DIR}, to, target, dest, destination, output, output-dir, o`, { to: ['into'] }),
  renamed('data-dir, datadir', 'data'),
  option(DATA_DIR, { on: [...OF_PLACE, 'doctor', 'doctor host'], action: 'argument' }),
  option('snapshot, backup, file, f, from', { on: OF_SNAPSHOT, action: 'argument' }),
  renamed('initial-advertise-peer-urls, peer-urls, peer-url', 'address'),
  option('initial-cluster, initial-cluster-token', {
    on: ['snapshot restore'],
    action: 'drop',
    note: 'The restored member starts alone, and member add adds the others. recover run --snapshot does both',
  }),
  option('to, dest, destination, target, output, o', { value: /^s3:/, to: ['repo'] }),
  renamed('repository, bucket, s3, r, backup-dir, output-dir', 'repo'),
  renamed('out, file, f, to, dest, destination, path, output-file', 'output'),
  renamed('backup, from-snapshot, from-backup, restore, file', 'snapshot, source'),
  renamed('retention, max-age', 'keep-within'),
  renamed('retain, keep-last', 'keep'),
  renamed('every, schedule', 'snapshot-every'),
  renamed('at, time, timestamp, point-in-time', 'before'),
  renamed('version, target-version, to-version', 'to'),
  renamed('lines, last', 'tail, limit'),
  toggle('prefix, recurse, recursive, keys, keys-only, from-key', {
    on: ['kv get', 'kv delete'],
    action: 'stop',
    note: 'This command takes one key. inspect keys lists the keys below a prefix, in a snapshot or a data directory',
    see: command('inspect keys', [placeholder('snapshot or data directory')], { prefix: placeholder('prefix') }),
  }),
  toggle('print-value-only', { on: ['kv get'], action: 'drop' }),
];

/** The form of a word that a command does not take as an argument. */
export type WordForm =
  | 'bucket'
  | 'version'
  | 'product'
  | 'endpoint'
  | 'workload'
  | 'snapshot'
  | 'directory'
  | 'file'
  | 'number'
  | 'name';

/** For each form, the flags that such a word may be the value of, and the command for one that is given to `doctor`. */
export const STRAY_WORDS: Readonly<Record<WordForm, { flags: readonly string[]; fromDoctor?: CommandId }>> = {
  bucket: { flags: ['repo'] },
  version: { flags: ['to'] },
  product: { flags: ['cluster-kind'] },
  endpoint: { flags: ['endpoint'] },
  workload: { flags: ['statefulset'] },
  snapshot: { flags: ['source', 'snapshot', 'output'], fromDoctor: 'snapshot verify' },
  directory: { flags: ['into', 'dir'], fromDoctor: 'doctor host' },
  file: { flags: ['log', 'into', 'source', 'snapshot', 'output', 'config'] },
  number: { flags: [] },
  name: { flags: ['into', 'host'] },
};

/** Where a command takes any such word for one flag, whatever its form. A bucket is always a repository. */
export const MAIN_VALUES: Readonly<Partial<Record<CommandId, string>>> = {
  'leader stepdown': 'to',
  'snapshot save': 'output',
  'snapshot prune': 'repo',
};
