import { Args, Flags } from '@oclif/core';
import { UsageError } from '../../engine/errors.ts';
import { FULL_VERSION } from '../../engine/model/version.ts';
import { durationFlag, textFlag, textsFlag, type Values } from '../flags/common.ts';
import { hiddenCommand, unsealFlags } from '../flags/join.ts';
import { recordedAgeFlags } from '../flags/snapshot-age.ts';
import type { Turns } from '../../engine/workflows/upgrade/make-plan.ts';

export const upgradePlanArg = Args.string({
  description: 'File that upgrade plan wrote (default: the last upgrade of the named cluster)',
});

export const hookFlags = {
  'hook-prepare': textFlag(
    '<command>',
    'Local command that installs the version on $RAFT_INSPECTOR_HOST, and restarts nothing',
  ),
  'hook-restart': textFlag('<command>', 'Command that upgrades and restarts one member'),
};

/** What a plan says about each member's turn. */
export const turnFlags = {
  ...hookFlags,
  check: textsFlag('<command>', 'Your own check after each member: a shell command that exits 0 on success'),
  soak: durationFlag({
    summary: 'How long to watch each member (default: the first one for 2m, or for 15s in a rolling restart)',
  }),
};

export const snapshotFlags = {
  snapshot: textFlag('<file>', 'Snapshot from before the upgrade (default: the run takes one, and keeps it on a host)'),
  ...recordedAgeFlags,
};

/** The flags of the commands that restart members. */
export const restartFlags = {
  'restart-timeout': durationFlag({
    summary: 'How long to wait for a member, a hook or a check (default 10m, or 4h if you restart it by hand)',
  }),
  'time-limit': durationFlag({ summary: 'Stop after this long, even in the middle of the upgrade (exit 8)' }),
  ...unsealFlags,
};

export const toFlag = { helpValue: '<version>', summary: 'Version to upgrade to' };
export const skipRehearsalFlag = Flags.boolean({ summary: 'Do not start the new version on a copy of the data first' });

/** @throws {UsageError} */
export function parseTo(word: string): string {
  const version = word.replace(/^v(?=\d)/, '');
  if (FULL_VERSION.test(version)) return version;
  throw new UsageError(`--to "${word}" is not a version`, 'Write all three numbers: 3.5.16');
}

export function turnsOf(flags: Values<typeof turnFlags>): Turns {
  return {
    hookPrepare: flags['hook-prepare'],
    hookRestart: flags['hook-restart'],
    checkCommands: flags.check,
    soakMs: flags.soak,
  };
}

function seconds(ms: number | undefined): string | undefined {
  return ms === undefined ? undefined : `${ms / 1000}s`;
}

/** For a suggested command that restarts members in the same way. */
export function repeatRestartFlags(flags: Values<typeof restartFlags & typeof hookFlags>) {
  return {
    'hook-prepare': flags['hook-prepare'],
    'hook-restart': flags['hook-restart'],
    'restart-timeout': seconds(flags['restart-timeout']),
    'unseal-command': hiddenCommand(flags['unseal-command']),
  };
}

export function repeatChecks({ check, soak }: Values<typeof turnFlags>) {
  return { check, soak: seconds(soak) };
}
