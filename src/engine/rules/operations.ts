import type { Section } from './section.ts';

export const UPGRADES = {
  title: 'Upgrades',
  rules: {
    'version-skipped': {
      cause: 'The upgrade skips versions that the product requires, or goes to a release that this tool does not know.',
      remedy:
        'First upgrade to the version that the message names. The rule can be lifted only for an unknown release.',
    },
    'version-older': {
      cause: 'The requested version is older than the version that every member runs.',
      remedy: 'To go back from etcd 3.6, run `etcdctl downgrade enable` first. Otherwise restore a snapshot.',
    },
    'patch-too-old': {
      cause: 'Upgrading from this patch release to the next version can harm the cluster.',
      remedy: 'First upgrade to the patch release that the message names.',
    },
    'bad-release': {
      cause: 'The requested release was withdrawn, or is known to harm clusters.',
      remedy: 'Use the newer release that the message names.',
    },
    'auth-on': {
      cause: 'The upgrade is from etcd 3.4 to 3.5, and authentication is enabled.',
      remedy: 'Disable authentication during the upgrade.',
    },
    'root-needed': {
      cause:
        'This release of etcd keeps its status or the transfer of the leadership for the root role, which this user lacks.',
      remedy: 'Set a user with that role in `ETCDCTL_USER`.',
    },
    'v2-data': {
      cause: 'The v2 store of etcd holds keys, on which etcd 3.6 does not start.',
      remedy: 'Copy the keys that are still needed to the v3 store, and remove them from the v2 store.',
    },
    'flag-removed': {
      cause: 'A member runs with a flag that the new version does not have.',
      remedy: 'Remove the flag first. Lift the rule if the restart changes the flags too.',
    },
    'upgrade-migration': {
      cause:
        'Autopilot of an Enterprise edition moves the votes by version, which can cost an upgrade in place its quorum.',
      remedy: 'Disable the upgrade migration with the command that the message names.',
    },
    'precondition-unmet': {
      cause: 'The cluster or its settings do not meet a condition of a release line that the upgrade enters.',
      remedy: 'Do what the message says. `--hook-prepare` may do it, and is checked afterwards.',
    },
    'trial-failed': {
      cause:
        'The program that is installed on a host rejects the settings there, or does not start on a copy of the data.',
      remedy: 'Correct what its message names, or install another release.',
    },
    'client-address': {
      cause: 'A member takes clients on other machines, and would not, or does not, after its restart.',
      remedy: 'Correct the address at which it listens. Lift the rule if the clients are meant to use another one.',
    },
    'no-snapshot': {
      cause:
        'The upgrade would begin without a snapshot, because no host is named, none could be taken or kept, or that of the plan is gone.',
      remedy: 'Take one with `snapshot save`, and give it as `--snapshot`. Lift the rule if you have another backup.',
    },
    'snapshot-unfit': {
      cause: '`--snapshot` names a file that is damaged or belongs to another cluster.',
      remedy: 'Take a new snapshot with `snapshot save`.',
    },
    alarm: {
      cause: 'etcd has raised an alarm and accepts no writes.',
      remedy: 'Clear the alarm.',
    },
    'state-differs': {
      cause: 'Members hold different data at the same revision or entry.',
      remedy: 'Replace the member that differs from the others.',
    },
    'wrong-cluster': {
      cause: 'The cluster that answers is not the one that the plan was made for.',
      remedy: 'Correct the endpoints, or plan again.',
    },
    'membership-moved': {
      cause: 'The membership has changed since the plan was made, or while it was running.',
      remedy: 'Find out who changed it, then plan again.',
    },
    'not-settled': {
      cause: 'A member is down or the leader keeps changing, so no member is stopped.',
      remedy: 'Fix the cluster, then run the command again.',
    },
    'no-host': {
      cause: 'Members are to be restarted through their services, and none of the usable hosts runs one of them.',
      remedy: 'Name the host of every member with `--host`.',
    },
    'no-service': {
      cause: 'No systemd unit or static pod runs a member on its host.',
      remedy: 'Give `--service-stop` and `--service-start`.',
    },
    'wrong-program': {
      cause: "A restart would not start the planned version, because the program on the member's host is another one.",
      remedy: 'Install the planned version on the host, without restarting the server.',
    },
    'command-unusable': {
      cause: 'A hook or `--unseal-command` has a syntax error, or its program is missing or not executable.',
      remedy: 'Correct the command, or run the tool in the directory in which its program is found.',
    },
    'upgrade-running': {
      cause: 'Another upgrade of the cluster, or a restart command that it started, is still running.',
      remedy: 'Wait for it, or end it with `upgrade abort`.',
    },
    aborted: {
      cause: 'The upgrade was ended with `upgrade abort`.',
      remedy: 'Plan again.',
    },
    'version-mixed': {
      cause: '`upgrade enable` found a member that runs another version, or still behaves like the old one.',
      remedy: "Upgrade that member first, and read the leader's log.",
    },
    'old-member': {
      cause: '`upgrade enable` found a member of the embedded engine that is not known to support the new features.',
      remedy: 'Start that member with the new version.',
    },
  },
} satisfies Section;

