import { Flags } from '@oclif/core';

/** For the commands that give the age of a snapshot file. */
export const recordedAgeFlags = {
  'require-recorded-age': Flags.boolean({
    allowNo: true,
    summary: 'Fail if only the time of its file says when a snapshot was taken (default: with --max-age)',
  }),
};
