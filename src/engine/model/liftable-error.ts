import { RefusedError, type RuleId } from '../errors.ts';
import { formatCommand, type ToolCommand } from './command.ts';

/** A refusal that `--override` lifts. */
export class LiftableError extends RefusedError {
  constructor(
    rule: RuleId,
    reason: string,
    readonly advice: string,
  ) {
    super(rule, reason, `${advice}. To do it anyway: --override ${rule}`);
  }
}

/** Puts the whole command that lifts them into the hints of such refusals. @param given The rules that are lifted already. */
export function offerOverrides(errors: readonly unknown[], again: ToolCommand, given: readonly string[]): void {
  const liftable = errors.filter((error) => error instanceof LiftableError);
  for (const error of liftable) {
    const line = formatCommand({ ...again, flags: { ...again.flags, override: [...given, error.rule] } });
    Object.assign(error, { hint: `${error.advice}. To do it anyway: ${line}` });
  }
}
