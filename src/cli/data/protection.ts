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
import { findKnownRecord } from '../../engine/workflows/repository/history/admission.ts';
import { isStranger } from '../../engine/workflows/repository/history/placement.ts';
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
  const own = [...missing, ...(cluster === undefined ? [] : checkOwner(catalog, cluster)), ...found.checks];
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

function checkOwner(catalog: Catalog, { kind, list }: ExaminedCluster): DoctorCheck[] {
  const known = findKnownRecord(catalog);
  const members = list.members.map(({ id }) => id);
  const own = {
    product: kind,
    clusterId: list.clusterId,
    members,
    addresses: list.members.flatMap(({ addresses }) => addresses),
  };
  if (known === undefined || !isStranger(own, known)) return [];
  return [wrong('repository', `it holds the backups of another cluster, of ${known.product}`, 'Check --repo')];
}
