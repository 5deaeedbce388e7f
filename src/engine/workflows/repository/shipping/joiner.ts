import { InspectorError } from '../../../errors.ts';
import { JOINED_BYTES, JOINED_SEGMENTS, joinSegments } from '../join.ts';
import type { ObjectStore } from '../object-store.ts';
import type { ShipperEvent } from './shipper.ts';

/** Joins segments beside the shipping. */
export class Joiner {
  /** Resolves when no segments are being joined. */
  work: Promise<void> | null = null;
  private segments = 0;
  private bytes = 0;
  private failure: { error: unknown } | null = null;

  constructor(
    private readonly store: ObjectStore,
    private readonly isWanted: () => boolean,
    private readonly groupSize = JOINED_SEGMENTS,
  ) {}

  /** A log that is resumed may have segments left from an earlier shipper. */
  note(event: ShipperEvent, history: string | undefined): void {
    if (event.event === 'shipped') {
      this.segments += 1;
      this.bytes += event.bytes;
    }
    const isDue = event.event === 'resumed' || this.segments >= this.groupSize || this.bytes >= JOINED_BYTES;
    if (!isDue || history === undefined || this.work !== null) return;
    this.segments = 0;
    this.bytes = 0;
    this.work = joinSegments(this.store, history, this.groupSize, this.isWanted)
      .then(
        () => undefined,
        (error: unknown) => void (this.failure = { error }),
      )
      .finally(() => (this.work = null));
  }

  takeProblem(): { message: string; hint: string } | null {
    const { failure } = this;
    this.failure = null;
    if (failure === null) return null;
    if (!(failure.error instanceof InspectorError)) throw failure.error;
    return {
      message: `old segments could not be joined or removed: ${failure.error.message}`,
      hint: 'Nothing is lost, and shipping goes on. Joining needs the right to delete objects, and snapshot prune does it too',
    };
  }
}
