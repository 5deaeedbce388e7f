import type { OthersQuestion, OtherVoter, VoterAnswer } from '../../../model/other-voters.ts';
import type { AskVoters, OthersAccess } from '../../../live/client-conventions.ts';
import { isPortOpen } from '../../../live/probes.ts';
import { readStatus, securityWith } from './ask-endpoint.ts';

/** Asks each voter of the embedded engine for its status, which names its cluster and its member id. */
export const askNativeVoters: AskVoters = (question, access, signal) =>
  Promise.all(question.voters.map((voter) => askVoter(voter, question, access, signal)));

async function askVoter(
  voter: OtherVoter,
  { clusterId, timeoutMs }: Pick<OthersQuestion, 'clusterId' | 'timeoutMs'>,
  { tls, route }: OthersAccess,
  signal: AbortSignal,
): Promise<VoterAnswer> {
  const [address] = voter.addresses;
  const endsAt = performance.now() + timeoutMs;
  if (address === undefined || !(await isPortOpen(address, signal, route)))
    return { id: voter.id, life: 'silent', address: null, detail: '' };
  const unidentified = (detail: string): VoterAnswer => ({ id: voter.id, life: 'unidentified', address, detail });
  try {
    const status = await readStatus(address, { tls, route }, Math.max(1, endsAt - performance.now()));
    const other = unidentified(`and is member ${status.memberId} of cluster ${status.clusterId}`);
    if (clusterId !== null && status.clusterId !== clusterId) return { ...other, life: 'foreign' };
    if (clusterId === null || status.memberId !== voter.id) return other;
    const voters = status.members
      .filter((member) => member.role === 'voter')
      .map((member) => ({ id: member.id, name: member.name, addresses: [member.address], clientAddresses: [] }));
    return { id: voter.id, life: 'lives', address, detail: '', voters };
  } catch {
    return unidentified(
      securityWith(tls).kind === 'mtls'
        ? 'and did not identify itself'
        : 'and identifies itself only to clients with a certificate (--cacert, --cert, --key)',
    );
  }
}
