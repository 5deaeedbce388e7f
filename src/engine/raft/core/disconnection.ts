import { activeConfiguration } from './active-configuration.ts';
import { withFields } from './copies.ts';
import type { RaftState } from './state.ts';
import type { MemberId } from './types.ts';

/** The other voters may have heard the leader this much later, and refuse until their own shortest timeout is over. */
const SKEW_TICKS = 2;

/**
 * A leader whose connection has ended has most likely died. Its followers still wait the shortest election timeout, so
 * a false alarm costs nothing; but then they stand in turn, not by chance, which is sooner and rarely splits a vote. The next
 * message of the leader draws a usual timeout again.
 */
export function onDisconnected(state: RaftState, from: MemberId): RaftState {
  if (state.role !== 'follower' || state.leader !== from) return state;
  const others = activeConfiguration(state).members.filter(({ id, role }) => role === 'voter' && id !== from);
  const turn = others.findIndex(({ id }) => id === state.id);
  if (turn < 0) return state;
  const { electionMinTicks, electionMaxTicks, heartbeatTicks } = state.settings;
  const electionTimeout = Math.min(electionMinTicks + SKEW_TICKS + turn * heartbeatTicks, electionMaxTicks - 1);
  return withFields(state, { electionTimeout });
}