export const RUNBOOKS = {
  title: 'Runbooks',
  rules: {
    'runbook-running': {
      cause: 'Another run is using this runbook, or a command of the step that you want to skip is still running.',
      remedy: 'Wait for it, or stop it.',
    },
    'runbook-edited': {
      cause: 'A step that is finished or running was edited after it started.',
      remedy: 'Undo the edit. You can still change later steps.',
    },
    'cut-off': {
      cause: 'A command was killed, and the tool cannot tell how far it got.',
      remedy: 'Run `runbook run` with `--repeat <step>` or `--skip <step>`.',
    },
  },
} satisfies Section;

export const DRILLS = {
  title: 'Drills on your own cluster',
  note: '`upgrade-running` and `confirm-mismatch` apply to drills too.',
  rules: {
    'not-settled': {
      cause: 'A member is down, possibly one that an earlier drill stopped and could not start.',
      remedy: 'Start the member, then run the drill again.',
    },
    'margin-lost': {
      cause: 'The cluster has fewer than three voters, so stopping one stops the cluster.',
      remedy: 'Run the drill on a cluster with at least three voters.',
    },
    alarm: {
      cause: 'The cluster has raised an alarm.',
      remedy: 'Run `doctor` to see how to clear it.',
    },
    'drill-running': {
      cause: 'Another drill is using the same `--history`.',
      remedy: 'Wait for it, or end it with Ctrl-C.',
    },
  },
} satisfies Section;

export const NODES = {
  title: 'Members of the embedded engine, and practice clusters',
  rules: {
    'unknown-machine': {
      cause: 'The data directory belongs to a service that has its own state machine.',
      remedy: 'Start that service instead.',
    },
    'not-initialised': {
      cause: 'The data directory does not contain a member.',
      remedy: 'Run `node init`. If the member lost its disk, add a new member with another id.',
    },
    'member-mismatch': {
      cause:
        'The directory belongs to a different cluster, generation, lineage, member or state machine than the ' +
        'configuration names.',
      remedy: 'Correct the configuration.',
    },
    'wrong-key': {
      cause: 'The data is encrypted with a key that the configuration does not provide.',
      remedy: 'Add that key to the key file or key command.',
    },
    'not-encrypted': {
      cause: 'The configuration enables encryption, but some data is not encrypted.',
      remedy: 'Run `node rekey`.',
    },
    'other-owner': {
      cause: '`node rekey` would leave files that the member cannot open.',
      remedy: 'Run it as the owner of the directory.',
    },
    'directory-in-use': {
      cause: 'Another process is using the directory.',
      remedy:
        'Stop that process. If it ran on another host, make sure that it has stopped, then remove the lock that ' +
        'the message names.',
    },
    'not-a-file': {
      cause: 'Something other than a file is at a path where the member keeps a file.',
      remedy: 'Remove it.',
    },
    'path-outside': {
      cause: 'A file name points outside the data directory, which is a bug in this program.',
      remedy: 'Report the bug.',
    },
    'lab-down': {
      cause: 'The practice cluster is not running, or is shutting down.',
      remedy: 'Run `lab up`.',
    },
    'lab-leftovers': {
      cause: 'Members of an earlier run are still running.',
      remedy: 'Run `lab down`, then `lab up`.',
    },
    'lab-only': {
      cause: 'The configuration belongs to a practice cluster, but this member was started without `lab start`.',
      remedy: 'Run `lab start <id>`.',
    },
    'address-elsewhere': {
      cause: "The recovered member's address is not on 127.0.0.1.",
      remedy: 'Plan again without `--self-address`.',
    },
  },
} satisfies Section;
