// What the snapshot commands do and show for a repository.
import { unlessFailed } from '../../engine/live/failures.ts';
import { readDescents } from '../../engine/workflows/repository/descent.ts';
import { refuseRewound } from '../../engine/workflows/repository/rewound.ts';
import { UNCONFIRMED } from '../../engine/disk/snapshots/check-list.ts';
import { EXIT } from '../../engine/errors.ts';
import { command, placeholder } from '../../engine/model/command.ts';
import { type Finding, finding } from '../../engine/model/finding.ts';
import { asSentence, counted, showDuration, showSize, showTime } from '../../engine/model/measure-words.ts';
import { readExistingCatalog } from '../../engine/workflows/repository/catalog.ts';
import { openRepository } from '../../engine/workflows/repository/open.ts';
import { newAttempt } from '../../engine/workflows/repository/attempts/attempt.ts';
import { Recorder } from '../../engine/workflows/repository/attempts/recorder.ts';
import { type Catalog, isFuture, isUsable } from '../../engine/workflows/repository/history/types.ts';
import { listAdvisedFindings } from '../../engine/workflows/repository/protection/losses.ts';
import { type Protection, readProtection } from '../../engine/workflows/repository/protection/status.ts';
import type { SnapshotRecord } from '../../engine/workflows/repository/record.ts';
import { fetchWholeBackup, type FetchedBackup, type FetchOptions } from '../../engine/workflows/repository/fetch.ts';
import { type RepositoryVerification, verifyRepository } from '../../engine/workflows/repository/verify.ts';
import type { Answer } from '../frame/base-command.ts';
import { findingLines, head, paragraphs, shortTable, table } from '../render/screen.ts';
import type { Lines, Style } from '../render/style.ts';
import { checkedAnswer } from '../render/doctor.ts';
import { protectionLines } from './protection.ts';

/** Every entry in it can be restored. A snapshot without a log is a range of one moment. */
interface RestorableRange {
  from: string;
  to: string;
  firstIndex: number;
  lastIndex: number;
  clusterId: string | null;
  timeline: number;
  /** When its last entry was first seen. Set only if nothing proves that the backup is complete after `to`. */
  seenAt?: string;
}

export interface RepositoryData {
  repository: string;
  /** The newest first. */
  ranges: RestorableRange[];
  snapshots: SnapshotRecord[];
  protection?: Protection;
  verified?: Omit<RepositoryVerification, 'findings' | 'catalog'>;
}

/** @throws {RewoundError} */
export async function fetchFrom(location: string, options: FetchOptions): Promise<FetchedBackup> {
  const store = await openRepository(location);
  const fetched = await fetchWholeBackup(store, options);
  const refusal = refuseRewound(fetched, (await unlessFailed(readDescents(store)))?.descents ?? [], options);
  if (refusal !== null) throw refusal;
  return fetched;
}

export async function listRepository(repo: string): Promise<Answer<RepositoryData>> {
  const store = await openRepository(repo);
  const catalog = await readExistingCatalog(store);
  const data = {
    ...describeCatalog(repo, catalog),
    protection: checkedAnswer(await readProtection(store, catalog)).data,
  };
  const findings = listAdvisedFindings(catalog);
  return {
    data,
    findings,
    next: [command('snapshot verify', [], { repo })],
    screen: (style) => repositoryLines(isDamaged(findings) ? 'DAMAGED' : 'BACKUPS', data, findings, style),
  };
}

export async function checkRepository(
  repo: string,
  options: FetchOptions,
  { tool, maxAgeMs = Infinity }: { tool: string; maxAgeMs: number | undefined },
): Promise<Answer<RepositoryData>> {
  const store = await openRepository(repo);
  const recorder = new Recorder(store, newAttempt('verification', 'manual', tool));
  const { catalog, findings, ...verified } = await verifyRepository(store, recorder, options);
  findings.push(...recorder.findings);
  const newestMs = catalog.timelines.flatMap(({ ranges }) => ranges)[0]?.to.atMs ?? 0;
  const ageMs = catalog.nowMs - newestMs;
  const isUnconfirmed = ageMs <= maxAgeMs && catalog.nowMs - findConfirmedMs(catalog) > maxAgeMs;
  const isAgeUnknown = isUnconfirmed || (maxAgeMs !== Infinity && isFuture(newestMs, catalog.nowMs));
  if (isUnconfirmed) {
    const fix = 'Take another snapshot when the cluster has a leader';
    findings.push(finding(UNCONFIRMED, 'warn', 'no majority has confirmed the recent snapshots', { fix }));
  }
  const verdict = isDamaged(findings) ? 'BAD' : verified.undecrypted > 0 || isAgeUnknown ? 'UNVERIFIABLE' : 'VERIFIED';
  if (ageMs > maxAgeMs)
    findings.push(
      finding('snapshot-too-old', 'warn', `the newest state that can be restored is ${showDuration(ageMs)} old`),
    );
  const data = { ...describeCatalog(repo, catalog), verified };
  const identity = options.identity ?? (verified.undecrypted > 0 ? placeholder('file') : undefined);
  return {
    data,
    findings,
    exits: [
      ...(ageMs > maxAgeMs ? [EXIT['objective-missed']] : []),
      ...(verified.undecrypted > 0 || isAgeUnknown ? [EXIT.unverifiable] : []),
    ],
    next: verdict === 'BAD' ? [] : [command('snapshot rehearse', [], { repo, identity })],
    screen: (style) => repositoryLines(verdict, data, findings, style),
  };
}

