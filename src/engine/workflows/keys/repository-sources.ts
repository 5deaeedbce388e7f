// Opens a backup repository as a source of keys. Only a command that was given a repository loads this file.
import { RefusedError } from '../../errors.ts';
import { chooseEnd, describeState } from '../../operations/replay/plan.ts';
import type { SourceOptions, Sources } from '../../operations/replay/sources.ts';
import { fetchState, fetchTimeline } from '../repository/fetch-timeline.ts';
import { type FetchOptions, requireNewest } from '../repository/fetch.ts';
import { openSourcesWithDamage, type SourcesWithDamage } from './damaged-sources.ts';
import { combineSources, type KeySources } from './key-sources.ts';

export interface RepositoryRequest extends Pick<
  FetchOptions,
  'identity' | 'timeline' | 'scratch' | 'until' | 'beforeMs'
> {
  readonly location: string;
  /** With `state`, only the snapshot and the log that lead to the target are read, as a restore reads them. */
  readonly scope: 'state' | 'timeline';
}

/** @throws {RefusedError} As `snapshot restore` does, if no source reaches the target. */
export async function openWithRepository(
  words: readonly string[],
  request: RepositoryRequest,
  options: SourceOptions,
): Promise<KeySources> {
  const others = await openSourcesWithDamage(words, options);
  if (request.scope === 'state')
    try {
      return await openState(others, request, options);
    } catch (error) {
      const isOutOfReach = error instanceof RefusedError && ['log-gap', 'snapshot-too-late'].includes(error.rule);
      if (!isOutOfReach || !holdsEntry(others, request.until)) throw error;
    }
  return combineSources(others, await fetchTimeline(request.location, { ...options, ...request }), options);
}

async function openState(
  others: SourcesWithDamage,
  request: RepositoryRequest,
  options: SourceOptions,
): Promise<KeySources> {
  const { members } = others;
  const repository = await fetchState(request.location, { ...options, ...request, hasOtherLogs: members.length > 0 });
  const sources = await combineSources(others, repository, options);
  const { stream, replayRules } = sources;
  const findings = [...sources.findings];
  const until = chooseEnd(stream, repository.snapshot, replayRules, request, findings);
  requireNewest(repository, until, request);
  const asOf = describeState({ ...repository, members }, stream, replayRules, until);
  return { ...sources, findings, target: { after: repository.snapshot.report.index ?? 0, until, asOf } };
}

/** Whether the other sources show an entry that the repository does not reach. */
function holdsEntry({ snapshots, members }: Sources, index: number | undefined): boolean {
  if (index === undefined) return false;
  return (
    snapshots.some(({ report }) => report.index === index) ||
    members.some(({ reading: { report } }) => report.log.firstIndex - 1 <= index && index <= report.log.lastIndex)
  );
}
