import crypto from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { cannotWrite, linkNew, syncDirectory } from '../../system/new-file.ts';
import { SnapshotFinder } from './find.ts';
import { ENCRYPTED_CHECK, isWholeCopy, UNCONFIRMED } from '../../disk/snapshots/check-list.ts';
import type { SnapshotOrigin } from '../../disk/snapshots/origin.ts';
import { CorruptDataError } from '../../errors.ts';
import type { LiveCluster, SnapshotOffer } from '../../live/cluster.ts';
import { type Finding, finding } from '../../model/finding.ts';
import { showSize } from '../../model/measure-words.ts';
import type { Progress } from '../../model/reading.ts';
import type { SnapshotFileReport } from '../../model/snapshot-file.ts';
import { hashFile } from '../../system/tree.ts';
import { Room } from '../../system/room.ts';
import { verifySnapshotPath } from './index.ts';
import { type ReceiveLimits, receiveSnapshot, SILENCE_MS } from './receive.ts';

interface SavedFile {
  readonly path: string;
  readonly bytes: number;
  readonly sha256: string;
}

/**
 * Writes a stream to a new file atomically, and never overwrites one. The data goes to a temporary file next to it,
 * which is synced, checked and then linked into place.
 * @param check Checks the finished file before it gets its name, and throws if it is wrong.
 * @throws {UsageError} When the file exists, or the directory cannot be written.
 */
export async function saveStream(
  file: string,
  chunks: AsyncIterable<Uint8Array>,
  check: (aside: string) => Promise<void>,
  progress?: (bytes: number) => void,
): Promise<SavedFile> {
  if (fs.existsSync(file)) throw cannotWrite(file, { code: 'EEXIST' });
  const directory = path.dirname(file);
  const aside = path.join(directory, `.${path.basename(file)}.${process.pid}.part`);
  try {
    const digest = crypto.createHash('sha256');
    let bytes = 0;
    const handle = await fs.promises.open(aside, 'wx', 0o600).catch((cause: unknown) => {
      throw cannotWrite(file, cause);
    });
    try {
      const room = new Room(directory, 'the snapshot', 'Free some space there, or choose another disk');
      for await (const chunk of chunks) {
        room.take(chunk.length);
        await handle.writeFile(chunk);
        digest.update(chunk);
        bytes += chunk.length;
        progress?.(bytes);
      }
      await handle.sync();
    } finally {
      await handle.close();
    }
    await check(aside);
    linkNew(aside, file);
    syncDirectory(directory);
    return { path: file, bytes, sha256: digest.digest('hex') };
  } finally {
    fs.rmSync(aside, { force: true });
  }
}

/** Records the time in a snapshot that is being downloaded, if its format has no time of its own. */
export async function withTime(chunks: AsyncIterable<Uint8Array>, takenAt: Date): Promise<AsyncIterable<Uint8Array>> {
  const { readers } = await SnapshotFinder.load();
  return readers.reduce((stream, { addTime }) => addTime?.(stream, takenAt) ?? stream, chunks);
}

export interface DownloadedSnapshot
  extends SavedFile, Pick<SnapshotOffer, 'id' | 'member' | 'memberName' | 'isCurrent' | 'revision'> {
  /** When its first bytes arrived. It holds no later write. */
  readonly takenAtMs: number;
  readonly report: SnapshotFileReport;
  readonly origin: SnapshotOrigin;
}

export type SnapshotSource = Pick<LiveCluster, 'takeSnapshot'>;

interface DownloadOptions extends ReceiveLimits {
  readonly progress?: Progress;
  /** Also decodes every record, as a restore would. */
  readonly isThorough?: boolean;
  /** The name for messages, if `file` is a temporary one. */
  readonly shown?: string;
}

