// Asks a host about large files without fetching them.
import crypto from 'node:crypto';
import { type ByteRange, PARTIAL_BLOCK_BYTES, readRange } from '../../system/partial-file.ts';
import { shellScript } from '../../system/shell-script.ts';
import { scriptError } from './call.ts';
import { hashOnHost } from './differences.ts';
import type { HostEntry, Listing } from './listing.ts';
import { type FileRange, splitRange } from './read-ranges.ts';

/** The end of a file's content is found to this precision. */
const PROBE_BYTES = 16 * PARTIAL_BLOCK_BYTES;
/** A change of one page costs the fetching of this much. */
const COMPARED_BYTES = 128 * 1024;
/** Confirmed ranges are held in memory, so no more than this many are asked about. */
const MAX_COMPARED = 256;

/**
 * Servers reserve space in their files, which need not be fetched. A file without a result counts as full.
 * @param guess Where the content has ended before, which the host tries first.
 */
export async function findContentEnds(
  listing: Listing,
  files: readonly HostEntry[],
  guess: (file: HostEntry) => number | undefined,
): Promise<Map<HostEntry, number>> {
  const blocks = (bytes: number): string => String(Math.ceil(bytes / PROBE_BYTES));
  const answers = await probe(
    listing,
    files.map((file) => ['end', blocks(file.bytes), file.source, blocks(guess(file) ?? file.bytes)]),
  );
  const ends = new Map<HostEntry, number>();
  for (const [at, file] of files.entries())
    if (/^\d+$/.test(answers[at] ?? '')) ends.set(file, Math.min(file.bytes, Number(answers[at]) * PROBE_BYTES));
  return ends;
}

/** The ranges of a file that were fetched earlier, and the file on this machine that holds them. */
export interface HeldRanges {
  readonly file: HostEntry;
  readonly local: string;
  readonly ranges: readonly ByteRange[];
}

/** Returns the pieces whose content is still the same on the host. Times and sizes would not prove that. */
export async function confirmRanges(
  listing: Listing,
  held: readonly HeldRanges[],
): Promise<(FileRange & { readonly content: Buffer })[]> {
  const pieces = held
    .flatMap(({ file, local, ranges }) =>
      ranges
        .flatMap(([from, to]) =>
          splitRange({ file, offset: from, bytes: Math.min(to, file.bytes) - from }, COMPARED_BYTES),
        )
        .map((piece) => ({ ...piece, local })),
    )
    .slice(0, MAX_COMPARED);
  const digests = await hashOnHost(listing, pieces, PARTIAL_BLOCK_BYTES);
  return pieces
    .map((piece) => ({ ...piece, content: readRange(piece.local, [piece.offset, piece.offset + piece.bytes]) }))
    .filter(
      ({ content, bytes }, at) =>
        content.length === bytes && crypto.hash(listing.hasher.algorithm, content) === digests[at],
    );
}

export async function probe({ data }: Listing, questions: readonly string[][]): Promise<string[]> {
  if (questions.length === 0) return [];
  const inputText = questions.map((fields) => `${fields.join('\t')}\n`).join('');
  const result = await data.host.run(shellScript('sites/data/shell/probe-files.sh'), [String(PROBE_BYTES)], {
    inputText,
  });
  const answers = result.stdout.split('\n').slice(0, -1);
  if (result.code !== 0 || answers.length !== questions.length) throw scriptError(data, result, 'read');
  return answers;
}
