// The clients of the cluster, which keep the ledger of acknowledged writes.
import { CLIENT_TLS } from '../../hosts/bed/system.ts';
import { FILES, findKeys, KEY_DIGITS, KEY_PREFIX, readDiskKeys } from './disks.ts';
import { type Stage, succeeds } from './stage.ts';

export interface Member {
  readonly id: string;
  readonly address: string;
  readonly isVoter: boolean;
}

export const PEER_PORTS = { etcd: 2380, consul: 8300, vault: 8201, nomad: 4647 };
const KEY_ROUTES = { consul: 'kv', vault: 'secret', nomad: 'var' };
const LIST_ROUTES = { consul: 'kv/?keys', vault: 'secret/?list=true', nomad: 'vars?prefix=' };

export function formatPeer({ bed, product }: Stage, n: number): string {
  return `${product === 'etcd' ? 'https://' : ''}${bed.address(n)}:${PEER_PORTS[product]}`;
}

/** Unlike the bed's `callApi`, this gives up soon and follows no redirect, so the answer is that of host `n`. */
async function request(
  { bed, product }: Stage,
  n: number,
  method: string,
  route: string,
  body?: object,
): Promise<string> {
  const tls = ['--cacert', CLIENT_TLS.ca, '--cert', CLIENT_TLS.certificate, '--key', CLIENT_TLS.key];
  const token = product === 'etcd' ? [] : ['-H', `Authorization: Bearer ${bed.secret('token')}`];
  const data = body === undefined ? [] : ['-d', JSON.stringify(body)];
  const url = `${bed.endpoint(n)}/${product === 'etcd' ? 'v3' : 'v1'}/${route}`;
  const output = await bed.client([
    'curl',
    '-sS',
    '-m',
    '2',
    '-w',
    '%{http_code}',
    '-X',
    method,
    ...tls,
    ...token,
    ...data,
    url,
  ]);
  const status = output.slice(-3);
  const isEmptyList = method === 'GET' && status === '404';
  if (!status.startsWith('2') && !isEmptyList) throw new Error(`${url} answered ${output}`);
  return output.slice(0, -3);
}

/** Writes a new key through host `n`, and says whether it was acknowledged. */
export async function writeKey(stage: Stage, n: number): Promise<boolean> {
  const { ledger, product } = stage;
  ledger.sentCount += 1;
  const key = KEY_PREFIX + String(ledger.sentCount).padStart(KEY_DIGITS, '0');
  const isAcknowledged = await succeeds(
    product === 'etcd'
      ? request(stage, n, 'POST', 'kv/put', { key: btoa(key), value: btoa('x') })
      : request(stage, n, 'PUT', `${KEY_ROUTES[product]}/${key}`, { Items: { value: 'x' } }),
  );
  if (isAcknowledged) ledger.acknowledged.push(key);
  return isAcknowledged;
}

async function readWithLeader(stage: Stage, n: number): Promise<string[]> {
  const { product } = stage;
  if (product !== 'etcd')
    return findKeys(await request(stage, n, 'GET', LIST_ROUTES[product] + (product === 'consul' ? '&consistent' : '')));
  const range = { key: btoa(KEY_PREFIX), range_end: btoa(`${KEY_PREFIX}~`) };
  const { kvs = [] } = JSON.parse(await request(stage, n, 'POST', 'kv/range', range)) as { kvs?: { key: string }[] };
  return kvs.map(({ key }) => atob(key));
}

export function isServing(stage: Stage, n: number): Promise<boolean> {
  return succeeds(readWithLeader(stage, n));
}

/** The keys in this member's own state. @throws Unless it has a leader. */
export async function readServedKeys(stage: Stage, n: number): Promise<string[]> {
  const keys = await readWithLeader(stage, n);
  if (stage.product === 'etcd') return keys;
  // A standby passes every read on, but the paths in its database are not encrypted.
  if (stage.product === 'vault') return readDiskKeys(stage, n, [FILES.vault.database]);
  return findKeys(await request(stage, n, 'GET', `${LIST_ROUTES[stage.product]}&stale`));
}

export async function listMembers(stage: Stage, via: number): Promise<Member[]> {
  if (stage.product === 'etcd') {
    const text = await request(stage, via, 'POST', 'cluster/member/list', {});
    const { members } = JSON.parse(text) as { members: { ID: string; peerURLs: string[]; isLearner?: boolean }[] };
    return members.map((each) => ({ id: each.ID, address: each.peerURLs[0]!, isVoter: !each.isLearner }));
  }
  if (stage.product === 'vault') {
    const text = await request(stage, via, 'GET', 'sys/storage/raft/configuration');
    const { data } = JSON.parse(text) as {
      data: { config: { servers: { node_id: string; address: string; voter: boolean }[] } };
    };
    return data.config.servers.map((each) => ({ id: each.node_id, address: each.address, isVoter: each.voter }));
  }
  const text = await request(stage, via, 'GET', 'operator/raft/configuration');
  const { Servers } = JSON.parse(text) as { Servers: { ID: string; Address: string; Voter: boolean }[] };
  return Servers.map((each) => ({ id: each.ID, address: each.Address, isVoter: each.Voter }));
}

export async function removeMember(stage: Stage, via: number, n: number): Promise<void> {
  const member = (await listMembers(stage, via)).find(({ address }) => address === formatPeer(stage, n));
  if (member === undefined) return;
  if (stage.product === 'etcd') await request(stage, via, 'POST', 'cluster/member/remove', { ID: member.id });
  else if (stage.product === 'vault')
    await request(stage, via, 'PUT', 'sys/storage/raft/remove-peer', { server_id: member.id });
  else await request(stage, via, 'DELETE', `operator/raft/peer?id=${member.id}`);
}

export async function addEtcdMember(stage: Stage, via: number, n: number): Promise<void> {
  const peer = formatPeer(stage, n);
  if ((await listMembers(stage, via)).some(({ address }) => address === peer)) return;
  await request(stage, via, 'POST', 'cluster/member/add', { peerURLs: [peer] });
}

export async function unseal(stage: Stage, n: number): Promise<boolean> {
  const text = await request(stage, n, 'PUT', 'sys/unseal', { key: stage.bed.secret('unseal-key') });
  return !(JSON.parse(text) as { sealed: boolean }).sealed;
}