/** Takes a snapshot of a running cluster, and verifies it before the file gets its name. */
export async function downloadSnapshot(
  cluster: SnapshotSource,
  file: string,
  options: DownloadOptions,
): Promise<DownloadedSnapshot> {
  const { timeoutMs, progress, isThorough = false, shown = file, silenceMs = SILENCE_MS } = options;
  const offer = await cluster.takeSnapshot({ timeoutMs: timeoutMs ?? silenceMs });
  const { id, member, memberName = member, revision } = offer;
  let verified!: Pick<DownloadedSnapshot, 'report' | 'origin'>;
  let takenAtMs = 0;
  const saved = await saveStream(
    file,
    await withTime(receiveSnapshot(offer, options), new Date()),
    async (aside) => {
      verified = await checkDownload(aside, shown, offer, isThorough);
      if (offer.isCurrent && !isBehind(verified.report, revision)) return;
      for (const { markUnconfirmed } of (await SnapshotFinder.load()).readers) await markUnconfirmed?.(aside);
      verified = { ...verified, report: { ...verified.report, isUnconfirmed: true } };
    },
    (bytes) => {
      takenAtMs ||= Date.now();
      progress?.(0, 0, `${showSize(bytes)} of snapshot ${id}`);
    },
  );
  const isCurrent = verified.report.isUnconfirmed !== true;
  const { sha256 } = isCurrent ? saved : await hashFile(file);
  return { ...saved, ...verified, sha256, id, member, memberName, takenAtMs, isCurrent, ...(revision && { revision }) };
}

/** @param revision The revision that the member had before the snapshot was requested. */
function isBehind({ state }: SnapshotFileReport, revision = 0): boolean {
  return (state?.revision ?? revision) < revision;
}

export function warnIfUnconfirmed(taken: DownloadedSnapshot): Finding[] {
  const { isCurrent, member, memberName = member, revision = 0, report } = taken;
  if (isBehind(report, revision)) {
    const behind = `the snapshot ends at revision ${report.state?.revision}, although ${memberName} was at revision ${revision}`;
    const advice = 'Do not restart that server: it may run on deleted or replaced files. Save it again with --host';
    return [finding('snapshot-behind', 'warn', behind, { fix: advice })];
  }
  const message = `no majority confirmed this snapshot, so ${memberName} may lack writes that the cluster acknowledged`;
  const fix = 'Keep it and your earlier backups, and take another one when the cluster has a leader';
  return isCurrent ? [] : [finding(UNCONFIRMED, 'warn', message, { fix })];
}

/** @throws {CorruptDataError} Unless the download is complete and is the snapshot that the member announced. */
async function checkDownload(aside: string, file: string, offered: SnapshotOffer, isThorough: boolean) {
  const { reports, findings, origins } = await verifySnapshotPath(
    aside,
    isThorough ? { depth: 'restore', readsOrigin: true } : {},
  );
  const [report] = reports;
  await offered.vouchFor?.(report?.state?.revision ?? null);
  const wrong = findings.find((finding) => finding.severity === 'error');
  // The content of an unknown state machine cannot be decoded, which says nothing against the copy.
  const isUndecodable =
    report?.checks.every(({ name, ok }) => ok ?? ['trial-restore', ENCRYPTED_CHECK].includes(name)) === true;
  if (report === undefined || !(isWholeCopy(report) || isUndecodable)) {
    const problem = wrong?.message ?? report?.verdict ?? 'nothing arrived';
    throw new CorruptDataError(
      file,
      wrong?.byteOffset ?? 0,
      `the member did not send a whole snapshot (${problem}); the file was not kept`,
      'Try again, or from another member with --endpoint',
    );
  }
  checkPosition(report, offered, file);
  return { report, origin: origins?.get(report.path) ?? {} };
}

/** @throws {CorruptDataError} If the member announced a position, and the snapshot ends at another. */
function checkPosition(report: SnapshotFileReport, offered: SnapshotOffer, file: string): void {
  if (offered.index !== null && (report.index !== offered.index || report.term !== offered.term)) {
    throw new CorruptDataError(
      file,
      0,
      `the snapshot ends at ${report.term}/${report.index}, not at ` +
        `${offered.term}/${offered.index}; the file was not kept`,
      'Try again',
    );
  }
}
