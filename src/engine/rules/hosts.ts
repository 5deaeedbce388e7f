import type { Section } from './section.ts';

export const RUNNING = {
  title: 'Recovering a cluster on its hosts',
  rules: {
    'hosts-disagree': {
      cause:
        'The hosts hold different clusters or histories, or a host or the snapshot has more than the serving cluster.',
      remedy: 'Check the host names. Choose the data with `--keep <host>`, or give it up with `--replace <host>`.',
    },
    'hosts-changed': {
      cause: 'The hosts are no longer in the state that the preview showed.',
      remedy: 'Run the command again, and read the new preview.',
      isDrift: true,
    },
    'no-way-back': {
      cause: 'The run only started or replaced members, and a replaced member cannot return under its old id.',
      remedy: 'Nothing has to be undone. The old data of a replaced member is still on its host.',
    },
  },
} as const satisfies Section;
