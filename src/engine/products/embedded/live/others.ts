import type { OthersQuestion, OtherVoter, VoterAnswer } from '../../../model/other-voters.ts';
import { contextOf, type Security } from '../../../raft/adapters/grpc/credentials.ts';
import { Link } from '../../../raft/client/link.ts';
import { realTiming } from '../../../raft/client/retry.ts';
import type { PemTexts } from '../../../live/connection.ts';
import type { OthersAccess } from '../../../live/client-conventions.ts';
import { isPortOpen } from '../../../live/probes.ts';

/** Asks each voter of the embedded engine for its status, which names its cluster and its member id. */
export function askNativeVoters(
  question: OthersQuestion,
  { tls }: OthersAccess,
  signal: AbortSignal,
): Promise<VoterAnswer[]> {
  return Promise.all(question.voters.map((voter) => askVoter(voter, question, tls, signal)));
}

async function askVoter(
  voter: OtherVoter,
  { clusterId, timeoutMs }: Pick<OthersQuestion, 'clusterId' | 'timeoutMs'>,
  tls: PemTexts | null,
  signal: AbortSignal,
): Promise<VoterAnswer> {
  const [address] = voter.addresses;
  const endsAt = performance.now() + timeoutMs;
  if (address === undefined || !(await isPortOpen(address, signal)))
    return { id: voter.id, life: 'silent', address: null, detail: '' };
  const unidentified = (detail: string): VoterAnswer => ({ id: voter.id, life: 'unidentified', address, detail });
  const security = securityWith(tls);
  let link: Link | null = null;
  try {
    link = new Link(address, {
      security,
      context: security.kind === 'mtls' ? contextOf(security.material) : null,
      pace: realTiming,
      name: 'recovery',
      lineage: () => null,
      clusterId: () => null,
    });
    const status = await link.status(Math.max(1, endsAt - performance.now()));
    const other = unidentified(`and is member ${status.memberId} of cluster ${status.clusterId}`);
    if (clusterId !== null && status.clusterId !== clusterId) return { ...other, life: 'foreign' };
    if (clusterId === null || status.memberId !== voter.id) return other;
    const voters = status.members
      .filter((member) => member.role === 'voter')
      .map((member) => ({ id: member.id, name: member.name, addresses: [member.address], clientAddresses: [] }));
    return { id: voter.id, life: 'lives', address, detail: '', voters };
  } catch {
    return unidentified(
      security.kind === 'mtls'
        ? 'and did not identify itself'
        : 'and identifies itself only to clients with a certificate (--cacert, --cert, --key)',
    );
  } finally {
    link?.close();
  }
}

/** TLS is always mutual. Without certificates, only loopback addresses are contacted. */
function securityWith(tls: PemTexts | null): Security {
  return tls !== null && tls.ca !== null && tls.certificate !== null && tls.key !== null
    ? { kind: 'mtls', material: { ca: tls.ca, certificate: tls.certificate, key: tls.key } }
    : { kind: 'insecure-loopback' };
}
