import { APPLY_BUGS } from './apply.ts';
import { CLIENT_BUGS } from './client.ts';
import { ELECTION_BUGS } from './elections.ts';
import { LOG_BUGS } from './log.ts';
import { MEMBERSHIP_BUGS } from './membership.ts';
import type { PlantedBugs } from './planted-bug.ts';
import { READ_BUGS } from './reads.ts';
import { SESSION_BUGS } from './sessions.ts';
import { SET_UP_BUGS } from './set-up.ts';
import { SNAPSHOT_BUGS } from './snapshots.ts';
import { STORAGE_BUGS } from './storage.ts';
import { WRITE_AHEAD_BUGS } from './write-ahead.ts';

/** By mechanism, in the order of the table in docs/engine/planted-bugs.md. */
export const BUGS_BY_MECHANISM: Readonly<Record<string, PlantedBugs>> = {
  elections: ELECTION_BUGS,
  'log and commit': LOG_BUGS,
  membership: MEMBERSHIP_BUGS,
  reads: READ_BUGS,
  snapshots: SNAPSHOT_BUGS,
  storage: STORAGE_BUGS,
  'write-ahead file': WRITE_AHEAD_BUGS,
  'restores and set-up': SET_UP_BUGS,
  'state machine and answers': APPLY_BUGS,
  'sessions and feature levels': SESSION_BUGS,
  client: CLIENT_BUGS,
};

/** Bugs by their ids. A campaign that plants one and finds nothing wrong shows that its checkers are blind. */
export const PLANTED_BUGS: PlantedBugs = Object.assign({}, ...Object.values(BUGS_BY_MECHANISM)) as PlantedBugs;
