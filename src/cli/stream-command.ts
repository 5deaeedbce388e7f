import { BaseCommand } from './base-command.ts';

/** A command that streams output until it is stopped. Ctrl-C is its normal end. */
export abstract class StreamCommand<T> extends BaseCommand<T> {
  private readonly stopping = new AbortController();

  /** Aborted by Ctrl-C, and by whatever else ends the stream. */
  protected get stopped(): AbortSignal {
    return this.stopping.signal;
  }

  protected stop(): void {
    this.stopping.abort();
  }

  /** Lets the stream run until `--timeout`, if that was given. */
  protected stopAtTimeout(): void {
    const { timeout } = this.globals;
    if (timeout !== undefined) setTimeout(() => this.stop(), timeout).unref();
  }

  /** A stream that was told to stop may still wait for a call that hangs. */
  protected override answerTimeout(): void {
    if (this.stopped.aborted) process.exit(0);
    super.answerTimeout();
  }

  protected override answerInterrupts(): () => void {
    let times = 0;
    const onInterrupt = (): void => {
      times += 1;
      // A second Ctrl-C exits without waiting for a call that hangs.
      if (times > 1) process.exit(0);
      this.stop();
    };
    process.on('SIGINT', onInterrupt);
    process.on('SIGTERM', onInterrupt);
    return () => {
      process.off('SIGINT', onInterrupt);
      process.off('SIGTERM', onInterrupt);
    };
  }
}
