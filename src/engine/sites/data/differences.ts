// Finds the blocks in which a copy differs from the files on a host, by comparing digests.
import crypto from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { REAL_FILES as ops } from '../../system/file-ops.ts';
import { shellScript } from '../../system/shell-script.ts';
import { scriptError } from './call.ts';
import type { HostEntry, Listing } from './listing.ts';
import { type FileRange, splitRange } from './read-ranges.ts';
import { isMainFile } from './shape.ts';

/** Whole files are compared and fetched in blocks of this size. */
export const BLOCK_BYTES = 1 << 20;
const SPAN_BYTES = 8 * BLOCK_BYTES;
export const ZEROS = Buffer.alloc(SPAN_BYTES);

/** A range that differs here, with its digest on the host if that was computed. */
export type DifferingRange = FileRange & { readonly digest: string | null };

interface Differences {
  readonly blocks: readonly DifferingRange[];
  /** The spans whose blocks have no digests of their own, so that they can be checked only after they have arrived. */
  readonly fullSpans: readonly DifferingRange[];
}

type Digest = (content: Buffer) => string;

/** Each digest costs the host two processes, so spans are compared before their blocks. */
export async function findDifferences(
  listing: Listing,
  files: readonly HostEntry[],
  copy: string,
  digest: Digest,
): Promise<Differences> {
  // In a file that consists mostly of holes, any span may hold more zeros than data.
  const isNew = ({ path: below, bytes, allocatedBytes }: HostEntry): boolean =>
    2 * allocatedBytes >= bytes && ops.facts(path.join(copy, below)) === null;
  // A database that is in use and has no copy yet is needed up to the hole at its end, and is verified once the server
  // has stopped.
  const isNeeded = ({ file, offset, bytes }: FileRange): boolean =>
    listing.user !== null && isMainFile(file.path) && offset + bytes <= file.allocatedBytes && isNew(file);
  const all = files.flatMap((file) => splitRange({ file, offset: 0, bytes: file.bytes }, SPAN_BYTES));
  const needed = all.filter(isNeeded);
  const hashed = all.filter((span) => !isNeeded(span));
  const spans = await compare(listing, hashed, copy, digest);
  // The zeros of a preallocated file begin in the last span that holds anything.
  const isFull = (span: FileRange, next: FileRange | undefined): boolean =>
    next?.file === span.file && next.offset === span.offset + SPAN_BYTES && isNew(span.file);
  const full = new Set(spans.filter((span, at) => isFull(span, spans[at + 1])));
  const mixed = spans.filter((span) => !full.has(span) && span.bytes > BLOCK_BYTES);
  const unhashed = [...needed, ...full].flatMap((part) => splitRange(part, BLOCK_BYTES));
  const blocks: DifferingRange[] = [
    ...spans.filter((span) => span.bytes <= BLOCK_BYTES),
    ...unhashed.map((block) => ({ ...block, digest: null })),
    ...(await compare(
      listing,
      mixed.flatMap((span) => splitRange(span, BLOCK_BYTES)),
      copy,
      digest,
    )),
  ];
  return { blocks, fullSpans: [...full] };
}

async function compare(
  listing: Listing,
  parts: readonly FileRange[],
  copy: string,
  digest: Digest,
): Promise<DifferingRange[]> {
  if (parts.length === 0) return [];
  const [there, here] = await Promise.all([hashOnHost(listing, parts), hashHere(parts, copy, digest)]);
  return parts.map((part, at) => ({ ...part, digest: there[at] ?? '' })).filter((part, at) => part.digest !== here[at]);
}

/** Preallocated files consist mostly of zeros, whose digest is computed only once. */
export function digester({ hasher }: Listing): Digest {
  const ofZeros = new Map<number, string>();
  return (content) => {
    if (!content.equals(ZEROS.subarray(0, content.length))) return crypto.hash(hasher.algorithm, content);
    if (!ofZeros.has(content.length)) ofZeros.set(content.length, crypto.hash(hasher.algorithm, content));
    return ofZeros.get(content.length) ?? '';
  };
}

/** The offsets are multiples of `blockBytes`. */
export async function hashOnHost(
  { data, hasher }: Listing,
  parts: readonly FileRange[],
  blockBytes = BLOCK_BYTES,
): Promise<string[]> {
  if (parts.length === 0) return [];
  const lines = parts.map(
    ({ file, offset, bytes }) => `${offset / blockBytes}\t${Math.ceil(bytes / blockBytes)}\t${file.source}\n`,
  );
  const options = { inputText: lines.join(''), maxBytes: 140 * (parts.length + 1) };
  const result = await data.host.run(
    shellScript('sites/data/shell/hash-blocks.sh'),
    [hasher.program, String(blockBytes)],
    options,
  );
  const digests = result.stdout.match(/^[0-9a-f]{64,128}(?= )/gm) ?? [];
  if (result.code !== 0 || digests.length !== parts.length) throw scriptError(data, result, 'read');
  return digests;
}

/** What is missing here counts as zeros, which is what extending a file gives. */
export async function hashHere(parts: readonly FileRange[], copy: string, digest: Digest): Promise<string[]> {
  const digests: string[] = [];
  const buffer = Buffer.allocUnsafe(parts.reduce((most, { bytes }) => Math.max(most, bytes), 0));
  for (const { file, offset, bytes } of parts) {
    const local = path.join(copy, file.path);
    await using handle = ops.facts(local) === null ? null : await fs.promises.open(local);
    const read = (await handle?.read(buffer, 0, bytes, offset))?.bytesRead ?? 0;
    digests.push(digest(read === 0 ? ZEROS.subarray(0, bytes) : buffer.fill(0, read, bytes).subarray(0, bytes)));
  }
  return digests;
}
