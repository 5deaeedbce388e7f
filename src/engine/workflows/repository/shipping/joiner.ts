import { RefusedError } from '../../../errors.ts';
import type { LogIndex } from '../../../model/raft.ts';
import { recordDamage } from '../damage.ts';
import { encryptTo } from '../encryption.ts';
import { JOINED_BYTES, JOINED_SEGMENTS, joinSegments } from '../join.ts';
import type { ObjectStore } from '../object-store.ts';
import { Background } from './background.ts';
import type { PlainSegments } from './plain-segments.ts';
import type { Problem, ShipperEvent } from './shipper.ts';
import type { OpenHistory } from './states.ts';

/** Joins segments beside the shipping. */
export class Joiner {
  readonly background = new Background();
  private segments = 0;
  private bytes = 0;
  /** Where the last joined object of a history begins. Nothing before it is listed again. */
  private place: { readonly history: string; readonly from: LogIndex } | null = null;
  private mayRemove = true;
  private problem: Problem | null = null;

  constructor(
    private readonly store: ObjectStore,
    private readonly isWanted: () => boolean,
    private readonly plain: PlainSegments,
    private readonly groupSize = JOINED_SEGMENTS,
  ) {}

  /** A log that is resumed may have segments left from an earlier shipper. */
  note(event: ShipperEvent, history: OpenHistory | null): void {
    if (event.event === 'shipped') {
      this.segments += 1;
      this.bytes += event.bytes;
    }
    const isDue = event.event === 'resumed' || this.segments >= this.groupSize || this.bytes >= JOINED_BYTES;
    if (!isDue || history === null || this.background.work !== null) return;
    this.segments = 0;
    this.bytes = 0;
    this.background.start(() => this.join(history));
  }

  takeProblem(): Problem | null {
    const [failure, { problem }] = [this.background.takeFailure(), this];
    this.problem = null;
    if (failure === null) return problem;
    return {
      message: `old segments could not be joined or removed: ${failure.message}`,
      hint: 'Nothing is lost, and shipping goes on. snapshot prune joins and removes them too',
    };
  }

  private async join({ name: history, joinedFrom = 0, base }: OpenHistory): Promise<void> {
    const { store, groupSize, isWanted, mayRemove } = this;
    const from = Math.max(joinedFrom, this.place?.history === history ? this.place.from : 0);
    const plain = { contents: this.plain.contents, encrypt: await encryptTo(base.recipients) };
    const options = { from: { lasting: from, recent: from }, groupSize, isWanted, mayRemove, plain };
    const { lastFrom, damaged, removalFailure } = await joinSegments(store, history, options);
    await recordDamage(store, { damaged });
    if (removalFailure !== null && !(removalFailure instanceof RefusedError)) throw removalFailure;
    this.place = { history, from: lastFrom };
    if (removalFailure === null) return;
    this.mayRemove = false;
    this.problem = {
      message: `the repository does not let this shipper delete, so segments stay after they were joined: ${removalFailure.reason}`,
      hint: 'That is expected in a protected bucket. Run snapshot prune regularly with credentials that may delete',
    };
  }
}
