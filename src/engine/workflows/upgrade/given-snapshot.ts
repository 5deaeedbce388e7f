import { createHash } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { RefusedError } from '../../errors.ts';
import { unlessFailed } from '../../live/failures.ts';
import type { Finding } from '../../model/finding.ts';
import { receiveSnapshot } from '../../operations/snapshot/receive.ts';
import { ageFindings, requireRecordedAge, withShownTime } from '../../operations/snapshot/age.ts';
import { verifySnapshotPath } from '../../operations/snapshot/index.ts';
import { type Sameness, type SnapshotOrigin } from '../../disk/snapshots/origin.ts';
import type { CheckLine } from '../../model/check-line.ts';
import { serversOf, type SnapshotFileReport } from '../../model/snapshot-file.ts';
import type { UpgradePlan } from './upgrade-plan.ts';
import { upgradeRules } from './version-rules.ts';
import { isWholeCopy } from '../../disk/snapshots/check-list.ts';
import { commandText, placeholder } from '../../model/command.ts';
import type { UpgradedCluster } from '../../live/upgrade-rules.ts';

/** The cluster that is to be upgraded. */
type Upgraded = Omit<UpgradedCluster, 'step'>;

/**
 * Reads the snapshot that should bring the old version back if nothing else does, to the last byte.
 * @throws {RefusedError} `snapshot-unfit` when it is not whole, or of another cluster; `snapshot-age-unknown`.
 */
export async function snapshotOfPlan(
  file: string,
  upgraded: Upgraded,
  requiresRecordedAge = false,
): Promise<{ snapshot: UpgradePlan['snapshot']; check: CheckLine; findings: Finding[] }> {
  const { kind } = upgraded.cluster;
  const { reports, findings, origins } = await verifySnapshotPath(file, { readsOrigin: true });
  const [report] = reports;
  const wrong = findings.find(({ severity }) => severity === 'error')?.message;
  const problem =
    report === undefined || !isWholeCopy(report)
      ? (wrong ?? `${file} is not a whole snapshot`)
      : reports.length > 1 || report.format !== upgradeRules(kind).snapshotFormat
        ? `${file} is not a snapshot that ${kind} takes`
        : null;
  if (report === undefined || problem !== null) throw unfit(problem ?? `${file} cannot be used`);
  if (report.isUnconfirmed) throw unfit(`no majority confirmed ${file}, so it may lack acknowledged writes`);
  if (requiresRecordedAge) requireRecordedAge(report, Date.now());
  const check = { name: 'snapshot', ...(await checkOrigin(report, origins?.get(report.path) ?? {}, upgraded)) };
  if (check.ok === false) throw unfit(`${file} is not a snapshot of this cluster: ${check.detail}`);
  const hash = createHash('sha256');
  let bytes = 0;
  for await (const piece of fs.createReadStream(file)) {
    hash.update(piece as Buffer);
    bytes += (piece as Buffer).length;
  }
  const { takenAt, fileTime } = withShownTime(report);
  const times = { takenAt, ...(fileTime === takenAt && { fileTime }) };
  return {
    snapshot: { file: path.resolve(file), bytes, sha256: hash.digest('hex'), ...times },
    check,
    findings: ageFindings([report], Date.now()),
  };
}

function unfit(problem: string): RefusedError {
  return new RefusedError(
    'snapshot-unfit',
    problem,
    `Take a new one: ${commandText('snapshot save', [], { o: placeholder('file') })}`,
  );
}

async function checkOrigin(
  report: SnapshotFileReport,
  origin: SnapshotOrigin,
  upgraded: Upgraded,
): Promise<Omit<CheckLine, 'name'>> {
  const { list } = upgraded;
  const other = (detail: string) => ({ ok: false, detail });
  const ids = serversOf(report);
  const shared = list.members.filter(({ id }) => ids.includes(id));
  if (origin.clusterId !== undefined && origin.clusterId !== list.clusterId)
    return other(`it is of cluster ${origin.clusterId}, not of ${list.clusterId}`);
  if (ids.length === 0) return { ok: null, detail: 'its cluster was not checked, because it names no members' };
  if (shared.length === 0) return other(`its members are ${ids.join(', ')}, and none of them is a member here`);
  if (origin.addresses?.some((address) => shared.some(({ addresses }) => addresses.includes(address))) === false)
    return other(`its members are at ${origin.addresses.join(', ')}`);
  // Consul, Nomad and Vault report their index some seconds late; their snapshots have neither of these.
  const isIndexExact = (origin.chainHash ?? origin.compactRevision) !== undefined;
  if (isIndexExact && (report.index ?? 0) > list.commitIndex)
    return other(`it ends at entry ${report.index}, and this cluster has only ${list.commitIndex}`);
  // The history may have been compacted since, or the call may not be permitted.
  const sameness = await unlessFailed(compareContent(report, origin, upgraded));
  if (sameness === 'other') return other('member ids match, but its content is that of another cluster');
  if (sameness === 'same') return { ok: true, detail: 'its members and its content are those of this cluster' };
  if (origin.contentProof === undefined) return { ok: true, detail: 'its members are those of this cluster' };
  // Operators name the nodes of a Vault themselves, often alike in every cluster.
  return shared.length === ids.length && ids.length === list.members.length
    ? { ok: null, detail: 'its cluster was not checked, which needs the active node and the right to read a snapshot' }
    : other(`its members are ${ids.join(', ')}`);
}

async function compareContent(
  { state }: SnapshotFileReport,
  { contentProof, compactRevision }: SnapshotOrigin,
  { cluster, timeoutMs }: Upgraded,
): Promise<Sameness> {
  if (contentProof !== undefined)
    return contentProof.compareWithSnapshot(receiveSnapshot(await cluster.takeSnapshot({ timeoutMs })));
  if (compactRevision === undefined || state?.revision == null) return null;
  const { revision, hash } = state;
  const hashes = (await cluster.stateHashes?.(revision, { timeoutMs })) ?? [];
  const comparable = hashes.filter((own) => own.compactRevision === compactRevision);
  if (comparable.length === 0) return null;
  return comparable.some((own) => own.hash === hash) ? 'same' : 'other';
}
