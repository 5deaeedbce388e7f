import fs from 'node:fs';
import path from 'node:path';
import { InspectorError } from '../../../errors.ts';
import { commandText } from '../../../model/command.ts';
import { findObjectStoreScheme } from '../../../model/repository-location.ts';
import { productNamed } from '../../../products/index.ts';
import { freePorts } from '../../../system/free-ports.ts';
import { openStatusReader } from '../../../sites/endpoints/ask-endpoint.ts';
import { describeRange, planReplay } from '../../../operations/replay/plan.ts';
import { openRepository } from '../../repository/open.ts';
import { DirectoryStore } from '../../repository/directory-store.ts';
import { fetchBackup } from '../../repository/fetch.ts';
import { PinnedStore } from '../../repository/pinned-store.ts';
import { ClusterLink } from '../../repository/shipping/cluster-link.ts';
import { Follower } from '../../repository/shipping/follow.ts';
import { nameByTime } from '../../repository/record.ts';
import { openLocalMember } from '../../repository/shipping/member.ts';
import { toBackedUpCluster } from '../../repository/source.ts';
import { DrillRepository } from '../drill-repository.ts';
import { audit } from '../finish.ts';
import { regrow, targetSize } from '../rescue.ts';
import { type Scenario, type ScenarioResult, USUAL } from '../scenario.ts';
import type { DrillStage } from '../stage/drill-stage.ts';
import { CouldNotRunError } from '../stage/stage.ts';
import type { Write } from '../traffic.ts';
import { type Identity, loseEverything, restoreAs, startRestored } from './backup.ts';

const CALL_MS = 60_000;
const KEY_FILE = 'key.txt';

/** All members are lost together with the shipper, and only its repository is left. */
export const continuousBackup: Scenario = {
  ...USUAL,
  name: 'continuous-backup',
  topic: 'snapshots and backups',
  title: 'all disks are lost: recovery from a repository',
  seconds: 25,
  limits: { rtoMs: 60_000, rpoMs: 2000, rpoDuplicated: 0, replicaLag: 10_000 },
  scales: true,
  takesRepository: true,
  async run(stage) {
    const names = stage.members.map((_, at) => `restored-${at + 1}`);
    return fromRepository(stage, names, async (id) => ({ id, address: `127.0.0.1:${(await freePorts(1))[0]}` }));
  },
  runAnywhere: (stage) => fromRepository(stage, [...stage.members], async (name) => stage.restoredIdentity(name)),
};

/** @param names The names that the members get after the restore. */
async function fromRepository(
  stage: DrillStage,
  names: readonly string[],
  identify: (name: string) => Promise<Identity>,
): Promise<ScenarioResult> {
  const { recorder, traffic, file } = stage;
  stage.requireGrowth();
  const [first = '', ...others] = names.slice(0, targetSize(stage));
  const repository = await openOwnRepository(stage);
  const shippedTo = await recorder.phase('back up', () => shipUntilCutOff(stage, repository));
  const outage = await loseEverything(stage);
  const identity = await identify(first);
  const replayed = await recorder.phase('rebuild', () => restore(stage, repository.location, first, identity));
  recorder.check(
    'all that was shipped is restored',
    replayed.to === shippedTo,
    `shipped up to entry ${shippedTo}, restored up to ${replayed.to}`,
  );
  const state = await startRestored(stage, first, identity);
  const { lacks, rpoMs, keptLater } = measureLoss(traffic.writes, state, outage.lostAt);
  recorder.check(
    'only the newest writes are lost',
    keptLater === 0,
    `${lacks.size} are missing; ${keptLater} that began after the oldest of them are there`,
  );
  traffic.disregard(lacks);
  const joins = others.map((member) => ({ member }));
  return {
    rto: await regrow(stage, outage, joins),
    rpoMs,
    beyondReach: lacks,
    decision: [
      `REPOSITORY ${repository.location}${file.encrypt === true ? ', encrypted with age' : ''}`,
      `SNAPSHOT up to entry ${replayed.from - 1}`,
      `LOG ${describeRange(replayed)}`,
    ],
    broken: `All ${names.length} members and their disks were lost, with the shipper and the upload that it was finishing.`,
    done: `${first} was restored from the repository alone and checked, and ${others.join(', ')} joined it.`,
    proven: 'The repository restores every acknowledged write up to the recovery point, and only later ones are lost.',
  };
}

