import crypto from 'node:crypto';
import fs from 'node:fs';
import { isIP } from 'node:net';
import path from 'node:path';
import type { Recipe, Regrowth, RestoreRequest } from '../../../disk/restore-recipe.ts';
import { badSnapshotError, checkLine } from '../../../disk/target-kit.ts';
import { UsageError } from '../../../errors.ts';
import { BoltFile } from '../../../formats/bbolt/file.ts';
import { type BucketEdit, editBolt } from '../../../formats/bbolt/write/edit.ts';
import { varintField } from '../../../formats/protobuf-writer.ts';
import type { CheckLine } from '../../../model/check-line.ts';
import type { MemberReading } from '../../../model/reading.ts';
import { shellQuote } from '../../../model/shell-quote.ts';
import type { SnapshotFileReport } from '../../../model/snapshot-file.ts';
import type { LogPosition, MemberId } from '../../../model/raft.ts';
import { chooseRevision } from '../../../model/revision.ts';
import { copyFile } from '../../../system/copy.ts';
import { FileSource } from '../../../system/file-source.ts';
import { readEtcdDb } from '../disk/db/index.ts';
import { holdsKubernetesKeys, SEEN_KUBERNETES_KEYS } from '../disk/kubernetes.ts';
import { etcdReader } from '../disk/reader.ts';
import { snapName } from '../disk/snap-file.ts';
import { segmentName } from '../disk/wal-segments.ts';
import { passwordEdits } from '../users.ts';
import {
  confStateJson,
  FIRST_MINOR_WITH_CONF_STATE,
  idNumber,
  memberJson,
  type MemberToWrite,
} from '../write/raft-messages.ts';
import { writeSnapFile } from '../write/snap-file.ts';
import { v2StoreJson } from '../write/v2-store.ts';
import { writeSegment } from '../write/wal.ts';
import { bumpEdits, requireRevision } from './bump.ts';
import { CLIENT_PORT } from './data-directory.ts';
import { HOST_ADVICE } from './host-advice.ts';
import { type StoreMember } from '../disk/raft-messages.ts';
import type { DbAlarm } from '../disk/db/schema.ts';

const SELF_SIGNED =
  'The snapshot does not say where its certificates are, so the start command below makes a self-signed one with ' +
  '--peer-auto-tls. Other members will not trust it: start it with its usual unit or manifest before you add them';
const SEPARATE_WAL =
  'The new log is in member/wal. If this member had a separate --wal-dir, remove that setting: etcd would use the old log';
const NOSPACE_CLEARED =
  'The snapshot was taken while the alarm NOSPACE was raised. The restore clears the alarm, but etcd raises it again ' +
  'if the database is still over its quota: then compact and defragment it, or raise --quota-backend-bytes';

/**
 * Decides how an etcd snapshot is restored.
 * @param from Where the image can be read.
 * @throws {UsageError} For an address that is not a peer URL. @throws {RefusedError} When the revision cannot be raised.
 */
export function etcdRecipe(snapshot: SnapshotFileReport, request: RestoreRequest, from: string): Recipe<RestoredEtcd> {
  const { into, name = 'default', addresses, now, act, newLogin } = request;
  const peerUrls = addresses.length === 0 ? ['http://localhost:2380'] : addresses;
  for (const peerUrl of peerUrls) checkPeerUrl(peerUrl);
  const { members, alarms, isKubernetes } = readImage(from, snapshot);
  const revision = planRevision(snapshot, request, isKubernetes);
  // NOSPACE describes the old cluster's quota, and comes back by itself. Other alarms may describe this very data.
  const keptAlarms = alarms.filter(({ alarm }) => alarm !== 'NOSPACE');
  const identity = { name, peerUrls, token: `restored-${now.toISOString()}`, revision, alarms: keptAlarms };
  const { memberId, clusterId } = etcdIds(peerUrls, identity.token);
  const writeImage = async (db: string): Promise<void> => {
    if (request.stateCopy?.moveTo(db) !== true) await copyImage(from, db);
  };
  return {
    // Each run draws new ids, so a preview shows none.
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
    ],
    regrowth: guessRegrowth(members, name, peerUrls),
    facts: {
      hasRandomIds: true,
      ...(revision === null ? {} : { bumpedRevision: revision }),
      ...(isKubernetes ? { kubernetes: { revision: revision === null ? 'may-go-back' : 'bumped' } } : {}),
      ...(keptAlarms.length === 0 ? {} : { alarms: [...new Set(keptAlarms.map(({ alarm }) => alarm))] }),
    },
    build: (directory) =>
      buildEtcd(writeImage, snapshot, identity, directory, newLogin === undefined ? [] : passwordEdits(from, newLogin)),
    check: (directory, restored) => checkRestored(directory, from, snapshot, restored, revision),
  };
}

