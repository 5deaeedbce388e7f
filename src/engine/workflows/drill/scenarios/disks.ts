import fs from 'node:fs';
import path from 'node:path';
import { WAL_FILE } from '../../../raft/native/layout.ts';
import { findMissingWrites, findReading, rescue } from '../rescue.ts';
import { NOTHING_LOST, type Scenario, USUAL } from '../scenario.ts';
import type { LabStage } from '../stage/lab-stage.ts';
import { CouldNotRunError } from '../stage/stage.ts';
import type { Write } from '../traffic.ts';
import { loseMajority } from './quorum-loss.ts';

/** The number of recent writes that are damaged on a disk. */
const DAMAGED_WRITES = 3;
/** Writes that a copy of a disk must lack before it counts as an old one. */
export const YOUNGER_WRITES = 50;

/**
 * Makes a backup as operators do: stops a member gracefully, copies its directory, and restarts it. Then it waits until
 * the copy is out of date. The copy contains all writes that were acknowledged before the call.
 */
export async function copyDisk(stage: LabStage, id: string, name: string): Promise<string> {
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
      kill: stage.file.kill,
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
      kill: stage.file.kill,
      broken: `${loss.dead.join(', ')} were killed, and ${hits} records at the end of ${torn}'s log were damaged.`,
      done: `${found.report.source} was picked, rebuilt, checked and grown.`,
      proven: 'The damage was found and reported, and no acknowledged write was lost.',
    };
  },
};
