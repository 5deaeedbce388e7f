import { isIP } from 'node:net';
import { UsageError } from '../../../errors.ts';
import { shellQuote } from '../../../model/shell-quote.ts';
import type { SnapshotFileReport } from '../../../model/snapshot-file.ts';
import { type DbMember, readEtcdDb } from '../disk/db/index.ts';
import { holdsKubernetesKeys } from '../disk/kubernetes.ts';
import { FileSource } from '../../../system/file-source.ts';
import { DEFAULT_BUMP, raisedRevision } from './bump.ts';
import { CLIENT_PORT } from './data-directory.ts';
import { HOST_ADVICE } from './host-advice.ts';
import { buildEtcd, checkEtcd, etcdIds, type RestoredEtcd } from './restore.ts';
import type { Recipe, Regrowth, RestoreRequest } from '../../../disk/restore-recipe.ts';

const SELF_SIGNED =
  'The snapshot does not say where its certificates are, so the start command below makes a self-signed one with ' +
  '--peer-auto-tls. Other members will not trust it: start it with its usual unit or manifest before you add them';
const SEPARATE_WAL =
  'The new log is in member/wal. If this member had a separate --wal-dir, remove that setting: etcd would use the old log';
const NOSPACE_CLEARED =
  'The snapshot was taken while the alarm NOSPACE was raised. The restore clears the alarm, but etcd raises it again ' +
  'if the database is still over its quota: then compact and defragment it, or raise --quota-backend-bytes';
const EARLIER_BUMP =
  'If the cluster was recovered or restored after this snapshot was taken, its clients have seen a raised revision ' +
  `already: give --bump-revision a further ${DEFAULT_BUMP} for each time`;

/**
 * Decides how an etcd snapshot is restored.
 * @param from Where the image can be read.
 * @throws {UsageError} For an address that is not a peer URL. @throws {RefusedError} When the revision cannot be raised.
 */
export function etcdRecipe(
  snapshot: SnapshotFileReport,
  { into, name = 'default', addresses, bumpRevision, now, act }: RestoreRequest,
  from: string,
): Recipe {
  const peerUrls = addresses.length === 0 ? ['http://localhost:2380'] : addresses;
  for (const peerUrl of peerUrls)
    if (!/^https?:\/\/[^/\s]+:\d+$/.test(peerUrl) || !URL.canParse(peerUrl))
      throw new UsageError(
        `${peerUrl} is not a peer URL`,
        'Give scheme, host and port: --address https://10.0.0.11:2380',
      );
  const { members, alarms, isKubernetes } = readImage(from);
  const bumpBy = bumpRevision ?? (isKubernetes ? DEFAULT_BUMP : 0);
  const revision = bumpBy === 0 ? null : raisedRevision(snapshot.state?.revision ?? null, bumpBy);
  // NOSPACE describes the old cluster's quota, and comes back by itself. Other alarms may describe this very data.
  const keptAlarms = alarms.filter(({ alarm }) => alarm !== 'NOSPACE');
  const identity = { name, peerUrls, token: `restored-${now.toISOString()}`, revision, alarms: keptAlarms };
  const { memberId, clusterId } = etcdIds(peerUrls, identity.token);
  let restored: RestoredEtcd | undefined;
  return {
    // Ids are drawn anew each time: those of a preview would belong to no member.
    member: { id: act ? memberId : null, name, addresses: [...peerUrls], clusterId: act ? clusterId : null },
    hostAdvice: HOST_ADVICE,
    start: startCommand(name, peerUrls, into),
    notes: [
      'Start it WITHOUT --force-new-cluster; its client URLs and certificates as before',
      SEPARATE_WAL,
      ...(addresses.length === 0
        ? [`Members on other hosts cannot reach it at ${peerUrls.join(', ')}: name its own address with --address`]
        : []),
      ...(peerUrls.some(isSecure) ? [SELF_SIGNED] : []),
      ...(keptAlarms.length < alarms.length ? [NOSPACE_CLEARED] : []),
      ...(isKubernetes && bumpRevision === null ? [EARLIER_BUMP] : []),
    ],
    regrowth: regrowthOf(members, name, peerUrls),
    facts: {
      ...(revision === null ? {} : { bumpedRevision: revision }),
      ...(isKubernetes ? { kubernetes: { revision: revision === null ? 'may-go-back' : 'bumped' } } : {}),
      ...(keptAlarms.length === 0 ? {} : { alarms: [...new Set(keptAlarms.map(({ alarm }) => alarm))] }),
    },
    async build(directory) {
      restored = await buildEtcd(from, snapshot, identity, directory);
    },
    check: (directory) => checkEtcd(directory, snapshot, restored as RestoredEtcd, revision),
  };
}

function readImage(file: string) {
  using source = FileSource.open(file);
  const { bolt, members, alarms } = readEtcdDb(source, { depth: 'log' });
  return { members, alarms, isKubernetes: holdsKubernetesKeys(bolt) };
}

/** Without a match by name or address, any of the old members may have been on this host, so none is proposed. */
function regrowthOf(members: readonly DbMember[], name: string, peerUrls: readonly string[]): Regrowth {
  const hasAddress = (member: DbMember): boolean => member.peerUrls.some((url) => peerUrls.includes(url));
  const same = members.filter((member) => member.name === name || hasAddress(member));
  const [peerUrl = ''] = peerUrls;
  const { protocol, hostname } = new URL(peerUrl);
  return {
    others: (same.length === 0 ? [] : members.filter((member) => !same.includes(member)))
      .map((member) => ({ name: member.name ?? member.id, address: member.peerUrls[0] ?? null }))
      .sort((a, b) => (a.name < b.name ? -1 : 1)),
    endpoint: same.find(hasAddress)?.clientUrls[0] ?? `${protocol}//${hostname}:${CLIENT_PORT}`,
  };
}

/** The command to copy. Where a URL has an IP address, etcd can listen there; a name it only advertises. */
function startCommand(name: string, peerUrls: readonly string[], into: string): string {
  const urls = shellQuote(peerUrls.join(','));
  const canListen = peerUrls.every((url) => isIP(new URL(url).hostname.replace(/^\[|\]$/g, '')) !== 0);
  return [
    `etcd --name ${shellQuote(name)} --initial-advertise-peer-urls ${urls}`,
    ...(canListen ? [`--listen-peer-urls ${urls}`] : []),
    ...(peerUrls.some(isSecure) ? ['--peer-auto-tls'] : []),
    `--data-dir ${shellQuote(into)}`,
  ].join(' ');
}

function isSecure(url: string): boolean {
  return url.startsWith('https:');
}
