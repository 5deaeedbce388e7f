import { isIP } from 'node:net';
import path from 'node:path';
import { RefusedError, UsageError } from '../../../errors.ts';
import { type FileOps, REAL_FILES } from '../../../system/file-ops.ts';
import type { MemberId } from '../../../raft/core/types.ts';
import { isBuiltIn } from '../../../raft/native/machine-names.ts';
import type { Identity } from '../../../raft/ports/storage.ts';
import { yamlText } from '../../../model/yaml-text.ts';
import type { CheckLine } from '../../../model/check-line.ts';
import type { Finding } from '../../../model/finding.ts';
import { keptAlarmFindings } from '../../../model/kept-alarms.ts';
import { kubernetesFindings } from '../../../model/kubernetes.ts';
import { type ManualStep, retireSteps } from '../../../model/old-members.ts';
import { shellQuote } from '../../../model/shell-quote.ts';
import type { SnapshotFileReport } from '../../../model/snapshot-file.ts';
import { openPlainSnapshot, type PlainSnapshot } from '../../../places/plain-snapshot.ts';
import { scratchRoom } from '../../../places/unpack-room.ts';
import { isDirectory } from '../../../system/file-source.ts';
import { verifySnapshotPath } from '../../snapshot/index.ts';
import { restoreNativeSnapshot } from '../../../products/embedded/recover/restore.ts';
import { buildWhole, refuseTaken, removeAside } from './aside.ts';
import {
  buildConsul,
  checkConsul,
  consulIdentity,
  isConsulSnapshot,
} from '../../../products/hashicorp/recover/restore-consul.ts';
import { etcdRecipe } from '../../../products/etcd/recover/restore-recipe.ts';
import type {
  EtcdRestoreFacts,
  Recipe,
  Regrowth,
  RestoredMember,
  RestoreRequest,
} from '../../../disk/restore-recipe.ts';
import { isWholeCopy } from '../../../disk/snapshots/check-list.ts';
import { commandText } from '../../../model/command.ts';

export type { RestoreRequest };

/** The answer of `snapshot restore`. */
export interface RestoreReport extends EtcdRestoreFacts {
  state: 'preview' | 'restored';
  snapshot: SnapshotFileReport;
  into: string;
  member: RestoredMember;
  checks: CheckLine[];
  /** How it is started: one line, quoted for a shell where it is a command. */
  start: string;
  /** What has to be known before it is started. */
  notes: string[];
  /** What to do on every other host of the old cluster before it is started. */
  otherHosts: ManualStep[];
  regrowth: Regrowth;
}

/** What the operator must not miss about a restore. */
export function restoreFindings({ kubernetes, alarms }: RestoreReport): Finding[] {
  return [...kubernetesFindings(kubernetes), ...keptAlarmFindings(alarms)];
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
    otherHosts: retireSteps(recipe.product, 'before-restore'),
    regrowth: recipe.regrowth ?? { others: [], endpoint: null },
    ...recipe.facts,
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
  return { ...report, state: 'restored', member: recipe.member, start: recipe.start, checks };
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
      `Name one file: ${commandText('snapshot list')} shows them`,
    );
  if (report.verdict === 'bad')
    throw new RefusedError(
      'bad-snapshot',
      `${file} is damaged: ` +
        `${findings.find((finding) => finding.severity === 'error')?.message ?? 'see snapshot verify'}`,
      `All that is wrong with it: ${commandText('snapshot verify', [file])}`,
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
    product: 'native',
    start: `${commandText('node start')}, with a configuration that names this member and generation`,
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
        generation: made.identity.generation,
      };
      recipe.start = nativeStart(made.identity);
    },
    async check(directory) {
      const { nativeReader } = await import('../../../products/embedded/disk/reader.ts');
      const { report } = nativeReader.read(directory, { depth: 'full' });
      return [
        { name: 'health', ok: ['ok', 'encrypted'].includes(report.health), detail: `reads back: ${report.health}` },
      ];
    },
  };
  return recipe;
}

function nativeStart({ memberId, generation, machine }: Identity): string {
  const starter = isBuiltIn(machine) ? commandText('node start') : 'startMember in your service';
  return (
    `${starter}, with a configuration that says member: {id: ${yamlText(memberId)}}, generation: ${generation}, ` +
    'and no initialMembers, join or lineageId'
  );
}

/** Consul has to listen at the address in its data, and does not start without `-bind` on a host with several. */
function consulStart(address: string, into: string): string {
  const colon = address.lastIndexOf(':');
  const [host, port] = [address.slice(0, colon), address.slice(colon + 1)];
  const bind = isIP(host.replace(/^\[|\]$/g, '')) === 0 ? '' : ` -bind ${shellQuote(host)}`;
  return `consul agent -server -data-dir ${shellQuote(into)}${bind}${port === '8300' ? '' : ` -server-port ${port}`}`;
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
    product: 'consul',
    start: consulStart(server.address, into),
    notes: ['Start it without -bootstrap-expect above 1; its other settings as before'],
    build(directory) {
      restored = buildConsul(from, snapshot, server, directory, now);
      return Promise.resolve();
    },
    check: (directory) => checkConsul(directory, restored as NonNullable<typeof restored>),
  };
}
