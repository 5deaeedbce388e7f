import { z } from 'zod';
import type { OthersQuestion, OtherVoter, VoterAnswer } from '../../../model/other-voters.ts';
import { EtcdClient } from './etcd-client.ts';
import { type EtcdMember, toEtcdMember } from './merge-members.ts';
import { METHODS, toHexId } from './methods.ts';
import type { AskVoters, OthersAccess } from '../../../live/client-conventions.ts';
import { type HttpProbe, probeHttp, isPortOpen } from '../../../live/probes.ts';
import { orElse } from '../../../system/or-else.ts';

/** The members as the peer port lists them. */
const MEMBERS = z.array(
  z
    .object({
      id: z.string().regex(/^\d+$/),
      name: z.string().default(''),
      peerURLs: z.array(z.string()),
      clientURLs: z.array(z.string()).nullish(),
      isLearner: z.boolean().default(false),
    })
    .transform(({ id, peerURLs, clientURLs, ...rest }) => ({
      ...rest,
      id: toHexId(id),
      peerUrls: peerURLs,
      clientUrls: clientURLs ?? [],
    })),
);

/**
 * Asks each voter twice: its peer port for the member list, whose header names the cluster, and its client port for its
 * status. If one port wants a certificate that is not at hand, the other may still answer.
 */
export const askEtcdVoters: AskVoters = (question, access, signal) => {
  const isUrl = (text: string): boolean => /^https?:\/\/[^/]+\/?$/.test(text);
  const ask = async (voter: OtherVoter): Promise<VoterAnswer> => {
    const answers = await Promise.all([
      ...voter.addresses.filter(isUrl).map(async (url) => {
        const probe = await probeHttp(`${url.replace(/\/$/, '')}/members`, {
          tls: access.peerTls ?? access.tls,
          route: access.route,
          signal,
        });
        return judgePeerPort(voter, url, question.clusterId, probe);
      }),
      ...voter.clientAddresses.filter(isUrl).map((url) => askClientPort(voter, url, question, access, signal)),
    ]);
    return (
      answers.find((answer) => answer.life === 'lives') ??
      answers.find((answer) => answer.voters !== undefined) ??
      answers.find((answer) => answer.life !== 'silent') ??
      silent(voter)
    );
  };
  return Promise.all(question.voters.map(ask));
};

/**
 * The address comes from a disk and may belong to another machine by now. So the first attempt is anonymous, and the
 * password is sent only to a server whose certificate is valid for that address.
 */
async function askClientPort(
  voter: OtherVoter,
  url: string,
  { clusterId, timeoutMs }: OthersQuestion,
  { tls, user, route, serverName = null }: OthersAccess,
  signal: AbortSignal,
): Promise<VoterAnswer> {
  const endsAt = performance.now() + timeoutMs;
  const leftMs = (): number => Math.max(1, endsAt - performance.now());
  if (!(await isPortOpen(url.replace(/^https?:\/\/|\/$/g, ''), signal, route))) return silent(voter);
  const base = { id: voter.id, address: url };
  for (const options of [{ user: null, anyHostName: true }, ...(user === null ? [] : [{ user, requiresTls: true }])]) {
    const client = new EtcdClient({ tls, route, serverName, ...options });
    try {
      const { header } = await client.call(url, METHODS.status, {}, leftMs());
      const [cluster, member] = [toHexId(header?.clusterId ?? '0'), toHexId(header?.memberId ?? '0')];
      const detail = `and is member ${member} of cluster ${cluster}`;
      if (cluster !== clusterId) return { ...base, life: clusterId === null ? 'unidentified' : 'foreign', detail };
      const list = await client.call(url, METHODS.memberList, { linearizable: false }, leftMs()).catch(() => null);
      const voters = listVoters(list?.members.map(toEtcdMember) ?? []);
      return member === voter.id
        ? { ...base, life: 'lives', detail: '', voters }
        : { ...base, life: 'unidentified', detail, voters };
    } catch {
      // The server may require a user, which the next attempt sends.
    } finally {
      client.close();
    }
  }
  return { ...base, life: 'unidentified', detail: 'and did not identify itself' };
}

function judgePeerPort(voter: OtherVoter, url: string, clusterId: string | null, probe: HttpProbe): VoterAnswer {
  if (probe.kind === 'silent') return silent(voter);
  const base = { id: voter.id, address: url };
  if (probe.kind === 'unreadable') return { ...base, life: 'unidentified', detail: probe.why };
  const named = String(probe.headers['x-etcd-cluster-id'] ?? '');
  if (!/^[0-9a-f]{1,16}$/i.test(named)) return { ...base, life: 'unidentified', detail: 'and did not identify itself' };
  if (clusterId === null) return { ...base, life: 'unidentified', detail: `and belongs to cluster ${named}` };
  if (BigInt(`0x${named}`) !== BigInt(`0x${clusterId}`))
    return { ...base, life: 'foreign', detail: `and belongs to another cluster, ${named}` };
  const members = parseMembers(probe.body);
  const voters = listVoters(members);
  // The server at an address is the member that the cluster itself lists there.
  const there = members.find((member) => member.peerUrls.some((peer) => isSameUrl(peer, url)));
  if (there?.id === voter.id) return { ...base, life: 'lives', detail: '', voters };
  const who = there === undefined ? 'is not listed at that address' : `is member ${there.id}`;
  return { ...base, life: 'unidentified', detail: `and belongs to this cluster, but ${who}`, voters };
}

/** The ids are 64-bit numbers, which a double would round, so they are quoted before parsing. */
function parseMembers(body: string): EtcdMember[] {
  return orElse(() => MEMBERS.parse(JSON.parse(body.replaceAll(/"id":\s*(\d{1,20})/g, '"id":"$1"'))), []);
}

function listVoters(members: readonly EtcdMember[]): OtherVoter[] {
  return members
    .filter((member) => !member.isLearner)
    .map(({ id, name, peerUrls, clientUrls }) => ({
      id,
      name: name || null,
      addresses: peerUrls,
      clientAddresses: clientUrls,
    }));
}

function silent({ id }: OtherVoter): VoterAnswer {
  return { id, life: 'silent', address: null, detail: '' };
}

function isSameUrl(a: string, b: string): boolean {
  const plain = (url: string): string => url.toLowerCase().replace(/\/$/, '');
  return plain(a) === plain(b);
}
