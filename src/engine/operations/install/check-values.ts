// Runs a product's comparison of values on a partial copy, at the pace that the caller can afford.
import { type CheckLink, NOTHING_COMPARED, type ValueCheck, type ValueComparison } from '../../disk/value-check.ts';
import { CorruptDataError } from '../../errors.ts';
import { ProtobufError } from '../../formats/protobuf.ts';
import type { PartialCopy } from '../../sites/data/partial-copy.ts';
import { AbsentBytesError } from '../../system/partial-file.ts';

const MIN_PIECE_BYTES = 256 * 1024;
const MAX_PIECE_BYTES = 32 * 1024 ** 2;
/** Other calls to the host wait behind a piece, so it is short while they matter. */
const SHORT_PIECE_MS = 150;
const LONG_PIECE_MS = 2000;
/** A short piece is followed by a pause of this many times its length. */
const PAUSE_FACTOR = 7;

export interface Traffic {
  readonly elapsedMs: number;
  /** What has crossed the link, and the same after it was unpacked. */
  readonly linkBytes: number;
  readonly contentBytes: number;
}

/**
 * The part of "about a second" that a check has used. On a busy machine that second may pass before anything has arrived,
 * so the check also gets what a link of 20 Mbit/s carries in it, unless that takes four.
 */
export function shareOfSecond({ elapsedMs, linkBytes, contentBytes }: Traffic): number {
  const carried = Math.max(linkBytes / 2.5e6, contentBytes / 32e6);
  return Math.max(Math.min(elapsedMs / 1000, carried), elapsedMs / 4000);
}

export interface Pace {
  /** See `CheckLink.spent`. Without it, everything is compared. */
  readonly spend?: (traffic: Traffic) => number;
  /** Whether more urgent work shares the link and the processors. */
  readonly isYielding?: () => boolean;
  /** Waits for at most this long after a piece, while the check is yielding. */
  readonly pause?: (ms: number) => Promise<unknown>;
  /** Is called before each piece, and may end the check by throwing. */
  readonly onPiece?: (traffic: Traffic) => void;
}

/** @throws {HostError | UnreadableError} If the files cannot be fetched. */
export async function checkValues(copy: PartialCopy, check: ValueCheck, pace: Pace = {}): Promise<ValueComparison> {
  const compare = await check.load();
  try {
    return await compare(copy.directory, new PacedLink(copy, pace));
  } catch (error) {
    // The details may quote the data.
    if (error instanceof ProtobufError) return { ...NOTHING_COMPARED, damage: 'a record cannot be decoded' };
    if (error instanceof CorruptDataError) return { ...NOTHING_COMPARED, damage: error.message };
    throw error;
  }
}

class PacedLink implements CheckLink {
  pieceBytes = MIN_PIECE_BYTES;
  private readonly beganAt = performance.now();
  private linkBytes = 0;
  private contentBytes = 0;

  constructor(
    private readonly copy: PartialCopy,
    private readonly pace: Pace,
  ) {}

  get spent(): number {
    return this.pace.spend?.(this.traffic) ?? 0;
  }

  private get traffic(): Traffic {
    const { linkBytes, contentBytes } = this;
    return { elapsedMs: performance.now() - this.beganAt, linkBytes, contentBytes };
  }

  async fetch(): Promise<void> {
    const { spend, isYielding, pause, onPiece } = this.pace;
    while (this.copy.isWanting) {
      onPiece?.(this.traffic);
      const began = performance.now();
      const { linkBytes, contentBytes } = await this.copy.fetchPiece(2 * this.pieceBytes);
      const tookMs = Math.max(1, performance.now() - began);
      this.linkBytes += linkBytes;
      this.contentBytes += contentBytes;
      const isShort = spend !== undefined || isYielding?.() === true;
      const fitting = (contentBytes * (isShort ? SHORT_PIECE_MS : LONG_PIECE_MS)) / tookMs;
      // Little crosses the link for data that packs well, so the time of such a piece is that of the call itself.
      const wished = Math.max(fitting, (contentBytes * MIN_PIECE_BYTES) / Math.max(1, linkBytes));
      if (contentBytes >= this.pieceBytes / 2)
        this.pieceBytes = Math.ceil(Math.max(MIN_PIECE_BYTES, Math.min(wished, 4 * this.pieceBytes, MAX_PIECE_BYTES)));
      if (isYielding?.() === true) await pause?.(PAUSE_FACTOR * tookMs);
    }
  }

  async readEach<T>(readers: readonly (() => T)[]): Promise<T[]> {
    const results: T[] = [];
    for (let open = [...readers.entries()]; open.length > 0;) {
      await this.fetch();
      open = open.filter(([at, read]) => {
        try {
          results[at] = read();
          return false;
        } catch (error) {
          if (error instanceof AbsentBytesError && this.copy.isWanting) return true;
          throw error;
        }
      });
    }
    return results;
  }
}
