import { Args, Flags } from '@oclif/core';

/** `--case`, of every command that belongs to a recovery. */
export const caseFlags = {
  case: Flags.string({
    helpValue: '<dir>',
    summary: 'Case directory (default: ./case-<first 8 characters of the cluster id>)',
  }),
};

/** The optional plan of `recover show`, `apply` and the like. */
export const planArg = Args.string({
  description: "Plan file, or the start of a plan's id (default: the only plan of the case)",
});

/** `--backup-dir`, of every command that applies a plan. */
export const backupFlags = {
  'backup-dir': Flags.string({
    helpValue: '<dir>',
    summary: 'Where the backup goes (default: <data directory>.ri, or .raft-inspector inside a mount point)',
  }),
};
