import fs from 'node:fs';
import path from 'node:path';
import { NEWEST_FEATURE_LEVEL, type Configuration } from '../core/configuration.ts';
import { InspectorError, RefusedError } from '../../errors.ts';
import { REAL_FILES } from '../../system/file-ops.ts';
import { syncDirectory } from '../../system/new-file.ts';
import { isNotData, WORK_DIRECTORY } from '../../system/not-data.ts';
import { moveIntoPlace, findUnmoved } from '../../system/settle.ts';
import { FOUNDERS_FILE, RAFT_DIRECTORY, SNAPSHOT_DIRECTORY, STATE_DIRECTORY } from '../native/layout.ts';
import type { Identity } from '../ports/storage.ts';
import { initialise } from '../storage/bootstrap.ts';
import { keepBallast, foundersDigest, inEnvironment, readConfiguredKeys } from './environment.ts';
import { ConfigError } from './config-error.ts';
import type { NodeConfig } from './config.ts';
import { pathExists } from '../../system/permission.ts';

export interface Initialised {
  readonly dataDir: string;
  readonly identity: Identity;
  /** Null if the member joins a running cluster. */
  readonly members: Configuration['members'] | null;
  readonly ballast: ReturnType<typeof keepBallast>;
}

/** The name prefix of the temporary directory in which a member is built, inside an empty data directory. */
const STAGING_PREFIX = `${WORK_DIRECTORY}-init-`;

/**
 * Creates the data directory of a new member. It is built aside and renamed, so it is either complete or absent. An
 * empty directory may be a mount point, so it is filled from inside, with the log last.
 * @throws {RefusedError} `not-empty` when the directory contains anything.
 */
export async function initMember(config: NodeConfig): Promise<Initialised> {
  const { dataDir, member, clusterId, machine } = config;
  const target = path.resolve(dataDir);
  finishEarlier(target);
  refuseTaken(dataDir);
  const keys = readConfiguredKeys(config);
  const isThere = pathExists(dataDir);
  const home = isThere ? path.join(target, `${STAGING_PREFIX}${process.pid}`) : `${target}.new-${process.pid}`;
  const aside = isThere ? path.join(home, 'new') : home;
  try {
    fs.mkdirSync(path.dirname(dataDir), { recursive: true });
    fs.rmSync(home, { recursive: true, force: true });
    if (isThere) fs.mkdirSync(home, { mode: 0o700 });
    for (const name of ['', RAFT_DIRECTORY, SNAPSHOT_DIRECTORY, STATE_DIRECTORY])
      fs.mkdirSync(path.join(aside, name), { mode: 0o700 });
    const identity: Identity = {
      clusterId,
      generation: config.generation ?? 1,
      memberId: member.id,
      name: member.name,
      machine,
      ...(config.lineageId !== undefined && { lineageId: config.lineageId }),
    };
    const configuration = config.initialMembers.length === 0 ? null : bootstrapConfiguration(config);
    await inEnvironment(path.join(aside, RAFT_DIRECTORY), async (store) => {
      await initialise(store, identity, configuration, keys.currentId);
      if (configuration !== null)
        fs.writeFileSync(path.join(aside, FOUNDERS_FILE), `${foundersDigest(configuration)}\n`, { flush: true });
    });
    const ballast = keepBallast(aside, config.ballastBytes);
    for (const directory of [path.join(aside, RAFT_DIRECTORY), aside]) syncDirectory(directory);
    refuseTaken(dataDir);
    moveIntoPlace(REAL_FILES, home, aside, target);
    return { dataDir, identity, members: configuration?.members ?? null, ballast };
  } catch (error) {
    throw toInitError(error, config);
  } finally {
    fs.rmSync(home, { recursive: true, force: true });
  }
}

/** Finishes a run that was killed while it moved a complete member into an empty directory. */
function finishEarlier(dataDir: string): void {
  let names: string[];
  try {
    names = fs.readdirSync(dataDir);
  } catch {
    return; // `refuseTaken` reports it
  }
  if (names.includes(RAFT_DIRECTORY) || names.every(isNotData)) return;
  const homes = names.filter((name) => name.startsWith(STAGING_PREFIX)).map((name) => path.join(dataDir, name));
  const home = homes.find((place) => findUnmoved(REAL_FILES, place) !== null);
  if (home === undefined) return;
  moveIntoPlace(REAL_FILES, home, findUnmoved(REAL_FILES, home) ?? home, dataDir);
  fs.rmSync(home, { recursive: true, force: true });
}

/** Converts a file system error to one that names the setting that caused it. */
function toInitError(error: unknown, { file, dataDir }: NodeConfig): unknown {
  const { code } = error as NodeJS.ErrnoException;
  if (error instanceof InspectorError || typeof code !== 'string') return error;
  return new ConfigError(
    file,
    'dataDir',
    `${dataDir} cannot be created (${code})`,
    'Name a directory that this user may make',
    { cause: error },
  );
}

/** The same on every initial member, whatever the order in its file: ordered by id. */
export function bootstrapConfiguration({ initialMembers }: Pick<NodeConfig, 'initialMembers'>): Configuration {
  const members = [...initialMembers]
    .sort((a, b) => (a.id < b.id ? -1 : 1))
    .map(({ id, name, address }) => ({ id, name, address, role: 'voter' as const }));
  return { members, tombstones: [], changes: [], featureLevel: NEWEST_FEATURE_LEVEL };
}

function refuseTaken(dataDir: string): void {
  let names: string[];
  try {
    names = fs.readdirSync(dataDir);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'ENOENT') return;
    throw new RefusedError(
      'not-empty',
      `${dataDir} cannot be used (${code ?? 'unknown error'})`,
      'Name a directory that is new or empty: dataDir in the configuration',
      { cause: error },
    );
  }
  const taken = names.filter((name) => !isNotData(name));
  if (taken.length === 0) return;
  const isMember = taken.includes(RAFT_DIRECTORY);
  throw new RefusedError(
    'not-empty',
    isMember
      ? `${dataDir} holds a member already`
      : `${dataDir} is not empty (${taken.slice(0, 3).join(', ')}${taken.length > 3 ? ', ...' : ''})`,
    isMember
      ? 'Start it: raft-inspector node start --config <file>; a member is made once'
      : 'Name a directory that is new or empty: dataDir in the configuration',
  );
}
