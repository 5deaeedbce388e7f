import type { AskOthers, OthersQuestion, VoterAnswer } from '../../model/other-voters.ts';
import type { OthersAccess } from '../../live/others/access.ts';

const FRESH_MS = 5000;

/**
 * Finds out whether the other voters of a disk live: one request to each of the addresses that the disk has for them,
 * all at once. It never speaks as a member would, and changes nothing. An answer is good for a few seconds: a preview
 * and the run behind it wait once.
 */
export function askOthersWith(access: OthersAccess): AskOthers {
  const known = new Map<string, { readonly at: number; readonly answers: readonly VoterAnswer[] }>();
  return async (question) => {
    const key = JSON.stringify(question);
    const last = known.get(key);
    if (last !== undefined && performance.now() - last.at < FRESH_MS) return last.answers;
    // A slow machine must not make living members look silent. So the code is loaded before the time starts, and
    // connections that have already been made are noticed before it ends.
    const ask = await loadAsk(question.store);
    const stopped = new AbortController();
    const timer = setTimeout(() => setImmediate(() => stopped.abort()), question.timeoutMs);
    try {
      const answers = await ask(question, access, stopped.signal);
      known.set(key, { at: performance.now(), answers });
      return answers;
    } finally {
      clearTimeout(timer);
    }
  };
}

type Ask = (question: OthersQuestion, access: OthersAccess, signal: AbortSignal) => Promise<VoterAnswer[]>;

async function loadAsk(store: OthersQuestion['store']): Promise<Ask> {
  if (store === 'etcd') return (await import('../../products/etcd/live/others.ts')).askEtcdVoters;
  if (store === 'native') return (await import('../../products/embedded/live/others.ts')).askNativeVoters;
  return (await import('../../products/hashicorp/live/others.ts')).askHashicorpVoters;
}