/** The last time at which a majority vouches for a state that the repository holds. */
function findConfirmedMs({ backups }: Catalog): number {
  const confirmed = backups.filter(
    (backup) => isUsable(backup) && (backup.record.completeAt !== null || backup.lastIndex > backup.record.index),
  );
  return confirmed.reduce((latest, { lastMs, seenMs }) => Math.max(latest, lastMs, seenMs), 0);
}

function isDamaged(findings: readonly Finding[]): boolean {
  return findings.some(({ severity }) => severity === 'error');
}

function describeCatalog(repository: string, { timelines, backups }: Catalog): RepositoryData {
  const iso = (atMs: number): string => new Date(atMs).toISOString();
  return {
    repository,
    ranges: timelines.flatMap(({ number: timeline, ranges }) =>
      ranges.map(({ from, to, seenMs, clusterId }) => ({
        from: iso(from.atMs),
        to: iso(to.atMs),
        firstIndex: from.index,
        lastIndex: to.index,
        clusterId,
        timeline,
        ...(seenMs !== undefined && { seenAt: iso(seenMs) }),
      })),
    ),
    snapshots: backups.flatMap(({ record, defect, timeline }) =>
      defect === 'no-record' ? [] : [{ ...record, timeline }],
    ),
  };
}

function* repositoryLines(verdict: string, data: RepositoryData, findings: readonly Finding[], style: Style): Lines {
  const { repository, ranges, snapshots, protection, verified } = data;
  const keyChanges = findings.filter(({ rule }) => rule === 'unseal-keys-changed');
  const hasTimelines = new Set([...ranges, ...snapshots].map(({ timeline }) => timeline)).size > 1;
  yield* head(
    style,
    verdict,
    repository,
    `${snapshots[0]?.fork ?? snapshots[0]?.product}  ${counted(snapshots.length, 'snapshot')}`,
  );
  yield* table(style, ranges, [
    { header: 'RESTORABLE FROM', cell: ({ from }) => showTime(from, 'up') },
    { header: 'TO', cell: ({ from, to }) => (from === to ? 'only that moment' : showTime(to, 'up')) },
    {
      header: 'UNPROVEN TO',
      cell: ({ seenAt }) => (seenAt === undefined ? null : showTime(seenAt)),
      when: ranges.some(({ seenAt }) => seenAt !== undefined),
    },
    { header: 'ENTRIES', cell: ({ firstIndex, lastIndex }) => [...new Set([firstIndex, lastIndex])].join('-') },
    { header: 'TIMELINE', cell: ({ timeline }) => timeline, when: hasTimelines },
    { header: 'CLUSTER', cell: ({ clusterId }) => clusterId, drop: 1 },
  ]);
  yield '';
  yield* shortTable(style, snapshots, [
    { header: 'SNAPSHOT TAKEN', cell: ({ takenAt }) => showTime(takenAt, 'up') },
    { header: 'ENTRY', cell: ({ index }) => index },
    { header: 'TIMELINE', cell: ({ timeline = null }) => timeline, when: hasTimelines },
    { header: 'SIZE', cell: ({ bytes }) => showSize(bytes), align: 'right' },
    { header: 'OBJECT', cell: ({ object }) => object, drop: 1 },
  ]);
  if (protection !== undefined) yield* ['', ...protectionLines(protection, style)];
  if (verified !== undefined)
    yield* paragraphs(style, [
      ['keys', keyChanges.map(({ message }) => asSentence(message, []))],
      ['read', `${counted(verified.snapshots, 'snapshot')} and ${counted(verified.segments, 'log segment')}`],
      [
        'encrypted',
        verified.undecrypted === 0
          ? null
          : `Only the checksums of ${counted(verified.undecrypted, 'object')} were checked. To check their content, add --identity`,
      ],
    ]);
  yield* findingLines(
    findings.filter((each) => !keyChanges.includes(each)),
    style,
  );
}
