import { Args, Flags } from '@oclif/core';
import { UsageError } from '../../engine/errors.ts';
import type { ReadOptions } from '../../engine/model/reading.ts';
import { parsePeriod } from '../../engine/model/retention-period.ts';
import type { ReplayOptions } from '../../engine/operations/replay/plan.ts';
import type { Retention } from '../../engine/workflows/repository/history/retention.ts';
import { countFlag, flagsIn, textFlag, type Values, walDirFlag } from '../flags/common.ts';
import { encryptionFlags, keysFrom } from '../flags/encryption.ts';
import { recipientFlag } from '../flags/recipient.ts';
import { parseTime, timeFlag, untilFlag } from '../flags/time.ts';

const repository = flagsIn('REPOSITORY');
const replay = flagsIn('REPLAY');

export const repoFlag = repository.text('<repository>', 'Backup repository: a directory, or s3://bucket/prefix');
export const reposFlag = repository.texts('<repository>', 'Backup repository: a directory, or s3://bucket/prefix');

export const repoReadFlags = {
  repo: repoFlag,
  identity: repository.text('<file>', 'File with the private age key, if the repository is encrypted'),
};

export const repoRestoreFlags = {
  ...repoReadFlags,
  timeline: Flags.integer({
    helpGroup: 'REPOSITORY',
    helpValue: '<n>',
    dependsOn: ['repo'],
    summary: 'Use this timeline from snapshot list --repo, such as one from before a restore (default: the newest)',
  }),
};

export const repoWriteFlags = {
  repo: repoFlag,
  recipient: recipientFlag('REPOSITORY', 'Encrypt to this public age key (default: the keys of the last snapshot)'),
  'no-encryption': repository.toggle('Let a new repository in a bucket begin without encryption', {
    exclusive: ['recipient'],
  }),
  scratch: repository.text(
    '<dir>',
    'Where a snapshot is verified before it is stored (default: the temporary directory)',
  ),
};

export const retentionFlags = {
  keep: countFlag(1, 'Number of intact snapshots to keep, newest first'),
  'keep-within': Flags.string({
    helpValue: '<period>',
    summary: 'Period that stays restorable: 7d, 2w, 6mo, 1y',
    // The text is kept, so that a suggested command repeats it.
    async parse(text) {
      parsePeriod(text);
      return text;
    },
  }),
  'keep-daily': countFlag(1, 'Number of days (UTC) whose last snapshot stays, without its log'),
  'keep-weekly': countFlag(1, 'Number of weeks, from Monday, whose last snapshot stays'),
  'keep-monthly': countFlag(1, 'Number of months whose last snapshot stays'),
  'keep-yearly': countFlag(1, 'Number of years whose last snapshot stays'),
  'remove-unexplained': Flags.boolean({
    summary:
      'Also remove objects that were reported as unexplained, unless they are newer than the newest intact backup',
  }),
};

/** Returns undefined if nothing is to be pruned. */
export function readRetention(flags: Values<typeof retentionFlags>): Retention | undefined {
  const { keep, 'keep-within': period, 'remove-unexplained': removesUnexplained = false } = flags;
  const calendar = {
    keepDaily: flags['keep-daily'],
    keepWeekly: flags['keep-weekly'],
    keepMonthly: flags['keep-monthly'],
    keepYearly: flags['keep-yearly'],
  };
  if ([keep, period, ...Object.values(calendar)].every((value) => value === undefined)) return undefined;
  const keepWithinMs = period === undefined ? undefined : parsePeriod(period);
  return { keep, keepWithinMs, ...calendar, removesUnexplained };
}

export const serverFlags = {
  binary: replay.text('<file>', 'etcd: program that applies the log (default: ETCD_BINARY, then PATH)'),
  scratch: replay.text('<dir>', 'Where to keep temporary copies (default: the directory for temporary files)'),
};

/** For the commands that read keys from a repository. */
export const keyRepoFlags = { ...repoRestoreFlags, scratch: serverFlags.scratch };

export const binariesFlag = replay.texts(
  '<file>',
  'etcd: program that applies the log; repeat it for each version in the log (default: ETCD_BINARY, then PATH)',
);

export const beforeFlag = timeFlag({
  dependsOn: ['repo'],
  exclusive: ['until'],
  summary: "With --repo: use the keys as they were before this time, such as 2026-03-14T09:30:00Z or '90min ago'",
});

export const targetFlags = {
  until: untilFlag({
    helpGroup: 'REPLAY',
    min: 0,
    exclusive: ['before'],
    summary: 'Last entry to apply',
  }),
  before: timeFlag({
    helpGroup: 'REPLAY',
    summary: "Apply only the entries that were written before this time, such as 2026-03-14T09:30:00Z or '90min ago'",
  }),
  'in-doubt': replay.choice(['keep', 'drop'], 'What to do with final entries that are not known to be committed'),
};

export const replayFlag = Flags.string({
  helpGroup: 'REPLAY',
  helpValue: '<place>',
  multiple: true,
  summary: 'Apply the logs of these data directories or archives to the snapshot',
});

export const sourceArg = Args.string({
  description: 'Snapshot file, data directory or archive: path or [user@]host:path',
});

export const sourceFlags = { 'wal-dir': walDirFlag, ...encryptionFlags };

export const selectionFlags = {
  prefix: textFlag('<prefix>', 'Select the keys that begin with this prefix'),
  namespace: textFlag('<name>', 'Select a Kubernetes namespace and its objects'),
};

export function readOptions(
  flags: Values<typeof sourceFlags>,
  progress: NonNullable<ReadOptions['progress']>,
): ReadOptions {
  return { progress, ...keysFrom(flags), ...(flags['wal-dir'] !== undefined && { walDir: flags['wal-dir'] }) };
}

export function replayOptions(flags: Values<typeof targetFlags & typeof serverFlags>): ReplayOptions {
  const { until, before, binary, scratch } = flags;
  return {
    until,
    beforeMs: before === undefined ? undefined : parseTime(before),
    inDoubt: flags['in-doubt'],
    binary,
    scratch,
  };
}

export function requireRepo({ repo }: { repo?: string | undefined }): string {
  if (repo === undefined)
    throw new UsageError(
      'no repository given',
      'Add --repo <directory> or --repo s3://bucket/prefix, or a profile with the key repo',
    );
  return repo;
}

/** @throws {UsageError} Unless exactly one of the two is given. */
export function requireFileOrRepo(hasFile: boolean, { repo }: { repo?: string | undefined }): void {
  if (hasFile === (repo === undefined)) return;
  throw hasFile
    ? new UsageError('a path and --repo cannot be combined', 'Give one of them')
    : new UsageError('no snapshot given', 'Name a path, or a repository with --repo or with the key repo of a profile');
}
