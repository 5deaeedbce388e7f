import crypto from 'node:crypto';
import { CorruptDataError, InspectorError } from '../../errors.ts';
import { BoltFile } from '../../formats/bbolt/file.ts';
import { FileSource } from '../../system/file-source.ts';
import { unlessThrown } from '../../system/or-else.ts';

/** Distinguishes the cluster of a snapshot from another one whose members have the same names. */
export interface SnapshotOrigin {
  readonly clusterId?: string;
  readonly machine?: string;
  /** The hash over the log up to the last entry in the snapshot. */
  readonly chainHash?: string;
  /** Changes with the keys that unseal the snapshot, and reveals nothing about them. */
  readonly sealId?: string;
  /** The addresses of the members. */
  readonly addresses?: readonly string[];
  /** Hashes of the state are comparable only if this is equal. */
  readonly compactRevision?: number;
  /** Compares samples of the content with the state file in a member's data directory. */
  readonly compareWithMember?: (directory: string) => Sameness;
  /** Set if equal member ids prove nothing, so that only the content can identify the cluster. */
  readonly contentProof?: {
    readonly stateFile: string;
    /** Compares samples of the content with a snapshot that a running cluster sends. */
    readonly compareWithSnapshot: (chunks: AsyncIterable<Uint8Array>) => Promise<Sameness>;
  };
}

/** Null if the two have no key in common. */
export type Sameness = 'same' | 'other' | null;

/** Digests of stored values that do not change within one cluster, by their keys as latin1 text. */
export type Samples = Map<string, string>;

/** Reads the same keys from a bucket of a bbolt file. The result is empty if the file is missing or damaged. */
export function readStoredSamples(file: string | undefined, name: string, wanted: Samples): Samples {
  if (file === undefined) return new Map();
  try {
    using source = FileSource.open(file);
    const bucket = BoltFile.open(source).bucket(name);
    return new Map(
      [...wanted.keys()].flatMap((key) => {
        const value = bucket?.get(Buffer.from(key, 'latin1')) ?? null;
        return value === null ? [] : [[key, sampleDigest(value)] as const];
      }),
    );
  } catch (error) {
    if (error instanceof InspectorError) return new Map();
    throw error;
  }
}

export function sampleDigest(value: Uint8Array): string {
  return crypto.createHash('sha256').update(value).digest('hex');
}

/** The top-level buckets of a bbolt file, which show the program that wrote it. Null if the file is damaged. */
export function readBucketNames(source: FileSource): string[] | null {
  return unlessThrown(CorruptDataError, () => BoltFile.open(source).bucketNames(), null);
}
