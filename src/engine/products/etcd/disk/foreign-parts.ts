import { finding, type Finding } from '../../../model/finding.ts';
import type { Membership } from './membership.ts';
import type { MemberParts } from './member-parts.ts';
import { isRolledBack, termAt } from './rolled-back.ts';

const FIX = 'Files from different members, clusters or times are mixed here: first find the ones that belong together';
const DB_FIX =
  `${FIX}. If only the db is left of its cluster, its keys are whole: \`snapshot ` +
  `restore\` makes a new cluster from this file`;
const LOG_FIX =
  'If the log is the right part, it holds every entry: move member/snap away, and etcd fills a new db from it';

/** Parts that cannot be of the cluster, or of the history, that the log tells of. */
export interface ForeignParts {
  /** Why the db is none of this log's, to complete "its db ..."; null when it may be. */
  db: string | null;
  findings: Finding[];
}

/** Ids alone tell it: the db does not say which member it is of, and a peer's holds the same. */
export function foreignParts(
  parts: MemberParts,
  membership: Membership,
  { isRestored, isComplete }: { isRestored: boolean; isComplete: boolean },
): ForeignParts {
  const { backend, directory, snaps } = parts;
  const known = idsOf(parts, membership);
  if (directory.segments.length === 0 || known.size === 0) return { db: null, findings: [] };
  const findings: Finding[] = [];
  const db = dbReason(parts, known, isRestored);
  if (db !== null)
    findings.push(
      finding('db-of-other-cluster', 'error', `the db ${db}`, {
        file: backend.name,
        fix: isComplete ? `${DB_FIX}. ${LOG_FIX}` : DB_FIX,
      }),
    );
  const strangers = snaps.filter(({ confState, problem }) => {
    const ids = [...(confState?.voters ?? []), ...(confState?.learners ?? [])];
    return problem === null && ids.length > 0 && !ids.some((id) => known.has(id));
  });
  const [newest] = strangers;
  if (newest) {
    const who = strangers.length === 1 ? 'this snapshot knows' : `this snapshot and ${strangers.length - 1} more know`;
    const message = `${who} none of the members that the log names: it belongs to another cluster`;
    findings.push(finding('snap-of-other-cluster', 'error', message, { file: newest.file, fix: FIX }));
  }
  return { db, findings };
}

function dbReason(parts: MemberParts, known: ReadonlySet<string>, isRestored: boolean): string | null {
  const { db } = parts.backend;
  if (!db) return null;
  const theirs = [...db.members.map(({ id }) => id), ...db.removed];
  // Before 3.5 a restore leaves the members of the old cluster in the db, and no others.
  if (theirs.length > 0 && !isRestored && !theirs.some((id) => known.has(id)))
    return 'knows none of the members that the log names: it belongs to another cluster';
  const logged = db.consistentIndex === null ? null : termAt(parts, db.consistentIndex);
  if (!db.term || logged === null || logged === db.term || isRolledBack(parts)) return null;
  return (
    `has applied entry ${db.term}/${db.consistentIndex}, the log holds ` +
    `${logged}/${db.consistentIndex}: their histories differ`
  );
}

/** Every member that the log ever named, its own included. */
function idsOf({ log: { survey }, usable }: MemberParts, { voters, learners, removed }: Membership): Set<string> {
  const logged = survey.confChanges.flatMap(({ change }) => (change ? [change.id] : []));
  const snapped = usable.flatMap(({ confState }) => [...(confState?.voters ?? []), ...(confState?.learners ?? [])]);
  const all = new Set([...logged, ...snapped, ...voters, ...learners, ...removed]);
  if (all.size > 0 && survey.memberId !== null) all.add(survey.memberId);
  return all;
}
