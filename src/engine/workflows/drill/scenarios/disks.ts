import fs from 'node:fs';
import path from 'node:path';
import { WAL_FILE } from '../../../raft/native/layout.ts';
import { heldBy, readingOf } from '../ground-truth.ts';
import { rescue } from '../rescue.ts';
import { NOTHING_LOST, type Scenario, type ScenarioResult, USUAL } from '../scenario.ts';
import type { LabStage } from '../stage/lab-stage.ts';
import { CouldNotRunError } from '../stage/stage.ts';
import type { Write } from '../traffic.ts';
import { fromGivenBackup } from './given-backup.ts';
import { loseMajority } from './quorum-loss.ts';

/** Marks of the last writes that are damaged on a disk. */
const DAMAGED_WRITES = 3;
/** Writes that a copy of a disk must lack before it counts as an old one. */
const YOUNGER_WRITES = 50;

/**
 * Stops a member in good order, copies its directory, starts it again, and waits until the copy is old: a backup as
 * people make them. What was acknowledged before is on the copy.
 */
async function copyDisk(stage: LabStage, id: string, name: string): Promise<string> {
  const committed = (await stage.member(await stage.leader())).commitIndex ?? 0;
  const isLevel = stage.seen([id], ({ lastIndex }) => (lastIndex ?? 0) >= committed);
  await stage.arranged(`${id} level with its leader`, isLevel);
  await stage.kill([id], 'SIGTERM', `${id} stopped for a copy of its disk`);
  const copy = stage.copyOf(id, name);
  const copiedMs = stage.nowMs();
  await stage.start(id);
  await stage.arranged('writes younger than the copy', () => stage.traffic.acksAfter(copiedMs) > YOUNGER_WRITES);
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
      disks: { ...stage.disksOf([survivor]), [restored]: copy },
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
        const { lacks } = await heldBy(stage, readingOf(disks, restored));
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

/** A log whose end is damaged: it must not be taken for whole, nor its damage for an end. */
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
    const directory = stage.copyOf(torn);
    // The last writes that are surely on that disk: acknowledged before its member died.
    const last = stage.traffic.writes
      .filter((write) => write.outcome === 'ok' && write.endedAt < loss.lostAt)
      .slice(-DAMAGED_WRITES);
    const hits = damage(directory, last);
    if (hits === 0) throw new CouldNotRunError('the last writes were not found on the disk that was to be damaged');
    recorder.fault(`${hits} records of ${torn}'s log damaged`);
    const { found, outcome } = await rescue(stage, loss, {
      disks: { ...stage.disksOf([survivor]), [torn]: directory },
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

/** Every disk is gone, and a backup is all there is; the operator's own, where the drill file names one. */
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
    for (const id of original) fs.rmSync(stage.dataOf(id), { recursive: true });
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
        `${lacks.size} acknowledged writes are younger than the backup`,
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
