import { EXIT, InspectorError } from '../../engine/errors.ts';
import { BaseCommand, type EarlyEnd } from './base-command.ts';
import { withPartialResult } from './failure.ts';
import type { Command } from '../../engine/model/command.ts';

/** A run that was interrupted after its first change. */
export class PartlyDoneError extends InspectorError {
  readonly code = 'PARTLY_DONE';
  readonly exitCode = EXIT.partial;
}

/**
 * A command that changes a cluster. After its first change, Ctrl-C and `--timeout` end it with exit 8 and a command.
 */
export abstract class ChangeCommand<T> extends BaseCommand<T> {
  private underWay: Command | null = null;
  private soFar: () => unknown = () => null;

  /** From now on something may have changed; `resume` is the command that continues, `soFar` the answer so far. */
  protected changing(resume: Command, soFar?: () => unknown): void {
    this.underWay = resume;
    if (soFar !== undefined) this.soFar = soFar;
  }

  protected override earlyError(reason: EarlyEnd): InspectorError {
    const error = super.earlyError(reason);
    if (this.underWay === null) return error;
    return withPartialResult(
      new PartlyDoneError(
        `${reason === 'interrupt' ? 'interrupted' : error.message}: the last change may still take effect`,
        'You can run it again: nothing is done twice',
      ),
      { data: this.soFar(), next: [this.underWay] },
    );
  }
}
