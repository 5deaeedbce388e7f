import fs from 'node:fs';
import path from 'node:path';
import { ENCRYPTED_CHECK } from '../../../disk/snapshots/check-list.ts';
import { unlessFailed } from '../../../live/failures.ts';
import { memberNamed } from '../../../live/member-list.ts';
import { commandText } from '../../../model/command.ts';
import { counted, showDuration } from '../../../model/measure-words.ts';
import { findProduct, SNAPSHOT_FORMATS } from '../../../products/index.ts';
import { freePorts } from '../../../system/free-ports.ts';
import { type RestoreOrder, restoreSnapshot } from '../../../operations/restore/restore.ts';
import { verifySnapshotPath } from '../../../operations/snapshot/index.ts';
import { downloadSnapshot } from '../../../operations/snapshot/save.ts';
import { audit } from '../finish.ts';
import { readLocalDisks } from '../local-course.ts';
import { memberList } from '../membership.ts';
import { type Outage, regrow, rescue, targetSize } from '../rescue.ts';
import { type Scenario, type ScenarioResult, USUAL } from '../scenario.ts';
import type { DrillStage } from '../stage/drill-stage.ts';
import type { LabStage } from '../stage/lab-stage.ts';
import type { ServerStage } from '../stage/server-stage.ts';
import { CouldNotRunError } from '../stage/stage.ts';
import { copyDisk, YOUNGER_WRITES } from './disks.ts';

const CALL_MS = 60_000;
const SNAPSHOT_FILE = 'backup.snap';
const BEGINNING = 'the recovery begins';

/** All data is lost except for a backup, which is the operator's own if the drill file names one. */
export const backupOnly: Scenario = {
  ...USUAL,
  name: 'backup-only',
  topic: 'snapshots and backups',
  title: 'all disks are lost: recovery from a backup alone',
  seconds: 24,
  limits: { rtoMs: 60_000, rpoDuplicated: 0, replicaLag: 10_000 },
  scales: true,
  takesBackup: true,
  run: (stage) => (stage.file.backup === undefined ? fromOwnBackup(stage) : fromGivenBackup(stage, stage.file.backup)),
  runAnywhere: fromOwnSnapshot,
};

async function fromOwnBackup(stage: LabStage): Promise<ScenarioResult> {
  const { recorder, traffic } = stage;
  const original = [...stage.members];
  const backedUp = await stage.follower();
  const backupAt = stage.nowMs();
  const backup = await recorder.phase('back up', () => copyDisk(stage, backedUp, 'backup'));
  const seenCommit = (await stage.member(await stage.leader())).commitIndex ?? 0;
  const outage = await loseEverything(stage);
  const { outcome } = await rescue(stage, outage, {
    disks: { backup },
    facts: { seenCommit },
    factFlags: { 'seen-commit': seenCommit },
    overrides: ['certain-loss'],
    afterIdentify: (found, { lacks }) => {
      recorder.check(
        'the loss is reported as certain',
        found.report.loss.verdict === 'certain',
        `monitoring saw entry ${seenCommit} committed; ${found.report.loss.statement}`,
      );
      const early = traffic.writes.filter(
        ({ endedAt, key, mark }) => endedAt < backupAt && lacks.has(`${key} ${mark}`),
      );
      recorder.check(
        'the backup holds what was acknowledged before it was made',
        early.length === 0,
        `${lacks.size} acknowledged writes are newer than the backup`,
      );
    },
  });
  return {
    ...outcome,
    broken: `All ${original.length} members were killed and their disks removed; an older backup was left.`,
    done: 'A cluster of one was built from the backup, checked and grown; an override accepted the certain loss.',
    proven: 'What the backup held is there, once, and the loss was reported as certain beforehand.',
  };
}

export async function loseEverything(stage: DrillStage): Promise<Outage> {
  const { recorder, members } = stage;
  const lostAt = await recorder.phase('lose everything', async () => {
    const atMs = await stage.kill(members, 'SIGKILL', `kill -9 ${members.join(', ')}, and their disks removed`);
    for (const id of members) fs.rmSync(stage.dataDir(id), { recursive: true });
    return recorder.setZero(atMs, 'every member and every disk is gone');
  });
  await recorder.phase('stop traffic', () => stage.traffic.stop());
  return { lostAt, lostBy: 'every disk is gone', event: 'every disk gone' };
}

/** A snapshot of the running cluster. It was taken at some moment between the two times. */
interface SavedSnapshot {
  readonly file: string;
  readonly fromMs: number;
  readonly toMs: number;
}

