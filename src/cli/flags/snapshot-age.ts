import { Flags } from '@oclif/core';

/** For the commands that give the age of a snapshot file. */
export const recordedAgeFlags = {
  'require-recorded-age': Flags.boolean({
    summary: 'Fail if a snapshot does not say when it was taken, instead of using the time of its file',
  }),
};
