import type { OtherVoter, VoterAnswer } from '../../model/other-voters.ts';
import type { PemTexts } from '../connection.ts';
import { knock } from './hear.ts';

/** The operator's credentials and endpoints, for asking the other voters. */
export interface OthersAccess {
  /** Presented to servers that ask for a certificate. */
  readonly tls: PemTexts | null;
  /** The client endpoints from the plan or the command line. */
  readonly endpoints: readonly string[];
  /** For etcd with authentication on. */
  readonly user: { readonly name: string; readonly password: string } | null;
  /** For the HTTP API of Consul, Nomad and Vault. It is sent to `endpoints` only. */
  readonly token: string | null;
  readonly serverName?: string | null;
}

/** An open Raft port shows that a process listens, but not which server it is. */
export async function probeRaftPort({ id, addresses }: OtherVoter, signal: AbortSignal): Promise<VoterAnswer> {
  const open = await Promise.all(addresses.map((address) => knock(address, signal)));
  const address = addresses.find((_, at) => open[at]);
  if (address === undefined) return { id, life: 'silent', address: null, detail: '' };
  return { id, life: 'unidentified', address, detail: 'and its Raft port does not say of which cluster' };
}
