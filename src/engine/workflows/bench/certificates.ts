import type { BenchTls } from '../../live/servers/driver.ts';
import { type IssuedCertificate, issueClient, issueMember, makeAuthority } from '../../raft/adapters/certificates.ts';

/** Issues certificates of the kind that the embedded engine uses, so that another product does the same work. */
export async function issueBenchTls(): Promise<BenchTls> {
  const authority = await makeAuthority('benchmark');
  const toPems = ({ certificatePem: certificate, privateKeyPem: key }: IssuedCertificate) => ({
    ca: authority.certificatePem,
    certificate,
    key,
  });
  return {
    member: toPems(await issueMember(authority, { clusterId: 'bench', memberId: 'member', hosts: ['127.0.0.1'] })),
    client: toPems(await issueClient(authority, { clusterId: 'bench', name: 'bench' })),
  };
}
