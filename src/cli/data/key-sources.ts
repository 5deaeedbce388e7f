// Opens the sources that the arguments and flags of a command for keys name.
import path from 'node:path';
import { UsageError } from '../../engine/errors.ts';
import { type Command, command, placeholder, type Word } from '../../engine/model/command.ts';
import { parsePlace } from '../../engine/sites/paths/place.ts';
import { type KeySources, NeedsServerError, openKeySources } from '../../engine/workflows/keys/key-sources.ts';
import type { RepositoryRequest } from '../../engine/workflows/keys/repository-sources.ts';
import { RepositoryAsSourceError } from '../../engine/operations/replay/repository-as-source.ts';
import type { SourceOptions } from '../../engine/operations/replay/sources.ts';
import type { Values } from '../flags/common.ts';
import { withPartialResult } from '../frame/failure.ts';
import { parseTime } from '../flags/time.ts';
import type { keyRepoFlags } from './flags.ts';

export interface KeySourceRequest {
  /** The snapshots, data directories and archives. */
  readonly words: readonly string[];
  readonly flags: Values<typeof keyRepoFlags> & { until?: number | undefined } & Partial<
      Record<'before' | 'prefix' | 'key' | 'value', string | undefined>
    >;
  readonly scope: RepositoryRequest['scope'];
  /** Builds the same command with other sources. It is suggested if one of the words names a repository. */
  readonly reword: (words: string[], flags: { repo: string; identity: Word | undefined }) => Command;
}

export async function openFromFlags(request: KeySourceRequest, options: SourceOptions): Promise<KeySources> {
  const { words, flags, scope } = request;
  const { repo: location, identity, timeline, scratch, until, before } = flags;
  if (location === undefined && words.length === 0)
    throw new UsageError('no source given', 'Name a snapshot or a data directory, or a repository with --repo');
  try {
    if (location === undefined) return await openKeySources(words, options);
    const beforeMs = before === undefined ? undefined : parseTime(before);
    const { openWithRepository } = await import('../../engine/workflows/keys/repository-sources.ts');
    return await openWithRepository(words, { location, identity, timeline, scratch, until, beforeMs, scope }, options);
  } catch (error) {
    if (error instanceof NeedsServerError) throw suggestCopy(error, request);
    throw error instanceof RepositoryAsSourceError ? suggestRepoFlag(error, request) : error;
  }
}

function suggestCopy(error: NeedsServerError, { flags }: KeySourceRequest): Error {
  const { repo, identity, timeline, until, before = until === undefined ? placeholder('time') : undefined } = flags;
  const snapshot = repo === undefined ? (error.snapshot ?? placeholder('snapshot')) : undefined;
  const unseal = error.product.server?.startsSealed === true ? placeholder('command') : undefined;
  const shared = { ...(repo !== undefined && { repo, identity, timeline, until, before }), 'unseal-command': unseal };
  const prefix = flags.prefix ?? flags.key ?? flags.value ?? placeholder('path');
  const next = [
    command('kv restore', [], { prefix, source: snapshot, ...shared, host: placeholder('hosts') }),
    command('snapshot rehearse', [snapshot], { ...shared, shell: true }),
  ];
  return withPartialResult(error, { data: null, next });
}

function suggestRepoFlag(error: RepositoryAsSourceError, { words, flags, reword }: KeySourceRequest): Error {
  const { given, repo, isEncrypted } = error;
  if (flags.repo !== undefined && path.resolve(flags.repo) !== path.resolve(repo))
    return new UsageError(`${given} is a second backup repository`, 'Read one repository at a time, with --repo');
  const others = words.filter((word) => parsePlace(word).path !== given);
  const identity = flags.identity ?? (isEncrypted ? placeholder('file') : undefined);
  return withPartialResult(error, { data: null, next: [reword(others, { repo, identity })] });
}
