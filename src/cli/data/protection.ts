// What `doctor --repo` and `snapshot list --repo` say about the protection of a cluster.
import path from 'node:path';
import { findObjectStoreScheme } from '../../engine/model/repository-location.ts';
import { pathExists } from '../../engine/system/permission.ts';
import type { MemberList } from '../../engine/live/member-list.ts';
import { command, placeholder, suggestAlso } from '../../engine/model/command.ts';
import { checkStatus, type DoctorCheck, overallState, wrong } from '../../engine/model/doctor-check.ts';
import { readCatalog } from '../../engine/workflows/repository/catalog.ts';
import type { Sighting } from '../../engine/workflows/repository/omission.ts';
import { openRepository } from '../../engine/workflows/repository/open.ts';
import { readDescents } from '../../engine/workflows/repository/descent.ts';
import { findDescents, findKnownRecord, hasKnownIds } from '../../engine/workflows/repository/history/kinship.ts';
import type { ObjectStore } from '../../engine/workflows/repository/object-store.ts';
import type { Catalog } from '../../engine/workflows/repository/history/types.ts';
import { checkFindings } from '../../engine/workflows/repository/protection/losses.ts';
import { type Protection, readProtection } from '../../engine/workflows/repository/protection/status.ts';
import type { Answer } from '../frame/base-command.ts';
import { checkedAnswer, checkRows } from '../render/doctor.ts';
import { hang, head } from '../render/screen.ts';
import type { Lines, Style } from '../render/style.ts';

export interface ProtectionReport {
  state: ReturnType<typeof overallState>;
  repository: string;
  protection: Protection;
}

interface ExaminedCluster {
  readonly kind: string;
  readonly list: MemberList;
  readonly sighting?: Sighting | null;
}

/** @param cluster If it is given, the backups have to be its own. */
export async function examineRepository(
  { repo, maxAgeMs }: { repo: string; maxAgeMs: number | undefined },
  cluster?: ExaminedCluster,
): Promise<Answer<ProtectionReport>> {
  const store = await openRepository(repo);
  const catalog = await readCatalog(store);
  if (catalog.backups.some(({ record }) => record.recipients.length > 0)) suggestAlso('identity', placeholder('file'));
  const found = await readProtection(store, catalog, maxAgeMs, cluster?.sighting);
  const judged = checkFindings(catalog);
  const missing = checkDirectory(repo);
  const own = [
    ...missing,
    ...(cluster === undefined ? [] : await checkOwner(store, catalog, cluster)),
    ...found.checks,
  ];
  const checks = [...own, ...judged.map(({ check }) => check)];
  const { data: protection, findings } = checkedAnswer({ ...found, checks });
  const state = overallState(checks);
  const present = [...own, ...judged.flatMap(({ check, loss }) => (loss === undefined ? [check] : []))];
  const isWarned = present.some((check) => checkStatus(check) === 'warning');
  const verdict = state === 'ill' ? 'UNPROTECTED' : isWarned ? 'WARNING' : 'PROTECTED';
  const hasLostPoints = state !== 'ill' && judged.some(({ loss }) => loss === 'earlier points lost');
  const subject = hasLostPoints ? `${repo}, earlier points lost` : repo;
  return {
    data: { state, repository: repo, protection },
    findings,
    next: catalog.backups.length === 0 ? [] : [command('snapshot list', [], { repo })],
    screen: (style) => [
      ...head(style, verdict, subject, findKnownRecord(catalog)?.fork ?? findKnownRecord(catalog)?.product),
      ...protectionLines(protection, style),
    ],
  };
}

/** Adds the verdict on the backups to that on their cluster. */
export function withProtection<Data extends { state: string }>(
  own: Answer<Data>,
  backups: Answer<ProtectionReport>,
): Answer<Data & Omit<ProtectionReport, 'state'>> {
  const { state, ...data } = backups.data;
  return {
    ...own,
    data: { ...own.data, ...data, ...(state === 'ill' && { state }) },
    findings: [...(own.findings ?? []), ...(backups.findings ?? [])],
    screen: (style) => [...own.screen(style), '', ...backups.screen(style)],
  };
}

export function* protectionLines({ checks, needs }: Protection, style: Style): Lines {
  yield* checkRows(checks, style);
  if (needs.length > 0) yield '  Besides the repository, a restore needs:';
  for (const need of needs) yield* hang(style, '  - ', need);
}

/** Without this check, a mistyped path would only get the advice to start backups. */
function checkDirectory(repo: string): DoctorCheck[] {
  if (findObjectStoreScheme(repo) !== null || pathExists(repo)) return [];
  return [wrong('repository', `the directory ${path.resolve(repo)} does not exist`, 'Check --repo')];
}

/** A cluster that was restored from the backups is theirs before its first snapshot too. */
async function checkOwner(
  store: ObjectStore,
  catalog: Catalog,
  { kind, list }: ExaminedCluster,
): Promise<DoctorCheck[]> {
  const known = findKnownRecord(catalog);
  // A cluster that may not tell its id goes by the name of its product.
  const clusterId = list.clusterId === kind ? null : list.clusterId;
  const own = { product: kind, clusterId, members: list.members.map(({ id }) => id) };
  if (known === undefined || hasKnownIds(catalog, own)) return [];
  const { descents } = await readDescents(store);
  if (findDescents(catalog, descents, { ...own, index: list.commitIndex, revision: null }).length > 0) return [];
  const fix = 'Check --repo. If this cluster was restored from those backups, run snapshot save --repo on its hosts';
  return [wrong('repository', `it holds the backups of another cluster, of ${known.product}`, fix)];
}
