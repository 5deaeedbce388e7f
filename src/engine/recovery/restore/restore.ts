import { isIP } from 'node:net';
import path from 'node:path';
import { RefusedError, UsageError } from '../../errors.ts';
import { type FileOps, REAL_FILES } from '../../files/file-ops.ts';
import type { MemberId } from '../../raft/core/types.ts';
import type { CheckLine } from '../../model/check-line.ts';
import { shellQuote } from '../../model/shell-quote.ts';
import type { Progress } from '../../model/reading.ts';
import type { SnapshotFileReport } from '../../model/snapshot-file.ts';
import { openPlainSnapshot, type PlainSnapshot } from '../../disks/places/plain-snapshot.ts';
import { scratchRoom } from '../../disks/places/unpack-room.ts';
import { isDirectory } from '../../disks/readers/file-source.ts';
import { verifySnapshotPath } from '../../disks/readers/snapshots/index.ts';
import { restoreNativeSnapshot } from '../targets/native/restore.ts';
import { buildWhole, refuseTaken, removeAside } from './aside.ts';
import { buildConsul, checkConsul, consulIdentity, isConsulSnapshot } from './consul.ts';
import { buildEtcd, checkEtcd, etcdIds } from './etcd.ts';
import type { Keyring } from '../../raft/native/keyring.ts';
import { isWholeCopy } from '../../disks/readers/snapshots/check-list.ts';

export interface RestoreRequest {
  /** To verify an encrypted snapshot with; the new directory stays encrypted. */
  readonly keys?: Keyring;
  readonly file: string;
  /** A directory that does not exist, or is empty. */
  readonly into: string;
  /** etcd: the member's name; default `default`, as etcd's own. */
  readonly name: string | undefined;
  /** Consul: the server's id; native: the member's id. */
  readonly id: string | undefined;
  /** etcd: its peer URLs; else `host:port`. */
  readonly addresses: readonly string[];
  readonly bumpRevision: number | null;
  readonly overrides: readonly string[];
  readonly now: Date;
  readonly act: boolean;
  readonly progress?: Progress | undefined;
}

/** The answer of `snapshot restore`. */
export interface RestoreReport {
  state: 'preview' | 'restored';
  snapshot: SnapshotFileReport;
  into: string;
  /** What the new cluster of one is. Ids that were not given are known once it is made. */
  member: { id: string | null; name: string | null; addresses: string[]; clusterId: string | null };
  checks: CheckLine[];
  /** How it is started: one line, quoted for a shell where it is a command. */
  start: string;
  /** What has to be known before it is started. */
  notes: string[];
}

/** A file without a checksum is restored only when the operator overrides this rule. */
export const UNVERIFIED = 'unverified-snapshot';

/**
 * Makes the data directory of a cluster of one from a snapshot file, whole or not at all; the file is only read. What
 * it does not hold is lost: where a member's own directory still exists, `recover plan` keeps more.
 * @throws {RefusedError} `bad-snapshot`, `unverified-snapshot`, `no-restore`, `not-empty`.
 * @throws {UsageError} When something has to be named.
 */
export async function restoreSnapshot(request: RestoreRequest, ops: FileOps = REAL_FILES): Promise<RestoreReport> {
  if (!request.act) refuseTaken(request.into, ops);
  else removeAside(request.into, ops);
  const snapshot = await verified(request);
  using plain = await readable(request.file, snapshot);
  const recipe = recipeFor(snapshot, request, plain.path);
  const report = {
    snapshot,
    into: request.into,
    member: recipe.member,
    start: recipe.start,
    notes: recipe.notes ?? [],
  };
  if (!request.act) return { ...report, state: 'preview', checks: [] };
  let checks: CheckLine[] = [];
  await buildWhole(
    request.into,
    (directory) => recipe.build(directory),
    async (directory) => {
      checks = await recipe.check(directory);
    },
    ops,
  );
  return { ...report, state: 'restored', member: recipe.member, checks };
}

/** The snapshot where it can be read: unpacked where it is packed, and the only one of a directory that was named. */
async function readable(file: string, snapshot: SnapshotFileReport): Promise<Pick<PlainSnapshot, 'path'> & Disposable> {
  const found = isDirectory(file) ? snapshot.path : file;
  return isDirectory(found) ? { path: found, [Symbol.dispose]() {} } : openPlainSnapshot(found);
}

async function verified({ file, overrides, progress, keys }: RestoreRequest): Promise<SnapshotFileReport> {
  const { reports, findings } = await verifySnapshotPath(file, {
    depth: 'restore',
    makeRoom: scratchRoom,
    ...(keys && { keys }),
    ...(progress === undefined ? {} : { progress }),
  });
  const [report] = reports;
  if (report === undefined || reports.length > 1)
    throw new UsageError(
      `${file} holds ${reports.length} snapshots`,
      'Name one file: raft-inspector snapshot list shows them',
    );
  if (report.verdict === 'bad')
    throw new RefusedError(
      'bad-snapshot',
      `${file} is damaged: ` +
        `${findings.find((finding) => finding.severity === 'error')?.message ?? 'see snapshot verify'}`,
      `All that is wrong with it: raft-inspector snapshot verify ${shellQuote(file)}`,
    );
  if (report.verdict === 'unverifiable' && !overrides.includes(UNVERIFIED)) {
    const why = report.checks.find((check) => check.ok === null)?.detail ?? 'it carries no checksum';
    throw new RefusedError(
      UNVERIFIED,
      `${file} cannot be verified: ${why}`,
      `${isWholeCopy(report) ? 'Give its key with --encryption-key-file' : 'Use a better one if you have it'}. To restore this one anyway: --override ${UNVERIFIED}`,
    );
  }
  return report;
}

