import type { AskOthers, OthersQuestion, VoterAnswer } from '../../model/other-voters.ts';
import type { PemTexts } from '../connection.ts';

const FRESH_MS = 5000;

/** How the operator speaks to the cluster. */
export interface OthersAccess {
  /** Shown where a certificate is asked for. */
  readonly tls: PemTexts | null;
  /** Where clients reach the cluster, as the plan or the operator has it. */
  readonly endpoints: readonly string[];
  /** For etcd where it knows users. */
  readonly user: { readonly name: string; readonly password: string } | null;
  /** For the HTTP API of Consul, Nomad and Vault. It is sent to `endpoints` only. */
  readonly token: string | null;
  readonly serverName?: string | null;
}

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
  if (store === 'etcd') return (await import('./etcd-others.ts')).askEtcdVoters;
  if (store === 'native') return (await import('./native-others.ts')).askNativeVoters;
  return (await import('./hashicorp-others.ts')).askHashicorpVoters;
}
