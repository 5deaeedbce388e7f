import { REPLAYED_ON_HOST, type ReplayJob, type ReplayRules } from '../../../disk/replay.ts';
import { RefusedError } from '../../../errors.ts';
import { type Finding, finding } from '../../../model/finding.ts';
import { counted } from '../../../model/measure-words.ts';
import type { ReplicatedEntry } from '../../../model/reading.ts';
import { majorMinor } from '../../../model/version.ts';
import { isV2, makesRevision, readMemberWrite } from '../disk/member-writes.ts';
import { decodeEtcdEntry } from '../disk/requests.ts';
import { findEtcd } from '../server.ts';
import { compareWithLog } from './log-proof.ts';
import { readRenewTime } from './objects.ts';
import { decodeRequests } from './requests.ts';
import { applyInScratch, type ScratchProgram } from './scratch-server.ts';
import { openRemoteTail, openTail } from './tail.ts';
import { findV2Write } from './v2-keys.ts';

/** A new cluster has this version until its members have agreed on theirs. */
const FIRST_VERSION = '3.0';

export const replayRules: ReplayRules = {
  splitsCalls: false,
  skipsIndexAtRestore: false,
  toRestoredCommand: null,
  readTime: readRenewTime,
  needsSnapshot: (entry) => readVersion(entry) !== null || isForcedRemoval(entry),
  isUndecodable,
  findOmittedWrite: findV2Write,
  listKeyChanges: null,
  compareWithLog,
  openTail,
  openRemoteTail,

  async review(job, overrides) {
    const { version, forcedAt, v2Writes, unknownAt } = surveyLog(job);
    if (forcedAt !== null && !overrides.includes('forced-recovery'))
      throw new RefusedError(
        'forced-recovery',
        `the cluster was recovered by force at entry ${forcedAt}, and the log does not show whether its revision was raised then`,
        `Use a later snapshot, or stop before it with --until ${forcedAt - 1}. If the revision was not raised, add --override forced-recovery`,
      );
    if (unknownAt !== null && !overrides.includes('forced-recovery'))
      throw new RefusedError(
        'forced-recovery',
        `entry ${unknownAt} cannot be decoded, so it may be an upgrade or a forced recovery, which a replay gets wrong`,
        `Use a later snapshot, or stop before it with --until ${unknownAt - 1}. To replay it anyway, add --override forced-recovery`,
      );
    const server = await findServer(version, job);
    const lost = `${counted(v2Writes, 'write')} to the v2 store cannot be replayed, because a snapshot holds only v3 data`;
    return [...describePlace(server), ...(v2Writes === 0 ? [] : [finding('v2-writes-lost', 'warn', lost)])];
  },

  async apply(job) {
    const { version } = surveyLog(job);
    const skipsCompactions = job.keepsHistory === true && !readsHistory(job);
    const isApplied = (entry: ReplicatedEntry): boolean => {
      const { kind, data } = entry;
      if (kind !== 'command') return false;
      if (makesRevision(data, 0, data.length) || readVersion(entry) !== null) return true;
      // etcd panics at the attributes of a member that it does not know.
      if (isV2(data, 0, data.length) || readMemberWrite(data, 0, data.length) !== null) return false;
      return !skipsCompactions || decodeEtcdEntry(entry).op !== 'compaction';
    };
    return applyInScratch(job, await findServer(version, job), isApplied);
  },
};

/** The first field shows that an entry writes keys, and nothing else about it matters to a backup. */
function isUndecodable(entry: ReplicatedEntry): boolean {
  const { kind, data } = entry;
  return !(kind === 'command' && makesRevision(data, 0, data.length)) && decodeEtcdEntry(entry).undecodable === true;
}

function readVersion({ kind, data }: ReplicatedEntry): string | null {
  const write = kind === 'command' ? readMemberWrite(data, 0, data.length) : null;
  return write?.type === 'version' ? majorMinor(write.version) : null;
}

/** No client has asked for the removals that a forced recovery appends, so they have no request id. */
function isForcedRemoval(entry: ReplicatedEntry): boolean {
  const change = entry.kind === 'confChange' ? decodeEtcdEntry(entry) : null;
  return change?.op === 'remove' && change.requestId === undefined;
}

function readsHistory({ log }: ReplayJob): boolean {
  const decode = decodeRequests(null);
  for (const entry of log.entries()) if (decode(entry)?.readsHistory === true) return true;
  return false;
}

/** @throws {RefusedError} `version-changed`. */
function surveyLog({ base, log }: Pick<ReplayJob, 'base' | 'log'>) {
  let version = majorMinor(String(base?.report.formatVersion ?? '3.0.0'));
  let forcedAt: number | null = null;
  let unknownAt: number | null = null;
  let v2Writes = 0;
  for (const entry of log.entries()) {
    const { kind, data, index } = entry;
    if (kind === 'command' && makesRevision(data, 0, data.length)) continue;
    if (isForcedRemoval(entry)) forcedAt ??= index;
    const next = readVersion(entry) ?? version;
    if (next !== version && version !== FIRST_VERSION)
      throw new RefusedError(
        'version-changed',
        `the cluster changed from etcd ${version} to ${next} at entry ${index}, and one server cannot replay both`,
        `Use a snapshot from after the change, or stop before it with --until ${index - 1}`,
      );
    version = next;
    const { op, key, undecodable } = decodeEtcdEntry(entry);
    if (undecodable === true) unknownAt ??= index;
    if (['v2 PUT', 'v2 POST', 'v2 DELETE'].includes(op) && key?.startsWith('/1/') === true) v2Writes++;
  }
  return { version, forcedAt, v2Writes, unknownAt };
}

/** @throws {RefusedError} `no-server`. */
async function findServer(
  version: string,
  { binary, findRemote }: Pick<ReplayJob, 'binary' | 'findRemote'>,
): Promise<ScratchProgram> {
  const fits = (own: string): boolean => version === FIRST_VERSION || majorMinor(own) === version;
  const found = await findEtcd(binary);
  if (found !== null && fits(found.version)) return found;
  const remote = (binary === undefined ? await findRemote?.(fits) : undefined) ?? { reasons: [] };
  if ('host' in remote) return remote;
  const here = found === null ? `${binary ?? 'etcd'} was not found` : `${found.binary} is ${found.version}`;
  throw new RefusedError(
    'no-server',
    `the log has to be applied by etcd ${version}, and ${[here, ...remote.reasons].join('; ')}`,
    `Name an etcd ${version} with --binary or ETCD_BINARY`,
  );
}

function describePlace(server: ScratchProgram): Finding[] {
  if (!('host' in server)) return [];
  const where = server.isContained
    ? 'in the container of its server, whose memory limit it shares'
    : 'without a network';
  const message = `this machine has no etcd that fits, so the etcd ${server.version} of ${server.host} applies the log, on a temporary copy and ${where}`;
  return [finding(REPLAYED_ON_HOST, 'info', message)];
}