/** Null if the revision stays. */
function planRevision(
  { state }: SnapshotFileReport,
  { bumpRevision: by, revisions, now }: RestoreRequest,
  isKubernetes: boolean,
): number | null {
  const { replacesCluster = false, known = [] } = revisions ?? {};
  const isRaised = by === null ? isKubernetes || replacesCluster : by !== 0;
  if (!isRaised) return null;
  return chooseRevision({ own: requireRevision(state?.revision ?? null), known, nowMs: now.getTime(), by });
}

function checkPeerUrl(peerUrl: string): void {
  if (/^https?:\/\/[^/\s]+:\d+$/.test(peerUrl) && URL.canParse(peerUrl)) return;
  throw new UsageError(`${peerUrl} is not a peer URL`, 'Give scheme, host and port: --address https://10.0.0.11:2380');
}

/** @param report The verification of this very file. */
export function readImage(file: string, report?: SnapshotFileReport) {
  using source = FileSource.open(file);
  const { bolt, members, alarms, authEnabled } = readEtcdDb(source, { depth: 'log' });
  const isKubernetes = (report?.state && SEEN_KUBERNETES_KEYS.get(report.state)) ?? holdsKubernetesKeys(bolt);
  return { members, alarms, authEnabled, isKubernetes, bytes: source.size };
}

