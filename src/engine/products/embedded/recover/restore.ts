import { randomUUID } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import type { Recipe, RestoreRequest } from '../../../disk/restore-recipe.ts';
import { RefusedError, UsageError } from '../../../errors.ts';
import { commandText } from '../../../model/command.ts';
import { yamlText } from '../../../model/yaml-text.ts';
import { LmdbKvStore } from '../../../raft/adapters/lmdb-kv-store.ts';
import { memberFieldsProblem } from '../../../raft/core/member-fields.ts';
import type { LogPosition, MemberId, Term } from '../../../model/raft.ts';
import { RAFT_DIRECTORY, SNAPSHOT_DIRECTORY, STATE_DIRECTORY } from '../../../raft/native/layout.ts';
import { isBuiltIn } from '../../../model/machine-names.ts';
import { DATA_FILE } from '../../../raft/native/pages/data-file.ts';
import { encodeSnapshotHeader, SNAPSHOT_SUFFIX } from '../../../raft/native/snapshot-layout.ts';
import type { SnapshotManifest } from '../../../raft/ports/snapshot-files.ts';
import type { Identity } from '../../../raft/ports/storage.ts';
import { recoveredId, type NativeRestore, planNativeRestore } from '../../../raft/storage/bootstrap.ts';
import { copyFile } from '../../../system/copy.ts';
import { syncPath } from '../../../system/durable.ts';
import { REAL_FILES } from '../../../system/file-ops.ts';
import { FileSource } from '../../../system/file-source.ts';
import { syncDirectory } from '../../../system/new-file.ts';
import { nativeReader } from '../disk/reader.ts';
import { baseFilesOf, checkSnapshotFile, hasServiceContent, readManifest } from '../disk/snapshot-check.ts';
import { TERM_STEP } from './draft.ts';
import { HOST_ADVICE } from './host-advice.ts';
import { writeReplayedLog } from '../data/replay.ts';
import { pathExists } from '../../../system/permission.ts';

/** @throws {RefusedError} `id-reused`, `no-address`, so that a preview meets them too. */
export function nativeRecipe(request: RestoreRequest, from: string): Recipe {
  const { file, addresses, now, log, keys } = request;
  const [id, formerId] = request.isIdConfigured === true ? [undefined, request.id] : [request.id, undefined];
  const member = { address: addresses[0], memberId: id, formerId };
  checkMember(from, member);
  const recipe: Recipe = {
    member: { id: id ?? null, name: id ?? null, addresses: [...addresses], clusterId: null },
    hostAdvice: HOST_ADVICE,
    start: `${commandText('node start')}, with a configuration that names this member and generation`,
    async build(directory) {
      const made = await restoreNativeSnapshot(from, directory, {
        ...member,
        why: { source: path.basename(file) },
        now,
        log,
        keys,
      });
      recipe.member = {
        id: made.identity.memberId,
        name: made.identity.name,
        addresses: [made.address],
        clusterId: made.identity.clusterId,
        generation: made.identity.generation,
      };
      using source = FileSource.open(from);
      recipe.start = nativeStart(made.identity, hasServiceContent(source, keys));
    },
    check(directory) {
      const { report } = nativeReader.read(directory, { depth: 'full' });
      return [
        { name: 'health', ok: ['ok', 'encrypted'].includes(report.health), detail: `reads back: ${report.health}` },
      ];
    },
  };
  return recipe;
}

function checkMember(archive: string, options: RestoreOptions): void {
  using source = FileSource.open(archive);
  const manifest = readManifest(source);
  if (manifest !== null) planNativeRestore(manifest, toRestore(archive, manifest, options));
}

function nativeStart({ memberId, generation, machine }: Identity, isOfService: boolean): string {
  const starter = isBuiltIn(machine) && !isOfService ? commandText('node start') : 'startMember in your service';
  return (
    `${starter}, with a configuration that says member: {id: ${yamlText(memberId)}}, generation: ${generation}, ` +
    'and no initialMembers, join or lineageId'
  );
}

export interface RestoreOptions {
  /** The `host:port` of the new member. The default is that of the first voter in the snapshot's configuration. */
  readonly address?: string | undefined;
  /** The default is `formerId`, with the new generation appended. */
  readonly memberId?: MemberId | undefined;
  /** The id that the server has had until now. The default is that of the first voter. */
  readonly formerId?: MemberId | undefined;
  /** The default is the snapshot's. */
  readonly clusterId?: string | undefined;
  /** The default follows the snapshot's. If the cluster was recovered since, pass the one after its latest. */
  readonly generation?: number | undefined;
  /** The highest term seen anywhere. The new term is above both this and the snapshot's. */
  readonly highestTerm?: Term | undefined;
  /** The content of the recovery entry. By default it records a restore of this file. */
  readonly why?: Partial<NativeRestore['why']> | undefined;
  readonly now?: Date | undefined;
  readonly log?: RestoreRequest['log'];
  /** Encrypts the entries of `log` again, if they were read with these keys. */
  readonly keys?: RestoreRequest['keys'];
}

export interface RestoredNative {
  readonly dataDir: string;
  readonly identity: Identity;
  readonly address: string;
  readonly manifest: SnapshotManifest;
  /** The recovery entry. */
  readonly last: LogPosition;
}

/**
 * Restores a file of `snapshot save` as a cluster of one in a new generation, whose log begins after the snapshot. The
 * directory is built beside its target, verified and then renamed, so it appears completely or not at all.
 * @throws {RefusedError} `not-empty`, `bad-snapshot`, `no-address`, `id-reused`, `old-generation`.
 */
