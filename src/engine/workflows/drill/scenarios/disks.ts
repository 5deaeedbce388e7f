import fs from 'node:fs';
import path from 'node:path';
import { WAL_FILE } from '../../../raft/native/layout.ts';
import { findMissingWrites, findReading, rescue, type Outage, regrow, survey, targetSize } from '../rescue.ts';
import { NOTHING_LOST, type Scenario, type ScenarioResult, USUAL } from '../scenario.ts';
import type { LabStage } from '../stage/lab-stage.ts';
import { CouldNotRunError } from '../stage/stage.ts';
import type { Write } from '../traffic.ts';
import { loseMajority } from './quorum-loss.ts';
import { ENCRYPTED_CHECK } from '../../../disk/snapshots/check-list.ts';
import { unlessFailed } from '../../../live/failures.ts';
import { findProduct, SNAPSHOT_FORMATS } from '../../../products/index.ts';
import { freePorts } from '../../../raft/adapters/free-ports.ts';
import { restoreSnapshot } from '../../recover/restore/restore.ts';
import { verifySnapshotPath } from '../../snapshot/index.ts';
import { memberList } from '../membership.ts';
import type { DrillStage } from '../stage/drill-stage.ts';
import { commandText } from '../../../model/command.ts';

const BEGINNING = 'the recovery begins';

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
  const request = { file: archive, into: stage.dataDir(first), id: first, name: undefined, addresses: [address] };
  const { snapshot, member: restored } = await recorder.phase('rebuild', () =>
    recorder.step(commandText('snapshot restore', [archive], { into: `lab/${first}` }), () =>
      restoreSnapshot({ ...request, bumpRevision: null, overrides: [], now: new Date(), act: true }),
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
  const [disk] = await survey(stage, { backup });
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

/** The number of recent writes that are damaged on a disk. */
const DAMAGED_WRITES = 3;
/** Writes that a copy of a disk must lack before it counts as an old one. */
const YOUNGER_WRITES = 50;

/**
 * Makes a backup as operators do: stops a member gracefully, copies its directory, and restarts it. Then it waits until
 * the copy is out of date. The copy contains all writes that were acknowledged before the call.
 */
async function copyDisk(stage: LabStage, id: string, name: string): Promise<string> {
  const committed = (await stage.member(await stage.leader())).commitIndex ?? 0;
  const isLevel = stage.allMatch([id], ({ lastIndex }) => (lastIndex ?? 0) >= committed);
  await stage.waitForPrecondition(`${id} to catch up with its leader`, isLevel);
  await stage.kill([id], 'SIGTERM', `${id} stopped for a copy of its disk`);
  const copy = stage.copyDataDir(id, name);
  const copiedMs = stage.nowMs();
  await stage.start(id);
  await stage.waitForPrecondition(
    'writes that are newer than the copy',
    () => stage.traffic.acksAfter(copiedMs) > YOUNGER_WRITES,
  );
  return copy;
}

/** An old copy of a disk must not win over a survivor, and must not count as a proof. */
export const staleSnapshot: Scenario = {
  ...USUAL,
  name: 'stale-snapshot',
  topic: 'snapshots and backups',
  title: 'the majority is lost, and one of the two disks left is an old copy',
  seconds: 28,
  limits: { rtoMs: 60_000, ...NOTHING_LOST },
  snapshotEntries: 100,
  async run(stage) {
    const { recorder } = stage;
    const restored = await stage.follower();
    const copy = await recorder.phase('copy a disk', () => copyDisk(stage, restored, restored));
    const loss = await loseMajority(stage, [restored]);
    const [survivor = ''] = loss.survivors;
    const { found, outcome } = await rescue(stage, loss, {
      disks: { ...stage.dataDirs([survivor]), [restored]: copy },
      facts: { restored: [restored] },
      factFlags: { restored },
      overrides: ['quorum-present'],
      afterIdentify: async ({ disks, report: { source, ranking, loss: found } }) => {
        const ends = ranking.map(({ label, lastEntry }) => `${label} ${lastEntry.term}/${lastEntry.index}`);
        recorder.check(
          'the old copy does not win',
          source === survivor,
          `source ${source ?? 'none'}; ${ends.join(', ')}`,
        );
        recorder.check(
          'an old copy proves nothing',
          found.verdict !== 'none',
          `loss ${found.verdict} (${found.proof}) with --restored ${restored}`,
        );
        const { lacks } = await findMissingWrites(stage, findReading(disks, restored));
        recorder.check('the copy really is old', lacks.size > 0, `it lacks ${lacks.size} acknowledged writes`);
      },
    });
    return {
      ...outcome,
      broken: `${loss.dead.join(', ')} were lost permanently, and ${restored}'s disk came back as an old copy.`,
      done: `${found.report.source} was picked over the copy, rebuilt, checked and grown.`,
      proven: 'The old copy neither won nor counted as a proof, and nothing acknowledged was lost.',
    };
  },
};

/**
 * Damages the newest writes on a disk that is not in use, as a torn or rotten page does. Returns how many places were
 * hit.
 */
function damage(directory: string, writes: readonly Write[]): number {
  const files = ['data.mdb', WAL_FILE].map((name) => path.join(directory, 'raft', name));
  return files.reduce((hits, file) => hits + (fs.existsSync(file) ? damageFile(file, writes) : 0), 0);
}

function damageFile(file: string, writes: readonly Write[]): number {
  const bytes = fs.readFileSync(file);
  let hits = 0;
  for (const { mark } of writes) {
    const needle = `${mark}.....`;
    for (let at = bytes.indexOf(needle); at !== -1; at = bytes.indexOf(needle, at + 1)) {
      bytes[at + 1] = (bytes[at + 1] ?? 0) ^ 0x40;
      hits += 1;
    }
  }
  fs.writeFileSync(file, bytes);
  return hits;
}

/** A log with a damaged end must not be treated as intact, and the damage must not be mistaken for its end. */
export const tornWal: Scenario = {
  ...USUAL,
  name: 'torn-wal',
  topic: 'damaged logs',
  title: 'the majority is lost, and one of the two logs left is damaged at its end',
  seconds: 26,
  limits: { rtoMs: 60_000, ...NOTHING_LOST },
  async run(stage) {
    const { recorder } = stage;
    const loss = await loseMajority(stage);
    const [survivor = ''] = loss.survivors;
    const torn = loss.dead.at(-1) ?? '';
    const directory = stage.copyDataDir(torn);
    // The last writes that are certainly on that disk, because they were acknowledged before its member was killed.
    const last = stage.traffic.writes
      .filter((write) => write.outcome === 'ok' && write.endedAt < loss.lostAt)
      .slice(-DAMAGED_WRITES);
    const hits = damage(directory, last);
    if (hits === 0) throw new CouldNotRunError('the last writes were not found on the disk that was to be damaged');
    recorder.fault(`${hits} records of ${torn}'s log damaged`);
    const { found, outcome } = await rescue(stage, loss, {
      disks: { ...stage.dataDirs([survivor]), [torn]: directory },
      afterIdentify: ({ disks, report: { source, loss: found } }) => {
        const damaged = disks.find((disk) => disk.evidence.report.label === torn)?.evidence.report;
        recorder.check(
          'the damage is found',
          damaged?.health === 'damaged',
          `${torn}: ${damaged?.health ?? 'not read'}, ${damaged?.damage.length ?? 0} places; ${hits} records were hit`,
        );
        recorder.check(
          'the whole disk is the source',
          source === survivor,
          `source ${source ?? 'none'}, loss ${found.verdict} (${found.proof})`,
        );
      },
    });
    return {
      ...outcome,
      broken: `${loss.dead.join(', ')} were killed, and ${hits} records at the end of ${torn}'s log were damaged.`,
      done: `${found.report.source} was picked, rebuilt, checked and grown.`,
      proven: 'The damage was found and reported, and no acknowledged write was lost.',
    };
  },
};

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
};

async function fromOwnBackup(stage: LabStage): Promise<ScenarioResult> {
  const { recorder, traffic } = stage;
  const original = [...stage.members];
  const backedUp = await stage.follower();
  const backupAt = stage.nowMs();
  const backup = await recorder.phase('back up', () => copyDisk(stage, backedUp, 'backup'));
  const seenCommit = (await stage.member(await stage.leader())).commitIndex ?? 0;
  const lostAt = await recorder.phase('lose everything', async () => {
    const atMs = await stage.kill(original, 'SIGKILL', `kill -9 ${original.join(', ')}, and their disks removed`);
    for (const id of original) fs.rmSync(stage.dataDir(id), { recursive: true });
    return recorder.setZero(atMs, 'every member and every disk is gone');
  });
  await recorder.phase('stop traffic', () => traffic.stop());
  const outage = { lostAt, lostBy: 'every disk is gone', event: 'every disk gone' };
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
