import type { Answer } from './answer.ts';
import { CaseCommand, type OpenedPlan } from './case-command.ts';

/** A command that only looks at plans: one for each of its arguments, or the case's only one. */
export abstract class PlanCommand<T> extends CaseCommand<T> {
  /** What there is to say of them. `data`: where the data lies, if the command line says so. */
  protected abstract about(plans: readonly OpenedPlan[], data: string | undefined): Answer<T> | Promise<Answer<T>>;

  protected override async execute(): Promise<Answer<T>> {
    // Named one by one: what a class has from the one above it is lost when the framework copies it.
    const { args: known, flags: knownFlags, baseFlags } = this.ctor;
    const { args, flags } = await this.parse({ args: known, flags: knownFlags, baseFlags });
    const { case: given, data } = flags as { case?: string; data?: string };
    const plans: OpenedPlan[] = [];
    for (const name of Object.keys(known))
      plans.push(await this.openPlan(args[name] as string | undefined, given, data));
    return this.about(plans, data);
  }
}