/** Real servers are backed up with `snapshot save`, and brought back with `snapshot restore`. */
async function fromOwnSnapshot(stage: ServerStage): Promise<ScenarioResult> {
  const { recorder } = stage;
  stage.requireGrowth();
  const original = [...stage.members];
  const [first = '', ...others] = original.slice(0, targetSize(stage));
  const saved = await recorder.phase('back up', () => saveSnapshot(stage));
  const outage = await loseEverything(stage);
  const identity = stage.restoredIdentity(first);
  const typed = commandText('snapshot restore', [SNAPSHOT_FILE], { into: first, ...identity, execute: true });
  const { snapshot } = await recorder.phase('rebuild', () =>
    recorder.step(typed, () => restoreAs(identity, { file: saved.file, into: stage.dataDir(first) })),
  );
  const lacks = checkRestoredWrites(stage, await startRestored(stage, first, identity), saved, outage);
  const joins = others.map((member) => ({ member }));
  const end = snapshot.index === null ? '' : `, up to entry ${snapshot.term ?? '?'}/${snapshot.index}`;
  return {
    rto: await regrow(stage, outage, joins),
    decision: [`SNAPSHOT ${SNAPSHOT_FILE}  ${snapshot.bytes} bytes${end}`],
    beyondReach: lacks,
    broken: `All ${original.length} members were killed and their disks removed; an older snapshot was left.`,
    done: `${first} was restored from the snapshot as a cluster of one and checked, and ${others.join(', ')} joined it.`,
    proven: 'Every write that was acknowledged before the snapshot is there, and only later ones are lost.',
  };
}

/** Saves a snapshot under load, and waits until it is out of date. */
async function saveSnapshot(stage: ServerStage): Promise<SavedSnapshot> {
  const file = path.join(stage.options.scratch, SNAPSHOT_FILE);
  const fromMs = stage.nowMs();
  await stage.recorder.step(commandText('snapshot save', [], { output: SNAPSHOT_FILE }), () =>
    stage.live(async (cluster) => {
      const offer = await stage.until('a snapshot', () => cluster.takeSnapshot({ timeoutMs: CALL_MS }), CALL_MS);
      await downloadSnapshot({ takeSnapshot: () => Promise.resolve(offer) }, file, {});
    }),
  );
  const toMs = stage.nowMs();
  const isOutOfDate = (): boolean => stage.traffic.acksAfter(toMs) > YOUNGER_WRITES;
  await stage.waitForPrecondition('writes that are newer than the snapshot', isOutOfDate);
  return { file, fromMs, toMs };
}

type Marks = ReadonlyMap<string, readonly string[]>;
export type Identity = ReturnType<ServerStage['restoredIdentity']>;

export function restoreAs({ id, name, address }: Identity, order: Pick<RestoreOrder, 'file' | 'into' | 'replay'>) {
  const member = { id, name, addresses: [address] };
  return restoreSnapshot({ ...order, ...member, bumpRevision: null, overrides: [], now: new Date(), act: true });
}

/** Starts a restored member, checks that it leads alone, and reads its keys before clients return. */
export function startRestored(stage: DrillStage, member: string, { address }: Identity): Promise<Marks> {
  return stage.recorder.phase('check', async () => {
    await stage.startAlone(member);
    await stage.leader(CALL_MS);
    const list = await memberList(stage);
    stage.recorder.check(
      'the restored cluster is as made',
      list.members.length === 1 && memberNamed(list, address)?.id === list.leader,
      `${counted(list.members.length, 'member')}, leader ${list.leader ?? 'none'}, term ${list.term}`,
    );
    return stage.until('the restored keys', () => stage.readAll(CALL_MS), CALL_MS);
  });
}

/** Returns the writes (`key mark`) that came too late for the snapshot. */
function checkRestoredWrites(stage: ServerStage, state: Marks, saved: SavedSnapshot, { lostAt }: Outage): Set<string> {
  const { recorder, traffic } = stage;
  const { lost } = audit(traffic.writes, state);
  const late = lost.filter(({ endedAt }) => endedAt >= saved.fromMs);
  const age = showDuration(lostAt - saved.fromMs);
  recorder.check(
    'the backup holds what was acknowledged before it was made',
    late.length === lost.length,
    late.length === lost.length
      ? `${late.length} acknowledged writes are newer than the backup, which was ${age} old`
      : `${lost.length - late.length} older writes are missing`,
  );
  const newer = traffic.writes.filter(({ outcome, invokedAt }) => outcome === 'ok' && invokedAt > saved.toMs);
  const kept = newer.length - audit(newer, state).lost.length;
  recorder.check(
    'nothing but the backup was restored',
    kept === 0,
    `${kept} of ${newer.length} later writes are there`,
  );
  const lacks = new Set(late.map(({ key, mark }) => `${key} ${mark}`));
  traffic.disregard(lacks);
  return lacks;
}

