/** The first screen: what is wrong, and what to type then. Lines of 80 columns at most. */
export const ROOT_HELP = `Read, rescue, operate and drill Raft clusters.

  Lost the majority  recover --help        every step of the way back
  Look at data       inspect member <dir>  inspect log <dir>  inspect timeline
  Every day          member list --watch   member add         leader stepdown
  Something is off   doctor                doctor host        doctor join
  Backups            snapshot save         snapshot verify    snapshot restore
  Before an upgrade  upgrade plan          upgrade run        upgrade status
  Every quarter      drill run             drill report       drill history
  Practise           lab up                kv put             lab partition
  Your shell         autocomplete          version

Looking never changes anything. Changes to disks, members and leaders are
previewed, and need --execute; kv, lab and node act at once.

  Topics   inspect recover snapshot member leader upgrade kv lab node drill
           runbook doctor bench
  Help     raft-inspector <topic> [<command>] --help
  Flags    raft-inspector help options`;

/** What a topic is about, and its commands in the order in which they are used; what is not named follows by name. */
export interface Topic {
  readonly intro: string;
  /** Verbs; a command of another topic by its id. */
  readonly order?: string;
  /** How many of them lead from one to the next. */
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
    intro: 'Look at Raft data on disk. Takes no lock, creates nothing beside the data, and works while a server runs.',
    order: 'member log membership timeline fsck',
  },
  snapshot: {
    intro: 'Take snapshots and backups, see what they hold, check them, and restore them.',
    order: 'list inspect verify save restore',
  },
  member: {
    intro: `See and change the members of a running cluster. Changes are previewed, need --execute, happen one
at a time, and never cost the majority.`,
    order: 'list add wait promote remove replace update',
  },
  leader: { intro: 'Show the leader of a running cluster, and move the leadership.' },
  upgrade: {
    intro: `Bring a running cluster to a new version, one member at a time, while it serves. Or restart all its
members in the same way.`,
    order: 'plan run status abort enable',
  },
  kv: {
    intro: 'Read and write keys of etcd, Consul or the embedded engine. Writes take effect at once, without --execute.',
    order: 'put get cas delete watch',
  },
  lab: {
    intro: 'A practice cluster of real member processes on this machine: start it, break it, repair it.',
    order: 'up status start kill partition heal down',
  },
  node: { intro: 'Run a member of the embedded engine on this machine.' },
  bench: {
    intro: `Measure the embedded engine on this machine, alone or beside etcd. Each command starts clusters of its own
and removes them again; it touches no other.`,
    order: 'write read election snapshot',
  },
  drill: {
    intro: `Practise losing members on real processes: how long recovery takes, and whether an acknowledged
write is lost. Once a quarter is a good habit.`,
    order: 'init run report history compare',
  },
  runbook: {
    intro: `The steps of a recovery, an upgrade or a replacement for this very cluster: for people to follow, or to run.`,
    order: 'render run',
  },
};