interface Recipe {
  member: RestoreReport['member'];
  readonly start: string;
  readonly notes?: string[];
  build(directory: string): Promise<unknown>;
  check(directory: string): CheckLine[] | Promise<CheckLine[]>;
}

/** @param from Where it can be read: messages name the file that the operator named, which may be packed. */
function recipeFor(snapshot: SnapshotFileReport, request: RestoreRequest, from: string): Recipe {
  if (snapshot.format === 'file-snapshot' && isConsulSnapshot(from)) return consulRecipe(snapshot, request, from);
  switch (snapshot.format) {
    case 'native':
      return nativeRecipe(request, from);
    case 'etcd-db':
      return etcdRecipe(snapshot, request, from);
    case 'consul-archive':
      return consulRecipe(snapshot, request, from);
    default:
      throw new RefusedError(
        'no-restore',
        `a snapshot of format ${snapshot.format} cannot be made a data directory`,
        'Start an empty server of its kind and use its own restore: nomad operator snapshot ' +
          'restore, vault operator raft snapshot restore',
      );
  }
}

function nativeRecipe({ file, id, addresses, now }: RestoreRequest, from: string): Recipe {
  const [address] = addresses;
  const recipe: Recipe = {
    member: { id: id ?? null, name: id ?? null, addresses: [...addresses], clusterId: null },
    start: 'raft-inspector node start, with a configuration that names this member and generation',
    async build(directory) {
      const made = await restoreNativeSnapshot(from, directory, {
        ...(address === undefined ? {} : { address }),
        ...(id === undefined ? {} : { memberId: id as MemberId }),
        why: { source: path.basename(file) },
        now,
      });
      recipe.member = {
        id: made.identity.memberId,
        name: made.identity.name,
        addresses: [made.address],
        clusterId: made.identity.clusterId,
      };
    },
    async check(directory) {
      const { nativeReader } = await import('../../disks/readers/native/reader.ts');
      const { report } = nativeReader.read(directory, { depth: 'full' });
      return [
        { name: 'health', ok: ['ok', 'encrypted'].includes(report.health), detail: `reads back: ${report.health}` },
      ];
    },
  };
  return recipe;
}

function etcdRecipe(
  snapshot: SnapshotFileReport,
  { into, name = 'default', addresses, bumpRevision, now, act }: RestoreRequest,
  from: string,
): Recipe {
  const peerUrls = addresses.length === 0 ? ['http://localhost:2380'] : addresses;
  for (const peerUrl of peerUrls)
    if (!/^https?:\/\/[^/\s]+:\d+$/.test(peerUrl) || !URL.canParse(peerUrl))
      throw new UsageError(
        `${peerUrl} is not a peer URL`,
        'Give scheme, host and port: --address https://10.0.0.11:2380',
      );
  const identity = { name, peerUrls, token: `restored-${now.toISOString()}`, bumpRevision };
  const { memberId, clusterId } = etcdIds(peerUrls, identity.token);
  let restored: Awaited<ReturnType<typeof buildEtcd>> | undefined;
  return {
    // Ids are drawn anew each time: those of a preview would belong to no member.
    member: { id: act ? memberId : null, name, addresses: [...peerUrls], clusterId: act ? clusterId : null },
    start: etcdStart(name, peerUrls, into),
    notes: [
      'Start it WITHOUT --force-new-cluster; its client URLs and certificates as before',
      ...(addresses.length === 0
        ? [`Members on other hosts cannot reach it at ${peerUrls.join(', ')}: name its own address with --address`]
        : []),
    ],
    async build(directory) {
      restored = await buildEtcd(from, snapshot, identity, directory);
    },
    check: (directory) =>
      checkEtcd(directory, snapshot, restored as NonNullable<typeof restored>, bumpRevision !== null),
  };
}

/** The command to copy. Where a URL has an IP address, etcd can listen there; a name it only advertises. */
function etcdStart(name: string, peerUrls: readonly string[], into: string): string {
  const urls = shellQuote(peerUrls.join(','));
  const canListen = peerUrls.every((url) => isIP(hostOf(url)) !== 0);
  return [
    `etcd --name ${shellQuote(name)} --initial-advertise-peer-urls ${urls}`,
    ...(canListen ? [`--listen-peer-urls ${urls}`] : []),
    `--data-dir ${shellQuote(into)}`,
  ].join(' ');
}

function hostOf(url: string): string {
  return new URL(url).hostname.replace(/^\[|\]$/g, '');
}

function consulRecipe(
  snapshot: SnapshotFileReport,
  { into, id, addresses, now }: RestoreRequest,
  from: string,
): Recipe {
  const server = consulIdentity(id, addresses[0]);
  let restored: ReturnType<typeof buildConsul> | undefined;
  return {
    member: { id: server.id, name: null, addresses: [server.address], clusterId: null },
    start: `consul agent -server -data-dir ${shellQuote(into)}`,
    notes: ['Start it without -bootstrap-expect above 1; its other settings as before'],
    build(directory) {
      restored = buildConsul(from, snapshot, server, directory, now);
      return Promise.resolve();
    },
    check: (directory) => checkConsul(directory, restored as NonNullable<typeof restored>),
  };
}
