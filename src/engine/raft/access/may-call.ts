import type { MayCall } from '../ports/caller.ts';

/** Wraps a service's `mayCall`. If it throws or returns no verdict, the call is refused and `onError` gets the cause. */
export function failClosed(mayCall: MayCall, onError: (error: unknown) => void): MayCall {
  return (caller, method, request) => {
    try {
      const verdict: unknown = mayCall(caller, method, request) ?? null;
      if (verdict === null || typeof verdict === 'string') return verdict;
      // Nobody else waits for the promise of an async function, so its rejection would end the process.
      Promise.resolve(verdict).catch(() => undefined);
      throw new TypeError('mayCall has to return null or a string, and cannot be async');
    } catch (error) {
      onError(error);
      const what =
        method === 'propose' && request.length === 0
          ? 'an empty command, which an exactlyOnce client sends to open its session'
          : 'this call';
      return `the service's mayCall failed on ${what}. The member's log has the error`;
    }
  };
}
