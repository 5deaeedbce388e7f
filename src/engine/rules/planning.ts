import type { Section } from './section.ts';

export const READING = {
  title: 'Reading plans and journals',
  rules: {
    'plan-edited': {
      cause: 'The plan does not match its digest, so it was changed after it was made.',
      remedy: 'Make a new plan with the flags that you need.',
    },
    'plan-newer': {
      cause: 'The plan has a newer format than this version can read.',
      remedy: 'Use the version that the plan names, or make a new plan.',
    },
    'old-release': {
      cause: 'Release 0.4.0 or an earlier one has made the plan, or has begun the change, and it is not finished.',
      remedy: 'Finish it with release 0.5.0. A plan that has changed nothing yet can be made again instead.',
    },
    'plan-partial': {
      cause: '`recover run` made the plan from parts of the data, so no other command can apply it.',
      remedy: 'Continue with `recover run`, or make a new plan from all of the data with `recover plan`.',
    },
    'plan-lint': {
      cause: 'The plan contradicts itself, or its parameters do not fit its kind.',
      remedy: 'Run `recover lint` to see every problem, then make a new plan.',
    },
    'bad-plan': {
      cause: 'The parameters of a plan for the embedded engine cannot be read.',
      remedy: 'Make a new plan with this version.',
    },
    'journal-newer': {
      cause:
        'The journal in the data directory, or the record of a change, has a format that this version does not know.',
      remedy: 'Continue with the version that wrote it, or a newer one.',
    },
  },
} satisfies Section;

export const PLANNING = {
  title: 'Picking a source and planning',
  rules: {
    'process-running': {
      cause:
        'A server has the directory open, or its files changed while they were read. Apply, undo and fence check ' +
        'this too.',
      remedy: 'Stop the server and anything that would restart it.',
    },
    'quorum-present': {
      cause: 'A majority of the voters is intact, so there is nothing to recover.',
      remedy: 'Start those members. If they already run without a leader, `doctor` tests the connections between them.',
    },
    'majority-missing': {
      cause: 'You gave `--new-address`, but fewer than a majority of the voters could be read completely.',
      remedy: 'Read the other members too, or recover one member with `--self-address`.',
    },
    'voters-not-kept': {
      cause: 'You gave `--new-address`, but this store can only become a cluster of one member.',
      remedy: 'Use `--self-address`, and let the others join with empty directories.',
    },
    'certain-loss': {
      cause: 'The source lacks entries that were certainly committed.',
      remedy: 'Look for the data of another member first.',
    },
    'other-source': {
      cause: '`--source` does not name the member that recovers the most data.',
      remedy: 'Leave out `--source`.',
    },
    'no-such-source': {
      cause: '`--source` names a label that no member has.',
      remedy: 'Use one of the labels in the message.',
    },
    'source-disqualified': {
      cause: '`--source` names a member that cannot be the source. The message says why.',
      remedy: 'Leave out `--source`.',
    },
    'below-floor': {
      cause: 'The member lacks entries that are proven committed, or cutting its log would drop them.',
      remedy: 'Use the picked source, or `--in-doubt keep`.',
    },
    'dead-mismatch': {
      cause: '`--dead` contradicts the data that was read.',
      remedy: 'Correct `--dead`, read that member too, or give `--id`.',
    },
    'evidence-only': {
      cause: 'Only the evidence file of the source is available, and a plan needs its data.',
      remedy: 'Plan on the host that has the data, or give its location.',
    },
    'no-data-directory': {
      cause: "The directory lacks part of the member's data, such as a separate `--wal-dir`.",
      remedy: 'Name a directory that contains [all parts](reference/step-by-step.md#mount-points).',
    },
    'not-a-data-directory': {
      cause: "The directory lacks parts of a member's store.",
      remedy: 'Name the whole data directory.',
    },
    'too-many-files': {
      cause: 'The directory has more files than a plan can list (20,000) or a scan can visit (100,000).',
      remedy: 'Name the data directory of a single member.',
    },
    'no-target': {
      cause: 'This version cannot rebuild a store with this layout, or apply a plan of this kind.',
      remedy: "Name the server's data directory, or use the product's own tools.",
    },
    'unknown-server': {
      cause: 'The data does not show which server of the configuration it belongs to.',
      remedy: 'Give `--id <label>=<server id>`.',
    },
    'not-startable': {
      cause: 'The server would not start on these files. The message says why.',
      remedy: 'Use another source.',
    },
    'unverified-source': {
      cause: "Apply found that the plan's source was not examined, is unreadable or encrypted, or was ruled out.",
      remedy: 'Pick a source and plan again.',
    },
  },
} satisfies Section;