/** Without a match by name or address, any of the old members may have been on this host, so none is proposed. */
function guessRegrowth(members: readonly StoreMember[], name: string, peerUrls: readonly string[]): Regrowth {
  const hasAddress = (member: StoreMember): boolean => member.peerUrls.some((url) => peerUrls.includes(url));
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

/** The command that starts the member. etcd can listen on an IP address, but can only advertise a host name. */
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

/** The identity of the restored member. */
export interface EtcdIdentity {
  readonly name: string;
  readonly peerUrls: readonly string[];
  /** Goes into the ids, so that two restores of the same file become different clusters. */
  readonly token: string;
  /** The revision to continue from, with all earlier ones marked as compacted; null to keep the revision. */
  readonly revision: number | null;
  /** The alarms of the image that stay raised. */
  readonly alarms: readonly DbAlarm[];
}

/** The size of a bolt image is a multiple of this. An appended SHA-256 leaves a remainder of 32. */
const SECTOR_BYTES = 512;
const HASH_BYTES = 32;

export interface RestoredEtcd {
  readonly member: MemberToWrite;
  readonly clusterId: string;
  readonly position: LogPosition;
}

/**
 * Computes ids as etcd does. Each is the first eight bytes of a SHA-1: of the sorted peer URLs and the token for the
 * member, and of the member id for the cluster.
 * @see etcd v3.6.14, server/etcdserver/api/membership/member.go, cluster.go (genID)
 */
export function etcdIds(peerUrls: readonly string[], token: string): { memberId: MemberId; clusterId: string } {
  const first = (bytes: string | Buffer): Buffer => crypto.createHash('sha1').update(bytes).digest().subarray(0, 8);
  const member = first([...peerUrls].sort().join('') + token);
  const hex = (bytes: Buffer): string => bytes.readBigUInt64BE().toString(16);
  return { memberId: hex(member), clusterId: hex(first(member)) };
}

/** A database that has no index yet gets that of its `.snap`, or etcd would look for a newer one. */
const FIRST_INDEX: BucketEdit = {
  bucket: 'meta',
  kind: 'set',
  items: [['consistent_index', Buffer.from([0, 0, 0, 0, 0, 0, 0, 1])]],
};

/**
 * Builds a cluster of one with new ids from a file of `etcdctl snapshot save`. The log and the `.snap` begin at the
 * entry that the image has applied. Users and leases are kept.
 * @see etcd v3.6.14, etcdutl/snapshot/v3_snapshot.go (Restore), which begins the log at entry 1 instead
 */
async function buildEtcd(
  writeImage: (db: string) => Promise<void>,
  report: SnapshotFileReport,
  identity: EtcdIdentity,
  into: string,
  edits: readonly BucketEdit[],
): Promise<RestoredEtcd> {
  const isUnwritten = report.index === null && report.state?.revision === 1;
  if (report.index === null && !isUnwritten) throw badSnapshotError(report, 'does not say which entry it has applied');
  const { memberId, clusterId } = etcdIds(identity.peerUrls, identity.token);
  const member: MemberToWrite = { id: memberId, name: identity.name, peerUrls: identity.peerUrls, clientUrls: [] };
  const position = { term: report.term ?? 1, index: report.index ?? 1 };
  const version = report.formatVersion === null ? null : String(report.formatVersion);
  const hasConfState = guessMinorVersion(version, report) >= FIRST_MINOR_WITH_CONF_STATE;
  const confState = { voters: [memberId], learners: [] };
  const [snapDirectory, walDirectory] = [path.join(into, 'member', 'snap'), path.join(into, 'member', 'wal')];
  for (const directory of [snapDirectory, walDirectory]) fs.mkdirSync(directory, { recursive: true, mode: 0o700 });
  const db = path.join(snapDirectory, 'db');
  await writeImage(db);
  editBolt(db, [
    { bucket: 'members', kind: 'replace', items: [[memberId, memberJson(member)]] },
    { bucket: 'members_removed', kind: 'replace', items: [] },
    { bucket: 'alarm', kind: 'replace', items: identity.alarms.map((alarm) => [alarmKey(alarm), '']) },
    ...(hasConfState
      ? [{ bucket: 'meta', kind: 'set' as const, items: [['confState', confStateJson(memberId)] as const] }]
      : []),
    ...(isUnwritten ? [FIRST_INDEX] : []),
    ...(identity.revision === null ? [] : bumpEdits(identity.revision)),
    ...edits,
  ]);
  writeSnapFile(path.join(snapDirectory, snapName(position)), position, confState, v2StoreJson(member, [], version));
  writeSegment(path.join(walDirectory, segmentName(0, position.index)), {
    memberId,
    clusterId,
    snapshots: [{ position, confState: hasConfState ? confState : null }],
    entries: [],
    hardState: { term: position.term, vote: memberId, commit: position.index },
  });
  return { member, clusterId, position };
}

/** Reads the directory back. The keys were verified in the image, so here their pages are only compared with it. */
function checkRestored(
  directory: string,
  image: string,
  report: SnapshotFileReport,
  restored: RestoredEtcd,
  bumpedTo: number | null,
): CheckLine[] {
  const reading = etcdReader.read(directory, { depth: 'log' });
  const member = reading.report;
  const { memberId, clusterId, lastEntry, state } = member;
  const voters = member.confState?.voters;
  const hasNewIds = memberId === restored.member.id && clusterId === restored.clusterId;
  const isAlone = voters?.length === 1 && voters[0] === restored.member.id;
  const isAtSnapshot = lastEntry.index === restored.position.index && lastEntry.term === restored.position.term;
  const hasSameKeys = holdsKeysOf(image, path.join(directory, 'member', 'snap', 'db'), bumpedTo !== null);
  const hasSameState = hasSameKeys && state?.revision === report.state?.revision;
  const revision = `revision ${state?.revision ?? 'unknown'}`;
  return [
    checkHealth(reading),
    checkLine('member', hasNewIds, `member ${memberId} of cluster ${clusterId}`),
    checkLine('voters', isAlone, `voters: ${voters?.join(', ') ?? 'none'}`),
    checkLine('position', isAtSnapshot, `at entry ${lastEntry.term}/${lastEntry.index}`),
    bumpedTo === null
      ? checkLine(
          'state',
          hasSameState,
          `state hash ${report.state?.hash ?? 'unknown'} at ${revision}, as in the snapshot`,
        )
      : checkLine(
          'revision',
          hasSameKeys && state?.revision === bumpedTo,
          `${revision}, raised from ${report.state?.revision}`,
        ),
  ];
}

function checkHealth({ report: member, findings }: MemberReading): CheckLine {
  // An alarm is part of the state, and stays raised until it is disarmed.
  const alarm = findings.find(({ rule }) => rule === 'alarm-corrupt');
  const wrong = findings.filter((finding) => finding.severity === 'error' && finding.rule !== alarm?.rule);
  const isSound = (member.health === 'ok' || alarm !== undefined) && wrong.length === 0;
  const health = (wrong[0] ?? alarm)?.message ?? `reads back: ${member.health}`;
  return checkLine('health', isSound && member.serverStarts !== false, health);
}

/**
 * Whether the copy has every page of the image, and the same tree of keys. Edits only add pages, but a raised revision
 * adds a row to that tree, whose structure is then checked instead.
 */
function holdsKeysOf(image: string, copy: string, isBumped: boolean): boolean {
  using original = FileSource.open(image);
  using copied = FileSource.open(copy);
  const [before, after] = [BoltFile.open(original), BoltFile.open(copied)];
  const [from, to] = [2 * before.pageSize, before.highWater * before.pageSize];
  const others = copied.chunks(from, to);
  for (const chunk of original.chunks(from, to)) {
    const other = others.next();
    if (other.done === true || !chunk.equals(other.value)) return false;
  }
  if (isBumped) return after.checkPages().length === 0;
  const [keys, copiedKeys] = [before.bucket('key'), after.bucket('key')];
  return keys !== null && copiedKeys !== null && keys.hasSameRoot(copiedKeys);
}

const ALARM_TYPES: Readonly<Record<string, number>> = { NONE: 0, NOSPACE: 1, CORRUPT: 2 };

/** etcdserverpb.AlarmMember {1 V memberID, 2 V alarm}. Zeros are omitted, because etcd deletes by exactly this key. */
function alarmKey({ memberId, alarm }: DbAlarm): Buffer {
  const values = [idNumber(memberId), BigInt(ALARM_TYPES[alarm] ?? alarm)];
  return Buffer.concat(values.flatMap((value, at) => (value === 0n ? [] : [varintField(at + 1, value)])));
}

/** Copies the image without the hash at its end. */
export async function copyImage(file: string, db: string): Promise<void> {
  await copyFile(file, db);
  fs.chmodSync(db, 0o600);
  const { size } = fs.statSync(db);
  if (size % SECTOR_BYTES === HASH_BYTES) fs.truncateSync(db, size - HASH_BYTES);
}

/** Uses the cluster version if it is known. Otherwise a term in the image shows that 3.5 or later wrote it. */
function guessMinorVersion(version: string | null, report: SnapshotFileReport): number {
  const minor = /^3\.(\d+)/.exec(version ?? '')?.[1];
  return minor === undefined ? (report.term === null ? 0 : FIRST_MINOR_WITH_CONF_STATE) : Number(minor);
}
