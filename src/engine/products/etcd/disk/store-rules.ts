import type { EtcdDb } from './db/index.ts';
import { minorVersion } from './member-findings.ts';
import {
  followMembership,
  USUAL_RULES,
  type Membership,
  type MembershipSources,
  type StoreRules,
} from './membership.ts';
import type { MemberParts } from './member-parts.ts';

/** The highest `--max-learners` that is tried. Each value costs one walk over the logged changes. */
const MAX_LEARNERS = 8;

/** The inputs for the membership, with the rules of the release that applied the changes. */
export function membershipSources({
  usable,
  log,
  backend,
}: Pick<MemberParts, 'usable' | 'log' | 'backend'>): MembershipSources {
  const { survey } = log;
  const sources = { snaps: usable, changes: survey.confChanges, writes: survey.memberWrites };
  return { ...sources, rules: inferRules(sources, backend.db) };
}

/**
 * The outcome of some changes depends on the patch release and its flags, which are not in the data. This chooses the
 * rules that lead to the outcome recorded in the db, and the older rules if that is ambiguous.
 */
function inferRules(sources: MembershipSources, db: EtcdDb | null): StoreRules {
  const minor = minorVersion(db?.clusterVersion ?? null);
  const learners = sources.changes.filter(({ change }) => change?.type === 'add-learner').length;
  const isPlain = learners < 2 && !sources.changes.some(({ change }) => change?.type === 'update');
  if (!db || minor <= 4 || isPlain) return USUAL_RULES;
  const limits = minor >= 6 ? Math.min(learners, MAX_LEARNERS) : 1;
  const candidates = Array.from({ length: Math.max(1, limits) }, (_, at) => at + 1).flatMap((maxLearners) =>
    [false, true].map((keepsLearners) => ({ maxLearners, keepsLearners })),
  );
  const applied = db.consistentIndex ?? 0;
  const scored = candidates.map((rules) => ({
    rules,
    score: matchScore(followMembership({ ...sources, rules }, applied).membership, db),
  }));
  return scored.reduce((best, candidate) => (candidate.score > best.score ? candidate : best)).rules;
}

/** Scores how well a membership matches the db. Raft's configuration counts most, because the rows may be stale. */
function matchScore({ voters, learners, members }: Membership, db: EtcdDb): number {
  const { confState } = db;
  const isConf = confState !== null && isSame(voters, confState.voters) && isSame(learners, confState.learners);
  const rows = db.members.filter(({ id, isLearner, peerUrls }) => {
    const member = members.get(id);
    return member?.isLearner === isLearner && member.peerUrls.join() === peerUrls.join();
  });
  return (isConf ? MAX_ROWS : 0) + rows.length - Math.abs(members.size - db.members.length);
}

/** Larger than any number of member rows that is read from a db. */
const MAX_ROWS = 10_000;

function isSame(a: ReadonlySet<string>, b: readonly string[]): boolean {
  return a.size === b.length && b.every((id) => a.has(id));
}
