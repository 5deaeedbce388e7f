/**
 * Work that yields the promises it waits for. A test is written once in this form: it is synchronous for a machine that
 * returns buffers, as its callers expect, and asynchronous for one that streams.
 */
export type Steps<T = void> = Generator<Promise<unknown>, T, unknown>;

export function* wait<T>(promise: Promise<T>): Steps<T> {
  return (yield promise) as T;
}

/** Returns a promise only if the work has to wait. `around` wraps each stretch of work between two waits. */
export function runSteps<T>(steps: Steps<T>, around = <R>(run: () => R): R => run()): T | Promise<T> {
  const finish = async (step: IteratorResult<Promise<unknown>, T>): Promise<T> => {
    while (step.done !== true)
      step = await step.value.then(
        (value) => around(() => steps.next(value)),
        (error: unknown) => around(() => steps.throw(error)),
      );
    return step.value;
  };
  const first = around(() => steps.next());
  return first.done === true ? first.value : finish(first);
}
