import { UnreachableError } from '../errors.ts';
import { retry } from '../system/wait.ts';
import { OutcomeUnknownError } from './failures.ts';

/** Like `retry`. Once an attempt may have taken effect, a later one that reaches nobody does not hide that. */
export async function retryChange<T>(
  attempt: (leftMs: number) => Promise<T>,
  options: Parameters<typeof retry>[1],
): Promise<T> {
  let doubt: OutcomeUnknownError | undefined;
  const remember = (error: unknown): never => {
    if (error instanceof OutcomeUnknownError) doubt = error;
    throw error;
  };
  try {
    return await retry((leftMs) => attempt(leftMs).catch(remember), options);
  } catch (error) {
    throw error instanceof UnreachableError ? (doubt ?? error) : error;
  }
}
