import fs from 'node:fs';
import { freePorts } from '../../../raft/adapters/free-ports.ts';
import type { SnapshotManifest } from '../../../raft/ports/snapshot-files.ts';
import { FileSource } from '../../../system/file-source.ts';
import { checkSnapshotFile, isNativeSnapshot } from '../../../products/embedded/disk/snapshot-check.ts';
import { restoreNativeSnapshot } from '../../../products/embedded/recover/restore.ts';
import { memberList } from '../membership.ts';
import { type Outage, regrow, rescue, survey, targetOf } from '../rescue.ts';
import type { ScenarioResult } from '../scenario.ts';
import type { LabStage } from '../stage/lab-stage.ts';
import type { DrillStage } from '../stage/drill-stage.ts';
import { CouldNotRunError } from '../stage/stage.ts';
import { commandText } from '../../../model/command.ts';

const BEGINNING = 'the recovery begins';

/**
 * Recovers from a copy of the operator's own backup, as if every disk were gone: a data directory, an archive of one,
 * or a saved snapshot.
 */
export async function fromGivenBackup(stage: LabStage, backup: string): Promise<ScenarioResult> {
  const lostAt = stage.recorder.setZero(stage.nowMs(), BEGINNING);
  const outage = { lostAt, lostBy: BEGINNING, event: BEGINNING };
  const [port] = await freePorts(1);
  const from = snapshotIn(backup) === null ? fromData : fromSnapshot;
  const { done, ...outcome } = await from(stage, backup, outage, `127.0.0.1:${port}`);
  await stage.pause(stage.file.load.warmupMs);
  return {
    ...outcome,
    broken: 'Nothing was broken: the drill began with a copy of your backup, as if every disk were gone.',
    done: `A cluster of one was ${done}, checked, and grown.`,
    proven: 'The backup is usable: the cluster made from it takes writes and keeps them.',
  };
}

type Restored = Omit<ScenarioResult, 'broken' | 'proven'>;

async function fromData(stage: LabStage, backup: string, outage: Outage, selfAddress: string): Promise<Restored> {
  const disks = { backup };
  const { found, outcome, plan } = await rescue(stage, outage, { disks, overrides: ['quorum-present'], selfAddress });
  const { report } = found.disks[0]?.evidence ?? {};
  stage.recorder.check(
    'the backup could be read',
    report?.health === 'ok',
    [
      report?.health ?? 'not read',
      `last entry ${report?.lastEntry.term}/${report?.lastEntry.index}`,
      `recovered up to ${plan.outcome.lastEntry.index}`,
    ].join(', '),
  );
  return { ...outcome, done: 'built from the copy' };
}

async function fromSnapshot(stage: LabStage, archive: string, outage: Outage, address: string): Promise<Restored> {
  const { recorder } = stage;
  const [first = '', ...others] = Array.from({ length: targetOf(stage) }, (_, at) => `restored-${at + 1}`);
  const { last, identity, manifest } = await recorder.phase('rebuild', () =>
    recorder.step(commandText('snapshot restore', [archive], { into: `lab/${first}` }), () =>
      restoreNativeSnapshot(archive, stage.dataOf(first), { memberId: first, address }),
    ),
  );
  await recorder.phase('check', async () => {
    await stage.startAlone(first);
    const leads = stage.seen([first], (member) => member.role === 'leader' && (member.commitIndex ?? 0) >= last.index);
    await stage.until(`${first} leading alone`, leads);
    const list = await memberList(stage);
    recorder.check(
      'the restored cluster is as made',
      list.clusterId === identity.clusterId && list.leader === first && list.term > manifest.term,
      `cluster ${list.clusterId}, leader ${list.leader ?? 'none'}, term ${list.term}, snapshot ${manifest.id}`,
    );
  });
  const joins = others.map((member) => ({ member }));
  return {
    rto: await regrow(stage, outage, joins),
    decision: [`SNAPSHOT ${manifest.id}  ${manifest.bytes} bytes, up to entry ${manifest.term}/${manifest.index}`],
    done: 'restored from the snapshot',
  };
}

/**
 * The manifest of a saved snapshot; null when the backup is something else.
 * @throws {CouldNotRunError} When it is one and is damaged.
 */
function snapshotIn(backup: string): SnapshotManifest | null {
  if (fs.statSync(backup, { throwIfNoEntry: false })?.isFile() !== true) return null;
  using source = FileSource.open(backup, backup);
  if (!isNativeSnapshot(source)) return null;
  const { manifest, problems } = checkSnapshotFile(source);
  if (manifest === null || problems.length > 0)
    throw new CouldNotRunError(`${backup} is a damaged snapshot: ${problems[0]?.problem ?? 'no manifest'}`);
  if (manifest.keyId !== undefined) throw encrypted(backup);
  return manifest;
}

/** The cluster that a backup belongs to. @throws {CouldNotRunError} When it cannot be read. */
export async function clusterOf(stage: DrillStage, backup: string): Promise<string> {
  const snapshot = snapshotIn(backup);
  if (snapshot !== null) return snapshot.clusterId;
  const [disk] = await survey(stage, { backup });
  const report = disk?.evidence.report;
  if (report === undefined || report.clusterId === null || report.store !== 'native')
    throw new CouldNotRunError(
      `${backup} holds no data of an embedded member (${report?.store ?? 'unknown'}, ${report?.health ?? 'not read'})`,
    );
  if (report.encryption !== undefined) throw encrypted(backup);
  return report.clusterId;
}

function encrypted(backup: string): CouldNotRunError {
  return new CouldNotRunError(`${backup} is encrypted, and drills take no key: try it with snapshot restore`);
}
