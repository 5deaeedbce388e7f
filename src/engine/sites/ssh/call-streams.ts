// A request and its input are sent without waiting for the session, which saves a round trip. If sshd then refuses the
// session, the next one needs the same input, and an output that has not been ended.
import { Transform, type Writable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import type { HostRunOptions } from '../host.ts';

/** Far more than the pipe to ssh holds. An ssh that has taken this much has a session. */
const MAX_KEPT_BYTES = 4 * 1024 ** 2;

type Streams = Pick<HostRunOptions, 'input' | 'output'>;
type Chunk = Promise<IteratorResult<Uint8Array>>;

/** The input and the output of one call, for each of its attempts to get a session. */
export class CallStreams {
  private readonly source: AsyncIterator<Uint8Array> | Iterator<Uint8Array> | undefined;
  /** The beginning of the input, or null once the call is known to have a session. */
  private kept: Chunk[] | null = [];
  private attempts = 0;
  private relay: Transform | undefined;
  private delivery: Promise<void> | undefined;

  constructor(private readonly streams: Streams) {
    const { input } = streams;
    this.source = input && (Symbol.asyncIterator in input ? input[Symbol.asyncIterator]() : input[Symbol.iterator]());
  }

  get canRepeat(): boolean {
    return this.kept !== null && this.delivery === undefined;
  }

  /** Returns the streams for the next attempt. */
  begin(): Streams {
    const { input, output } = this.streams;
    this.attempts += 1;
    this.relay = output && this.relayTo(output);
    return { ...(input && { input: this.read(this.attempts) }), ...(this.relay && { output: this.relay }) };
  }

  /** Ends the output after the last attempt, and waits until it has taken everything. */
  async finish(): Promise<void> {
    if (this.streams.output !== undefined) await this.deliverTo(this.streams.output);
  }

  /** Lets go of an input that the script has not read to its end. */
  close(): void {
    this.attempts += 1;
    this.kept = null;
    Promise.resolve(this.source?.return?.()).catch(() => undefined);
  }

  private async *read(attempt: number): AsyncGenerator<Uint8Array> {
    for (let at = 0, bytes = 0; attempt === this.attempts && this.source !== undefined; at += 1) {
      const chunk = this.kept?.[at] ?? Promise.resolve(this.source.next());
      // The first chunk may be of any size, and one more is read before a full pipe is noticed.
      const hasSession = this.delivery !== undefined || (bytes > MAX_KEPT_BYTES && at > 2);
      if (hasSession && at === this.kept?.length) this.kept = null;
      if (this.kept !== null) this.kept[at] = chunk;
      const next = await chunk;
      if (next.done === true) return;
      bytes += next.value.length;
      yield next.value;
    }
  }

  private relayTo(output: Writable): Transform {
    return new Transform({
      transform: (chunk: Buffer, _encoding, done) => {
        // A failure reaches the script through the relay.
        if (this.delivery === undefined) this.deliverTo(output).catch(() => undefined);
        done(null, chunk);
      },
    });
  }

  private deliverTo(output: Writable): Promise<void> {
    return (this.delivery ??= pipeline(this.relay as Transform, output));
  }
}
