/** The root help, which lists commands by situation. It has to fit 24 lines of 80 columns. */
export const ROOT_HELP = `Diagnose, repair and back up Raft clusters: etcd, Consul, Nomad and Vault.

  doctor           Find out what is wrong, and how to repair it
  recover run      Repair a cluster that lost members or the majority
  snapshot follow  Back up a cluster continuously

  raft-inspector doctor --host etcd-1,etcd-2,etcd-3
  raft-inspector recover run --statefulset vault/vault

  Lost some data     kv restore        inspect history   snapshot restore
  Look at data       inspect member    inspect log       inspect keys
  Every day          member list       member replace    leader stepdown
  Before an upgrade  snapshot save     upgrade plan      upgrade run
  Every quarter      drill run         drill report      snapshot rehearse
  Practise           lab up            lab kill          lab partition
  Advanced           runbook, node, bench, autocomplete, version

Changes to a cluster are only previewed until you add --execute. These act
without it: kv put/delete/cas, lab, node, drill run (local or with --endpoint),
recover verify (a test write), and the interactive recover run, after asking.

Usage: raft-inspector <command> [flags]   Add -h for short help, --help for all.
Shared flags: raft-inspector help connection | options | engine`;

/** A set of commands that begin with the same word. */
export interface Topic {
  readonly summary: string;
  readonly description?: string;
  /** Its verbs in the order of use, by heading. A command of another topic is given by its id. */
  readonly groups: Readonly<Record<string, string>>;
}

/** The heading of commands that are run one after another. The help numbers them. */
export const STEPS = 'STEP BY STEP';

/** In the order of use, which the man page and the reference follow. */
export const TOPICS: Readonly<Record<string, Topic>> = {
  doctor: { summary: 'Find out what is wrong', groups: { COMMANDS: 'host join' } },
  recover: {
    summary: 'Start with recover run, which repairs a cluster over ssh or kubectl',
    description: `If you cannot use recover run, stop the surviving members and take the numbered steps yourself. Only
run, apply, undo, fence and bootstrap change a member's files, and only with --execute or after asking. They keep the
old data.`,
    groups: {
      COMMANDS: 'run status undo report',
      [STEPS]: 'pick plan rehearse apply verify member:add',
      ADVANCED: 'fence compare bootstrap collect show lint diff runbook:render',
    },
  },
  snapshot: {
    summary: 'Take backups, check them, and restore them',
    groups: { COMMANDS: 'follow save list verify rehearse restore prune', ADVANCED: 'inspect diff' },
  },
  inspect: {
    summary: 'Read Raft data on disk, without changing it',
    description: 'These commands take no lock, create no files beside the data, and work while the server is running.',
    groups: { COMMANDS: 'member log keys history fsck', ADVANCED: 'membership timeline evidence stores' },
  },
  kv: {
    summary: 'Bring back lost keys, secrets and jobs; read and write keys',
    description: 'kv put, cas and delete take effect immediately, without --execute.',
    groups: { COMMANDS: 'restore get put cas delete watch' },
  },
  member: {
    summary: 'Show and change the members of a running cluster',
    description: `Changes are only previewed until you add --execute. They are made one at a time, and are refused if
they would cost the cluster its majority.`,
    groups: { COMMANDS: 'list replace add wait promote remove update' },
  },
  leader: { summary: 'Show or change the leader of a running cluster', groups: { COMMANDS: 'show stepdown' } },
  drill: {
    summary: 'Practise failures on real servers, and measure the recovery',
    description: 'A drill shows how long recovery takes and whether any write is lost. Run one every quarter.',
    groups: { COMMANDS: 'run init report history compare' },
  },
  upgrade: {
    summary: 'Upgrade or restart a cluster one member at a time, while it keeps serving',
    groups: { COMMANDS: 'plan run status abort enable' },
  },
  lab: {
    summary: 'Start and break a practice cluster of the embedded engine on this machine',
    groups: { COMMANDS: 'up status kill start partition heal down' },
  },
  runbook: { summary: 'Write down the steps of an operation, and run them', groups: { ADVANCED: 'render run' } },
  node: { summary: 'Run a member of the embedded engine on this machine', groups: { ADVANCED: 'init start rekey' } },
  bench: {
    summary: 'Measure the embedded engine on this machine, alone or beside etcd',
    description: 'Each command starts its own clusters and removes them afterwards. No other cluster is touched.',
    groups: { ADVANCED: 'write read election snapshot' },
  },
};

/** Explains flags that many commands share, so that the help of a command only has to name them. */
export interface FlagTopic {
  readonly summary: string;
  readonly description: string;
  readonly examples: readonly string[];
  /** The values of `helpGroup` that it covers. */
  readonly groups: readonly string[];
  readonly commonFlags: readonly string[];
}

export const FLAG_TOPICS: Readonly<Record<string, FlagTopic>> = {
  connection: {
    summary: 'Flags that say how to reach a cluster',
    description: `With --host, --statefulset or --container, the tool finds the servers and reads their addresses from
their settings. With --endpoint, it uses only their API. Separate several hosts, containers or endpoints with commas.

The default endpoints come from RAFT_INSPECTOR_ENDPOINTS, ETCDCTL_ENDPOINTS, CONSUL_HTTP_ADDR, NOMAD_ADDR, BAO_ADDR or
VAULT_ADDR. Certificates and tokens are also taken from the variables of the product's own client.

If sudo on the hosts requires a password, the tool prompts for it once. Without a terminal, supply it in a file with
--sudo-password-file or RAFT_INSPECTOR_SUDO_PASSWORD_FILE.

A profile in ~/.config/raft-inspector/config.yaml stores these flags, and those for the backups and drills of a cluster.
Select it with --profile or RAFT_INSPECTOR_PROFILE. Flags come before the profile, and that before the environment.

  profiles:
    prod: {host: [etcd-1, etcd-2, etcd-3], repo: s3://backups/etcd, identity: key.txt}`,
    examples: [
      'member list --host ops@etcd-1,ops@etcd-2,ops@etcd-3',
      'member list --statefulset vault/vault --token-file vault.token',
      'member list --endpoint https://etcd-1:2379 --cacert ca.crt --cert client.crt --key client.key',
    ],
    groups: ['HOSTS', 'CLUSTER', 'SERVICE'],
    commonFlags: ['host', 'statefulset', 'endpoint', 'profile', 'cacert', 'cert', 'key', 'token-file'],
  },
  engine: {
    summary: 'Flags for the embedded engine',
    description: `The embedded engine is this tool's own implementation of Raft, which flags and JSON call "native". It
runs the practice cluster of lab up. You need none of these flags for etcd, Consul, Nomad or Vault.`,
    examples: ['member list --lab ./lab', 'inspect log /var/lib/shop/n1 --encryption-key-file data.keys'],
    groups: ['EMBEDDED ENGINE'],
    commonFlags: ['lab', 'encryption-key-file'],
  },
  options: {
    summary: 'Flags that every command takes',
    description: `Results go to stdout, and progress and hints go to stderr. -h prints one screen of help, and --help
prints all of it. Without a command, -v or --version prints the version.`,
    examples: ['member list --host etcd-1 --json --timeout 30s', 'inspect log /var/lib/etcd --redact none'],
    groups: ['GLOBAL'],
    commonFlags: ['json', 'quiet', 'verbose', 'timeout', 'redact'],
  },
};
