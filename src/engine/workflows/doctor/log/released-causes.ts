// Scripts that were written for 0.3.0 look for `stopped` and `start-failed` among the causes of a message. Those ids are
// listed in the JSON, and decide nothing.
import { START_FAILED } from '../../../model/causes.ts';
import { Matcher } from '../../../model/matcher.ts';
import type { Cause, KnownMessage, LogRules, ReleasedMessage } from '../../../model/troubles.ts';
import type { LogRecord } from './records.ts';
import type { Vocabulary } from './vocabulary.ts';

const OF_SYSTEM = [
  'panic: ',
  'Failed at step',
  "Failed with result 'exit-code'",
  'Start request repeated too quickly',
].map((text): ReleasedMessage => ({ text, cause: START_FAILED }));

/** The records that have a released message, and none of today's. */
interface UnknownRecords extends ReleasedMessage {
  readonly count: number;
  readonly last: LogRecord;
}

/** Collects the released messages of one log. */
export class ReleasedMessages {
  private readonly matcher: Matcher<ReleasedMessage>;
  private readonly ofKnown = new Map<KnownMessage, Set<Cause>>();
  private readonly ofUnknown = new Map<ReleasedMessage, UnknownRecords>();

  constructor(
    private readonly products: readonly LogRules[],
    private readonly vocabulary: Vocabulary,
  ) {
    this.matcher = new Matcher([...OF_SYSTEM, ...products.flatMap(({ released }) => released?.messages ?? [])]);
  }

  get unknown(): UnknownRecords[] {
    return [...this.ofUnknown.values()];
  }

  /** The released causes of the records that have one of today's messages. */
  causesOf(message: KnownMessage): Cause[] {
    return [...(this.ofKnown.get(message) ?? [])];
  }

  add(record: LogRecord): void {
    // The matcher skips spaces and quotes, which counted in 0.3.0.
    const found = this.matcher
      .find(record.text)
      .filter(({ text }) => record.text.toLowerCase().includes(text.toLowerCase()));
    const [first] = found;
    if (first === undefined) return;
    const { message } = this.vocabulary.interpret(record);
    if (message !== null)
      this.ofKnown.set(message, new Set([...this.causesOf(message), ...found.map(({ cause }) => cause)]));
    else if (!this.products.some(({ released }) => released?.ignores?.test(record.text)))
      this.ofUnknown.set(first, { ...first, count: (this.ofUnknown.get(first)?.count ?? 0) + 1, last: record });
  }
}