/**
 * Recovers from a copy of the operator's own backup, as if all data were lost. The backup can be a data directory, an
 * archive of one, or a saved snapshot.
 */
async function fromGivenBackup(stage: LabStage, backup: string): Promise<ScenarioResult> {
  const lostAt = stage.recorder.setZero(stage.nowMs(), BEGINNING);
  const outage = { lostAt, lostBy: BEGINNING, event: BEGINNING };
  const [port] = await freePorts(1);
  const from = (await readSnapshotClusterId(stage, backup)) === null ? fromData : fromSnapshot;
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
  const [first = '', ...others] = Array.from({ length: targetSize(stage) }, (_, at) => `restored-${at + 1}`);
  const { snapshot, member: restored } = await recorder.phase('rebuild', () =>
    recorder.step(commandText('snapshot restore', [archive], { into: `lab/${first}` }), () =>
      restoreAs({ id: first, address }, { file: archive, into: stage.dataDir(first) }),
    ),
  );
  const [name, term, index] = [path.basename(archive), snapshot.term ?? 0, snapshot.index ?? 0];
  await recorder.phase('check', async () => {
    await stage.startAlone(first);
    // The restore appends one entry to those in the snapshot.
    const leads = stage.allMatch([first], (member) => member.role === 'leader' && (member.commitIndex ?? 0) > index);
    await stage.until(`${first} leading alone`, leads);
    const list = await memberList(stage);
    recorder.check(
      'the restored cluster is as made',
      list.clusterId === restored.clusterId && list.leader === first && list.term > term,
      `cluster ${list.clusterId}, leader ${list.leader ?? 'none'}, term ${list.term}, snapshot ${name}`,
    );
  });
  const joins = others.map((member) => ({ member }));
  return {
    rto: await regrow(stage, outage, joins),
    decision: [`SNAPSHOT ${name}  ${snapshot.bytes} bytes, up to entry ${term}/${index}`],
    done: 'restored from the snapshot',
  };
}

/**
 * Returns null unless the backup is a snapshot file of the stage's engine.
 * @throws {CouldNotRunError} When it is such a file, but damaged or encrypted.
 */
async function readSnapshotClusterId({ kind }: DrillStage, backup: string): Promise<string | null> {
  if (fs.statSync(backup, { throwIfNoEntry: false })?.isFile() !== true) return null;
  // A file that is not a snapshot may still be an archive of a data directory.
  const verified = await unlessFailed(verifySnapshotPath(backup, { readsOrigin: true }));
  const [report, ...others] = verified?.reports ?? [];
  if (report?.path !== backup || others.length > 0 || SNAPSHOT_FORMATS.get(report.format)?.product !== kind)
    return null;
  const failed = report.checks.find(({ ok }) => ok === false);
  if (failed !== undefined) throw new CouldNotRunError(`${backup} is a damaged snapshot: ${failed.detail}`);
  if (report.checks.some(({ name }) => name === ENCRYPTED_CHECK)) throw encrypted(backup);
  return verified?.origins?.get(report.path)?.clusterId ?? null;
}

/** The cluster that a backup belongs to. @throws {CouldNotRunError} When it cannot be read. */
export async function readBackupClusterId(stage: DrillStage, backup: string): Promise<string> {
  const clusterId = await readSnapshotClusterId(stage, backup);
  if (clusterId !== null) return clusterId;
  const [disk] = await readLocalDisks(stage, { backup }, stage.options.tool.version);
  const report = disk?.evidence.report;
  if (
    report === undefined ||
    report.clusterId === null ||
    findProduct({ store: report.store, product: null })?.name !== stage.kind
  )
    throw new CouldNotRunError(
      `${backup} holds no data of an embedded member (${report?.store ?? 'unknown'}, ${report?.health ?? 'not read'})`,
    );
  if (report.encryption !== undefined) throw encrypted(backup);
  return report.clusterId;
}

function encrypted(backup: string): CouldNotRunError {
  return new CouldNotRunError(`${backup} is encrypted, and drills do not accept a key: test it with snapshot restore`);
}