export async function restoreNativeSnapshot(
  archive: string,
  into: string,
  options: RestoreOptions = {},
): Promise<RestoredNative> {
  const target = path.resolve(into);
  refuseTaken(target);
  fs.mkdirSync(path.dirname(target), { recursive: true });
  // The name is fixed, so that the next run removes what a killed run left.
  const aside = `${target}.new`;
  fs.rmSync(aside, { recursive: true, force: true });
  try {
    fs.mkdirSync(aside, { mode: 0o700 });
    for (const name of [RAFT_DIRECTORY, SNAPSHOT_DIRECTORY, STATE_DIRECTORY])
      fs.mkdirSync(path.join(aside, name), { mode: 0o700 });
    const manifest = await takeSnapshot(archive, path.join(aside, SNAPSHOT_DIRECTORY));
    const written = await writeLogStore(path.join(aside, RAFT_DIRECTORY), archive, manifest, options);
    fs.rmSync(path.join(aside, RAFT_DIRECTORY, 'lock.mdb'), { force: true });
    syncPath(REAL_FILES, path.join(aside, RAFT_DIRECTORY, DATA_FILE));
    for (const name of [RAFT_DIRECTORY, SNAPSHOT_DIRECTORY, STATE_DIRECTORY, '']) syncDirectory(path.join(aside, name));
    refuseTaken(target);
    fs.renameSync(aside, target);
    syncDirectory(path.dirname(target));
    return { dataDir: target, manifest, ...written };
  } finally {
    fs.rmSync(aside, { recursive: true, force: true });
  }
}

async function writeLogStore(directory: string, archive: string, manifest: SnapshotManifest, options: RestoreOptions) {
  const store = await LmdbKvStore.open(directory);
  try {
    const point =
      options.log === undefined ? manifest : await writeReplayedLog(store, manifest, options.log, options.keys);
    const restore = toRestore(archive, { ...manifest, ...point }, options);
    const { operations, identity, last } = planNativeRestore(manifest, restore, point);
    await store.transact(operations);
    return { identity, address: restore.address, last };
  } finally {
    await store.close();
  }
}

/**
 * Copies the archive into the member's snapshot directory, verifies the copy, and names it by its content. The files
 * that an increment builds on are copied too.
 */
async function takeSnapshot(archive: string, directory: string): Promise<SnapshotManifest> {
  const copy = path.join(directory, 'restored.part');
  await copyFile(archive, copy);
  using source = FileSource.open(archive, archive);
  for (const base of baseFilesOf(source)) await copyFile(base, path.join(directory, path.basename(base)));
  for (const name of fs.readdirSync(directory)) fs.chmodSync(path.join(directory, name), 0o600);
  const manifest = verifyCopy(archive, copy);
  // The mark of an unconfirmed snapshot is about the old cluster.
  fs.writeFileSync(copy, encodeSnapshotHeader(), { flag: 'r+', flush: true });
  fs.renameSync(copy, path.join(directory, `${manifest.id}${SNAPSHOT_SUFFIX}`));
  return manifest;
}

function verifyCopy(archive: string, copy: string): SnapshotManifest {
  using source = FileSource.open(copy, archive);
  const { manifest, problems } = checkSnapshotFile(source);
  const [problem] = problems;
  if (manifest !== null && problem === undefined) return manifest;
  throw new RefusedError(
    'bad-snapshot',
    `${archive} is not an intact snapshot of a member: byte ${problem?.byteOffset ?? 0}: ` +
      `${problem?.problem ?? 'no manifest'}`,
    `Take another one: ${commandText('snapshot verify')} shows which are intact`,
  );
}

function toRestore(archive: string, manifest: SnapshotManifest, options: RestoreOptions): NativeRestore {
  const { configuration } = manifest.configuration;
  const first = configuration.members.find((member) => member.role === 'voter') ?? configuration.members[0];
  const generation = options.generation ?? manifest.generation + 1;
  const used = new Set([...configuration.tombstones, ...configuration.members.map((member) => member.id)]);
  const memberId = options.memberId ?? recoveredId(options.formerId ?? first?.id ?? 'n1', generation, used);
  const address = options.address ?? first?.address;
  if (address === undefined)
    throw new RefusedError(
      'no-address',
      `${archive} names no member`,
      'Say where the new member is reached: host:port',
    );
  const problem = memberFieldsProblem({ id: memberId, address });
  if (problem !== null) throw new UsageError(problem, 'Name a valid one with --id or --address');
  const now = options.now ?? new Date();
  return {
    to: { clusterId: options.clusterId ?? manifest.clusterId, generation, memberId, name: memberId },
    address,
    term: Math.max(manifest.term, options.highestTerm ?? 0) + TERM_STEP,
    wallClockMs: now.getTime(),
    why: {
      planId: randomUUID(),
      at: now.toISOString(),
      source: path.basename(archive),
      verdict: 'unknown',
      proof: 'best-effort',
      statement: `restored from a snapshot ${options.log === undefined ? 'of' : 'and its log, up to'} entry ${manifest.index}: whatever was written after it is not here`,
      facts: [],
      ...options.why,
    },
  };
}

function refuseTaken(target: string): void {
  const taken = pathExists(target) ? fs.readdirSync(target) : null;
  if (taken === null) return;
  throw new RefusedError(
    'not-empty',
    `${target} exists already${taken.length === 0 ? '' : ` and holds ${taken.slice(0, 3).join(', ')}`}`,
    'Name a directory that does not exist: it is put in its place by a rename',
  );
}
