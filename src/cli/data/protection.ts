// What `doctor --repo` and `snapshot list --repo` say about the protection of a cluster.
import path from 'node:path';
import { findObjectStoreScheme } from '../../engine/model/repository-location.ts';
import { pathExists } from '../../engine/system/permission.ts';
import type { MemberList } from '../../engine/live/member-list.ts';
import { unlessFailed } from '../../engine/live/failures.ts';
import { showList } from '../../engine/model/measure-words.ts';
import { findRepositoriesBelow } from '../../engine/workflows/repository/below.ts';
import { command, commandText, placeholder, suggestAlso } from '../../engine/model/command.ts';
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
import { checkedAnswer, checkRows, foldedRows, isWorse, type Verdict } from '../render/doctor.ts';
import { hang, head } from '../render/screen.ts';
import type { Lines, Style } from '../render/style.ts';

export interface ProtectionReport {
  state: ReturnType<typeof overallState>;
  repository: string;
  protection: Protection;
}

export interface ExaminedCluster {
  readonly kind: string;
  readonly list: MemberList;
  readonly sighting?: Sighting | null;
}

interface OpenedBackups {
  readonly store: ObjectStore;
  readonly catalog: Catalog;
}

export async function openBackups(repo: string): Promise<OpenedBackups> {
  const store = await openRepository(repo);
  return { store, catalog: await readCatalog(store) };
}

/** @param cluster If it is given, the backups have to be its own. */
export async function judgeBackups(
  { store, catalog }: OpenedBackups,
  maxAgeMs: number | undefined,
  cluster: ExaminedCluster | undefined,
) {
  const [found, ofPlace, ofOwner] = await Promise.all([
    readProtection(store, catalog, maxAgeMs, cluster?.sighting),
    catalog.backups.length === 0 ? checkPlace(store) : [],
    cluster === undefined ? [] : checkOwner(store, catalog, cluster),
  ]);
  const judged = checkFindings(catalog);
  // Advice on starting backups would lead to the wrong place.
  const own = ofPlace.some(({ isBelow }) => isBelow) ? [] : found.checks;
  const before = [...ofPlace.map(({ check }) => check), ...ofOwner, ...own];
  const known = findKnownRecord(catalog);
  return {
    protection: { ...found, checks: [...before, ...judged.map(({ check }) => check)] },
    /** The checks without those of earlier points that are lost. */
    present: [...before, ...judged.flatMap(({ check, loss }) => (loss === undefined ? [check] : []))],
    hasLostPoints: judged.some(({ loss }) => loss === 'earlier points lost'),
    product: known?.fork ?? known?.product ?? null,
  };
}

export type ProtectionAnswer = Answer<ProtectionReport> & { readonly verdict: Verdict };

export async function examineRepository(
  { repo, maxAgeMs }: { repo: string; maxAgeMs: number | undefined },
  cluster?: ExaminedCluster,
): Promise<ProtectionAnswer> {
  const opened = await openBackups(repo);
  const { backups } = opened.catalog;
  if (backups.some(({ record }) => record.recipients.length > 0)) suggestAlso('identity', placeholder('file'));
  const { protection, present, hasLostPoints, product } = await judgeBackups(opened, maxAgeMs, cluster);
  const { data, findings } = checkedAnswer(protection);
  const state = overallState(protection.checks);
  const isWarned = present.some((check) => checkStatus(check) === 'warning');
  const verdict = state === 'ill' ? 'UNPROTECTED' : isWarned ? 'WARNING' : 'PROTECTED';
  const subject = state !== 'ill' && hasLostPoints ? `${repo}, earlier points lost` : repo;
  // Beside a cluster that has a leader, nobody is about to restore.
  const needsKeys = cluster?.list.leader == null;
  return {
    verdict,
    data: { state, repository: repo, protection: data },
    findings,
    next: backups.length === 0 ? [] : [command('snapshot list', [], { repo })],
    screen: (style) => [
      ...head(style, verdict, subject, product ?? ''),
      ...foldedRows(protection.checks, style, ['backup', 'restore']),
      ...(needsKeys || style.verbose ? needsLines(protection, style) : []),
    ],
  };
}

/** Adds the verdict on the backups to that on their cluster. The worse of the two comes first. */
export function withProtection<Data extends { state: string }>(
  own: Answer<Data> & { readonly verdict: Verdict },
  backups: ProtectionAnswer,
): Answer<Data & Omit<ProtectionReport, 'state'>> {
  const { state, ...data } = backups.data;
  const [first, second] = isWorse(backups.verdict, own.verdict) ? [backups, own] : [own, backups];
  return {
    ...own,
    data: { ...own.data, ...data, ...(state === 'ill' && { state }) },
    findings: [...(own.findings ?? []), ...(backups.findings ?? [])],
    screen: (style) => [...first.screen(style), '', ...second.screen(style)],
  };
}

export function* protectionLines(protection: Protection, style: Style): Lines {
  yield* checkRows(protection.checks, style);
  yield* needsLines(protection, style);
}

function* needsLines({ needs }: Protection, style: Style): Lines {
  if (needs.length > 0) yield '  Besides the repository, a restore needs:';
  for (const need of needs) yield* hang(style, '  - ', need);
}

/** Without this check, a wrong place would only get the advice to start backups. */
async function checkPlace(store: ObjectStore): Promise<{ check: DoctorCheck; isBelow?: true }[]> {
  const repo = store.location;
  if (findObjectStoreScheme(repo) === null && !pathExists(repo))
    return [{ check: wrong('repository', `the directory ${path.resolve(repo)} does not exist`, 'Check --repo') }];
  const below = ((await unlessFailed(findRepositoriesBelow(store))) ?? []).map(
    (name) => `${repo.replace(/\/$/, '')}/${name}`,
  );
  if (below.length === 0) return [];
  const fix = `Name one of them, as in ${commandText('doctor', [], { repo: below[0] })}. With a profile for each, status shows them all`;
  return [{ check: wrong('repository', `it is no repository, but holds ${showList(below)}`, fix), isBelow: true }];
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
