import type { PlannedOutcome } from '../../../model/plan.ts';
import { readParts } from '../disk/reader.ts';
import type { MemberParts } from '../disk/member-parts.ts';
import type { Decision, RecoveryTarget, SourceDirectory, TargetDraft } from '../../../disk/recovery-target.ts';
import { bumpLines, kubernetesFacts, planBump } from './bump.ts';
import { checkEtcd } from './check.ts';
import { fencesFor, isHousekeeping, joinsFor, refuseBadAddress, START_HINTS } from './growth.ts';
import { layoutOf, type EtcdLayout } from './layout.ts';
import { memberWords } from './membership.ts';
import { keptAlarms } from './notes.ts';
import { tailEffect, type TailEffect } from './prediction.ts';
import { buildRebuild } from './rebuild-build.ts';
import { rebuildChanges } from './rebuild-changes.ts';
import { planRebuild, type RebuildPlan } from './rebuild-plan.ts';

/**
 * For logs that cannot be continued, and for new cluster ids: log and snapshot are written anew around the db, with the
 * entries that it has not applied yet taken over as they are.
 */
export const etcdRebuildTarget: RecoveryTarget = {
  isHousekeeping,
  serves: () => true,
  draft: async (source, decision) => {
    const parts = readParts(source.dataDir, { depth: 'log' });
    return draftRebuild(
      source,
      parts,
      layoutOf(parts.directory, source.reading.report.log.entries > 0),
      decision,
      null,
    );
  },
  build: buildRebuild,
  check: async (directory, outcome, parameters) => {
    const { bump, db } = (await import('./parameters.ts')).rebuildSchema.parse(parameters);
    return checkEtcd(directory, outcome, bump, db);
  },
};

/** @param reason Why nothing is appended to the log; null where that was not tried. */
export function draftRebuild(
  source: SourceDirectory,
  parts: MemberParts,
  layout: EtcdLayout,
  decision: Decision,
  reason: string | null,
): TargetDraft {
  refuseBadAddress(decision.selfAddress);
  const plan = planRebuild(source, parts, decision);
  const { report } = source.reading;
  const { base, membership, keepTo, snapshot, clusterId, term, self } = plan;
  const effect =
    base.content === null ? UNKNOWN_EFFECT : tailEffect(source.reading, base.content, base.applied + 1, keepTo);
  const kubernetes = kubernetesFacts(source, { ...base, keepTo }, decision);
  const bump = planBump(layout.db, base, decision, kubernetes);
  const raisedBy = bump === null ? 0 : bump.revision - (bump.before?.revision ?? 0);
  const parameters = {
    walDir: layout.walDir,
    snapDir: layout.snapDir,
    db: layout.db,
    dbFrom: base.db,
    storeFrom: base.store,
    clusterId,
    snapshot,
    keepTo,
    term,
    version: membership.version,
    minor: membership.minor,
    member: { id: self.id, name: self.name, peerUrls: self.peerUrls, clientUrls: self.clientUrls },
    removed: plan.removed,
    bump,
  };
  const outcome: PlannedOutcome = {
    clusterId,
    memberId: self.id,
    generation: null,
    voters: [self.id],
    lastEntry: plan.last,
    commitIndex: keepTo,
    termAbove: term,
    revision: effect.revision === null ? null : effect.revision + raisedBy,
    stateHash: bump ? null : effect.stateHash,
  };
  const isNewId = report.clusterId !== clusterId;
  return {
    kind: 'etcd-rebuild',
    keepTo,
    changes: rebuildChanges(source.dataDir, parameters, linesOf(plan, bumpLines(source, bump, keepTo))),
    swap: { kind: 'directory', path: layout.common },
    parameters,
    outcome,
    newClusterId: isNewId ? clusterId : null,
    fences: fencesFor(membership.others, isNewId),
    joins: joinsFor(
      self,
      decision.members.filter(({ id }) => id !== self.id),
      decision.targetMembers,
    ),
    notes: [...(reason === null ? [] : [`Log and snapshot are rebuilt: ${reason}.`]), ...plan.notes],
    startHints: [...START_HINTS],
    kubernetes,
    alarms: keptAlarms(base.content),
  };
}

/** What the server makes of the whole log is known once it has. */
const UNKNOWN_EFFECT: TailEffect = { revision: null, stateHash: null };

function linesOf(
  plan: RebuildPlan,
  bump: { wal: string[]; db: string[] },
): { wal: string[]; snap: string[]; db: string[] } {
  const { base, self, membership, snapshot, keepTo, term, clusterId, dropped } = plan;
  const entries =
    keepTo === snapshot.index
      ? 'no entry: the db has applied all of them'
      : keepTo === snapshot.index + 1
        ? `entry ${keepTo}, as it was`
        : `entries ${snapshot.index + 1}-${keepTo}, as they were`;
  return {
    wal: [
      `+ member ${memberWords(self)}, cluster ${clusterId}`,
      `+ snapshot ${snapshot.term}/${snapshot.index}`,
      `+ ${entries}`,
      ...bump.wal,
      ...dropped.map((index) => `~ entry ${index}: a membership change, emptied`),
      `+ hard state term ${term}, commit ${keepTo}`,
    ],
    snap: [
      `+ snapshot ${snapshot.term}/${snapshot.index}: one voter, ${memberWords(self)}`,
      ...(base.store === null ? [] : [`  keys of the v2 API, from ${base.store}`]),
    ],
    db: [
      ...(base.db === null ? ['+ empty: the server fills it from the log at its next start'] : []),
      ...membership.others.map((member) => `- member ${memberWords(member)}`),
      `  member ${memberWords(self)}`,
      ...bump.db,
    ],
  };
}
