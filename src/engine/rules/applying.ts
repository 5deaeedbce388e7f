import type { Section } from './section.ts';

export const APPLYING = {
  title: 'Applying and undoing',
  rules: {
    drift: {
      cause: 'The data differs from what the plan recorded, or it changed while the result was being built.',
      remedy: 'Pick a source and plan again.',
      isDrift: true,
    },
    'data-moved-on': {
      cause: 'Something wrote to the data during or after an apply or undo. That apply or undo may be unfinished.',
      remedy:
        'Run `recover status` and find out what wrote to it. If you started the member on purpose, run `recover ' +
        'verify`.',
      isDrift: true,
    },
    'source-unproven': {
      cause:
        "The recovered cluster serves values that differ from the source's log (exit 3), or the two could not be " +
        'compared (exit 11). The run stays unfinished.',
      remedy: 'Run the printed command, which repairs the values or repeats the comparison.',
      overrideNote: 'only after the comparison has failed',
    },
    'other-plan': {
      cause:
        'Another plan is unfinished, was applied but never started, or is newer than the plan to undo. Or this ' +
        'plan has different content.',
      remedy: 'Undo the other plan first.',
      overrideNote: 'only if the other plan was applied',
    },
    'hosts-locked': {
      cause: 'Another command is changing one of these hosts. The message names who runs it, and since when.',
      remedy: 'Wait until that command has ended. A lock whose holder has lost the connection ends after 15 seconds.',
    },
    'others-alive': {
      cause: 'A majority of the voters is running, and a recovered member would stop them.',
      remedy: 'Start this member as it is, or replace it. Use `--into` to build a member separately.',
    },
    'others-unidentified': {
      cause: "A majority of the voters' addresses answer, but the servers cannot be identified.",
      remedy: 'Give `--cacert`, `--cert` and `--key`, or `--endpoint`.',
    },
    'other-cluster': {
      cause: 'The directory belongs to a different cluster than the plan. Fence checks this too.',
      remedy: 'Name the right directory with `--data`. For a fence, name another directory.',
    },
    'other-member': {
      cause:
        "The directory belongs to a different member than the plan, or a practice cluster holds another member's data.",
      remedy: 'Name the right directory, or plan again.',
    },
    'apply-running': {
      cause: 'Another apply, undo or fence is working on this directory.',
      remedy: 'Wait for it, or stop it and run this command again.',
    },
    'undo-unfinished': {
      cause: 'An undo of this plan was started and has not finished.',
      remedy: 'Finish it with `recover undo <plan> --execute`.',
    },
    'nothing-to-undo': {
      cause: 'The plan was never applied here, or it was interrupted before its backup was complete.',
      remedy: 'Run `recover undo` without arguments to list what can be undone.',
    },
    symlink: {
      cause: "There is a symbolic link in the data, at the backup location, or below a running member's directory.",
      remedy: 'Name the target of the link, or work on a copy (`cp -rL`).',
    },
    'backup-inside': {
      cause:
        'The backup or the `--into` directory would be inside the data, or inside a directory that the run removes.',
      remedy: 'Choose another `--backup-dir` or `--into`.',
    },
    'backup-taken': {
      cause: 'The backup location already holds the backup of another directory.',
      remedy: 'Choose another `--backup-dir`.',
    },
    'other-filesystem': {
      cause: 'A file of the data is a mount point by itself, or is on a mount that the system does not list.',
      remedy: 'Run the command where the whole directory is mounted, or use `--into`.',
    },
    'no-space': {
      cause:
        'The disk of the named directory is full or would become so, or its quota is used up. For a running etcd, the ' +
        'database is full.',
      remedy:
        'Free some space, on a host with `recover clean`, or use `--backup-dir`, `--into`, `--scratch` or `TMPDIR`.',
    },
    'not-possible': {
      cause: 'The files belong to another user and you are not root, or the disk is read-only or not accessible.',
      remedy: 'Follow the hint, then run the command again.',
    },
    'confirm-mismatch': {
      cause: '`--confirm` names another cluster. Changes to a running cluster check this too.',
      remedy: 'Check that you are using the right cluster and plan.',
    },
  },
} satisfies Section;

export const RESTORING = {
  title: 'Restoring snapshots',
  rules: {
    'bad-snapshot': {
      cause: 'The file is damaged, or does not record its last entry.',
      remedy: 'Run `snapshot verify`, and use another snapshot.',
    },
    'snapshot-age-unknown': {
      cause: 'You gave `--require-recorded-age`, and the snapshot does not say when it was taken.',
      remedy: 'Use a snapshot that `snapshot save` took, or leave the flag out.',
    },
    'unverified-snapshot': {
      cause: 'The file cannot be verified, for example because it has no checksum or its key is missing.',
      remedy: 'Use a snapshot that can be verified, if you have one.',
      overrideNote: 'not recorded',
    },
    'not-isolated': {
      cause:
        'A rehearsal does not unseal Vault without a network namespace and a private root directory, because the ' +
        'copy could revoke real leases and write to real audit logs.',
      remedy:
        'Rehearse on Linux, with `unshare` and `ip` installed, as root or with user namespaces enabled. ' +
        'Give `--binary` the program itself, not a script.',
      overrideNote: 'only on a machine without a network',
    },
    'no-copy': {
      cause:
        'No server can be started on a copy of the backup, for example because its program is missing or the data ' +
        'needs a key service.',
      remedy: 'Name the program with `--binary`, or name servers that have it with `--host` or `--statefulset`.',
    },
    'copy-sealed': {
      cause: 'The copy of a Vault got no unseal keys, too few, or those of other data.',
      remedy: 'Give an `--unseal-command` with the keys that were valid when the backup was taken.',
    },
    'no-restore': {
      cause: 'This tool cannot make a data directory from a snapshot of this format.',
      remedy: "Start an empty server and use the product's own restore command.",
    },
    'not-empty': {
      cause:
        'The new directory is not empty. `apply --into`, `fence --lift`, `node init`, `lab up` and `member add ' +
        '--data` check this too.',
      remedy: 'Name another directory, or move its contents away.',
    },
    'restore-running': {
      cause: 'Another run is creating this directory.',
      remedy: 'Wait for it, or stop it and run this command again.',
    },
  },
} satisfies Section;

export const FENCING = {
  title: 'Fencing',
  rules: {
    'fence-source': {
      cause: "The directory is the plan's source, or belongs to the member that forms the recovered cluster.",
      remedy: 'Name a member that will not return.',
    },
    fenced: {
      cause: 'The directory is fenced, so `node start` and planning refuse it.',
      remedy:
        'Move its contents aside and join with a new id. To remove the fence, run `recover fence --lift` or ' +
        'delete the file.',
    },
  },
} satisfies Section;
