import { InspectorError } from '../../../errors.ts';

/** Work that runs beside the shipping, one piece at a time. */
export class Background {
  /** Resolves when the running piece has ended. */
  work: Promise<void> | null = null;
  private failure: { error: unknown } | null = null;

  /** Does nothing while an earlier piece is running. */
  start(piece: () => Promise<void>): void {
    this.work ??= piece()
      .catch((error: unknown) => void (this.failure = { error }))
      .finally(() => (this.work = null));
  }

  /** Returns the failure of the last piece once. @throws What a piece has thrown by a mistake in the program. */
  takeFailure(): InspectorError | null {
    const { failure } = this;
    this.failure = null;
    if (failure === null) return null;
    if (failure.error instanceof InspectorError) return failure.error;
    throw failure.error;
  }
}