/** Compares the restored state with what clients were told. `keptLater` is above zero if the state has a hole. */
export function measureLoss(writes: readonly Write[], state: ReadonlyMap<string, readonly string[]>, lostAt: number) {
  const { lost } = audit(writes, state);
  const oldestAt = lost.reduce((at, { endedAt }) => Math.min(at, endedAt), Infinity);
  // Members still acknowledge writes while the signal is on its way.
  const endAt = lost.reduce((at, { endedAt }) => Math.max(at, endedAt), lostAt);
  const laterWrites = writes.filter(({ invokedAt }) => invokedAt > oldestAt);
  const later = audit(laterWrites, state);
  return {
    lacks: new Set(lost.map(({ key, mark }) => `${key} ${mark}`)),
    rpoMs: Math.max(0, Math.ceil(endAt - oldestAt)),
    keptLater: later.acknowledged - later.lost.length,
  };
}

/** Opens a new prefix, which is removed however the drill ends. */
async function openOwnRepository(stage: DrillStage): Promise<DrillRepository> {
  const parent = (stage.file.repo ?? stage.options.scratch).replace(/\/+$/, '');
  const store = await openRepository(`${parent}/drill-${nameByTime(Date.now())}`);
  const repository = new DrillRepository(store);
  stage.cleanups.push(async () => {
    const name = 'the repository of the drill is removed';
    try {
      await repository.clear();
      if (store instanceof DirectoryStore) fs.rmSync(store.location, { recursive: true, force: true });
      stage.recorder.check(name, true, store.location);
    } catch (error) {
      stage.recorder.check(name, false, `${store.location} may be left: ${(error as Error).message}`);
    }
  });
  return repository;
}

/** Writes a new private key into the scratch directory, and returns its public key. */
async function createKey({ options }: DrillStage): Promise<string> {
  const age = await import('age-encryption');
  // The same kind of key as `age-keygen` makes.
  const identity = await age.generateX25519Identity();
  fs.writeFileSync(path.join(options.scratch, KEY_FILE), `${identity}\n`, { mode: 0o600 });
  return age.identityToRecipient(identity);
}

/** Returns the last entry that reached the repository. @throws {CouldNotRunError} When the shipper does not work. */
async function shipUntilCutOff(stage: DrillStage, repository: DrillRepository): Promise<number> {
  const { scratch, signal } = stage.options;
  const [member, connection] = [await stage.follower(), stage.connection()];
  const recipients = stage.file.encrypt === true ? [await createKey(stage)] : [];
  const isPlainBucket = recipients.length === 0 && findObjectStoreScheme(repository.location) !== null;
  const flags = { repo: repository.location, recipient: recipients, 'no-encryption': isPlainBucket, ...stage.flags };
  const status = await openStatusReader(productNamed(stage.kind), connection);
  const tooLate = new AbortController();
  const timer = setTimeout(() => tooLate.abort(), CALL_MS);
  try {
    return await stage.recorder.step(commandText('snapshot follow', [member], flags), () =>
      stage.live(async (cluster) => {
        const source = toBackedUpCluster({ cluster, endpoints: connection.endpoints, ask: status.ask }, { scratch });
        const link = ClusterLink.fixed({ ...source, askCommit: status.askCommit });
        const shipped = await openLocalMember(stage.dataDir(member), undefined);
        const follower = new Follower(new PinnedStore(repository), link, shipped, { recipients, overrides: [] });
        let [shippedTo, problem] = [0, 'it made too few uploads'];
        for await (const event of follower.run(AbortSignal.any([signal, tooLate.signal]))) {
          if (repository.isCutOff) return shippedTo;
          if ('index' in event) shippedTo = event.index;
          else if ('message' in event) problem = event.message;
        }
        throw new CouldNotRunError(`the shipper did not keep working: ${problem}`);
      }),
    );
  } catch (error) {
    if (!(error instanceof InspectorError)) throw error;
    throw new CouldNotRunError(`the shipper did not start: ${error.message}`, { cause: error });
  } finally {
    clearTimeout(timer);
    await status.close();
  }
}

function restore(stage: DrillStage, repo: string, member: string, identity: Identity) {
  const { scratch } = stage.options;
  const key = stage.file.encrypt === true ? KEY_FILE : undefined;
  const flags = { repo, identity: key, into: member, ...identity, execute: true };
  return stage.recorder.step(commandText('snapshot restore', [], flags), async () => {
    const backup = await fetchBackup(await openRepository(repo), { identity: key && path.join(scratch, key), scratch });
    const replay = await planReplay({ ...backup, members: [] }, { scratch });
    await restoreAs(identity, { replay, file: replay.base.file, into: stage.dataDir(member) });
    return replay.report;
  });
}
