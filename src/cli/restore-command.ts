import fs from 'node:fs';
import path from 'node:path';
import type { MemberReport } from '../engine/model/member-report.ts';
import { hasWholeDb, snapshotLeftOf, waysOutOfFindings } from '../engine/workflows/recover/pick/advice.ts';
import { whichCluster } from '../engine/workflows/recover/pick/lineage.ts';
import type { PickOutcome } from '../engine/workflows/recover/pick/pick-outcome.ts';
import { NoSourceError } from '../engine/workflows/recover/plan/refusals.ts';
import { UNVERIFIED } from '../engine/workflows/recover/restore/restore.ts';
import { command, type Command, type ToolCommand, withFlags } from '../engine/model/command.ts';

/**
 * The command that makes a new cluster from an etcd database or a snapshot of the embedded engine, for when no disk can
 * be the source. It names the most recent one, if that is on this machine.
 */
export function restoreCommands({ report, surveys }: Pick<PickOutcome, 'report' | 'surveys'>): Command[] {
  if (report.source !== null) return [];
  const reports = surveys.map(({ evidence }) => evidence.report);
  return [...ofDatabase(reports), ...ofSnapshot(reports)];
}

function ofSnapshot(reports: readonly MemberReport[]): Command[] {
  const found = reports.flatMap((report) => {
    const snapshot = snapshotLeftOf(report);
    return snapshot === undefined ? [] : { ...snapshot, root: report.path.replace(/\/+$/, '') };
  });
  const [newest] = found.sort((a, b) => b.index - a.index);
  if (newest === undefined || !fs.existsSync(path.join(newest.root, newest.file))) return [];
  return [command('snapshot restore', [path.join(newest.root, newest.file)], { into: `${newest.root}-restored` })];
}

function ofDatabase(reports: readonly MemberReport[]): Command[] {
  const whole = reports.filter(hasWholeDb);
  whole.sort((a, b) => (b.appliedIndex ?? 0) - (a.appliedIndex ?? 0));
  return whole.slice(0, 1).flatMap((member) => {
    const place = path.posix.dirname(member.snapshots[0]?.file ?? 'member/snap/db');
    const db = path.join(member.path, place, 'db');
    if (!fs.existsSync(db)) return [];
    const root = path.basename(member.path) === 'member' ? path.dirname(member.path) : member.path;
    const own = member.confState?.members.find((info) => info.id === member.memberId);
    return command('snapshot restore', [db], {
      into: `${root.replace(/\/+$/, '')}-restored`,
      name: own?.name,
      address: own?.addresses,
      override: UNVERIFIED,
    });
  });
}

/** @throws {NoSourceError} With the command that says why. */
export function refuseWithoutSource(outcome: PickOutcome, pick: ToolCommand<'recover pick'>): void {
  const { report, refused, isMixed, clusters } = outcome;
  if (report.source !== null) return;
  // With a single disk, its own reason is short enough.
  const only = report.ranking.length === 1 ? report.ranking[0] : undefined;
  const why = only?.disqualified == null ? refused : `${only.label} ${only.disqualified}`;
  const message = `there is no source to recover from: ${why ?? 'no data qualifies'}`;
  if (isMixed) throw new NoSourceError(message, whichCluster(clusters));
  const restore = restoreCommands(outcome);
  const ways = outcome.surveys.flatMap(waysOutOfFindings);
  throw new NoSourceError(
    message,
    restore.length === 0
      ? ways.join('. ') || 'See the reason for each'
      : 'See the reason for each, or restore from what is left',
    { next: [withFlags(pick, { explain: true }), ...restore] },
  );
}
