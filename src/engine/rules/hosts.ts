import type { Section } from './section.ts';

export const RUNNING = {
  title: 'Recovering a cluster on its hosts',
  rules: {
    'hosts-disagree': {
      cause:
        'The hosts hold different clusters or histories, or a host or the snapshot has more than the serving cluster.',
      remedy: 'Check the host names. Choose the data with `--keep <host>`, or give it up with `--replace <host>`.',
    },
    'cluster-serves': {
      cause: 'A rewind with `--before` or `--until` would stop a cluster that serves, and discard its later writes.',
      remedy: 'Put single keys back with `kv restore`. To rewind the whole cluster, name every host with `--replace`.',
    },
    'other-cluster': {
      cause:
        'A rewind would replace a cluster that serves by the backup of a repository that knows none of its servers.',
      remedy: 'Check `--repo` and the hosts.',
      overrideNote: 'if the backup is to replace that cluster all the same',
    },
    'start-cannot-help': {
      cause:
        'A server runs without finding the leader or catching up with it, and the last `recover run` has already waited for it in vain. Or it lacks no entry, and its leader has called it unhealthy for 30 seconds.',
      remedy:
        'Run `doctor` on the hosts, and repair what it finds. Otherwise give up its data with `--replace <host>`.',
    },
    'peers-unreachable': {
      cause:
        'A host that is about to join cannot connect to the peer address of any member, or the servers that have to elect a leader cannot connect to each other.',
      remedy: 'Repair the network between the hosts, and run the command again.',
    },
    'joins-other-cluster': {
      cause:
        'The join settings of a server that is about to start, such as `retry_join`, lead to another cluster that answers. A restored copy would become a part of its original.',
      remedy: 'Let those settings name only the hosts of this cluster, or name the missing hosts too.',
    },
    'target-in-use': {
      cause:
        'A target of a restore drill holds data that clients may have written, cannot be read, or is a member of a cluster with other servers, by its own data or by the backup. Or the cut of an unfinished drill no longer stands, so its copy may be in real use.',
      remedy: 'Name spare servers that are installed and configured, and have no data.',
    },
    'empty-cluster': {
      cause: 'The hosts of a restore drill form a cluster, although no client has written to it yet.',
      remedy: 'Override it if they are spares that have only been started. Their files are put back afterwards.',
    },
    'cut-unproven': {
      cause:
        'A restore drill cannot prove that its copy is cut off, and the product would act on other systems, as Vault revokes leases.',
      remedy:
        'Use hosts with nftables or iptables, or a network plugin that enforces policies. Override it only if the targets are isolated in another way.',
    },
    'host-shared': {
      cause:
        'A restore drill would hurt other programs on a spare: the cut has to take the whole host off the network, or a proxy or keepalived could lead production to the copy.',
      remedy:
        'Name a spare that runs nothing else, or run the server under a user of its own. Override it if production can do without those programs.',
    },
    'copy-runs-work': {
      cause:
        'A target of a restore drill is a Nomad client or has a kube-apiserver, so the jobs or pods of the backup would start there.',
      remedy: 'Turn that off for the time of the drill.',
    },
    'copy-needs-address': {
      cause:
        'The copy of a restore drill cannot serve without its key service or its audit device, which the cut bars.',
      remedy: 'If the copy may use that service, name it with `--allow-server-address`.',
    },
    'release-too-old': {
      cause: 'The server on a target of a restore drill is too old to start on the backup.',
      remedy: 'Install the release that the cluster runs.',
    },
    'scaled-down': {
      cause:
        'The cluster would be rebuilt, and its StatefulSet was scaled down, so the claims of voters were not read.',
      remedy: 'Scale it back with the printed command. An override gives up whatever only those claims hold.',
    },
    'nodes-unreachable': {
      cause:
        'The cluster would be rebuilt, and a majority of its voters is silent: on machines that do not answer or are not named, or on nodes that Kubernetes has lost contact with. It may still serve its clients.',
      remedy:
        'Bring back those machines. Otherwise make sure that they are off or fenced and stay so, and attest that with the printed command.',
    },
    'block-impossible': {
      cause:
        'Old voters of Consul, Nomad or Vault could overwrite the rebuilt cluster, and a host cannot block them permanently: it has no `nft`, `iptables` or `ip rule`, no systemd unit starts its server, `/etc/systemd/system` cannot be written, or their names no longer resolve.',
      remedy: 'Correct that. Override it only if the old machines are destroyed, or are kept away in another way.',
    },
    'original-serves': {
      cause:
        'The cluster of the backup still feeds the repository, or a majority of its voters answers, on other hosts than the named ones. A copy would act on the same clients and systems, as Vault revokes leases.',
      remedy: 'Test a backup with `drill run restore`. To replace that cluster, name its hosts or stop it.',
    },
    'ambiguous-server': {
      cause: 'A server would be stopped, and it is not certain which member it is.',
      remedy: 'Give each server its own name, id and address, or stop the right one yourself.',
    },
    'server-without-data': {
      cause: 'A server answers, and the data directory that its settings name is empty.',
      remedy:
        'Do not stop the server. Take a snapshot from it, or name its real settings with `--from`. `--replace <host>` replaces it if its data is kept elsewhere.',
    },
    'deleted-files': {
      cause: 'A server runs on files that were deleted, replaced, moved or mounted over, so a restart would lose data.',
      remedy: 'Do not stop the server. Follow `doctor`, which saves a snapshot, and then replaces or restores it.',
    },
    'hosts-changed': {
      cause: 'The hosts are no longer in the state that the preview showed.',
      remedy: 'Run the command again, and read the new preview.',
      isDrift: true,
    },
    'forced-start': {
      cause: 'The settings of etcd have `force-new-cluster`, so its next start would remove the other members.',
      remedy: 'Remove that setting.',
    },
    'unit-blocked': {
      cause:
        "systemd would not stop the server's unit or start it again: it is masked, is not valid, refuses manual starts, or lacks a file.",
      remedy: 'Correct the unit as the message says, for example with `systemctl unmask`.',
    },
    'pod-blocked': {
      cause:
        "No node takes the pod of a server, a finalizer holds it, a policy or a webhook forbids its stop or its start, a quota has no room for the helper pods, or its chart's scripts would delete its data.",
      remedy:
        'Run the command that is printed. Otherwise give the pod a node, exempt the namespace from the policy, or turn that feature of the chart off.',
    },
    'installer-owned': {
      cause: 'k3s, RKE2 or OpenShift manages the server. It writes the settings and changes the members itself.',
      remedy: 'Use its own commands. For k3s and RKE2, the preview of `recover run` prints them with your hosts.',
    },
    'settings-drifted': {
      cause: 'The running server uses another data directory than the one that its settings give it at the next start.',
      remedy: 'Put the directory that the server uses into its settings.',
    },
    'host-unwritable': {
      cause: 'A file or directory that has to change is immutable, or is on a file system that is read-only or full.',
      remedy: 'Make it writable, or free some space.',
    },
    'no-way-back': {
      cause:
        'A recovery only started or replaced members, which cannot return under their old ids, or an upgrade has passed its point of no return.',
      remedy:
        'The old data of a replaced member is still on its host. After an upgrade, finish it, or restore the snapshot as the message says.',
    },
    'cluster-unhealthy': {
      cause:
        '`recover clean` removes nothing unless every member works, has the same data and version, and every named host runs one or was retired.',
      remedy: 'Run `doctor` with the same hosts, and repair what it names.',
    },
    'change-open': {
      cause:
        '`recover clean` has found a change or a drill that is not finished, or a record that does not show whether it is.',
      remedy: 'Finish it with the printed command, or undo it.',
    },
    'only-copy': {
      cause:
        'Data that was set aside is not proven to hold only writes that the cluster has. `recover clean` keeps it, and removes the rest.',
      remedy: 'Look at those writes, and put back what you need, with the printed commands.',
    },
    'data-removed': {
      cause: '`recover clean` has removed the data that an undo needs, or the case that a report needs.',
      remedy: 'To go back to an earlier state, restore a backup.',
    },
  },
} as const satisfies Section;
