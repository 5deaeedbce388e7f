import { RefusedError } from '../../errors.ts';
import { flagWords } from '../../model/command.ts';

/** The newest state of a repository was wanted, and is lost. */
export class ShortfallError extends RefusedError {
  /** @param flags The target that accepts the loss. */
  constructor(
    reason: string,
    readonly flags: { readonly until: number; readonly timeline: number | undefined },
  ) {
    const replay = "If a member's log survived, snapshot restore can apply it with --replay";
    super('log-gap', reason, `${replay}. To accept the loss, add ${flagWords(flags).join(' ')}`);
  }
}
