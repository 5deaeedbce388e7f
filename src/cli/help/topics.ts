/** The root help, which lists commands by situation. Lines have at most 80 columns. */
export const ROOT_HELP = `Read, rescue, operate and drill Raft clusters.

  Lost the majority  recover --help        all steps of a recovery
  Look at data       inspect member <dir>  inspect log <dir>  inspect timeline
  Every day          member list --watch   member add         leader stepdown
  Something is off   doctor                doctor host        doctor join
  Backups            snapshot save         snapshot verify    snapshot restore
  Before an upgrade  upgrade plan          upgrade run        upgrade status
  Every quarter      drill run             drill report       drill history
  Practise           lab up                kv put             lab partition
  Your shell         autocomplete          version

Inspecting never changes anything. Changes to data, members and leaders are
previewed unless you add --execute; kv, lab and node act immediately.

  Topics   inspect recover snapshot member leader upgrade kv lab node drill
           runbook doctor bench
  Help     raft-inspector <topic> [<command>] --help
  Flags    raft-inspector help options`;

/** A topic's introduction and its commands in the order of use. Commands that are not listed follow alphabetically. */
export interface Topic {
  readonly intro: string;
  /** Verbs, separated by spaces. A command of another topic is given by its id. */
  readonly order?: string;
  /** How many of them are consecutive steps, which the help numbers. */
  readonly steps?: number;
}

export const TOPICS: Readonly<Record<string, Topic>> = {
  recover: {
    intro: `Recover a cluster that lost its majority: pick the surviving data directory to continue from, turn it
into a cluster of one, and add members again. Stop the surviving members first.

Only apply, undo, fence and bootstrap change data, and only with --execute. apply makes a backup first.`,
    order:
      'pick plan rehearse apply verify member:add ' +
      'undo status bootstrap collect compare show lint diff fence report runbook:render',
    steps: 6,
  },
  inspect: {
    intro: 'Read Raft data on disk. These commands take no lock, create no files there, and work while a server runs.',
    order: 'member log membership timeline fsck',
  },
  snapshot: {
    intro: 'Take snapshots and backups, inspect and verify them, and restore them.',
    order: 'list inspect verify save restore',
  },
  member: {
    intro: `Show and change the members of a running cluster. Changes are previewed unless you add --execute. They are
made one at a time and never cost the cluster its majority.`,
    order: 'list add wait promote remove replace update',
  },
  leader: { intro: 'Show the leader of a running cluster, and move the leadership.' },
  upgrade: {
    intro: `Upgrade a running cluster one member at a time, while it keeps serving. You can also use these commands for a
rolling restart.`,
    order: 'plan run status abort enable',
  },
  kv: {
    intro:
      'Read and write keys of etcd, Consul or the embedded engine. Writes take effect immediately, without --execute.',
    order: 'put get cas delete watch',
  },
  lab: {
    intro: 'Start, break and repair a practice cluster of real member processes on this machine.',
    order: 'up status start kill partition heal down',
  },
  node: { intro: 'Run a member of the embedded engine on this machine.' },
  bench: {
    intro: `Measure the embedded engine on this machine, alone or beside etcd. Each command starts its own clusters
and removes them afterwards. No other cluster is touched.`,
    order: 'write read election snapshot',
  },
  drill: {
    intro: `Practise losing members, with real processes. A drill measures how long recovery takes and whether any
acknowledged write is lost. Run one every quarter.`,
    order: 'init run report history compare',
  },
  runbook: {
    intro: 'Write down the steps of a recovery, an upgrade or a replacement for your cluster, then follow or run them.',
    order: 'render run',
  },
};
